"""An autoscaler that may never add the first worker gets a warning, in a file and in a team's stack."""

from __future__ import annotations

from typing import Any

import pytest
from cdktf import App
from team_stacks import TeamStack

from aether_infra.clouds import load_config_text

FILE = """
[cloud]
{cloud}
[cloud.azure]
subscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"
{azure}
"""
STANDALONE = 'worker_mode = "standalone"'
VM = 'compute = "vm"'
WARNING = "min_nodes: allows an empty scale set"


@pytest.mark.parametrize(
    ("cloud", "azure", "is_warned"),
    [
        (STANDALONE, VM, True),
        ("", f"{VM}\nmax_nodes = 10", True),
        (STANDALONE, f"{VM}\nmin_nodes = 4", False),
        (STANDALONE, f"{VM}\nmax_nodes = 3", False),
        (STANDALONE, 'compute = "aks"', False),
        (f'{STANDALONE}\nmanager = {{ enabled = true, image = "example.com/manager:1" }}', VM, False),
        ("", VM, False),
    ],
)
def test_a_file(cloud: str, azure: str, *, is_warned: bool) -> None:
    warnings = load_config_text(FILE.format(cloud=cloud, azure=azure)).warnings
    assert any(WARNING in str(each) for each in warnings) == is_warned


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "expected"),
    [({}, [WARNING]), ({"min_nodes": 4}, []), ({"scaling": None}, []), ({"managed": True}, [])],
)
def test_a_construct(arguments: dict[str, Any], expected: list[str]) -> None:
    stack = TeamStack(App(), "shop", "azure", "VmCluster")
    cluster = stack.add_cluster("orders", worker_mode="standalone", **stack.add_parts(), **arguments)
    warnings = [each.data for each in cluster.node.metadata if each.type == "@cdktf/warn"]
    assert [each[: len(WARNING)] for each in warnings] == expected
