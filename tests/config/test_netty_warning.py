"""The warning about upstream's unpatched HTTP server, from a file and from a construct."""

from __future__ import annotations

from pathlib import Path

import pytest
from cdktf import App
from team_stacks import CLASSES, TeamStack

from aether_infra.clouds import load_config, load_config_text
from aether_infra.cluster.releases import DEFAULT_IMAGE

EXAMPLES = Path(__file__).parents[2] / "apps/examples"
OFFICIAL = DEFAULT_IMAGE.partition(":")[0]
DIGEST = f"sha256:{'0' * 64}"
PATCHED = "registry.example.com/my-node:1.0.0"


def mentions_netty(warnings) -> bool:
    return any("Netty 4.2.9" in str(each) for each in warnings)


def annotations(construct) -> list[str]:
    return [each.data for each in construct.node.metadata if each.type == "@cdktf/warn"]


def test_only_the_examples_with_a_public_tcp_load_balancer_warn() -> None:
    warned = [path.stem for path in EXAMPLES.glob("*.toml") if mentions_netty(load_config(path).warnings)]
    assert sorted(warned) == ["azure", "azure-vm", "kubernetes", "oracle"]


@pytest.mark.further
@pytest.mark.parametrize(
    ("image", "service_type", "cidr", "warns"),
    [
        (DEFAULT_IMAGE, "LoadBalancer", "0.0.0.0/0", True),
        (f"{DEFAULT_IMAGE}@{DIGEST}", "LoadBalancer", "8.8.8.0/24", True),
        (f"{OFFICIAL}@{DIGEST}", "LoadBalancer", "0.0.0.0/0", True),
        (DEFAULT_IMAGE, "LoadBalancer", "10.0.0.0/8", False),
        (DEFAULT_IMAGE, "ClusterIP", "0.0.0.0/0", False),
        (PATCHED, "LoadBalancer", "0.0.0.0/0", False),
        (f"{OFFICIAL}:1.0.0-rc3", "LoadBalancer", "0.0.0.0/0", False),
    ],
)
def test_a_file_and_a_construct_warn_alike(image, service_type, cidr, warns):
    table = f'service_type = "{service_type}"\nallowed_cidrs = ["{cidr}"]'
    config = load_config_text(f'cloud.image = "{image}"\n[cloud.kubernetes]\n{table}')
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    workload = stack.add_cluster("orders", image=image, max_nodes=None)
    workload.expose("application", [cidr], type=service_type)
    assert mentions_netty(config.warnings) == mentions_netty(annotations(workload)) == warns


@pytest.mark.emulated
@pytest.mark.parametrize(
    ("cloud", "class_name"), [each for each in CLASSES if each[0] in {"azure", "oracle"}]
)
def test_the_clusters_with_a_tcp_load_balancer_warn(cloud, class_name):
    stack = TeamStack(App(), "shop", cloud, class_name)
    cluster = stack.add_cluster("orders", image=DEFAULT_IMAGE, public=True, **stack.add_parts())
    assert mentions_netty(annotations(cluster)) == (cloud == "azure" or class_name == "OkeCluster")
