"""Several clusters that share parts from another stack, as a team would compose them."""

from functools import cache
from tempfile import mkdtemp
from typing import Any

from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_digitalocean.database_cluster import DatabaseCluster
from cdktf_cdktf_provider_digitalocean.provider import DigitaloceanProvider
from stack_json import render_app

from aether_infra.digitalocean import DoksCluster, Domain, Network, Registry, VmCluster

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


AWKWARD = 'it\'s "$HOME" `id` \\n ${a} $${b} %{c} <&>\nZürich 🙂\n'


@cache
def synthesize_stacks() -> dict[str, Any]:
    """A platform stack with shared parts, and a stack with three clusters under an aliased provider."""
    app = App(outdir=mkdtemp())
    platform, shop = TerraformStack(app, "platform"), TerraformStack(app, "shop")
    DigitaloceanProvider(platform, "digitalocean")
    alias = DigitaloceanProvider(shop, "digitalocean", alias="team")
    parts: dict[str, Any] = {
        "image": IMAGE,
        "provider": alias,
        "network": Network(platform, "network"),
        "registry": Registry(platform, "registry", name="images", repository="node"),
    }
    domain = Domain(platform, "domain", name="orders.example.com")
    text = TerraformVariable(shop, "text", type="string").string_value
    environment = {"PLAIN": AWKWARD, "REFERENCE": f"'{text}${text}"}
    clusters = [
        VmCluster(shop, "orders", host_name=domain, environment=environment, **parts),
        DoksCluster(shop, "billing", **parts),
        DoksCluster(shop, "search", **parts),
    ]
    size: dict[str, Any] = {"size": "db-s-1vcpu-1gb", "region": "fra1", "node_count": 1}
    database = DatabaseCluster(shop, "db", name="shop", engine="pg", provider=alias, **size)
    for cluster in clusters:
        cluster.allow_to(database, 25060)
        cluster.allow_to("cache", 6379)
    return render_app(app)
