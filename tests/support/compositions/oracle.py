"""Several clusters that share parts from another stack, as a team would compose them."""

from functools import cache
from tempfile import mkdtemp
from typing import Any

from cdktf import App, TerraformStack, TerraformVariable
from stack_json import render_app

from aether_infra.oracle import Compartment, Domain, Logs, Network, OkeCluster, SecurityGroup, VmCluster
from aether_infra.oracle.bindings.provider import OciProvider

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


def new_stack(app: App, name: str) -> TerraformStack:
    """A stack with a default provider."""
    stack = TerraformStack(app, name)
    OciProvider(stack, "oci", region="eu-frankfurt-1")
    return stack


def new_compartment(stack: TerraformStack, id_: str = "compartment") -> Compartment:
    """A compartment without `home_region`, so that Terraform looks it up."""
    return Compartment(
        stack, id_, compartment_id="ocid1.compartment.oc1..a", tenancy_id="ocid1.tenancy.oc1..a"
    )


@cache
def synthesize_stacks() -> dict[str, Any]:
    """Three clusters in the network of another stack, with an aliased provider, unknown lists and a database."""
    app = App(outdir=mkdtemp())
    base, stack = new_stack(app, "base"), new_stack(app, "shop")
    compartment = new_compartment(base)
    network = Network(base, "network", compartment=compartment)
    logs = Logs(base, "logs", compartment=compartment, name="shop")
    domain = Domain(base, "domain", compartment=compartment, name="shop.example.com")
    database = SecurityGroup(base, "database", compartment=compartment, name="database", network=network)
    other = OciProvider(stack, "other", alias="other", region="eu-frankfurt-1", config_file_profile="SHOP")
    offices = TerraformVariable(stack, "offices", type="list(string)").list_value
    common: dict[str, Any] = {"image": IMAGE, "network": network, "logs": logs, "provider": other}
    orders = VmCluster(stack, "orders", compartment=compartment, host_name=domain, **common)
    VmCluster(
        stack,
        "billing",
        compartment=new_compartment(stack),
        allowed_cidrs=offices,
        public=True,
        certificate_id="ocid1.certificate.oc1..a",
        management_cidrs=offices,
        **common,
    )
    search = OkeCluster(
        stack, "search", compartment=compartment, authorized_cidrs=offices, allowed_cidrs=offices, **common
    )
    for cluster in (orders, search):
        cluster.allow_to(database.group, 5432)
        cluster.grant("read objects", "target.bucket.name = 'invoices'")
    return render_app(app)
