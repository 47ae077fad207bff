"""Terraform warns about nodes that still run old settings, on the clouds that cannot update a running VM."""

from __future__ import annotations

import json
import re
import shlex
from pathlib import Path
from typing import Any

import pytest
from bundle_asset import write_bundle
from cloud_proxy import Deployment, find_address
from emulators import run_emulator
from oracle_api import OracleApi
from real_terraform import find_mirror, terraform

from configs import ROOT

pytestmark = pytest.mark.timeout(1200)

ORACLE = """\
cloud.image = "ghcr.io/acme/aether-node:1.0.0-alpha"
[cloud.oracle]
compute = "vm"
compartment_id = "ocid1.compartment.oc1..example"
tenancy_id = "ocid1.tenancy.oc1..example"
allowed_cidrs = []
min_nodes = 4
"""
# The image is in the account's registry, so the user data contains credentials, which are sensitive.
DIGITALOCEAN = '[cloud.digitalocean]\ncompute = "vm"\nregistry_name = "acme"\n'


@pytest.fixture
def api() -> OracleApi:
    return OracleApi()


def apply(directory: Path, *options: str) -> list[str]:
    """Apply, and return the commands in the warnings that Terraform prints at the end."""
    output = terraform(directory, "apply", "-auto-approve", "-parallelism=32", "-json", *options)
    diagnostics = [json.loads(line).get("diagnostic", {}) for line in output.splitlines()]
    details = "\n".join(
        each["detail"] for each in diagnostics if each.get("summary") == "Check block assertion failed"
    )
    return sorted(set(re.findall(r"(?m)^ +((?:terraform|oci) .*)$", details)))


def find_node_ids(commands: list[str]) -> list[str]:
    return re.findall(r"-replace=\S*(node-\d)", " ".join(commands))


@pytest.mark.weekly
def test_oracle_lists_outdated_nodes_and_keeps_their_permissions(
    api: OracleApi, deployment: Deployment, synthesize: Any
) -> None:
    def is_readable() -> bool:
        (policy,) = (each for key, each in api.resources.items() if key.startswith("ocid1.policy"))
        return any(secret in statement for statement in policy["statements"])

    secret = "ocid1.vaultsecret.oc1..password"  # noqa: S105 - an id
    config = f'cloud.secrets.DB_PASSWORD = "{secret}"\n{ORACLE}'
    api.add_existing(config)
    deployment.write(synthesize(config)["oracle"])
    assert apply(deployment.directory) == []

    stack = synthesize(ORACLE.replace("acme", "other"))["oracle"]
    deployment.write(stack)
    first = find_address(stack, "oci_core_instance", "node-1")
    terminate, *replace = apply(deployment.directory, f"-replace={first}")
    assert terminate == "oci compute instance terminate --instance-id worker"
    assert find_node_ids(replace) == ["node-2", "node-3"]
    assert is_readable(), "the other core nodes still read the removed secret at every start"

    apply(deployment.directory, *(command.split()[-1] for command in replace))
    deployment.assert_unchanged()
    assert is_readable(), "so does the worker"
    api.replace_workers()
    assert apply(deployment.directory) == []
    assert not is_readable()


def test_digitalocean_lists_outdated_core_nodes(
    synthesize: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    mirror = find_mirror("digitalocean/digitalocean/*")
    with run_emulator(ROOT / "tests/fakes/digitalocean_api.py", tmp_path / "emulator.log") as url:
        monkeypatch.setenv("HTTP_PROXY", url)  # each bucket has its own host name
        monkeypatch.setenv("NO_PROXY", "127.0.0.1,localhost")
        monkeypatch.setenv("SPACES_ENDPOINT_URL", "http://{{.Region}}.spaces.test")
        monkeypatch.setenv("SPACES_ACCESS_KEY_ID", "any")
        monkeypatch.setenv("SPACES_SECRET_ACCESS_KEY", "any")

        def write(config: str) -> None:
            stack = json.loads(json.dumps(synthesize(config)["digitalocean"]))
            stack["provider"]["digitalocean"] = [{"token": "any", "api_endpoint": url}]
            del stack["terraform"]["backend"]
            (tmp_path / "main.tf.json").write_text(json.dumps(stack), "utf-8")
            write_bundle(tmp_path, stack)

        write(DIGITALOCEAN)
        terraform(tmp_path, "init", f"-plugin-dir={mirror}")
        assert apply(tmp_path) == []

        write(f'{DIGITALOCEAN}droplet_size = "s-8vcpu-16gb"')
        replace = apply(tmp_path)
        assert find_node_ids(replace) == ["node-1", "node-2", "node-3"]

        apply(tmp_path, *shlex.split(replace[0])[2:])
        assert apply(tmp_path) == replace[1:]
