"""Assembles the manager of one cluster."""

import asyncio
import logging
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Self

import httpx
from attrs import field, fields_dict, frozen

from aether_infra.cluster.aether_versions import DEFAULT_RELEASE, RELEASES, explain_unsupported, find_release
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.ports import Ports
from aether_infra.manager.aether import AetherClient
from aether_infra.manager.cloud_interface import NodeProvider, read_settings
from aether_infra.manager.controller import Controller, Scaling
from aether_infra.manager.health_port import HealthPortClient
from aether_infra.manager.journal import Journal
from aether_infra.manager.observer import Observer
from aether_infra.manager.operations import Operations, Timeouts
from aether_infra.stored.outputs import read_scaling

log = logging.getLogger(__name__)


@frozen(kw_only=True)
class RuntimeSettings:
    """The cloud-independent keys of the Terraform output `runtime`. Each `nodes.py` reads further keys."""

    provider: str
    region: str
    cluster_name: str
    core_nodes: int
    min_nodes: int
    """Includes the core nodes, as does `max_nodes`."""
    max_nodes: int
    release: str = DEFAULT_RELEASE.name
    ports: Mapping[str, int] = field(factory=dict)
    scaling: Mapping[str, float] | None = None
    """The `[cloud.scaling]` table; None if the cloud's autoscaler scales the workers."""
    keep_autoscaler: bool = False
    """Whether the cloud's autoscaler runs workers alongside the manager's."""
    worker_group: str = ""
    """The autoscaler's group, if it is being retired. The manager empties it once its own workers serve."""
    drain_seconds: float = 30.0
    """The load balancer's deregistration delay."""


@frozen(kw_only=True)
class RuntimeManager:
    """Manages the nodes of one cluster while it is open as an async context manager."""

    cluster: AetherCluster
    place: str
    """Cloud and region, for display."""
    journal: Journal
    observer: Observer
    operations: Operations
    controller: Controller
    aether: AetherClient
    _health_port: HealthPortClient
    _tasks: list[asyncio.Task[None]] = field(factory=list, init=False)

    async def __aenter__(self) -> Self:
        self._tasks.append(asyncio.create_task(self.controller.run(), name="controller"))
        return self

    async def __aexit__(self, *_: object) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self.operations.stop()
        await self.aether.close()
        await self._health_port.close()
        self.journal.close()


def create_manager(
    runtime_output: Mapping[str, Any],
    cloud: NodeProvider,
    journal: Path | str,
    *,
    api_key: str = "",
    transport: httpx.AsyncBaseTransport | None = None,
    timeouts: Timeouts | None = None,
    scaling: Scaling | None = None,
) -> RuntimeManager:
    """Create a manager.

    Args:
        runtime_output: the Terraform output `runtime`.
        cloud: the provider of the cluster's nodes.
        journal: path of the journal, or `:memory:`.
        api_key: a key with the OPERATOR role for the nodes' management API.
        transport: replaces the network connection to the nodes.
        timeouts: overrides the timeouts from `runtime`.
        scaling: overrides the scaling policy from `runtime`.

    Raises:
        SettingsError: `runtime` lacks a required key.
        JournalError: the journal cannot be opened.
        ValueError: `runtime` has an invalid value.
    """
    settings = read_settings(RuntimeSettings, {**runtime_output, "scaling": read_scaling(runtime_output)})
    cluster = _describe_cluster(settings)
    aether = AetherClient(
        cluster.release,
        quorum=cluster.quorum,
        port=cluster.ports.management,
        api_key=api_key,
        transport=transport,
    )
    if scaling is None and settings.scaling is not None:
        scaling = Scaling(**_known_fields(Scaling, settings.scaling))
    opened = Journal(journal)
    health_port = HealthPortClient(cluster.ports.health, transport)
    observer = Observer(
        cloud,
        aether,
        health_port,
        has_workers=cluster.has_workers,
        autoscaler=settings.keep_autoscaler,
    )
    operations = Operations(
        cluster=cluster,
        cloud=cloud,
        aether=aether,
        journal=opened,
        observer=observer,
        timeouts=timeouts or Timeouts(drain_seconds=settings.drain_seconds),
        default_state="serve" if scaling else None,
    )
    retire_worker_group = cloud.terminate_node if settings.worker_group else None
    return RuntimeManager(
        cluster=cluster,
        place=f"{settings.provider} {settings.region}".strip(),
        journal=opened,
        observer=observer,
        operations=operations,
        controller=Controller(cluster, scaling, opened, observer, operations, retire_worker_group),
        aether=aether,
        health_port=health_port,
    )


def _describe_cluster(settings: RuntimeSettings) -> AetherCluster:
    if reason := explain_unsupported(version=settings.release):
        raise ValueError(f"the output `runtime` {reason}")
    release = find_release(settings.release) or RELEASES[-1]
    # The states of 0.14.0 and earlier have this name for 1.0-alpha.
    if settings.release not in {release.name, "1.0-rc1-candidate"}:
        log.warning(
            "Aether %s is newer than this manager, which treats it as %s", settings.release, release.name
        )
    return AetherCluster(
        name=settings.cluster_name,
        core_nodes=settings.core_nodes,
        min_nodes=settings.min_nodes,
        max_nodes=settings.max_nodes,
        release=release,
        ports=Ports(**_known_fields(Ports, settings.ports)),
    )


def _known_fields(settings: type, values: Mapping[str, Any]) -> dict[str, Any]:
    """Drop keys that only a newer version of the stack writes."""
    return {name: value for name, value in values.items() if name in fields_dict(settings)}
