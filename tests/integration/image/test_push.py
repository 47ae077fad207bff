"""An exported `push-image.sh` creates the registry with real Terraform, and pushes to a real one with real Docker."""

import json
import os
import re
import shlex
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from azure_api import AzureApi
from cloud_proxy import deploy_to
from emulators import run_emulator
from google_stack import point_at_fake
from guests.builder import Builder
from guests.guest import NEEDS_GUESTS, Guest
from oracle_api import OracleApi
from real_terraform import (
    drop_newer_arguments_of_module,
    export_module,
    find_mirror,
    read_unprotected,
    terraform_environment,
)
from servers import TIMEOUT_SECONDS
from synthesis import synthesized_stacks
from team_stacks import PROVIDERS
from vm_services import HTTPS_ADDRESS, TOKEN

from configs import ROOT

pytestmark = [NEEDS_GUESTS, pytest.mark.weekly, pytest.mark.timeout(3600)]

LOG_IN = f"echo {TOKEN} | docker login --username user --password-stdin"
CLIS = {
    "az": f'[ "$1 $2 $3 $4 $5" = "acr login --name aethernodes55b781c1ef --expose-token" ] && echo {TOKEN}',
    "doctl": f'[ "$1 $2" = "registry login" ] && {LOG_IN} registry.digitalocean.com',
    "gcloud": f'[ "$*" = "auth print-access-token" ] && echo {TOKEN}',
}
"""Fakes of the CLIs that Debian does not package."""
EMULATORS = {"aws": "fake_aws/emulator.py", "digitalocean": "digitalocean_api.py", "gcp": "gcp_api.py"}
HOSTS = {
    "aws": "123456789012.dkr.ecr.us-west-2.amazonaws.com",
    "digitalocean": "registry.digitalocean.com",
    "gcp": "us-central1-docker.pkg.dev",
    "oracle": "ocir.eu-frankfurt-1.oci.oraclecloud.com",
    "azure": "aethernodes55b781c1ef.azurecr.test",
}


def install_clis(directory: Path, guest: Guest) -> None:
    """`docker` and `aws` are the real ones of the guest."""
    *enter, _ = guest.shell_command()
    real = {name: f'{shlex.join(enter)} {name} "$@"' for name in ("aws", "docker")}
    directory.mkdir()
    for name, script in (CLIS | real).items():
        (directory / name).write_text(f"#!/bin/sh\n{script}\n", "utf-8")
        (directory / name).chmod(0o755)


def start_cloud(
    cloud: str, config: str, directory: Path, cleanup: ExitStack
) -> tuple[dict[str, Any], dict[str, str]]:
    """Start the fake of a cloud. Return the provider's settings and the environment variables that point at it."""
    if cloud not in EMULATORS:
        api = AzureApi() if cloud == "azure" else OracleApi()
        api.add_existing(config)
        cleanup.enter_context(deploy_to(api, directory))
        return {}, {}
    url = cleanup.enter_context(
        run_emulator(ROOT / "tests/fakes" / EMULATORS[cloud], directory / "emulator.log")
    )
    if cloud == "aws":
        settings = {"access_key": "test", "secret_key": "test", "skip_metadata_api_check": True}
        return {"aws": settings}, {"AWS_ENDPOINT_URL": url}
    if cloud == "gcp":
        return point_at_fake(synthesized_stacks(config)["gcp"], url)["provider"], {"HTTPS_PROXY": url}
    return {"digitalocean": {"token": "any", "api_endpoint": url}}, {}


@pytest.mark.parametrize("cloud", sorted(HOSTS))
def test_the_first_push_creates_the_registry(
    cloud: str, builder: Builder, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = PROVIDERS[cloud].source
    mirror = find_mirror(source)
    monkeypatch.chdir(tmp_path)
    config = read_unprotected(cloud)
    Path("aether.toml").write_text(config, "utf-8")
    module = tmp_path / "module"
    export_module(tmp_path / "aether.toml", module)
    drop_newer_arguments_of_module(module)

    guest = builder.guest
    # Docker caches /etc/hosts for five seconds.
    guest.run(f"echo {HTTPS_ADDRESS} {HOSTS[cloud]} >>/etc/hosts; sleep 5")
    image_id = guest.run("tar -c /etc/hosts | docker import - my-node:1")
    if cloud == "oracle":  # in a terminal, the script asks for the password
        guest.run(f"{LOG_IN} {HOSTS[cloud]}")
    install_clis(tmp_path / "bin", guest)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)

    with ExitStack() as cleanup:
        providers, variables = start_cloud(cloud, config, tmp_path, cleanup)
        any_version = {"required_providers": {source.partition("/")[2]: {"source": source}}}
        overrides = {"terraform": any_version} | ({"provider": providers} if providers else {})
        (module / "override.tf.json").write_text(json.dumps(overrides), "utf-8")
        environment = terraform_environment() | variables | {"TF_CLI_ARGS_init": f"-plugin-dir={mirror}"}

        def push(*arguments: str, answer: str = "") -> str:
            command = [module / "push-image.sh", "my-node:1", *arguments]
            return subprocess.check_output(
                command, env=environment, input=answer, text=True, timeout=3 * TIMEOUT_SECONDS
            )

        first = push("1.0", answer="yes\n")
        second = push()

    assert re.fullmatch(rf"{HOSTS[cloud]}/\S+:1\.0\n", first)
    assert re.fullmatch(r"\d{8}-\d{6}\n", second.removeprefix(first.removesuffix("1.0\n")))
    guest.run(f"docker rmi --force {image_id}docker pull {first}")
    assert guest.run(f"docker inspect --format '{{{{.Id}}}}' {first}") == image_id
