"""Terraform evaluates the expressions in a Droplet stack. These tests need no provider."""

import json
import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml
from compositions.digitalocean import AWKWARD, synthesize_stacks
from real_terraform import terraform
from stack_json import resources
from vm_scripts import decode_droplet_user_data

type Synthesize = Callable[[str], dict[str, Any]]
VM = 'cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"\n[cloud.digitalocean]\ncompute = "vm"\n'


@pytest.mark.parametrize(
    ("droplets", "check"),
    [((True, False, True), ["tcp", 8070, None]), ((False,) * 3, ["http", 8071, "/serving"])],
)
def test_the_health_check_changes_only_after_all_core_droplets_are_replaced(
    synthesize: Synthesize, droplets: tuple[bool, ...], check: list[Any]
) -> None:
    """Droplets from version 0.1.0 do not listen on the health port. Their state has `resize_disk = true`."""
    stack = synthesize(VM)["digitalocean"]
    assert [each["resize_disk"] for each in resources(stack, "droplet")] == [False] * 3
    (load_balancer,) = resources(stack, "loadbalancer")
    health = load_balancer["healthcheck"]
    text = "".join(f"[{health[name][2:-1]}]," for name in ("protocol", "port", "path"))
    for name, old in zip(stack["resource"]["digitalocean_droplet"], droplets, strict=True):
        text = text.replace(f"digitalocean_droplet.{name}.resize_disk", json.dumps(old))
    result = subprocess.run(
        ["terraform", "console"],
        input=f"jsonencode([{text}])",
        capture_output=True,
        text=True,
        timeout=120,
        check=True,
    )
    assert [value for (value,) in json.loads(json.loads(result.stdout))] == check


@pytest.mark.timeout(300)
def test_environment_values_arrive_intact(tmp_path: Path) -> None:
    """Terraform renders the user data, YAML parses it as cloud-init does, and a shell reads the variables."""
    shop = synthesize_stacks()["shop"]
    droplet = next(iter(shop["resource"]["digitalocean_droplet"].values()))
    used = re.findall(r"local\.([\w-]+)", droplet["user_data"])
    used += [
        name for name in shop["locals"] if name.startswith("orders_") and re.search("node-1.user-data", name)
    ]
    values = {
        name: text if "environment" in name or name in used else "" for name, text in shop["locals"].items()
    }
    module = {
        "variable": shop["variable"],
        "locals": values,
        "output": {"it": {"value": droplet["user_data"]}},
    }
    without_store = re.sub(r"digitalocean_spaces_\w+\.[\w-]+\.\w+", "0", json.dumps(module))
    (tmp_path / "main.tf.json").write_text(without_store, "utf-8")
    ascii_text = AWKWARD.encode("ascii", "ignore").decode()
    terraform(tmp_path, "apply", "-auto-approve", f"-var=text={ascii_text}")
    state = json.loads((tmp_path / "terraform.tfstate").read_text("utf-8"))
    user_data = decode_droplet_user_data(state["outputs"]["it"]["value"])
    assert user_data.isascii()
    files = {file["path"]: file["content"] for file in yaml.safe_load(user_data)["write_files"]}
    script = f"""{files["/etc/aether/environment.sh"]}printf '%s|%s' "$PLAIN" "$REFERENCE\""""
    printed = subprocess.run(["sh"], input=script.encode(), capture_output=True, timeout=60, check=True)
    assert printed.stdout.decode() == f"{AWKWARD}|'{ascii_text}${ascii_text}"
