"""No client on the internet reaches a Service in plain HTTP, unless its owner accepts that."""

import json
from collections.abc import Callable
from typing import Any

import pytest
from cdktf import App, TerraformStack, Testing
from stack_json import resources

from aether_infra.clouds import load_config_text
from aether_infra.cluster.networks import ANYWHERE, NOBODY
from aether_infra.errors import ConfigError
from aether_infra.kubernetes import AetherWorkload

OFFICE = "198.51.100.0/24"


def create(**arguments: Any) -> AetherWorkload:
    return AetherWorkload(TerraformStack(App(), "team"), "orders", image="node:1", **arguments)


def synthesize_workload(workload: AetherWorkload) -> Any:
    return json.loads(Testing.synth(TerraformStack.of(workload)))


def find_spec(stack: dict[str, Any], type_: str) -> Any:
    found = resources(stack, f"kubernetes_{type_}_v1")
    [spec] = (each["spec"] for each in found if each["metadata"]["name"] == "aether-application")
    return spec


@pytest.mark.further
@pytest.mark.parametrize(
    ("keys", "ranges", "admitted"),
    [
        ('service_type = "LoadBalancer"', [NOBODY], [NOBODY]),
        ('service_type = "LoadBalancer"\nallowed_cidrs = []', [NOBODY], []),
        ('service_type = "LoadBalancer"\nplain_http = true', None, [ANYWHERE]),
        ('service_type = "NodePort"', None, [NOBODY]),
    ],
)
def test_a_service_admits_nobody_by_default(
    workload: Callable[[str], Any], keys: str, ranges: list[str] | None, admitted: list[str]
) -> None:
    stack = workload(f"[cloud.kubernetes]\n{keys}")
    assert find_spec(stack, "service").get("load_balancer_source_ranges") == ranges
    rules = find_spec(stack, "network_policy")["ingress"]
    assert [each["ip_block"]["cidr"] for rule in rules for each in rule["from"]] == admitted


@pytest.mark.parametrize("type_", ["LoadBalancer", "NodePort"])
def test_a_file_with_a_public_range_is_rejected_until_it_follows_a_remedy(type_: str) -> None:
    text = f'[cloud.kubernetes]\nservice_type = "{type_}"\nallowed_cidrs = ["{OFFICE}"]\n'
    with pytest.raises(ConfigError, match=r"over plain HTTP.*ClusterIP.*private ranges.*plain_http = true"):
        load_config_text(text)
    load_config_text(text.replace(type_, "ClusterIP"))
    load_config_text(text.replace(OFFICE, "10.0.0.0/8"))
    load_config_text(f"{text}plain_http = true")
    with pytest.raises(ConfigError, match=r"management_cidrs.*port forwarding"):
        load_config_text(f'{text}plain_http = true\nmanagement_cidrs = ["{OFFICE}"]')


@pytest.mark.further
@pytest.mark.parametrize(
    ("cidrs", "spec"),
    [
        ([OFFICE], {}),
        ([OFFICE], {"type": "NodePort"}),
        (["10.0.0.0/8"], {"load_balancer_source_ranges": [OFFICE]}),
        (["10.0.0.0/8"], {"load_balancer_source_ranges": []}),
    ],
)
def test_expose_takes_public_clients_only_for_the_applications_and_with_consent(
    cidrs: list[str], spec: dict[str, Any]
) -> None:
    with pytest.raises(ValueError, match=r"over plain HTTP.*allow_namespaces.*plain_http=True"):
        create().expose("application", cidrs, **spec)
    workload = create(plain_http=True)
    workload.expose("application", cidrs, **spec)
    synthesize_workload(workload)
    assert "plain_http" not in str([each.data for each in workload.node.metadata])
    with pytest.raises(ValueError, match="a key that deploys code"):
        workload.expose("management", cidrs, **spec)


@pytest.mark.further
def test_plain_http_without_a_public_service_is_reported() -> None:
    workload = create(plain_http=True)
    workload.expose("application", [OFFICE], type="ClusterIP")
    synthesize_workload(workload)
    assert "plain_http: has no effect" in str([each.data for each in workload.node.metadata])
