"""Builds a team's stack around every cluster class, in each of the ways that teams compose constructs."""

import inspect
import json
import re
from collections.abc import Callable, Iterator
from functools import cache
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from attrs import frozen
from cdktf import App, TerraformStack, TerraformVariable, Token

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


@frozen
class Provider:
    source: str
    class_path: str
    arguments: dict[str, Any]


PROVIDERS = {
    "aws": Provider(
        "hashicorp/aws", "cdktf_cdktf_provider_aws.provider.AwsProvider", {"region": "eu-west-1"}
    ),
    "gcp": Provider(
        "hashicorp/google",
        "cdktf_cdktf_provider_google.provider.GoogleProvider",
        {"project": "shop-123456", "region": "europe-west1"},
    ),
    "azure": Provider(
        "hashicorp/azurerm", "cdktf_cdktf_provider_azurerm.provider.AzurermProvider", {"features": [{}]}
    ),
    "digitalocean": Provider(
        "digitalocean/digitalocean", "cdktf_cdktf_provider_digitalocean.provider.DigitaloceanProvider", {}
    ),
    "oracle": Provider(
        "oracle/oci", "aether_infra.oracle.bindings.provider.OciProvider", {"region": "eu-frankfurt-1"}
    ),
    "kubernetes": Provider("hashicorp/kubernetes", "aether_infra.kubernetes.KubernetesProvider", {}),
}
CLASSES = [
    (cloud, name)
    for cloud in PROVIDERS
    for name in import_module(f"aether_infra.{cloud}").__all__
    if re.fullmatch(r"(?!Aws)\w+Cluster|AetherWorkload", name)
]
LISTS = ("allowed_cidrs", "management_cidrs", "authorized_cidrs")
MAPS = ("environment", "secrets", "tags", "pod_labels", "pod_annotations", "service_account_annotations")


def load(path: str) -> Any:
    module, _, name = path.rpartition(".")
    return getattr(import_module(module), name)


class TeamStack(TerraformStack):
    """A team's stack on one cloud, with a default provider and one with an alias."""

    def __init__(self, app: App, id_: str, cloud: str, class_name: str) -> None:
        super().__init__(app, id_)
        self.cloud, self.cluster_class = cloud, load(f"aether_infra.{cloud}.{class_name}")
        self.parameters = inspect.signature(self.cluster_class.__init__).parameters
        provider = PROVIDERS[cloud]
        load(provider.class_path)(self, "default", **provider.arguments)
        self.aliased = load(provider.class_path)(self, "other", alias="other", **provider.arguments)

    def add_parts(self, *names: str, **meta: Any) -> dict[str, Any]:
        """Add the parts that the cluster class requires, and any of the named ones that it accepts."""
        parts: dict[str, Any] = {}
        if self.cloud == "azure":
            group = load("cdktf_cdktf_provider_azurerm.resource_group.ResourceGroup")
            parts["resource_group"] = group(self, "group", name="shop", location="westeurope", **meta)
        if self.cloud == "oracle":
            ids = {"compartment_id": "ocid1.compartment.oc1..a", "tenancy_id": "ocid1.tenancy.oc1..a"}
            parts["compartment"] = load("aether_infra.oracle.Compartment")(self, "compartment", **ids, **meta)
        offered = {"name": "shared", "repository": "node", "source": "machines", **parts}
        for name in filter(self.parameters.__contains__, names):
            class_ = load(f"aether_infra.{self.cloud}.{name.title().replace('_', '')}")
            parameters = inspect.signature(class_.__init__).parameters
            required = [key for key, each in parameters.items() if each.default is each.empty]
            arguments = {key: value for key, value in (offered | parts).items() if key in required}
            parts[name] = class_(self, name, **arguments, **meta)
        return parts

    def add_cluster(self, name: str, **arguments: Any) -> Any:
        if self.cloud == "kubernetes" or self.cluster_class.__name__ == "GkeCluster":
            arguments["namespace"] = name
        return self.cluster_class(self, name, **{"image": IMAGE, "max_nodes": 5, **arguments})

    def add_variable(self, name: str, type_: str = "string") -> TerraformVariable:
        return TerraformVariable(self, name, type=type_)


def two_in_one_network(stack: TeamStack, _: TeamStack) -> None:
    parts = stack.add_parts("network", "registry")
    first = stack.add_cluster("orders", **parts)
    stack.add_cluster("billing", depends_on=[first], **parts)


def parts_from_another_stack(stack: TeamStack, base: TeamStack) -> None:
    parts = base.add_parts("network", "registry", *["logs"] * (stack.cloud != "azure"))
    if stack.cloud == "kubernetes":
        resource = load("aether_infra.kubernetes.KubernetesResource")
        disks = resource(
            base, "disks", "storage_class_v1", name="disks", storage_provisioner="example.com/disks"
        )
        parts = {"storage_class": disks.name, "depends_on": [disks]}
    stack.add_cluster("orders", **parts)


def provider_alias(stack: TeamStack, _: TeamStack) -> None:
    parts = stack.add_parts("network", provider=stack.aliased)
    stack.add_cluster("orders", provider=stack.aliased, **parts)


def unknown_values(stack: TeamStack, _: TeamStack) -> None:
    text = stack.add_variable("text").string_value
    arguments: dict[str, Any] = {
        "image": stack.add_variable("image").string_value,
        "environment": {"REGION": text},
        "settings": {"database": {"host": text}},
        "java_options": f"-Dregion={text}",
    }
    for name in filter(stack.parameters.__contains__, LISTS):
        arguments[name] = stack.add_variable(name, "list(string)").list_value
    if "ssh_key_ids" in stack.parameters:  # On Droplets, a reference in `management_cidrs` opens only SSH.
        arguments["ssh_key_ids"] = ["512189"]
    if "secrets" in stack.parameters:
        arguments["secrets"] = {"DB_PASSWORD": stack.add_variable("secret").string_value}
    stack.add_cluster("orders", **arguments, **stack.add_parts())


def unknown_maps(stack: TeamStack, _: TeamStack) -> None:
    names = filter(stack.parameters.__contains__, MAPS)
    maps = {name: Token.as_string_map(stack.add_variable(name, "map(string)").value) for name in names}
    stack.add_cluster("orders", settings={"database": {"host": "${env:HOST}"}}, **maps, **stack.add_parts())


type Scenario = Callable[[TeamStack, TeamStack], None]
SCENARIOS = (two_in_one_network, parts_from_another_stack, provider_alias, unknown_values, unknown_maps)


@cache
def render(cloud: str, class_name: str, scenario: Scenario) -> dict[str, Any]:
    """The Terraform JSON of the stacks `shop` and `base`, and cdktf's manifest."""
    with TemporaryDirectory() as name:
        app = App(outdir=name)
        scenario(*(TeamStack(app, id_, cloud, class_name) for id_ in ("shop", "base")))
        app.synth()
        paths = {id_: f"stacks/{id_}/cdk.tf.json" for id_ in ("shop", "base")} | {"manifest": "manifest.json"}
        texts = {id_: Path(name, path).read_text("utf-8") for id_, path in paths.items()}
    assert not re.search(r"TfToken|oken-\d", texts["shop"]), "an unresolved token"
    return {id_: json.loads(text) for id_, text in texts.items()}


def list_blocks(document: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    for mode in ("resource", "data"):
        for type_, blocks in document.get(mode, {}).items():
            for name, block in blocks.items():
                yield f"{'data.' * (mode == 'data')}{type_}.{name}", block
