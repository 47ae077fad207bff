"""Combines the cloud's list of instances with the health that the nodes report."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from traceback import extract_tb
from typing import Final

from attrs import define, field, frozen

from aether_infra.manager.aether import AetherClient, Health
from aether_infra.manager.cloud_interface import CloudError, Node, NodeProvider
from aether_infra.manager.health_port import HealthPortClient

CLOUD_SECONDS: Final = 180.0
"""Deadline for a cloud API call. The SDKs normally time out sooner."""


@frozen(kw_only=True)
class Observation:
    """The state of the cluster at one point in time."""

    nodes: tuple[Node, ...] = ()
    autoscaled: tuple[Node, ...] = ()
    """Workers that belong to the cloud's autoscaler and are therefore not in `nodes`."""
    health: Health = field(factory=Health)
    at: float = 0.0
    """Time of the observation, on the event loop's clock."""

    @property
    def ready_nodes(self) -> list[Node]:
        """The core nodes that can accept a request to the cluster."""
        return [node for node in self.nodes if node.node_id in self.health.ready]

    def node(self, name: str) -> Node | None:
        """Find a node by its instance id or node id."""
        return next((node for node in self.nodes if name in (node.id, node.node_id)), None)


@define(eq=False)
class Observer:
    """Observes a cluster. Concurrent callers share one observation."""

    _cloud: NodeProvider
    _aether: AetherClient
    _health_port: HealthPortClient
    _has_workers: bool = field(default=False, kw_only=True)
    """Whether the cluster can have workers. Otherwise the stack does not open the health port to the manager."""
    _autoscaler: bool = field(default=False, kw_only=True)
    """Whether the cloud's autoscaler also runs workers. Their health is not checked."""
    latest: Observation | None = field(default=None, init=False)
    _lock: asyncio.Lock = field(factory=asyncio.Lock, init=False)

    async def observe(self, max_age_seconds: float = 0.0) -> Observation:
        """Observe the cluster, or reuse an observation that is at most `max_age_seconds` old.

        Raises:
            CloudError: the nodes cannot be listed.
        """
        oldest = asyncio.get_running_loop().time() - max_age_seconds
        async with self._lock:
            if self.latest is None or self.latest.at < oldest:
                self.latest = await self._take_observation()
            return self.latest

    async def _take_observation(self) -> Observation:
        started_at = asyncio.get_running_loop().time()
        nodes = await call_cloud(self._cloud.list_nodes)
        workers = [node for node in nodes if node.role == "worker"]
        autoscaled = tuple(node for node in workers if node.autoscaled and self._autoscaler)
        nodes = [node for node in nodes if node not in autoscaled]
        # Listings are eventually consistent, so keep a missing node for as long as it responds.
        missing = self._find_missing(nodes)
        health = await self._read_health([*nodes, *missing])
        nodes += [node for node in missing if node.node_id in health.live]
        return Observation(nodes=tuple(nodes), autoscaled=autoscaled, health=health, at=started_at)

    async def _read_health(self, nodes: list[Node]) -> Health:
        health = await self._aether.read_health(nodes)
        if not self._has_workers:
            return health
        # A worker that the core nodes list is a forwarding worker of 0.14.0, which has no report.
        probed = [node for node in nodes if node.role == "core" or node.node_id not in health.listed]
        return health.with_supervisors(probed, await self._health_port.read(probed))

    def _find_missing(self, nodes: list[Node]) -> list[Node]:
        """The nodes of the latest observation that are no longer listed."""
        listed = {name for node in nodes for name in (node.id, node.node_id)}
        known = self.latest.nodes if self.latest else ()
        return [node for node in known if not {node.id, node.node_id} & listed]


async def call_cloud[T](request: Callable[..., T], *arguments: object) -> T:
    """Run a blocking SDK call in a thread.

    Raises:
        CloudError: the call failed, timed out or returned an unexpected response.
    """
    try:
        async with asyncio.timeout(CLOUD_SECONDS):
            return await asyncio.to_thread(request, *arguments)
    except TimeoutError as error:
        raise CloudError(f"the cloud API timed out after {CLOUD_SECONDS:.0f} s", temporary=True) from error
    except CloudError:
        raise
    except Exception as error:
        frame = extract_tb(error.__traceback__)[-1]
        where = f"{Path(frame.filename).name}:{frame.lineno}"
        raise CloudError(f"unexpected cloud API response: {error!r} ({where})", temporary=True) from error
