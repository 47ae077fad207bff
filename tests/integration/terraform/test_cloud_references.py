"""Terraform evaluates what the constructs of four clouds compute from sensitive references."""

import json
import subprocess
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
from cdktf import TerraformLocal, TerraformVariable, Testing, Token
from cdktf_cdktf_provider_digitalocean.volume import Volume
from real_terraform import terraform
from stack_json import resources
from team_stacks import TeamStack

from aether_infra import digitalocean, gcp, oracle
from aether_infra.oracle.constructs.instance import machine_settings
from aether_infra.oracle.constructs.network import dns_label
from aether_infra.terraform.strings import escape_template


def add_variable(stack: TeamStack, value: Any) -> TerraformVariable:
    return TerraformVariable(stack, "given", default=value, sensitive=True)


def evaluate(directory: Path, document: dict[str, Any], value: Any) -> Any:
    module = {"variable": document["variable"], "output": {"result": {"value": value, "sensitive": True}}}
    (directory / "main.tf.json").write_text(json.dumps(module), "utf-8")
    terraform(directory, "apply", "-auto-approve")
    return json.loads((directory / "terraform.tfstate").read_text("utf-8"))["outputs"]["result"]["value"]


def evaluate_argument(directory: Path, stack: TeamStack, type_: str, name: str) -> Any:
    document = json.loads(Testing.synth(stack))
    return evaluate(directory, document, resources(document, type_)[0][name])


@pytest.mark.parametrize(
    ("cloud", "attribute", "argument"),
    [("azure", "registry", "tags"), ("oracle", "repository", "freeform_tags")],
)
def test_a_resource_s_own_map_of_tags_wins(cloud: str, attribute: str, argument: str, tmp_path: Path) -> None:
    stack = TeamStack(Testing.app(), "shop", cloud, "VmCluster")
    resource = getattr(stack.add_parts("registry")["registry"], attribute)
    setattr(resource, argument, Token.as_string_map(add_variable(stack, {"team": "own"}).value))
    import_module(f"aether_infra.{cloud}").add_tags(stack, {"team": "added", "stage": "test"})
    tags = evaluate_argument(tmp_path, stack, resource.terraform_resource_type, argument)
    assert tags == {"team": "own", "stage": "test"}


def test_a_resource_keeps_its_own_list_of_tags(tmp_path: Path) -> None:
    stack = TeamStack(Testing.app(), "shop", "digitalocean", "VmCluster")
    Volume(stack, "own", name="own", region="fra1", size=1, tags=add_variable(stack, ["own"]).list_value)
    digitalocean.add_tags(stack, {"stage": "test"})
    assert evaluate_argument(tmp_path, stack, "digitalocean_volume", "tags") == ["own", "stage:test"]


@pytest.mark.parametrize(
    ("class_path", "given", "path", "expected"),
    [
        ("azure.VmCluster", ("idle_timeout_seconds", 301), "azurerm_lb_rule.idle_timeout_in_minutes", 6),
        (
            "gcp.GkeCluster",
            ("release_channel", "stable"),
            "google_container_cluster.release_channel",
            {"channel": "STABLE"},
        ),
        (
            "digitalocean.VmCluster",
            ("registry_credential_days", 2),
            "digitalocean_container_registry_docker_credentials.expiry_seconds",
            172_800,
        ),
    ],
)
def test_a_reference_is_converted_like_a_value(class_path, given, path, expected, tmp_path) -> None:
    stack = TeamStack(Testing.app(), "shop", *class_path.split("."))
    name, value = given
    variable = add_variable(stack, value)
    parts = stack.add_parts("registry")
    reference = variable.string_value if isinstance(value, str) else variable.number_value
    stack.add_cluster("orders", image=f"{parts['registry'].url}:1", **{name: reference}, **parts)
    assert evaluate_argument(tmp_path, stack, *path.split(".")) == expected


@pytest.mark.parametrize(
    ("image", "logins"), [("fra.ocir.io/shop/node:1", ["fra.ocir.io"]), ("ghcr.io/shop/node:1", [])]
)
def test_an_oracle_instance_logs_in_only_to_oracle_s_registry(image, logins, tmp_path) -> None:
    stack = TeamStack(Testing.app(), "shop", "oracle", "VmCluster")
    settings = machine_settings(add_variable(stack, image).string_value, secrets_script="")
    command = settings["login_script"].removeprefix(settings["secrets_script"])  # without the functions
    TerraformLocal(stack, "command", escape_template(command))
    document = json.loads(Testing.synth(stack))
    script = 'log_in() { echo "$1"; }\n' + evaluate(tmp_path, document, document["locals"]["command"])
    assert subprocess.check_output(["sh", "-euc", script], text=True, timeout=60).split() == logins


@pytest.mark.parametrize("name", ["my-shop", "a-name-of-more-than-15-letters"])
def test_a_vcn_has_the_same_dns_label_with_a_reference(name: str, tmp_path: Path) -> None:
    stack = TeamStack(Testing.app(), "shop", "oracle", "VmCluster")
    oracle.Network(stack, "network", name=add_variable(stack, name).string_value, **stack.add_parts())
    assert evaluate_argument(tmp_path, stack, "oci_core_vcn", "dns_label") == dns_label(name)


def test_gke_s_maintenance_day_can_be_a_reference(tmp_path: Path) -> None:
    stack = TeamStack(Testing.app(), "shop", "gcp", "GkeCluster")
    day = add_variable(stack, "tuesday").string_value
    stack.add_cluster("orders", maintenance=gcp.GkeMaintenance(day=day, start="22:30"))
    policy = evaluate_argument(tmp_path, stack, "google_container_cluster", "maintenance_policy")
    assert policy["recurring_window"] == {
        "start_time": "2024-01-02T22:30:00Z",
        "end_time": "2024-01-03T10:30:00Z",
        "recurrence": "FREQ=WEEKLY;BYDAY=TU",
    }
