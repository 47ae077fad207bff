"""What the availability benchmark sees of a cluster at one moment."""

import time
from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from typing import Any, Literal

from attrs import frozen
from local_cluster import API, OPERATOR_KEY, Node
from real_cluster import url_of

from aether_infra.errors import AetherInfraError
from aether_infra.operations.health import check_cluster
from aether_infra.remote.management_api import ManagementApi
from rig.application import LIGHT_PATH
from rig.cluster import is_live

PROBE_SECONDS = 5
WRITE_SECONDS = 15
NO_LEADER = "none"
SILENT = "unknown"


@frozen
class NodeView:
    """One node."""

    java: int | None
    leader: str
    """`NO_LEADER` if the node is down or not ready, and `SILENT` if it did not respond in time."""
    serves: bool
    details: str


@frozen
class Sample:
    """All nodes, the load balancer and the alerts."""

    at: float
    nodes: dict[str, NodeView]
    targets: set[str]
    alerts: set[tuple[str, str]]

    @property
    def quorum(self) -> Literal["held", "lost", "unknown"]:
        """Whether a majority is ready and names one leader; unknown if that depends on nodes that are silent."""
        votes = Counter(node.leader for node in self.nodes.values() if node.leader != NO_LEADER)
        silent = votes.pop(SILENT, 0)
        missing = len(self.nodes) // 2 + 1 - max(votes.values(), default=0)
        if missing <= 0:
            return "held"
        return "unknown" if missing <= silent else "lost"

    @property
    def is_healthy(self) -> bool:
        """Whether all nodes name one leader, serve the application and get requests."""
        agree = self.quorum == "held" and len({node.leader for node in self.nodes.values()}) == 1
        return agree and all(node.serves and name in self.targets for name, node in self.nodes.items())


@frozen
class Verdict:
    """The outcome of `aether-infra status`."""

    at: float
    problems: list[str]
    warnings: Sequence[str] = ()


def observe_node(node: Node) -> NodeView:
    """Probe a node's ports at the same time."""
    if not (java := node.java()):
        return NodeView(None, NO_LEADER, serves=False, details="Java does not run")
    runnable = count_runnable_threads(java)
    timings = {}

    def probe(name: str, path: str, port: int = 0) -> tuple[int | None, Any]:
        started_at = time.monotonic()
        status, content = node.get(path, port=port, timeout_seconds=PROBE_SECONDS)
        seconds = time.monotonic() - started_at
        timings[name] = f"{name} {status} in {seconds:.2f} s"
        return None if not status and seconds >= PROBE_SECONDS else status, content

    with ThreadPoolExecutor(4) as pool:
        ready = pool.submit(probe, "ready", "/health/ready")
        management = pool.submit(probe, "management", f"{API}/status")
        application = pool.submit(probe, "application", LIGHT_PATH, node.application_port)
        pool.submit(probe, "health", "/serving", int(node.settings["HEALTH_PORT"]))
    status, content = management.result()
    if {ready.result()[0], status} - {HTTPStatus.OK, None}:
        leader = NO_LEADER
    else:
        leader = (content["cluster"]["leaderId"] or NO_LEADER) if content else SILENT
    details = ", ".join([f"leader {leader}", *sorted(timings.values()), f"{runnable} runnable threads"])
    return NodeView(java, leader, serves=application.result()[0] == HTTPStatus.OK, details=details)


def count_runnable_threads(process: int) -> int:
    """The threads of a process that run or wait for a CPU."""
    count = 0
    with suppress(OSError):
        for thread in Path(f"/proc/{process}/task").iterdir():
            with suppress(OSError):
                count += b") R " in (thread / "stat").read_bytes()
    return count


def check_status(nodes: Sequence[Node]) -> Verdict:
    """Run the check of `status --url` on the first node that responds."""
    node = next(filter(is_live, nodes), None)
    if not node:
        return Verdict(time.monotonic(), ["no node responds"])
    try:
        health = check_cluster(ManagementApi.connect(url_of(node), OPERATOR_KEY))
    except AetherInfraError as error:
        return Verdict(time.monotonic(), [str(error)])
    return Verdict(time.monotonic(), health.problems, list(map(str, health.warnings)))


def commits_write(nodes: Sequence[Node]) -> bool:
    """Whether the first ready node confirms a write. Nodes can name a leader long after they have lost it."""
    node = next((node for node in nodes if node.address and node.is_ready()), None)
    change = {"key": "benchmark.written", "value": str(time.monotonic())}
    status = node and node.get(f"{API}/config", change=change, timeout_seconds=WRITE_SECONDS)[0]
    return status == HTTPStatus.OK
