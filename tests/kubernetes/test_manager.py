"""The runtime manager in a Kubernetes cluster."""

import json
from collections.abc import Callable
from typing import Any

import pytest

type Document = dict[str, Any]


@pytest.fixture
def document(workload: Callable[[str], Document]) -> Document:
    """A stack with a manager."""
    return workload(
        """
        [cloud.manager]
        enabled = true
        image = "example.com/manager:1"
        allowed_cidrs = ["10.0.0.0/8"]
        [cloud.kubernetes]
        namespace = "shop"
        max_nodes = 6
        """
    )


def find(document: Document, type_: str) -> Any:
    """The manager's object of a type."""
    objects = document["resource"][f"kubernetes_{type_}"].values()
    (found,) = [item for item in objects if item["metadata"]["name"] == "aether-manager"]
    return found


@pytest.mark.further
def test_the_role_has_only_the_required_permissions(document: Document) -> None:
    granted = {
        (resource, verb): rule.get("resource_names")
        for rule in find(document, "role_v1")["rule"]
        for resource in rule["resources"]
        for verb in rule["verbs"]
    }
    assert granted == {
        ("deployments", "get"): ["aether-worker"],
        ("deployments/scale", "patch"): ["aether-worker"],
        ("pods", "create"): None,
        ("pods", "delete"): None,
        ("pods", "get"): None,
        ("pods", "list"): None,
        ("pods", "patch"): None,
        ("pods/eviction", "create"): None,
    }


@pytest.mark.further
def test_the_manager_pod_does_not_match_the_node_selectors(document: Document) -> None:
    labels = find(document, "deployment_v1")["spec"]["template"]["metadata"]["labels"]
    assert not {"aether-cluster", "aether-role"} & labels.keys()


def test_the_journal_has_a_single_writer(document: Document) -> None:
    spec = find(document, "deployment_v1")["spec"]
    assert (spec["replicas"], spec["strategy"]) == ("1", {"type": "Recreate"})
    assert find(document, "persistent_volume_claim_v1")["wait_until_bound"] is False


def test_the_network_policy_limits_ingress_and_egress(document: Document) -> None:
    spec = find(document, "network_policy_v1")["spec"]
    sources = [{"pod_selector": {}}, {"ip_block": {"cidr": "10.0.0.0/8"}}]
    assert spec["ingress"] == [{"from": sources, "ports": [{"port": "8081"}]}]
    assert [rule["ports"] for rule in spec["egress"] if "to" in rule] == [
        [{"port": "8080"}, {"port": "8071"}]
    ]


def test_the_manager_replaces_the_autoscaler(document: Document) -> None:
    (workers,) = [
        item
        for item in document["resource"]["kubernetes_deployment_v1"].values()
        if item["metadata"]["name"] == "aether-worker"
    ]
    assert workers["spec"]["replicas"] == "0"
    assert "kubernetes_horizontal_pod_autoscaler_v2" not in document["resource"]
    runtime = json.loads(find(document, "config_map_v1")["data"]["AETHER_RUNTIME"])
    assert (runtime["core_nodes"], runtime["max_nodes"], runtime["namespace"]) == (3, 6, "shop")


@pytest.mark.further
@pytest.mark.parametrize(
    ("keys", "secret"),
    [("", ("aether-keys", "AETHER_API_KEYS")), ('api_keys = "kubernetes:manager/keys"', ("manager", "keys"))],
)
def test_the_manager_api_requires_a_key(
    keys: str, secret: tuple[str, str], workload: Callable[[str], Document]
) -> None:
    config = f'[cloud.manager]\nenabled = true\nimage = "example.com/manager:1"\n{keys}\n[cloud.kubernetes]\n'
    (container,) = find(workload(config), "deployment_v1")["spec"]["template"]["spec"]["container"]
    variables = {item["name"]: item["value_from"]["secret_key_ref"] for item in container["env"]}
    assert (variables["AETHER_API_KEYS"]["name"], variables["AETHER_API_KEYS"]["key"]) == secret
