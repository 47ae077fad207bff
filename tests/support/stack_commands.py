"""Runs `aether-infra deploy` and `destroy` on a state that a test has created with plain Terraform."""

import json
import os
import subprocess
import sys
from pathlib import Path

from digitalocean_api import TEAM
from real_terraform import TIMEOUT_SECONDS, find_mirror
from synthesis import synthesized_stacks

EMPTY_ACCOUNT = f"""\
#!/bin/sh
case $* in
*structured-search*) echo '{{"data": {{"items": []}}}}' ;;
projects*) echo '[{{"id": "first", "owner_uuid": "{TEAM}"}}]' ;;
*droplet-autoscale*) echo 'Error: GET pool: 404 not found' >&2; exit 1 ;;
*BatchMode*) echo 'ssh: connect to host: Connection refused' >&2; exit 255 ;;
account* | bastion*) ;;
*) echo '[]' ;;
esac
"""
"""Stands in for ssh and the clouds' CLIs, which cannot reach the fakes. The caller checks the fake for what remains."""


def deploy(directory: Path, config: str) -> None:
    _run(directory, config, "deploy", "--yes")


def destroy(directory: Path, config: str) -> None:
    [stack] = synthesized_stacks(config).values()
    _run(directory, config, "destroy", "--confirm", stack["output"]["runtime"]["value"]["cluster_name"])
    assert not json.loads((directory / "terraform.tfstate").read_text("utf-8"))["resources"]


def _run(directory: Path, config: str, command: str, *options: str) -> None:
    """Run a command for the stack in `directory`, with the providers and the state that it has there."""
    ((name, stack),) = synthesized_stacks(config).items()
    project = directory / command
    stack_directory = project / "cdktf.out/stacks" / name
    stack_directory.mkdir(parents=True)
    (project / "aether.toml").write_text(config, "utf-8")
    state = (stack_directory / stack["terraform"]["backend"]["local"]["path"]).resolve()
    (directory / "terraform.tfstate").rename(state)
    applied = json.loads((directory / "main.tf.json").read_text("utf-8"))
    providers = {"required_providers": applied["terraform"]["required_providers"]}
    override = {"terraform": providers, "provider": applied["provider"]}
    (stack_directory / "override.tf.json").write_text(json.dumps(override), "utf-8")
    for executable in ("az", "doctl", "gcloud", "oci", "ssh"):
        (project / executable).write_text(EMPTY_ACCOUNT, "utf-8")
        (project / executable).chmod(0o755)

    ours = ("AETHER_", "CDKTF_", "TF_")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(ours)}
    environment |= {
        "PATH": f"{project}{os.pathsep}{os.environ['PATH']}",
        "TF_CLI_ARGS_init": f"-plugin-dir={find_mirror('*')}",
        "TF_CLI_ARGS_apply": "-parallelism=32",
    }
    done = subprocess.run(
        [sys.executable, "-m", "aether_infra.cli", command, *options],
        cwd=project,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )
    state.rename(directory / "terraform.tfstate")
    assert done.returncode == 0, done.stderr[-6000:]
