"""The routes to a cluster's management API: a tunnel to a node, or the load balancer."""

import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection, HTTPException
from math import inf
from typing import Final
from urllib.parse import urlsplit

from attrs import field, frozen

from aether_infra.errors import Remedy
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, Tunnel, limit_tunnel_start
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.local_ports import LOOPBACK, free_port

PROBE_SECONDS: Final = 10
QUICK_START_SECONDS = 15.0
"""A tunnel to a frozen host neither opens nor fails. A command that can do without that node waits only this long."""


class NodesDownError(AccessError):
    """No node runs, or none responds through an open tunnel."""


@frozen
class Tunnels(ABC):
    """Forwards local ports to the nodes of one cluster."""

    cluster: DeployedCluster
    unreachable: set[str] = field(factory=set, init=False, eq=False)
    """The nodes that did not respond to the last attempt."""
    _start_seconds: dict[str, float] = field(factory=dict, init=False, eq=False)

    @abstractmethod
    def forward(self, node: PlatformNode, remote_port: int, port: int) -> Tunnel:
        """Forward a local port to a port of a node."""

    @contextmanager
    def open(
        self, nodes: Iterable[PlatformNode], port: int = 0, *, is_optional: bool = False
    ) -> Iterator[tuple[PlatformNode, int, Callable[[], bool]]]:
        """Forward a local port to the API of the first node that responds, trying the ready ones first.

        Args:
            nodes: the candidates.
            port: the local port; default: a free one.
            is_optional: give up early on a tunnel that takes much longer than the earlier ones.

        Yields:
            The node, the local port, and a function that reports whether the tunnel is still open.
        """
        candidates = sorted((node for node in nodes if node.target), key=lambda node: not node.ready)
        are_down = not any(node.ready for node in candidates)
        failures = []
        remedies: tuple[Remedy, ...] = ()
        has_tried_first = len(candidates) == 1
        while candidates:
            node = candidates.pop(0)
            limit = self._quick_start_seconds if is_optional or not has_tried_first else inf
            has_tried_first = True
            local_port = port or free_port()
            started = time.monotonic()
            self.unreachable.add(node.name)
            with ExitStack() as stack:
                try:
                    with limit_tunnel_start(limit):
                        is_open = stack.enter_context(self.forward(node, self._api_port(node), local_port))
                except AccessError as error:
                    if not is_optional and time.monotonic() - started >= limit:
                        candidates.append(node)  # It gets the full time if no other node responds.
                        continue
                    failures.append(f"{node.name}: {error.message}")
                    remedies = error.remedies or remedies
                    continue
                self._start_seconds[node.name] = time.monotonic() - started
                if responds(local_port):
                    self.unreachable.discard(node.name)
                    yield node, local_port, is_open
                    return
                failures.append(f"{node.name} does not respond")
                are_down = True
        kind = NodesDownError if are_down else AccessError
        message = "\n  ".join(failures) or f"{self.cluster.name} has no running node to connect to"
        raise kind(message, remedies=remedies)

    @property
    def _quick_start_seconds(self) -> float:
        return max(QUICK_START_SECONDS, 2 * max([0, *self._start_seconds.values()]))

    def _api_port(self, node: PlatformNode) -> int:
        return self.cluster.manager_port if node.role == "manager" else self.cluster.management_port


def responds(port: int) -> bool:
    """Probe the HTTP server behind a local port. A tunnel accepts connections even if its node is down."""
    try:
        with closing(HTTPConnection(LOOPBACK, port, timeout=PROBE_SECONDS)) as connection:
            connection.request("GET", "/health/live")
            connection.getresponse().read(4096)
    except HTTPException, OSError:
        return False
    return True


def application_host(cluster: DeployedCluster) -> str:
    """Return the host in the applications' URL; empty if there is none."""
    return urlsplit(cluster.outputs.get("application_url") or "").hostname or ""


def find_management_url(cluster: DeployedCluster, host: str) -> str:
    """Return the URL that is open to `management_cidrs`; empty if there is none.

    Args:
        cluster: the cluster.
        host: the load balancer that serves the management API, for a state that does not record the URL.
    """
    if cluster.section is None:
        return str(cluster.outputs.get("management_url") or "")
    if not cluster.section.management_cidrs:
        return ""
    if known := cluster.outputs.get("runtime", {}).get("management_url"):
        return str(known)
    has_https = str(cluster.outputs.get("application_url")).startswith("https:")
    scheme = "https" if has_https and cluster.section.encrypts_management else "http"
    return f"{scheme}://{host}:{cluster.management_port}" if host else ""
