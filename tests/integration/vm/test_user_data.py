"""Terraform evaluates the expressions in the Oracle and DigitalOcean stacks, with constants in place of resources."""

import base64
import gzip
import json
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
from vm_scripts import decode_droplet_user_data

from aether_infra.digitalocean.constructs.user_data import MAX_MANAGED_BYTES
from aether_infra.oracle.constructs.node_pool import newest
from configs import ROOT

VM = """\
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
[cloud.oracle]
compute = "vm"
compartment_id = "ocid1.compartment.oc1..example"
tenancy_id = "ocid1.tenancy.oc1..example"
"""


def evaluate(directory: Path, values: dict[str, str]) -> dict[str, Any]:
    """Evaluate expressions as local values in `terraform console`."""
    (directory / "main.tf.json").write_text(json.dumps({"locals": values}), encoding="utf-8")
    wanted = ", ".join(f'"{name}" = local.{name}' for name in values)
    result = subprocess.run(
        ["terraform", "console"],
        cwd=directory,
        input=f"jsonencode({{{wanted}}})",
        capture_output=True,
        text=True,
        timeout=120,
        check=True,
    )
    found: dict[str, Any] = json.loads(json.loads(result.stdout))
    return found


def read_locals(stack: dict[str, Any]) -> dict[str, Any]:
    """The local values, except those that `test_outdated_nodes.py` evaluates."""
    lists = "outdated-nodes|has-replaced-node|existing-instances"
    return {name: value for name, value in stack["locals"].items() if not re.search(lists, name)}


def test_oracle_user_data_is_valid_and_within_the_size_limit(synthesize: Any, tmp_path: Path) -> None:
    stack = synthesize(ROOT / "tests/configs/oracle-vm-manager.toml")["oracle"]
    instances = {each["display_name"]: each for each in stack["resource"]["oci_core_instance"].values()}
    values = read_locals(stack) | {name: each["metadata"]["user_data"] for name, each in instances.items()}
    text = re.sub(
        r'(?:data\.)?(?:oci|terraform)_\w+\.[\w-]+(?:\.\w+|\[[\d*]+\]|\[\\"\w+\\"\])+',
        r'\\"10.0.0.0/24\\"',
        json.dumps(values),
    )
    found = evaluate(tmp_path, json.loads(text))
    for name in instances:
        assert len(found[name]) < 32000, "Oracle's limit"
        user_data = gzip.decompress(base64.b64decode(found[name])).decode()
        header, document = user_data.split("\n", 1)
        assert header == "#cloud-config"
        files = {file["path"]: file["content"] for file in json.loads(document)["write_files"]}
        assert "AETHER_CLUSTER_SECRET" in files["/etc/aether/secrets.sh"]
        if name.endswith("-manager"):
            runtime = json.loads(gzip.decompress(base64.b64decode(files["/etc/aether/runtime"])))
            assert runtime["instance_configuration_id"] == "10.0.0.0/24"


@pytest.mark.parametrize(
    ("old", "check"),
    [
        ([], {"protocol": "HTTP", "port": 8071, "url_path": "/serving"}),
        (["node-3"], {"protocol": "TCP", "port": 8070, "url_path": None}),
        (["node-1", "node-2", "node-3"], {"protocol": "TCP", "port": 8070, "url_path": None}),
    ],
)
def test_oracle_uses_the_http_health_check_once_all_core_nodes_serve_it(
    synthesize: Any, tmp_path: Path, old: list[str], check: dict[str, Any]
) -> None:
    """Switching earlier would return 502, because instances keep the supervisor that they were created with."""
    stack = synthesize(VM)["oracle"]
    metadata = {
        name: {} if each["display_name"].removeprefix("aether-") in old else each["metadata"]
        for name, each in stack["resource"]["oci_core_instance"].items()
    }
    (backend_set,) = stack["resource"]["oci_load_balancer_backend_set"].values()
    wanted = {name: backend_set["health_checker"][name] for name in check}
    text = re.sub(
        r"oci_core_instance\.([\w-]+)\.metadata",
        lambda match: json.dumps(
            json.dumps(
                metadata[match[1]] | dict.fromkeys(("user_data", "aether-revision", "aether-policy"), "x")
            )
        )[1:-1],
        json.dumps(wanted),
    )
    assert evaluate(tmp_path, json.loads(text)) == check


def test_droplet_user_data_is_valid_and_within_the_size_limit(synthesize: Any, tmp_path: Path) -> None:
    stack = synthesize(ROOT / "tests/configs/digitalocean-vm-manager.toml")["digitalocean"]
    droplets = {each["name"]: each for each in stack["resource"]["digitalocean_droplet"].values()}
    values = read_locals(stack) | {name: droplet["user_data"] for name, droplet in droplets.items()}
    found = {
        "droplets": '[{name = "shop-node-1", ipv4_address_private = "10.0.0.9"}]',
        "domains": '[{name = "example.com"}]',
    }
    text = json.dumps(values)
    for type_, items in found.items():
        text = re.sub(rf"data\.digitalocean_{type_}\.[\w-]+\.{type_}", json.dumps(items)[1:-1], text)
    text = re.sub(r"digitalocean_\w+\.[\w-]+\.(\w+)", lambda match: json.dumps(f'"{match[1]}"')[1:-1], text)
    rendered = evaluate(tmp_path, json.loads(text))
    for name in droplets:
        header, document = decode_droplet_user_data(rendered[name]).split("\n", 1)
        assert header == "#cloud-config"
        assert len(rendered[name]) < 64 * 1024, "DigitalOcean's limit"
        files = {file["path"]: file["content"] for file in json.loads(document)["write_files"]}
        settings = json.loads(files["/etc/aether/exchange.json"])
        assert settings["node_id"] == (name.removeprefix("shop-") if name != "shop-manager" else "")
        assert "${" not in settings["addresses"]
    (worker,) = (each for name, each in rendered.items() if "worker-config" in name)
    manager_bytes = len(rendered["shop-manager"]) - len(worker)
    assert MAX_MANAGED_BYTES + manager_bytes + 1024 <= 64 * 1024, "real ids and credentials are longer"


def test_kubernetes_versions_are_compared_numerically(tmp_path: Path) -> None:
    versions = json.dumps(["v1.9.3", "v1.34.2", "v1.34.10", "v1.33.20", "v2"])
    assert evaluate(tmp_path, {"version": newest(versions, "^v1[.]([0-9]+)[.]([0-9]+)$")}) == {
        "version": "v1.34.10"
    }
