"""A removed key or release gets one error whose step leads to a valid configuration."""

from typing import Any

import pytest
from cdktf import App
from team_stacks import TeamStack

from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.errors import ConfigError

AETHER_0_8 = "ghcr.io/siy/aether-node:0.8.1"
AETHER_0_25 = DEFAULT_IMAGE.replace("1.0.0-alpha", "0.25.0")
IMAGE = f'cloud.image = "{DEFAULT_IMAGE}"'
WORKERS = 'cloud.worker_mode = "standalone"'


def assert_one_error(keys: str, step: str) -> None:
    """The error must be about the first of the keys."""
    with pytest.raises(ConfigError) as caught:
        load_config_text(f'{keys}\ncloud.aws.region = "us-west-2"')
    [problem] = caught.value.problems
    assert problem.path.startswith(keys.partition(" ")[0])
    assert step in str(problem)


def count_nodes(keys: str) -> tuple[int, int]:
    section = load_config_text(f'{keys}\ncloud.aws.region = "us-west-2"').section("aws")
    return section.core_nodes, section.max_nodes


@pytest.mark.parametrize(
    ("old", "step", "new", "max_nodes"),
    [
        (f'cloud.image = "{AETHER_0_8}"', f"create a new one with {DEFAULT_IMAGE}", IMAGE, 3),
        (f'cloud.image = "{AETHER_0_8}"\ncluster.version = "0.8"', "remove cluster.version", IMAGE, 3),
        ('cluster.version = "0.8.1"', "destroy the cluster with Aether Infra 0.14.0", IMAGE, 3),
        (f'cloud.image = "{AETHER_0_25}"', f"use {DEFAULT_IMAGE}", IMAGE, 3),
        ('cluster.version = "0.25.0"', "remove cluster.version", IMAGE, 3),
        ("cloud.metrics_agent = false", "remove it", "", 3),
        ("cloud.shutdown.leave_seconds = 60", "remove it", "", 3),
        ("cloud.workers_run_slices = true", 'replace it with worker_mode = "standalone"', WORKERS, 10),
        ('cloud.worker_mode = "forwarding"', 'Use "standalone"', WORKERS, 10),
    ],
)
def test_a_removed_key_or_release(old: str, step: str, new: str, max_nodes: int) -> None:
    assert_one_error(old, step)
    assert count_nodes(new) == (3, max_nodes)


@pytest.mark.further
@pytest.mark.parametrize(
    ("old", "step", "new"),
    [
        ({"image": AETHER_0_8}, f"create a new one with {DEFAULT_IMAGE}", {"image": DEFAULT_IMAGE}),
        ({"image": AETHER_0_25}, f"use {DEFAULT_IMAGE}", {"image": DEFAULT_IMAGE}),
        ({"worker_mode": "forwarding"}, "standalone", {"worker_mode": "standalone"}),
    ],
)
def test_a_construct(old: dict[str, Any], step: str, new: dict[str, Any]) -> None:
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    with pytest.raises(ValueError, match=step) as caught:
        stack.add_cluster("orders", **old)
    assert len(str(caught.value).splitlines()) == 1
    assert stack.add_cluster("orders", **new).cluster.core_nodes == 3


def test_the_settings_of_a_cluster_reject_forwarding_workers() -> None:
    arguments: dict[str, Any] = {"worker_mode": "forwarding"}
    with pytest.raises(ValueError, match='Use "standalone"'):
        AetherCluster(name="orders", **arguments)
