"""Constructs in a team's own stack, with existing networks and values that are unknown until apply."""

import json
import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from real_terraform import drop_newer_arguments, find_mirror, terraform

from aether_infra import aws, digitalocean, gcp, kubernetes

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
SUBNETS = [f"subnet-0a1b2c3d4e5f6001{number}" for number in range(3)]


class Stack(TerraformStack):
    """A stack with helpers that declare variables."""

    def __init__(self, directory: Path) -> None:
        self.app = App(outdir=str(directory), skip_validation=True)
        super().__init__(self.app, "shop")

    def string(self, name: str) -> str:
        """A string that is unknown until apply."""
        return TerraformVariable(self, name, type="string").string_value

    def strings(self, name: str) -> list[str]:
        """A list that is unknown until apply."""
        return TerraformVariable(self, name, type="list(string)").list_value

    def render(self) -> dict[str, Any]:
        """The Terraform JSON, without a provider configuration."""
        self.app.synth()
        text = Path(self.app.outdir, "stacks/shop/cdk.tf.json").read_text("utf-8")
        assert not re.search(r"TfToken|oken-\d", text), "an unresolved token"
        document: dict[str, Any] = json.loads(text)
        return document


def private_vpc(stack: Stack) -> None:
    network = aws.ExistingNetwork(stack, "network", vpc_id="vpc-1", private_subnet_ids=SUBNETS)
    aws.EksCluster(stack, "orders", image=IMAGE, network=network)


def vpc_of_a_module(stack: Stack) -> None:
    subnets = {f"{kind}_subnet_ids": stack.strings(kind) for kind in ("private", "public")}
    network = aws.ExistingNetwork(stack, "network", vpc_id=stack.string("vpc"), **subnets)
    lists: Any = {
        name: stack.strings(name) for name in ("admin_principals", "allowed_cidrs", "authorized_cidrs")
    }
    aws.EksCluster(stack, "orders", image=stack.string("image"), network=network, public=True, **lists)
    aws.Ec2Cluster(stack, "billing", image=IMAGE, network=network, secrets={"DB": stack.string("secret")})


def zones_of_a_data_source(stack: Stack) -> None:
    network = aws.Network(stack, "network", zones=stack.strings("zones"))
    aws.FargateCluster(stack, "orders", image=stack.string("image"), network=network)


def public_on_google(stack: Stack) -> None:
    shared: Any = {"image": IMAGE, "public": True, "zones": stack.strings("zones"), "max_nodes": 5}
    shared |= {"allowed_cidrs": stack.strings("clients"), "secrets": {"DB": stack.string("secret")}}
    gcp.GkeCluster(stack, "orders", namespace="orders", authorized_cidrs=stack.strings("operators"), **shared)
    gcp.VmCluster(stack, "billing", management_cidrs=stack.strings("offices"), scaling=None, **shared)


def lists_on_digitalocean(stack: Stack) -> None:
    shared: Any = {name: stack.strings(name) for name in ("allowed_cidrs", "management_cidrs")}
    shared |= {"image": IMAGE, "droplet_size": stack.string("size")}
    digitalocean.DoksCluster(stack, "orders", **shared)
    digitalocean.VmCluster(stack, "billing", ssh_key_ids=stack.strings("keys"), **shared)


PROGRAMS = [
    ("hashicorp/aws", private_vpc),
    ("hashicorp/aws", vpc_of_a_module),
    ("hashicorp/aws", zones_of_a_data_source),
    ("hashicorp/google", public_on_google),
    ("digitalocean/digitalocean", lists_on_digitalocean),
]


def render(directory: Path, add: Callable[[Stack], object]) -> dict[str, Any]:
    """The Terraform JSON of a stack that a callback fills."""
    stack = Stack(directory)
    add(stack)
    return stack.render()


