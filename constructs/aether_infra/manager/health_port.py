"""Client for the nodes' health port, on which their supervisors respond even if Aether is overloaded."""

import asyncio
import re
from collections.abc import Iterable
from contextlib import suppress
from http import HTTPStatus
from typing import Final

import httpx
from attrs import frozen

from aether_infra.cluster.worker_report import HEALTH_PATH, WorkerReport
from aether_infra.manager.cloud_interface import Node

REQUEST_SECONDS: Final = 5.0
"""Deadline for a complete response."""
MAX_BYTES: Final = 256 * 1024
"""The rest of a file is not read. The supervisor's metrics precede Aether's, which can be large."""


@frozen(kw_only=True)
class SupervisorState:
    """What the supervisor of a node publishes."""

    is_serving: bool = False
    """Whether the node passes the load balancer's health check."""
    is_starting: bool = False
    """Whether the node has a new process that has not served yet."""
    cpu: float | None = None
    """CPU utilization of the container in about the last minute, from 0 to 1."""
    report: WorkerReport | None = None
    """Only a worker has one."""


class _UnreadableError(Exception):
    """The health port has neither sent a file nor denied that it exists."""


class HealthPortClient:
    """Reads the health port. It shares no connection limit with the management API's client, and sends no key."""

    def __init__(self, port: int, transport: httpx.AsyncBaseTransport | None = None) -> None:
        self._port = port
        self._http = httpx.AsyncClient(
            headers={"Accept-Encoding": "identity"},
            limits=httpx.Limits(max_connections=None, max_keepalive_connections=0),
            timeout=None,  # noqa: S113 - `_read_file` has a deadline for the whole response
            transport=transport,
            trust_env=False,  # Nodes are never behind a proxy.
        )

    async def close(self) -> None:
        """Close all connections."""
        await self._http.aclose()

    async def read(self, nodes: Iterable[Node]) -> dict[str, SupervisorState]:
        """The state of each node whose supervisor responds, by node id."""
        reachable = [node for node in nodes if node.address]
        states = await asyncio.gather(*map(self._read_node, reachable))
        return {node.node_id: state for node, state in zip(reachable, states, strict=True) if state}

    async def _read_node(self, node: Node) -> SupervisorState | None:
        report = None
        try:
            if node.role == "worker":
                # The path has the node's id, so another node that has taken over the address lacks this file.
                text = await self._read_file(node, HEALTH_PATH.format(node.node_id))
                if text is None:
                    return SupervisorState()
                report = WorkerReport.parse(text)
            # A report can be out of date while the worker starts an application.
            is_serving = await self._read_file(node, "/serving") is not None
        except _UnreadableError, ValueError:
            return None
        metrics = ""
        with suppress(_UnreadableError):
            metrics = await self._read_file(node, "/metrics.txt") or ""
        cpu = find_gauge(metrics, "cpu_utilization")
        return SupervisorState(
            is_serving=is_serving,
            is_starting=find_gauge(metrics, "joined") == 0,
            cpu=None if cpu is None else min(cpu, 1.0),
            report=report,
        )

    async def _read_file(self, node: Node, path: str) -> str | None:
        """The content of a file; None if it does not exist."""
        url = f"http://{node.address}:{self._port}{path}"
        body = bytearray()
        try:
            async with asyncio.timeout(REQUEST_SECONDS), self._http.stream("GET", url) as response:
                async for chunk in response.aiter_raw():
                    body += chunk
                    if len(body) > MAX_BYTES:
                        break
        except (httpx.HTTPError, TimeoutError) as error:
            raise _UnreadableError from error
        if response.status_code == HTTPStatus.NOT_FOUND:
            return None
        if response.status_code != HTTPStatus.OK:
            raise _UnreadableError
        return body.decode(errors="replace")


def find_gauge(metrics: str, name: str) -> float | None:
    """The value of a gauge without labels, as a supervisor prints it. An incomplete line has none."""
    line = re.search(
        rf"^aether_infra_{name} ([0-9]{{1,12}}(?:e-2|\.[0-9]{{1,20}})?)\n", metrics, re.MULTILINE
    )
    return float(line[1]) if line else None
