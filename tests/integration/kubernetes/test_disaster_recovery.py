"""The manual's way back from a deleted namespace, on real pods with real nodes."""

import os
import re
import subprocess
import time
import zipfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from cli_process import CLI, run_cli, try_cli
from control_plane import wait_until
from doc_pages import ROOT, blocks
from guests.node_image import NODE_JAR
from real_pods.cluster import PodCluster, run_pod_cluster
from real_terraform import TIMEOUT_SECONDS, find_mirror

from aether_infra.cli.target_options import Target
from aether_infra.kubernetes.constructs.resource import VERSION
from aether_infra.operations.connection import open_access
from aether_infra.remote.management_api import ApiError, ManagementApi

pytestmark = [
    pytest.mark.real,
    pytest.mark.skipif(not NODE_JAR, reason="needs AETHER_NODE_JAR"),
    pytest.mark.timeout(3000),
    pytest.mark.usefixtures("project"),
]
REBUILD = next(block for block in blocks(ROOT / "docs/how-to/recover.md", "console") if "--forget" in block)
FORGET, DEPLOY, RESTORE, KEY = map(str.split, re.findall(r"\$ aether-infra (.*)", REBUILD))
WORDS = {"1.0.0": "Hello", "1.1.0": "Howdy", "2.0.0": "Salut"}


@pytest.fixture
def cluster(
    tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> Iterator[PodCluster]:
    find_mirror(f"hashicorp/kubernetes/{VERSION}")
    for name in [each for each in os.environ if each.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    with run_pod_cluster(tmp_path_factory.mktemp("pods")) as running:
        monkeypatch.setenv("KUBECONFIG", str(running.kubeconfig))
        yield running


def cli(*arguments: str, succeeds: bool = True) -> str:
    output = run_cli(*arguments, succeeds=succeeds)
    print(time.strftime("%T"), *arguments, f"\n{output}", flush=True)  # noqa: T201 - for `pytest -s`
    return output


def kubectl(command: str) -> bytes:
    return subprocess.check_output(["kubectl", "-n", "aether", *command.split()], timeout=TIMEOUT_SECONDS)


def read_key() -> str:
    return subprocess.check_output([*CLI, *KEY], text=True, timeout=TIMEOUT_SECONDS).strip()


def release(version: str) -> None:
    """Deploy a version of the demo that greets with its own word."""
    with zipfile.ZipFile("demo/demo-hello-1.0.0.jar") as old, zipfile.ZipFile("slice.jar", "w") as new:
        for name in old.namelist():
            content = old.read(name).replace(b"Hello, \1", f"{WORDS[version]}, \1".encode())
            new.writestr(
                name, content.replace(b"1.0.0", version.encode()) if name.endswith(".MF") else content
            )
    blueprint = Path("demo/blueprint.toml").read_text("utf-8")
    Path("blueprint.toml").write_text(blueprint.replace("1.0.0", version), "utf-8")
    cli("app", "deploy", "slice.jar", "blueprint.toml", "--timeout", "300")


def list_addresses(cluster: PodCluster) -> list[str]:
    return [
        pod.status.pod_ip for pod in cluster.core.list_namespaced_pod("aether").items if pod.status.pod_ip
    ]


def assert_serves(cluster: PodCluster, key: str, version: str) -> None:
    """Wait until all pods respond. None may respond with another version meanwhile."""

    def responds(address: str) -> bool:
        with suppress(ApiError):
            body = ManagementApi(f"http://{address}:8070", key).within(5).send("GET", "/hello/you")
            assert WORDS[version] in body.decode()
            return True
        return False

    wait_until(lambda: time.sleep(2) or sum(map(responds, list_addresses(cluster))) == 3, TIMEOUT_SECONDS)
    assert f"demo-hello:{version}" in try_cli("app", "list").stdout


def test_a_version_that_is_deployed_after_a_restore_survives_a_restart_of_all_nodes(
    cluster: PodCluster,
) -> None:
    cluster.add_hosts("a")
    cli("init", "--cloud", "kubernetes", "--single-host", "--name", "trial", "--demo", "--yes")
    cli(*DEPLOY, "--yes")
    release("1.0.0")
    release("1.1.0")
    old_key = read_key()
    cli("app", "backup", RESTORE[-1])
    Path("data.tar").write_bytes(kubectl("exec aether-node-0 -- tar -C /data -c applications"))

    kubectl("delete namespace aether")
    assert "has new keys" in cli("status", succeeds=False)
    cli(*FORGET, "--confirm", "trial")
    cli(*DEPLOY, "--yes")
    assert re.search(r"demo:1.1.0 +restored", cli(*RESTORE))
    key = read_key()
    assert_serves(cluster, key, "1.1.0")
    assert key != old_key
    assert "is unchanged" in cli("app", "restore", "data.tar", "--yes")

    release("2.0.0")
    with open_access(Target().find()) as access:
        access.nodes.delete(access.nodes.find("core"))
    assert_serves(cluster, key, "2.0.0")
