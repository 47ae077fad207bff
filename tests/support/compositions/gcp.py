"""Several clusters that share parts from another stack, as a team would compose them."""

from functools import cache
from tempfile import mkdtemp
from typing import Any

from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_google.provider import GoogleProvider
from cdktf_cdktf_provider_google.sql_database_instance import SqlDatabaseInstance
from cdktf_cdktf_provider_google.storage_bucket import StorageBucket
from stack_json import render_app

from aether_infra import gcp

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


def add_stack(app: App, name: str, **provider: Any) -> TerraformStack:
    stack = TerraformStack(app, name)
    GoogleProvider(stack, "google", project=f"{name}-project", region="europe-west1", **provider)
    return stack


@cache
def synthesize_stacks() -> dict[str, Any]:
    """A platform stack with shared parts, and a stack with three clusters under an aliased provider."""
    app = App(outdir=mkdtemp())
    platform = add_stack(app, "platform")
    parts: dict[str, Any] = {
        "image": IMAGE,
        "network": gcp.Network(platform, "network"),
        "registry": gcp.Registry(platform, "registry", name="images"),
    }
    domain = gcp.Domain(platform, "domain", name="orders.example.com")
    public = gcp.LoadBalancer(platform, "public", name="billing", certificate="bought")
    shop = TerraformStack(app, "shop")
    alias = parts["provider"] = GoogleProvider(shop, "google", project="shop-project", alias="europe")
    offices = TerraformVariable(shop, "offices", type="list(string)").list_value
    own = gcp.LoadBalancer(shop, "lb", name="orders", host_name=domain, allowed_cidrs=offices, provider=alias)
    orders = gcp.VmCluster(shop, "orders", load_balancer=own, max_nodes=5, scaling=None, **parts)
    gcp.Manager(shop, "manager", nodes=orders, image=IMAGE, runtime=orders.manager_settings)
    gcp.VmCluster(shop, "billing", load_balancer=public, depends_on=[orders], **parts)
    search = gcp.GkeCluster(shop, "search", namespace="search", authorized_cidrs=offices, **parts)
    bucket = StorageBucket(shop, "bucket", name="invoices", location="EU", provider=alias)
    database = SqlDatabaseInstance(
        shop, "db", database_version="POSTGRES_17", settings={"tier": "db-g1-small"}, provider=alias
    )
    for cluster in (orders, search):
        cluster.grant("roles/storage.objectUser", bucket)
        cluster.grant("roles/storage.objectUser", bucket)
        cluster.allow_to(database, 5432)
        cluster.allow_to("cache@shop-project.iam.gserviceaccount.com", 6379)
    orders.grant("roles/storage.objectViewer", bucket.name)
    orders.grant("roles/pubsub.publisher", "projects/events/topics/orders")
    orders.grant("roles/pubsub.subscriber", "payments")
    orders.grant("roles/cloudsql.client")
    gcp.enable_apis(shop)
    return render_app(app)
