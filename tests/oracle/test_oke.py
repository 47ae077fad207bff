"""Versions, sizes, timeouts and tags on OKE."""

from datetime import date
from typing import Any

import pytest

from aether_infra.clouds import load_config_text
from configs import ROOT

EXAMPLES = ROOT / "apps/examples"
OKE = """\
[cloud.oracle]
compartment_id = "ocid1.compartment.oc1..a"
tenancy_id = "ocid1.tenancy.oc1..a"
"""


def test_the_timeout_covers_draining_every_node(synthesize: Any) -> None:
    for pool in synthesize(EXAMPLES / "oracle.toml")["oracle"]["resource"][
        "oci_containerengine_node_pool"
    ].values():
        minutes = int(pool["node_eviction_node_pool_settings"]["eviction_grace_duration"][2:-1])
        assert int(pool["timeouts"]["update"].removesuffix("h")) * 60 > 20 * minutes


@pytest.mark.parametrize(("version", "warnings"), [("v1.33.10", 1), ("v1.34.1", 1), ("v1.36.1", 0)])
def test_an_expired_kubernetes_version_gets_a_warning(version: str, warnings: int) -> None:
    config = load_config_text(f'{OKE}kubernetes_version = "{version}"')
    assert len(list(config.expiry_warnings(date(2026, 12, 25)))) == warnings


@pytest.mark.further
def test_data_volumes_get_the_tags(synthesize: Any) -> None:
    stack = synthesize(EXAMPLES / "oracle-production.toml")["oracle"]
    (cluster,) = stack["resource"]["oci_containerengine_cluster"].values()
    tags = cluster["options"]["persistent_volume_config"]["freeform_tags"]
    assert (tags["team"], tags["aether-cluster"]) == ("orders", "orders")


def test_a_new_image_does_not_replace_the_nodes(synthesize: Any) -> None:
    resources = synthesize(EXAMPLES / "oracle.toml")["oracle"]["resource"]
    for pool in resources["oci_containerengine_node_pool"].values():
        type_, name, *_ = pool["node_source_details"]["image_id"].removeprefix("${").split(".")
        assert resources[type_][name]["lifecycle"]["ignore_changes"] == ["input"]


@pytest.mark.parametrize(
    ("image", "count"), [("node", 1), ("acme/node", 1), ("docker.io/acme/node", 0), ("registry:5000/node", 0)]
)
def test_an_image_without_a_registry_host_gets_a_warning(image: str, count: int) -> None:
    config = load_config_text(f'cloud.image = "{image}:1.0.0-alpha"\n{OKE}')
    assert sum("has no registry host" in str(each) for each in config.warnings) == count
