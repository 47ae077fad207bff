"""`image push` with real Podman and a real registry that needs a login.

The Dockerfile is ours. Its base images have a shell, and programs that do nothing in place of apt and Maven.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest
from servers import TIMEOUT_SECONDS, reserve_port, run_server

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE

pytestmark = [pytest.mark.weekly, pytest.mark.needs("podman", "docker-registry", "busybox", "htpasswd")]
USER, PASSWORD = "oauth2accesstoken", "registry-token"
BASES = [
    DEFAULT_IMAGE,
    "docker.io/library/maven:3-eclipse-temurin-25",
    "docker.io/library/eclipse-temurin:25-noble",
]
HELPER = f"""
[ "$1" = get ] || {{ echo "not implemented"; exit 1; }}
echo '{{"Username": "{USER}", "Secret": "{PASSWORD}"}}'
"""
"""It responds to `store` as `docker-credential-ecr-login` does."""


def call(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True, timeout=TIMEOUT_SECONDS)


def write_script(path: Path, body: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{body}\n", "utf-8")
    path.chmod(0o755)


def import_base(root: Path) -> None:
    busybox = shutil.which("busybox")
    for library in re.findall(r"/\S+", call("ldd", busybox)):
        (root / library[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(library, root / library[1:])
    for name in (
        "bin/sh",
        "app/aether-node.jar",
        "patch/aether-node.jar",
        *(f"usr/local/bin/{each}" for each in ("apt-get", "install", "rm", "sh")),
    ):
        write_script(root / name, "")
    shutil.copy(busybox, root / "bin/sh")
    call("podman", "import", "--quiet", shutil.make_archive(str(root), "tar", root), "localhost/base")


@pytest.fixture
def registry(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The host of the cluster's registry. Podman has its own store, and pulls the base images from a local mirror."""
    monkeypatch.chdir(tmp_path)
    own, mirror = reserve_port(), reserve_port()
    call("htpasswd", "-Bbc", "users", USER, PASSWORD)
    for port, auth in ((own, {"auth": {"htpasswd": {"realm": "test", "path": "users"}}}), (mirror, {})):
        storage = {"filesystem": {"rootdirectory": str(tmp_path / str(port))}}
        settings = {"version": 0.1, "storage": storage, "http": {"addr": f"127.0.0.1:{port}"}, **auth}
        Path(f"{port}.yml").write_text(json.dumps(settings), "utf-8")
    locations = dict.fromkeys(("docker.io", "ghcr.io", f"127.0.0.1:{mirror}"), f"127.0.0.1:{mirror}")
    locations[f"127.0.0.1:{own}"] = f"127.0.0.1:{own}"
    store = tmp_path / "store"
    files = {
        "CONTAINERS_REGISTRIES_CONF": "".join(
            f'[[registry]]\nprefix = "{prefix}"\nlocation = "{location}"\ninsecure = true\n'
            for prefix, location in locations.items()
        ),
        "CONTAINERS_STORAGE_CONF": f'[storage]\ndriver = "vfs"\ngraphroot = "{store}"\nrunroot = "{store}/run"',
        "CONTAINERS_CONF": '[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "none"',
        "REGISTRY_AUTH_FILE": "{}",
    }
    for variable, text in files.items():
        Path(variable).write_text(text, "utf-8")
        monkeypatch.setenv(variable, str(tmp_path / variable))
    monkeypatch.setenv("BUILDAH_ISOLATION", "chroot")
    # The registry would read REGISTRY_AUTH_FILE as one of its settings.
    quiet = {"env": {"PATH": os.environ["PATH"]}, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    with (
        run_server(["docker-registry", "serve", f"{own}.yml"], own, **quiet),
        run_server(["docker-registry", "serve", f"{mirror}.yml"], mirror, **quiet),
    ):
        import_base(tmp_path / "base")
        for name in BASES:
            call(
                "podman", "push", "--quiet", "localhost/base", f"127.0.0.1:{mirror}/{name.partition('/')[2]}"
            )
        yield f"127.0.0.1:{own}"


@pytest.mark.parametrize("has_helper", [False, True], ids=["login", "credential helper"])
@pytest.mark.parametrize("name", ["podman", "docker"])
def test_podman_builds_and_pushes(
    name: str, registry: str, monkeypatch: pytest.MonkeyPatch, *, has_helper: bool
) -> None:
    write_script(Path("bin", name), f'PATH=$PWD/bin:/usr/sbin:/usr/bin exec {shutil.which("podman")} "$@"')
    write_script(Path("bin/gcloud"), f"echo {PASSWORD}")
    write_script(Path("bin/docker-credential-test"), HELPER)
    if has_helper:
        Path("REGISTRY_AUTH_FILE").write_text(json.dumps({"credHelpers": {registry: "test"}}), "utf-8")
    Path("aether.toml").write_text('cluster.name = "shop"\ncloud.gcp.project = "shop-prod"', "utf-8")
    resource = {"mode": "managed", "type": "terraform_data", "instances": [{"attributes": {"id": "1"}}]}
    state = {"outputs": {"registry_url": {"value": f"{registry}/shop-node"}}, "resources": [resource]}
    Path("terraform.shop-gcp.tfstate").write_text(json.dumps(state), "utf-8")
    monkeypatch.setenv("PATH", str(Path("bin").resolve()))

    def push(*arguments: str) -> str:
        keys = tomllib.loads(call(sys.executable, "-m", "aether_infra.cli", "image", "push", *arguments))
        image: str = keys["cloud"]["image"]
        url = f"http://{registry}/v2/shop-node/manifests/{image.partition('@')[2]}"
        headers = {"Accept": "application/vnd.oci.image.manifest.v1+json"}
        httpx.get(url, auth=(USER, PASSWORD), headers=headers, timeout=TIMEOUT_SECONDS).raise_for_status()
        return image

    built = push()
    call(name, "pull", "--quiet", built)
    assert "/app/aether-node.jar" in call(name, "history", "--no-trunc", built)
    assert push("localhost/base") != built
