"""The settings of a node, and the release of an image."""

import re
import tomllib
from typing import Any

import pytest

from aether_infra.cluster.aether_versions import find_release, release_of_image
from aether_infra.cluster.cluster import AetherCluster, spread
from aether_infra.cluster.memory import heap_for_memory, memory_for_heap
from aether_infra.cluster.names import resource_name
from aether_infra.cluster.ports import Ports
from aether_infra.config.java_options import check_java_options


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"name": "Orders"}, "name must be 1 to 20 lower-case letters"),
        ({"core_nodes": 4}, "core_nodes must be 3, 5 or 7; got 4"),
        ({"min_nodes": 2}, "min_nodes must be at least core_nodes"),
    ],
)
def test_invalid_clusters_are_rejected(arguments: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        AetherCluster(**{"name": "orders", **arguments})


def test_node_gets_its_own_settings_and_no_cloud() -> None:
    cluster = AetherCluster(
        name="orders",
        settings={
            "app-http": {"enabled": False, "security_mode": "api_key"},
            "cloud": {"provider": "aws"},
            "database": {"password": "${env:PASSWORD}"},
        },
    )
    assert tomllib.loads(cluster.environment("")["NODE_SETTINGS"]) == {
        "app-http": {"enabled": True, "port": 8070, "security_mode": "api_key", "forward_timeout": "65s"},
        "cluster": {"nodes": 3, "tls": False},
        "database": {"password": "${env:PASSWORD}"},
        "slice": {"repositories": ["builtin", "local"]},
    }


def test_slice_repositories_can_be_overridden() -> None:
    remote = {"repositories": ["remote:apps:https://maven.example.com/releases/"]}
    cluster = AetherCluster(name="orders", settings={"slice": remote})
    assert tomllib.loads(cluster.settings_file)["slice"] == remote


@pytest.mark.parametrize(
    ("application", "health"), [(8070, 8071), (8079, 8081), (8089, 8091), (65535, 65534)]
)
def test_health_port_is_free(application: int, health: int) -> None:
    assert Ports(application=application).health == health


def test_every_node_knows_all_core_nodes() -> None:
    cluster = AetherCluster(name="orders")
    peers = cluster.peers({node_id: f"{node_id}.internal" for node_id in cluster.node_ids})
    variables = cluster.environment(peers, "node-2")
    assert peers == "node-1:node-1.internal:8090,node-2:node-2.internal:8090,node-3:node-3.internal:8090"
    assert (variables["CLUSTER_PEERS"], variables["PEERS"], variables["NODE_ID"]) == (peers, peers, "node-2")


@pytest.mark.parametrize(
    ("version", "release"),
    [
        ("0.8.1", None),
        ("0.25.0", None),
        ("1.0.0-alpha", "1.0-alpha"),
        ("1.0-rc1-candidate", "1.0-alpha"),
        ("1.0.0-rc1-candidate", "1.0-alpha"),
        ("1.0.0-rc2", "1.0-rc4"),
        ("1.0.0-rc3", "1.0-rc4"),
        ("1.0.0-rc4", "1.0-rc4"),
        ("1.0.0", "1.0-rc4"),
        ("1.0.1-rc1", "1.0-rc4"),
        ("1.0.1-beta", "1.0-rc4"),
        ("1.1.0-rc1", "1.0-rc4"),
        ("2.1.0", "1.0-rc4"),
        ("latest", None),
    ],
)
def test_release_of_a_version(version: str, release: str | None) -> None:
    found = find_release(version)
    assert (found.name if found else None) == release


@pytest.mark.parametrize(
    ("image", "release"),
    [
        ("ghcr.io/siy/aether-node:latest", None),
        ("ghcr.io/pragmaticalabs/aether-node:1.0.0-rc4@sha256:0123", "1.0-rc4"),
        ("ghcr.io/pragmaticalabs/aether-node@sha256:0123", None),
        ("example.com/orders:1.0.0", None),
    ],
)
def test_release_of_an_image(image: str, release: str | None) -> None:
    found = release_of_image(image)
    assert (found.name if found else None) == release


def test_the_quorum_survives_the_loss_of_one_zone() -> None:
    zones = list(spread(AetherCluster(name="orders", core_nodes=7).node_ids, ["a", "b", "c"]).values())
    assert max(map(zones.count, zones)) < 4


def test_long_names_are_truncated_and_stay_unique() -> None:
    names = {resource_name("orders", "application", zone, limit=20) for zone in ("zone-1", "zone-2")}
    assert len(names) == 2
    assert {len(name) <= 20 for name in names} == {True}


@pytest.mark.parametrize("heap_mib", [256, 1024, 1536, 8192])
def test_heap_and_memory_formulas_are_inverses(heap_mib: int) -> None:
    assert abs(heap_for_memory(memory_for_heap(heap_mib)) - heap_mib) <= heap_mib / 10


@pytest.mark.parametrize(("options", "last"), [("", "-"), ("-XX:+UseBASE64Intrinsics", "+")])
def test_base64_intrinsics_are_off_unless_the_user_turns_them_on(options: str, last: str) -> None:
    """Java takes the last value of an option."""
    java_options = AetherCluster(name="shop", java_options=options).environment("")["JAVA_OPTS"]
    assert re.findall("-XX:(.)UseBASE64Intrinsics", java_options)[-1] == last
    assert not list(check_java_options(options, "cloud.java_opts"))
