"""Real Terraform with the real provider deploys AKS to an existing subnet of the fake."""

import re
from collections.abc import Callable
from typing import Any

import pytest
from azure_api import AzureApi
from azure_rules import find_all
from azure_subnets import CONFIG, NETWORK, SUBNET, read_subnet
from cloud_proxy import Deployment
from real_terraform import terraform

type Synthesize = Callable[[str], dict[str, Any]]
pytestmark = [pytest.mark.timeout(1200), pytest.mark.weekly]


@pytest.fixture
def api() -> AzureApi:
    api = AzureApi()
    api.add_existing(CONFIG)
    api.add_nat_gateway(SUBNET)
    api.set_default_route("Internet")
    return api


def plan(deployment: Deployment) -> str:
    return " ".join(terraform(deployment.directory, "plan", "-input=false").split())


def read_type(api: AzureApi) -> str:
    [cluster] = find_all(api.resources, "managedclusters")
    return cluster["properties"]["networkProfile"]["outboundType"]


def test_the_value_that_doctor_names_applies(
    api: AzureApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    deployment.write(synthesize(CONFIG)["azure"])
    assert "Set outbound_type" in plan(deployment)
    with pytest.raises(AssertionError, match="RouteTableInvalidNextHop"):
        deployment.apply(synthesize(CONFIG)["azure"])

    egress = next(read_subnet(api.resources, CONFIG).check_routes())
    [line] = re.findall("set (outbound_type = .*)", egress.fix)
    deployment.apply(synthesize(CONFIG + line)["azure"])
    assert read_type(api) == "userAssignedNATGateway"
    output = plan(deployment)
    assert "No changes" in output
    assert "Check block assertion" not in output

    api.resources[SUBNET.lower()]["properties"]["networkSecurityGroup"] = {
        "id": f"{NETWORK}/networkSecurityGroups/baseline"
    }
    assert "allow TCP port 80 from 0.0.0.0/0 to any destination" in plan(deployment)


def test_a_deployed_cluster_keeps_its_type_until_the_key_changes_it(
    api: AzureApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    subnet = api.resources[SUBNET.lower()]["properties"]
    table = subnet.pop("routeTable")
    deployment.apply(synthesize(CONFIG)["azure"])
    assert "Check block assertion" not in plan(deployment)
    subnet["routeTable"] = table
    deployment.assert_unchanged()

    deployment.apply(synthesize(f"{CONFIG}sku_tier = 'Free'")["azure"])
    assert read_type(api) == "userAssignedNATGateway"

    api.set_default_route("VirtualAppliance")
    for outbound_type in ("userDefinedRouting", "loadBalancer"):
        deployment.apply(synthesize(f'{CONFIG}outbound_type = "{outbound_type}"')["azure"], is_checked=False)
        assert read_type(api) == outbound_type
        assert not api.find_events("delete .*")
        deployment.assert_unchanged()
