"""Several clusters that share parts from another stack, as a team would compose them."""

from functools import cache
from tempfile import mkdtemp
from typing import Any

from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_azurerm.network_security_group import NetworkSecurityGroup
from cdktf_cdktf_provider_azurerm.postgresql_flexible_server import PostgresqlFlexibleServer
from cdktf_cdktf_provider_azurerm.provider import AzurermProvider
from cdktf_cdktf_provider_azurerm.resource_group import ResourceGroup
from stack_json import render_app

from aether_infra.azure import Address, AksCluster, Domain, Logs, Network, VmCluster

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


def new_stack(app: App, name: str) -> TerraformStack:
    """A stack with a default provider."""
    stack = TerraformStack(app, name)
    AzurermProvider(stack, "azurerm", subscription_id="3f2504e0-4f89-41d3-9a0c-0305e82c3301", features=[{}])
    return stack


@cache
def synthesize_stacks() -> dict[str, Any]:
    """Four clusters in the network of another stack, with an aliased provider, unknown lists and a database."""
    app = App(outdir=mkdtemp())
    base, stack = new_stack(app, "base"), new_stack(app, "shop")
    group = ResourceGroup(base, "group", name="shop", location="westeurope")
    network = Network(base, "network", resource_group=group)
    logs = Logs(base, "logs", name="shop", resource_group=group, source="machines")
    domain = Domain(base, "domain", resource_group=group, name="shop.example.com")
    other = AzurermProvider(stack, "other", alias="other", features=[{}])
    offices = TerraformVariable(stack, "offices", type="list(string)").list_value
    common: dict[str, Any] = {"image": IMAGE, "resource_group": group, "network": network, "provider": other}
    address = Address(stack, "address", name="a", resource_group=group, network=network, host_name=domain)
    orders = VmCluster(stack, "orders", address=address, logs=logs, max_nodes=5, **common)
    search = AksCluster(stack, "search", authorized_cidrs=offices, management_cidrs=offices, **common)
    AksCluster(stack, "stock", depends_on=[orders], **common)
    VmCluster(stack, "billing", allowed_cidrs=offices, logs=logs, **common)
    place: dict[str, Any] = {
        "name": "database",
        "resource_group_name": group.name,
        "location": group.location,
    }
    server, rules = PostgresqlFlexibleServer(stack, "db", **place), NetworkSecurityGroup(base, "db", **place)
    for cluster in (orders, search):
        cluster.allow_to(server, 5432)
        cluster.allow_to(rules, 5432)
        cluster.grant("Reader", server)
    return render_app(app)
