"""Constructs in a team's own stack."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_azurerm.resource_group import ResourceGroup
from compositions.azure import new_stack, synthesize_stacks
from stack_json import assert_references_resolved, render_app

from aether_infra.azure import Address, AksCluster, Domain, Network, VmCluster
from aether_infra.azure.constructs.provider import add_provider

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


@pytest.fixture
def shop() -> dict[str, Any]:
    return dict(synthesize_stacks()["shop"])


@pytest.mark.emulated
@pytest.mark.parametrize("cluster", [AksCluster, VmCluster])
def test_arguments_can_be_unknown_until_apply(cluster: Any, tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    stack = TerraformStack(app, "shop")

    def variable(name: str) -> str:
        return TerraformVariable(stack, name, type="string").string_value

    add_provider(stack, "3f2504e0-4f89-41d3-9a0c-0305e82c3301", protect=True)
    group = ResourceGroup(stack, "group", name="shop", location=variable("location"))
    network = Network(stack, "network", resource_group=group, cidr=variable("network-cidr"))
    domain = Domain(stack, "domain", resource_group=group, name=variable("host"), zone_id=variable("zone"))
    address = Address(
        stack, "address", name="shop", resource_group=group, network=network, public=True, host_name=domain
    )
    options: dict[str, Any] = {"secrets": {"DB": variable("secret")}}
    if cluster is AksCluster:
        options["service_cidr"] = variable("services")
    cluster(
        stack,
        "orders",
        image=IMAGE,
        resource_group=group,
        network=network,
        address=address,
        allowed_cidrs=[variable("office"), variable("shop-floor")],
        management_cidrs=[variable("operators")],
        **options,
    )
    document = render_app(app)["shop"]
    assert_references_resolved(document)
    (record,) = document["resource"]["azurerm_dns_a_record"].values()
    assert record["name"].startswith(
        '${coalesce(trimsuffix(trimsuffix(var.host, element(split("/", var.zone)'
    )


@pytest.mark.further
def test_clusters_in_one_subnet_get_different_addresses(shop: dict[str, Any]) -> None:
    urls = [
        each["value"]["application_url"] for name, each in shop["output"].items() if "aether_cluster" in name
    ]
    assert len(set(urls)) == 4
    addresses = [each["frontend_ip_configuration"][0] for each in shop["resource"]["azurerm_lb"].values()]
    assert len({each["private_ip_address"] for each in addresses}) == 2


@pytest.mark.further
def test_the_subnet_security_group_allows_the_clients_of_all_clusters(shop: dict[str, Any]) -> None:
    (association,) = shop["resource"]["azurerm_subnet_network_security_group_association"].values()
    group = association["network_security_group_id"].replace(".id}", ".name}")
    all_rules = shop["resource"]["azurerm_network_security_rule"].values()
    rules = [each for each in all_rules if each["network_security_group_name"] == group]
    ports = {each["name"]: each["destination_port_range"] for each in rules if "callers" in each["name"]}
    assert sorted(ports.values()) == ["80", "80", "8070", "8070"]
    assert len({each["priority"] for each in rules}) == len(rules)


@pytest.mark.further
def test_each_cluster_gets_its_own_access_to_a_database(shop: dict[str, Any]) -> None:
    found = shop["resource"]
    rules = [each for each in found["azurerm_network_security_rule"].values() if "5432" in each["name"]]
    assert len({each["priority"] for each in rules}) == 2
    assert {each["source_address_prefix"] for each in rules} == {"10.0.0.0/18"}
    assert len(found["azurerm_postgresql_flexible_server_firewall_rule"]) == 2
    grants = [each for each in found["azurerm_role_assignment"].values() if "postgresql" in each["scope"]]
    assert len({each["principal_id"] for each in grants}) == 2
    assert {each["provider"] for each in (*rules, *grants)} == {"azurerm.other"}


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (lambda _: {"secrets": {"DB": "hunter2"}}, r"secrets\['DB'\] must be the identifier"),
        (lambda _: {"allowed_cidrs": ["office"], "vm_size": "large"}, "(?s)allowed_cidrs.*vm_size"),
        (lambda address: {"address": address}, "pass its network as network="),
        (lambda address: {"address": address, "network": address.network, "public": True}, "contradicts"),
    ],
)
def test_invalid_arguments_are_rejected(arguments: Callable[[Address], Any], message: str) -> None:
    stack = new_stack(App(), "shop")
    group = ResourceGroup(stack, "group", name="shop", location="westeurope")
    network = Network(stack, "network", resource_group=group)
    address = Address(stack, "address", name="shop", resource_group=group, network=network)
    with pytest.raises(ValueError, match=message):
        VmCluster(stack, "orders", image=IMAGE, resource_group=group, **arguments(address))


@pytest.mark.further
def test_a_vm_cluster_requires_a_provider_whose_key_vault_api_is_not_retiring(tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    stack = new_stack(app, "shop")
    group = ResourceGroup(stack, "group", name="shop", location="westeurope")
    VmCluster(stack, "orders", image=IMAGE, resource_group=group)
    version = render_app(app)["shop"]["terraform"]["required_providers"]["azurerm"]["version"]
    assert tuple(map(int, version.split("."))) >= (4, 81)
