"""Constructs in a team's own stack."""

from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from compositions.oracle import new_compartment, new_stack, synthesize_stacks
from stack_json import assert_references_resolved, render_app
from team_stacks import TeamStack

from aether_infra.oracle import Compartment, Network, OkeCluster, VmCluster
from aether_infra.oracle.constructs.secrets import NodeSecrets

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


@pytest.fixture
def shop() -> dict[str, Any]:
    return dict(synthesize_stacks()["shop"])


@pytest.mark.emulated
@pytest.mark.parametrize("cluster", [OkeCluster, VmCluster])
def test_arguments_can_be_unknown_until_apply(cluster: Any, tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    stack = TerraformStack(app, "shop")

    def variable(name: str) -> str:
        return TerraformVariable(stack, name, type="string").string_value

    compartment = Compartment(
        stack, "compartment", compartment_id=variable("compartment-id"), tenancy_id=variable("tenancy-id")
    )
    network = Network(stack, "network", compartment=compartment, cidr=variable("network-cidr"))
    cluster(
        stack,
        "orders",
        image=IMAGE,
        compartment=compartment,
        network=network,
        allowed_cidrs=[variable("office"), variable("shop-floor")],
        management_cidrs=[variable("operators")],
    )
    document = render_app(app)["shop"]
    assert_references_resolved(document)
    subnets = document["resource"]["oci_core_subnet"].values()
    assert "${cidrsubnet(var.network-cidr, 6, 1)}" in {each["cidr_block"] for each in subnets}


@pytest.mark.further
def test_the_order_of_policy_statements_does_not_depend_on_token_numbers() -> None:
    stack = new_stack(App(), "shop")
    given = {"FIRST": "${TfToken[TOKEN.99]}", "SECOND": "${TfToken[TOKEN.100]}"}
    secrets = NodeSecrets(stack, "secrets", compartment=new_compartment(stack), name="orders", given=given)
    first, second, *_ = secrets.allow("any-user")
    assert given["FIRST"] in first
    assert given["SECOND"] in second


@pytest.mark.further
def test_clusters_in_one_subnet_get_different_addresses(shop: dict[str, Any]) -> None:
    instances = shop["resource"]["oci_core_instance"].values()
    assert len({each["create_vnic_details"]["private_ip"] for each in instances}) == 6
    names = [each["display_name"] for each in shop["resource"]["oci_logging_log"].values()]
    assert len(set(names)) == len(names) == 5


@pytest.mark.further
def test_policies_use_the_credentials_of_the_aliased_provider(shop: dict[str, Any]) -> None:
    profiles = {
        f"oci.{each.get('alias')}": each.get("config_file_profile") for each in shop["provider"]["oci"]
    }
    policies = shop["resource"]["oci_identity_policy"].values()
    assert {profiles[each["provider"]] for each in policies} == {"SHOP"}
    assert all(each["provider"].startswith("oci.home") for each in policies)


@pytest.mark.further
def test_each_cluster_gets_its_own_access_to_a_database_and_a_bucket(shop: dict[str, Any]) -> None:
    all_rules = shop["resource"]["oci_core_network_security_group_security_rule"].values()
    rules = [each for each in all_rules if each["description"].endswith(" 5432")]
    assert sorted(each["direction"] for each in rules) == ["EGRESS", "EGRESS", "INGRESS", "INGRESS"]
    owners = {each["network_security_group_id"] for each in rules if each["direction"] == "EGRESS"}
    assert {each["source"] for each in rules if "source" in each} == owners
    policies = {each["name"]: each["statements"] for each in shop["resource"]["oci_identity_policy"].values()}
    grants = {name.partition("-")[0]: each for name, each in policies.items() if "-grant-" in name}
    assert grants["orders"][0].startswith("Allow dynamic-group id")
    assert "request.principal.cluster_id" in grants["search"][0]


def test_invalid_arguments_are_reported_together() -> None:
    stack = new_stack(App(), "shop")
    compartment = new_compartment(stack)
    network = Network(stack, "network", compartment=compartment, kubernetes=False)
    with pytest.raises(ValueError, match=r"(?s)readable_secret_ids.*kubernetes=True"):
        OkeCluster(
            stack, "a", image=IMAGE, compartment=compartment, network=network, readable_secret_ids=["a"]
        )


@pytest.mark.further
@pytest.mark.parametrize(
    ("class_name", "argument", "value"),
    [("VmCluster", "certificate_id", "ocid1.certificate.oc1..a"), ("OkeCluster", "https", True)],
)
def test_tls_allows_public_clients_on_both_ports(class_name: str, argument: str, value: object) -> None:
    stack = TeamStack(App(), "shop", "oracle", class_name)
    arguments = {"public": True, "management_cidrs": ["8.8.8.0/24"], "max_nodes": None, **stack.add_parts()}
    with pytest.raises(ValueError, match=f"(?s)allowed_cidrs.*management_cidrs.*pass {argument}="):
        stack.add_cluster("plain", **arguments)
    cluster = stack.add_cluster("secure", **arguments, **{argument: value})
    assert cluster.application_url.startswith("https:")
