"""The management API client survives malformed, slow and oversized responses."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable
from math import nan
from typing import Any

import httpx
import pytest
from virtual_time import run

from aether_infra.cluster.aether_versions import DEFAULT_RELEASE
from aether_infra.manager.aether import AetherClient, Health
from aether_infra.manager.cloud_interface import Node

NODES = [
    Node(id=f"i-{n}", node_id=f"node-{n}", role="core", state="running", address=f"10.0.0.{n}")
    for n in (1, 2, 3)
]


class Trickle(httpx.AsyncByteStream):
    """Sends one byte every two seconds."""

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while True:
            await asyncio.sleep(2)
            yield b" "


class Endless(httpx.AsyncByteStream):
    """Sends bytes for as long as the client reads."""

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while True:
            yield b" " * 65536


def health_with(respond_as_node_3: Callable[[httpx.Request], Any]) -> tuple[Health, float]:
    """Read the health while node-3 responds in a given way. Also returns the elapsed time."""

    async def respond(request: httpx.Request) -> httpx.Response:
        if request.url.host == "10.0.0.3":
            found = respond_as_node_3(request)
            return found if isinstance(found, httpx.Response) else httpx.Response(200, stream=found)
        if request.url.path.startswith("/api/v1/"):  # Aether 1.0.0-alpha has no such routes.
            return httpx.Response(404, stream=_json({}))
        ids = [{"id": node.node_id} for node in NODES]
        status = {"nodeId": f"node-{request.url.host[-1]}", "leader": "node-1", "cluster": {"nodes": ids}}
        return httpx.Response(200, stream=_json(status))

    async def scenario() -> tuple[Health, float]:
        client = AetherClient(DEFAULT_RELEASE, transport=httpx.MockTransport(respond))
        return await client.read_health(NODES), asyncio.get_running_loop().time()

    return run(scenario)


def _json(value: Any) -> httpx.ByteStream:
    return httpx.ByteStream(json.dumps(value).encode())


def _refuse_connection(request: httpx.Request) -> Any:
    raise httpx.ConnectError("refused", request=request)


@pytest.mark.parametrize(
    "response",
    [
        _refuse_connection,
        lambda _: Trickle(),
        lambda _: Endless(),
        lambda _: httpx.ByteStream(b"<html>"),
        lambda _: httpx.ByteStream(b"\xff\xfe"),
        lambda _: httpx.ByteStream(b"[" * 100_000),
        lambda _: _json("UP"),
        lambda _: _json({"nodeId": "node-2"}),
        lambda _: httpx.Response(503, stream=_json({"nodeId": "node-3"})),
        lambda _: httpx.Response(302, headers={"Location": "http://10.0.0.1/"}, stream=_json({})),
    ],
    ids=[
        "refused",
        "trickle",
        "endless",
        "html",
        "binary",
        "nested",
        "text",
        "other node",
        "unready",
        "redirect",
    ],
)
def test_node_with_an_invalid_response_is_not_ready(response: Callable[[httpx.Request], Any]) -> None:
    health, seconds = health_with(response)
    assert health.ready == {"node-1", "node-2"}
    assert (health.leader, seconds <= 15) == ("node-1", True)


@pytest.mark.parametrize(
    "value", [None, [], {}, {"load": 1}, {"load": {"node-3": {"cpu.usage": nan}}}, 10**400, [[1]]]
)
def test_ready_node_with_a_malformed_status_is_unrecognized(value: Any) -> None:
    health, _ = health_with(
        lambda request: _json(
            {"nodeId": "node-3"} if "health" in request.url.path else [value, {"cluster": value}]
        )
    )
    assert (health.ready, health.unrecognized) == ({"node-1", "node-2", "node-3"}, {"node-3"})
    assert health.leader == "node-1"
