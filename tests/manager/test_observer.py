"""The observer's selection of nodes."""

import asyncio
from types import SimpleNamespace
from typing import Any

import pytest

from aether_infra.manager.aether import Health
from aether_infra.manager.cloud_interface import Node
from aether_infra.manager.observer import Observer


@pytest.mark.parametrize(("autoscaler", "seen"), [(False, ["c", "w", "a"]), (True, ["c", "w"])])
def test_autoscaled_workers_are_excluded_while_the_autoscaler_runs(
    *, autoscaler: bool, seen: list[str]
) -> None:
    running: dict[str, Any] = {"node_id": "", "state": "running"}
    nodes = [
        Node(id="c", role="core", **running),
        Node(id="w", role="worker", **running),
        Node(id="a", role="worker", autoscaled=True, **running),
    ]

    async def read_health(_: object) -> Health:
        return Health()

    observer = Observer(
        SimpleNamespace(list_nodes=lambda: list(nodes)),
        SimpleNamespace(read_health=read_health),
        SimpleNamespace(),
        autoscaler=autoscaler,
    )
    assert [node.id for node in asyncio.run(observer.observe()).nodes] == seen
