"""An apply fails while nodes still run old settings, on the clouds that cannot update a running VM."""

import json
import re
import shlex
import subprocess
from pathlib import Path
from typing import Any

import pytest
from bundle_asset import write_bundle
from cloud_proxy import Deployment, find_address, unprotected
from emulators import run_emulator
from oracle_api import OracleApi
from oracle_rules import matches
from real_terraform import TIMEOUT_SECONDS, find_mirror, terraform, terraform_environment

from configs import ROOT

pytestmark = pytest.mark.timeout(1200)

ORACLE = """\
[cloud]
image = "ghcr.io/acme/aether-node:1.0.0-alpha"
[cloud.oracle]
compute = "vm"
compartment_id = "ocid1.compartment.oc1..example"
tenancy_id = "ocid1.tenancy.oc1..example"
allowed_cidrs = []
min_nodes = 4
"""
# The image is in the account's registry, so the user data contains credentials, which are sensitive.
DIGITALOCEAN = 'cloud.image = "registry.digitalocean.com/acme/aether-node:1.0.0-alpha"\n'
DIGITALOCEAN += '[cloud.digitalocean]\ncompute = "vm"\nregistry_name = "acme"\n'


@pytest.fixture
def api() -> OracleApi:
    return OracleApi()


def apply(directory: Path, *options: str, fails: bool = False) -> list[str]:
    """Apply, and return the commands in the error that ends it, or else in its warnings."""
    done = subprocess.run(
        ["terraform", "apply", "-auto-approve", "-parallelism=32", "-json", *options],
        cwd=directory,
        env=terraform_environment(),
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )
    events = [json.loads(line) for line in done.stdout.splitlines()]
    diagnostics = [each["diagnostic"] for each in events if "diagnostic" in each]
    errors = [each for each in diagnostics if each["severity"] == "error"]
    assert [each["summary"] for each in errors] == ["Resource postcondition failed"] * fails, errors
    assert done.returncode == fails
    assert not fails or any(each["type"] == "apply_complete" for each in events), "the plan was blocked"
    details = "\n".join(each["detail"] for each in errors or diagnostics)
    return sorted(set(re.findall(r"(?m)^ +((?:terraform|oci|doctl) .*)$", details)))


def find_node_ids(commands: list[str]) -> list[str]:
    return re.findall(r"-replace=\S*(node-\d)", " ".join(commands))


@pytest.mark.weekly
def test_oracle_lists_outdated_nodes_and_keeps_their_permissions(
    api: OracleApi, deployment: Deployment, synthesize: Any
) -> None:
    def is_readable() -> bool:
        (policy,) = (each for key, each in api.resources.items() if key.startswith("ocid1.policy"))
        return any(secret in statement for statement in policy["statements"])

    def list_admitted() -> list[bool]:
        """Whether the dynamic group has each node, and then an instance of another cluster in the compartment."""
        (group,) = (each for key, each in api.resources.items() if key.startswith("ocid1.dynamicgroup"))
        nodes = api.list_instances()
        neighbor = nodes[0] | {"id": "other", "definedTags": {"aether-b-eu-frankfurt-1": {"cluster": "b"}}}
        return [matches(group["matchingRule"], each) for each in (*nodes, neighbor)]

    only_nodes = [True] * 4 + [False]
    secret = "ocid1.vaultsecret.oc1..password"  # noqa: S105 - an id
    config = f'{ORACLE}[cloud.secrets]\nDB_PASSWORD = "{secret}"\n'
    api.add_existing(config)
    existing = set(api.resources)
    deployment.write(synthesize(config)["oracle"])
    assert apply(deployment.directory) == []
    assert list_admitted() == only_nodes

    # As in an upgrade from 0.14.0, the instances have no defined tag, and the state has no list of those.
    for instance in api.list_instances():
        instance["definedTags"] = {}
    update = ORACLE.replace("acme", "other")
    stack = synthesize(update)["oracle"]
    deployment.write(stack)
    untagged = find_address(stack, "terraform_data", "untagged-instances")
    terminate, *replace = apply(deployment.directory, f"-replace={untagged}", fails=True)
    assert terminate == f"oci compute instance terminate --instance-id {api.list_instances()[-1]['id']}"
    assert find_node_ids(replace) == ["node-1", "node-2", "node-3"]
    assert list_admitted() == only_nodes
    assert is_readable(), "the core nodes still read the removed secret at every start"

    assert apply(deployment.directory, *(each.split()[-1] for each in replace[:2])) == [
        terminate,
        *replace[2:],
    ]
    assert apply(deployment.directory, replace[2].split()[-1]) == [terminate]
    assert apply(deployment.directory, fails=True) == [terminate]
    assert list_admitted() == only_nodes
    assert is_readable(), "so does the worker"
    api.replace_workers()
    assert apply(deployment.directory) == []
    assert list_admitted() == only_nodes
    assert not is_readable()

    deployment.apply(synthesize(unprotected(config))["oracle"], "-destroy")
    assert set(api.resources) == existing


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
        replace = apply(tmp_path, fails=True)
        assert find_node_ids(replace) == ["node-1", "node-2", "node-3"]

        apply(tmp_path, *shlex.split(replace[0])[2:])
        assert apply(tmp_path, fails=True) == replace[1:]
