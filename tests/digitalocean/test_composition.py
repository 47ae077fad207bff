"""DigitalOcean clusters in a shared network, across stacks and providers, and with a team's own resources."""

import re
from ipaddress import IPv4Network
from itertools import combinations
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformResource, TerraformStack
from cdktf_cdktf_provider_digitalocean.data_digitalocean_database_cluster import (
    DataDigitaloceanDatabaseCluster,
)
from compositions.digitalocean import synthesize_stacks

from aether_infra.digitalocean import DoksCluster, Domain, Network

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


@pytest.fixture
def documents() -> dict[str, Any]:
    return synthesize_stacks()


@pytest.mark.further
def test_shared_parts_do_not_refer_to_the_clusters(documents: dict[str, Any]) -> None:
    assert "terraform_remote_state" not in documents["platform"]["data"]
    assert {"digitalocean_record", "digitalocean_certificate"} <= documents["shop"]["resource"].keys()


@pytest.mark.further
def test_the_provider_alias_reaches_every_block(documents: dict[str, Any]) -> None:
    shop = documents["shop"]
    blocks = [*shop["resource"].items(), *shop["data"].items()]
    providers = {
        each.get("provider") for type_, named in blocks if "digitalocean" in type_ for each in named.values()
    }
    assert providers == {"digitalocean.team"}


@pytest.mark.further
def test_default_ranges_neither_overlap_nor_replace_a_cluster(documents: dict[str, Any]) -> None:
    clusters = documents["shop"]["resource"]["digitalocean_kubernetes_cluster"].values()
    ranges = [each[name] for each in clusters for name in ("cluster_subnet", "service_subnet")]
    assert ranges[:2] == ["10.101.0.0/16", "10.102.0.0/19"]
    assert not any(one.overlaps(other) for one, other in combinations(map(IPv4Network, ranges), 2))
    assert all(
        {"cluster_subnet", "service_subnet"} < {*each["lifecycle"]["ignore_changes"]} for each in clusters
    )


@pytest.mark.further
def test_all_clusters_share_a_single_database_firewall(documents: dict[str, Any]) -> None:
    (firewall,) = documents["shop"]["resource"]["digitalocean_database_firewall"].values()
    assert [rule["type"] for rule in firewall["rule"]] == ["tag", "k8s", "ip_addr", "k8s", "ip_addr"]


@pytest.mark.further
def test_a_second_cluster_keeps_the_rules_that_the_team_has_assigned() -> None:
    stack = TerraformStack(App(), "shop")
    database = TerraformResource(stack, "database", terraform_resource_type="digitalocean_database_cluster")
    DoksCluster(stack, "orders", image=IMAGE).allow_to(database, port=25060)
    own = {"type": "ip_addr", "value": "192.0.2.1"}
    database.node.find_child("trusted-sources").add_override("rule", [own])
    DoksCluster(stack, "billing", image=IMAGE).allow_to(database, port=25060)
    (firewall,) = stack.to_terraform()["resource"]["digitalocean_database_firewall"].values()
    assert firewall["rule"][0] == own
    assert "billing" in firewall["rule"][1]["value"]


def test_rejects_overlapping_ranges_and_conflicting_resources(tmp_path: Path) -> None:
    stack = TerraformStack(App(outdir=str(tmp_path)), "shop")
    domain = Domain(stack, "domain", name="orders.example.com")
    orders = DoksCluster(stack, "orders", image=IMAGE, host_name=domain)
    second = Network(stack, "second")
    assert not IPv4Network(second.cidr).overlaps(IPv4Network(orders.network.cidr))
    with pytest.raises(ValueError, match=re.escape("cidr 10.100.0.0/20 overlaps")):
        Network(stack, "third", cidr="10.100.0.0/20")
    with pytest.raises(ValueError, match="pass another pod_cidr="):
        DoksCluster(stack, "search", image=IMAGE, network=orders.network, pod_cidr="10.101.0.0/17")
    with pytest.raises(ValueError, match="pass another Domain"):
        DoksCluster(stack, "mail", image=IMAGE, network=orders.network, host_name=domain)
    with pytest.raises(ValueError, match="would replace the trusted sources"):
        orders.allow_to(DataDigitaloceanDatabaseCluster(stack, "db", name="shared"), 25060)
