"""The network policies admit the tunnel of a mesh that the pods declare, and only from their clients."""

import json
from typing import Any

import pytest
from cdktf import App, TerraformStack, Testing
from stack_json import resources

from aether_infra.kubernetes import AetherWorkload
from aether_infra.kubernetes.constructs.manager import Manager


def list_ports(rules: list[Any]) -> list[list[int]]:
    return [[int(each["port"]) for each in rule.get("ports", ())] for rule in rules]


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "tunnel"),
    [
        ({"pod_labels": {"istio.io/dataplane-mode": "ambient"}}, [15008]),
        ({"pod_annotations": {"linkerd.io/inject": "enabled"}}, [4143]),
        ({"pod_annotations": {"linkerd.io/inject": "disabled"}}, []),
    ],
)
def test_only_clients_reach_the_tunnel(arguments: Any, tunnel: list[int]) -> None:
    stack = TerraformStack(App(), "team")
    workload = AetherWorkload(stack, "orders", image="node:1", max_nodes=5, autoscaler=False, **arguments)
    workload.allow_namespaces("gateway")
    workload.expose("application", ["10.0.0.0/8"])
    Manager(stack, "manager", workload=workload, image="manager:1", runtime={})
    found = resources(json.loads(Testing.synth(stack)), "kubernetes_network_policy_v1")
    policies = {each["metadata"]["name"].removeprefix("aether-"): each["spec"] for each in found}
    assert list_ports(policies["nodes"]["ingress"])[1:4] == [[8070, *tunnel], [8080, *tunnel], [8071]]
    assert list_ports(policies["from-gateway"]["ingress"]) == [[8070, *tunnel]]
    assert list_ports(policies["application"]["ingress"]) == [[8070]]
    assert [8080, *tunnel, 8071] in list_ports(policies["manager"]["egress"])
    assert ("linkerd.io/control-plane" in str(policies["manager"]["egress"])) == (4143 in tunnel)
    for name in ("nodes", "manager"):
        assert ("169.254.7.127/32" in str(policies[name]["ingress"])) == (15008 in tunnel)
