"""The boot scripts of Oracle Cloud instances."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from vm_scripts import run_script

from aether_infra.cluster.api_keys import generated_values
from aether_infra.cluster.scripts import strip_comments
from aether_infra.oracle.constructs.instance import read_scripts

ROOT = Path(__file__).parents[2]
DIRECTORY = ROOT / "constructs/aether_infra/oracle/deployed"
FUNCTIONS = strip_comments(read_scripts("install-cli.sh", "instance.sh"))
HOST = "ocir.eu-frankfurt-1.oci.oraclecloud.com"


def test_generated_keys_become_node_variables(tmp_path: Path) -> None:
    script = f"{FUNCTIONS}generated_keys operator own cluster"
    oci = 'while [ "$1" != --secret-id ]; do shift; done\necho "$2+/=="'
    result = run_script(script, tmp_path, oci=oci)
    assert dict(line.split("=", 1) for line in result.stdout.splitlines()) == generated_values(
        operator_key="operator+/==", service_key="own+/==", cluster_key="cluster+/=="
    )
    assert run_script(script, tmp_path, oci="exit 1").returncode != 0


def test_oke_nodes_pull_images_as_instance_principals(tmp_path: Path) -> None:
    script = (DIRECTORY / "start-oke-machine.sh").read_text(encoding="utf-8")
    match = re.search(r"<<'END'\n(.*?)\nEND", script, re.DOTALL)
    assert match
    plugin = tmp_path / "ocir-credentials"
    plugin.write_text(match[1].replace("PATH=", f"PATH={tmp_path}:"), encoding="utf-8")
    plugin.chmod(0o755)
    request = json.dumps({"kind": "CredentialProviderRequest", "image": f"{HOST}/namespace/aether-node:1"})
    result = run_script(
        str(plugin), tmp_path, oci=f'echo "$@" >{tmp_path}/arguments\necho a-token', stdin=request
    )
    response = json.loads(result.stdout)
    assert response["kind"] == "CredentialProviderResponse"
    assert response["auth"] == {HOST: {"username": "BEARER_TOKEN", "password": "a-token"}}
    assert f"https://{HOST}/20180419/docker/token" in (tmp_path / "arguments").read_text(encoding="utf-8")


DNF = """\
package=$(echo "$4" | sed 's/-el[89]$//')
case $release:$package in
*:oraclelinux-developer-release) touch "$0.developer" ;;
8:python36-oci-cli | 9:python39-oci-cli) [ -e "$0.developer" ] && cp "$0.oci" "$(dirname "$0")/oci" ;;
*) false ;;
esac || { echo "Error: Unable to find a match: $4" >&2; exit 1; }"""
"""A fake `dnf`. On Oracle Linux, the OCI CLI is in the developer repository. Source:
https://yum.oracle.com/oracle-linux-9.html (as of 2026-11)."""


@pytest.mark.parametrize("release", ["8", "9"])
@pytest.mark.parametrize("functions", ["instance.sh", "start-oke-machine.sh"])
@pytest.mark.linux
def test_new_instances_install_the_cli(tmp_path: Path, release: str, functions: str) -> None:
    for name, text in {"dnf": DNF, "dnf.oci": "echo a secret", "rpm": "echo $release"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
        (tmp_path / name).chmod(0o755)
    environment = {"PATH": f"{tmp_path}:/usr/bin:/bin", "release": release}
    script = read_scripts("install-cli.sh", functions).partition("\nmetadata oke_init")[0]
    command = ["sh", "-eu", "-c", f"{script}\ninstall_cli\noci"]
    result = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=60, check=False)
    assert result.stdout == "a secret\n", result.stderr


@pytest.mark.needs("git")
def test_scripts_keep_unix_line_endings_in_a_windows_checkout(tmp_path: Path) -> None:
    script = "constructs/aether_infra/oracle/deployed/start-oke-machine.sh"
    git = ["git", "-c", "core.autocrlf=true", "-C", str(ROOT)]
    if subprocess.run(
        [*git, "ls-files", "--error-unmatch", script], capture_output=True, check=False, timeout=60
    ).returncode:
        pytest.skip("no checkout")
    subprocess.run([*git, "checkout-index", f"--prefix={tmp_path}/", script], check=True, timeout=60)
    assert b"\r" not in (tmp_path / script).read_bytes()
