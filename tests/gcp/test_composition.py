"""Google Cloud clusters in a shared network, across stacks and providers, and with a team's own resources."""

import re
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack
from compositions.gcp import add_stack, synthesize_stacks

from aether_infra import gcp

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


@pytest.fixture
def documents() -> dict[str, Any]:
    return synthesize_stacks()


@pytest.mark.further
def test_shared_parts_do_not_refer_to_the_clusters(documents: dict[str, Any]) -> None:
    assert "terraform_remote_state" not in documents["platform"].get("data", {})
    assert len(documents["shop"]["resource"]["google_compute_backend_service"]) == 2
    assert len(documents["shop"]["resource"]["google_dns_record_set"]) == 1


@pytest.mark.further
def test_the_provider_alias_reaches_every_block(documents: dict[str, Any]) -> None:
    shop = documents["shop"]
    blocks = [*shop["resource"].items(), *shop["data"].items()]
    providers = {
        each.get("provider") for type_, named in blocks if "google" in type_ for each in named.values()
    }
    assert providers == {"google.europe"}


@pytest.mark.further
def test_a_cluster_does_not_take_its_project_from_a_shared_registry(documents: dict[str, Any]) -> None:
    resources = documents["shop"]["resource"]
    (cluster,) = resources["google_container_cluster"].values()
    assert cluster["workload_identity_config"]["workload_pool"].startswith("${data.google_project.")
    assert len(resources["google_artifact_registry_repository_iam_member"]) == 3  # one per cluster


@pytest.mark.further
def test_grant_binds_the_role_to_the_nodes_identity(documents: dict[str, Any]) -> None:
    resources = documents["shop"]["resource"]
    members = [
        each for name, each in resources["google_storage_bucket_iam_member"].items() if "_bundle_" not in name
    ]
    assert sorted((each["role"], each["member"].partition(":")[0]) for each in members) == [
        ("roles/storage.objectUser", "principal"),
        ("roles/storage.objectUser", "serviceAccount"),
        ("roles/storage.objectViewer", "serviceAccount"),
    ]
    assert {each["bucket"] for each in members} == {"${google_storage_bucket.bucket.name}"}
    (topic,) = resources["google_pubsub_topic_iam_member"].values()
    assert topic["topic"] == "projects/events/topics/orders"


@pytest.mark.further
def test_allow_to_matches_pods_by_range_and_vms_by_service_account(documents: dict[str, Any]) -> None:
    rules = {
        (rule["name"].partition("-")[0], *rule["allow"][0]["ports"]): rule
        for rule in documents["shop"]["resource"]["google_compute_firewall"].values()
        if "-to-" in rule["name"]
    }
    assert rules["orders", "5432"]["direction"] == "EGRESS"
    assert rules["search", "5432"]["destination_ranges"] == [
        "${google_sql_database_instance.db.private_ip_address}/32"
    ]
    assert "source_ranges" not in rules["orders", "6379"]
    assert "source_service_accounts" not in rules["search", "6379"]


@pytest.mark.further
def test_an_unknown_list_is_split_into_rules_of_ten_ranges(documents: dict[str, Any]) -> None:
    (policy,) = documents["shop"]["resource"]["google_compute_security_policy"].values()
    assert [rule["action"] for rule in policy["rule"]] == ["deny(403)"]
    assert policy["dynamic"]["rule"]["for_each"] == "${chunklist(var.offices, 10)}"


def internal(stack: TerraformStack, port: int = 8070) -> gcp.PassthroughLoadBalancer:
    return gcp.PassthroughLoadBalancer(stack, "lb", name="lb", network=gcp.Network(stack, "vpc"), port=port)


@pytest.mark.further
def test_a_cluster_joins_the_network_of_its_internal_load_balancer(tmp_path: Path) -> None:
    stack = add_stack(App(outdir=str(tmp_path)), "shop")
    load_balancer = internal(stack)
    cluster = gcp.VmCluster(stack, "orders", image=IMAGE, load_balancer=load_balancer)
    assert cluster.network is load_balancer.network
    with pytest.raises(ValueError, match="load_balancer already serves shop/orders"):
        gcp.VmCluster(stack, "billing", image=IMAGE, load_balancer=load_balancer)
    with pytest.raises(ValueError, match="resource must be a bucket"):
        cluster.grant("roles/viewer", "invoices")
    with pytest.raises(ValueError, match="target must be"):
        cluster.allow_to("db.example.com", 5432)


@pytest.mark.parametrize(
    ("class_", "arguments", "message"),
    [
        ("VmCluster", lambda stack: {"load_balancer": internal(stack), "public": True}, "public=True"),
        ("VmCluster", lambda stack: {"load_balancer": internal(stack, 80)}, "port=8070"),
        (
            "GkeCluster",
            lambda stack: {"load_balancer": internal(stack), "network": gcp.Network(stack, "other")},
            "another network",
        ),
        (
            "VmCluster",
            lambda stack: {
                "load_balancer": gcp.LoadBalancer(stack, "lb", name="lb"),
                "allowed_cidrs": ["198.51.100.0/24"],
            },
            "allowed_cidrs has no effect",
        ),
        ("GkeCluster", lambda stack: {"network": gcp.Network(stack, "vpc", pod_cidr=None)}, "pod_cidr"),
        ("GkeCluster", lambda _: {"secrets": {"DB": "hunter2"}}, "secrets['DB']"),
        ("VmCluster", lambda _: {"secrets": {"DB": "hunter2"}}, "secrets['DB']"),
        ("VmCluster", lambda _: {"management_cidrs": ["office"]}, "management_cidrs[0]"),
    ],
)
def test_rejects_contradictory_arguments(class_: str, arguments: Any, message: str, tmp_path: Path) -> None:
    stack = add_stack(App(outdir=str(tmp_path)), "shop")
    with pytest.raises(ValueError, match=re.escape(message)):
        getattr(gcp, class_)(stack, "orders", image=IMAGE, **arguments(stack))


@pytest.mark.further
def test_rules_in_the_network_of_another_project_have_names_of_their_own(documents: dict[str, Any]) -> None:
    for rule in documents["shop"]["resource"]["google_compute_firewall"].values():
        assert re.fullmatch(r"[\w-]+-\$\{substr\(sha256\(.*service-account.*\), 0, 6\)\}", rule["name"])
        assert rule["lifecycle"] == {"ignore_changes": ["name"]}