@pytest.mark.parametrize(("provider", "program"), PROGRAMS)
def test_terraform_accepts_the_stack(provider: str, program: Callable[[Stack], None], tmp_path: Path) -> None:
    document = render(tmp_path, program)  # first, so that it is tested even without the provider
    assert document["resource"]
    mirror = find_mirror(provider)
    document["terraform"] = {"required_providers": {provider.partition("/")[2]: {"source": provider}}}
    drop_newer_arguments(document)
    directory = tmp_path / "stacks/shop"
    (directory / "cdk.tf.json").write_text(json.dumps(document, indent=2), "utf-8")
    terraform(directory, "init", f"-plugin-dir={mirror}")
    terraform(directory, "validate")


@pytest.mark.parametrize(
    ("image", "repository"),
    [
        (
            "210987654321.dkr.ecr.us-east-2.amazonaws.com/shop/node:1",
            "us-east-2:210987654321:repository/shop/node",
        ),
        ("ghcr.io/shop/node:1", "known:known:repository/orders-node"),
    ],
)
def test_nodes_may_pull_an_image_from_another_repository(image: str, repository: str, tmp_path: Path) -> None:
    document = render(
        tmp_path, lambda stack: aws.FargateCluster(stack, "orders", image=stack.string("image"))
    )
    documents = document["data"]["aws_iam_policy_document"].values()
    [[arn]] = [
        each["resources"]
        for found in documents
        for each in found["statement"]
        if each["sid"] == "PullNodeImage"
    ]
    values = {name: text for name, text in document["locals"].items() if name in arn} | {"arn": arn}
    text = re.sub(r"\$\{data\.[^}]*}", "known", json.dumps({"locals": values}))
    (tmp_path / "main.tf.json").write_text(text.replace("${var.image}", image), "utf-8")
    command = ["terraform", f"-chdir={tmp_path}", "console"]
    done = subprocess.run(command, input="local.arn", capture_output=True, text=True, check=True, timeout=120)
    assert json.loads(done.stdout) == f"arn:known:ecr:{repository}"


def test_droplets_log_in_if_the_image_may_be_in_their_registry(tmp_path: Path) -> None:
    def add(stack: Stack) -> None:
        registry = digitalocean.Registry(stack, "registry", name="shop", repository="node")
        digitalocean.VmCluster(stack, "orders", image=stack.string("image"), registry=registry)

    assert "digitalocean_container_registry_docker_credentials" in render(tmp_path, add)["resource"]


def test_pods_and_the_manager_on_google_cloud_may_read_their_secrets(tmp_path: Path) -> None:
    def add(stack: Stack) -> None:
        gcp.GkeCluster(
            stack, "orders", image=IMAGE, namespace="orders", secrets={"DB": stack.string("database")}
        )
        nodes = gcp.VmCluster(stack, "billing", image=IMAGE, max_nodes=5, scaling=None)
        gcp.Manager(stack, "manager", nodes=nodes, image=IMAGE, runtime={}, api_keys=stack.string("keys"))

    bindings = render(tmp_path, add)["resource"]["google_secret_manager_secret_iam_member"].values()
    secrets = {f'${{element(split("/versions/", var.{name}), 0)}}' for name in ("database", "keys")}
    assert secrets <= {binding["secret_id"] for binding in bindings}


def test_pods_get_the_name_and_the_key_of_a_secret(tmp_path: Path) -> None:
    def add(stack: Stack) -> None:
        kubernetes.AetherWorkload(stack, "orders", image=IMAGE, secrets={"DB": stack.string("secret")})

    [nodes] = render(tmp_path, add)["resource"]["kubernetes_stateful_set_v1"].values()
    [variable] = [
        each for each in nodes["spec"]["template"]["spec"]["container"][0]["env"] if each["name"] == "DB"
    ]
    assert variable["value_from"]["secret_key_ref"] == {
        "name": '${element(split("/", var.secret), 0)}',
        "key": '${element(split("/", var.secret), 1)}',
    }
