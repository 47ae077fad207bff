"""The steps of the image recipe that change the JAR, on the real node JAR in `AETHER_NODE_JAR`.

They need Maven, unzip and zip, and download from Maven Central.
"""

import os
import re
import subprocess
import zipfile
from contextlib import closing
from pathlib import Path

import httpx
import pytest
from real_nodes import RealNodes

from aether_infra.cli.bundled import DEMO, DEMO_APPLICATION, ROOT
from aether_infra.cli.main import run
from aether_infra.cluster.cluster import AetherCluster

JAR = os.environ.get("AETHER_NODE_JAR", "")
pytestmark = [
    pytest.mark.real,
    pytest.mark.skipif(not JAR, reason="AETHER_NODE_JAR is not set: no real nodes"),
]
RECIPE = ROOT / "images/node-image"
NETTY = re.compile(r"io/netty/|META-INF/(native/.*netty|maven/io\.netty/|io\.netty\.versions)")
DRIVER = re.compile(r"org/postgresql/|META-INF/(maven|services)/(org\.postgresql|java\.sql\.Driver)")
KEY = "admin-0123456789"


@pytest.fixture(scope="module")
def patched(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("image") / "aether-node.jar"
    subprocess.run(["sh", RECIPE / "patch-netty.sh", JAR, path], check=True, timeout=500)
    subprocess.run(["sh", RECIPE / "add-jdbc-driver.sh", path], check=True, timeout=500)
    return path


def read_checksums(jar: Path | str) -> dict[str, int]:
    with zipfile.ZipFile(jar) as archive:
        return {entry.filename: entry.CRC for entry in archive.infolist() if not entry.is_dir()}


def read_netty_versions(jar: Path | str) -> set[int]:
    """The patch numbers that Netty's modules and their Maven metadata state."""
    with zipfile.ZipFile(jar) as archive:
        names = [name for name in archive.namelist() if NETTY.match(name) and name.endswith(".properties")]
        text = b"\n".join(map(archive.read, names))
    return set(map(int, re.findall(rb"version=4\.2\.(\d+)\.Final", text)))


def test_all_of_netty_is_replaced_and_nothing_else(patched: Path) -> None:
    [old_version], [new_version] = read_netty_versions(JAR), read_netty_versions(patched)
    assert new_version > old_version
    old, new = read_checksums(JAR), read_checksums(patched)
    changed = {name for name in old.keys() | new.keys() if old.get(name) != new.get(name)}
    driver = set(filter(DRIVER.match, new.keys() - old.keys()))
    assert not [name for name in changed - driver if not NETTY.match(name)]
    for name in (
        "io/netty/handler/codec/http/HttpObjectDecoder.class",
        "META-INF/native/libnetty_quiche42_linux_x86_64.so",
        "META-INF/native/libnetty_quiche42_linux_aarch_64.so",
    ):
        assert new[name] != old[name]


def test_java_finds_the_jdbc_driver(patched: Path, tmp_path: Path) -> None:
    program = tmp_path / "Find.java"
    find = 'java.sql.DriverManager.getDriver("jdbc:postgresql:shop")'
    program.write_text(f"void main() throws Exception {{ IO.println({find}); }}", "utf-8")
    output = subprocess.check_output(["java", "-cp", patched, program], text=True, timeout=300)
    assert output.startswith("org.postgresql.Driver@")


def test_patched_nodes_form_a_cluster_and_serve_the_demo(patched, tmp_path, monkeypatch):
    cluster = AetherCluster(name="patched", settings={"slice": {"repositories": ["builtin"]}})
    with closing(RealNodes(cluster, str(patched), tmp_path, api_keys=f"{KEY}:admin:service:ADMIN")) as nodes:
        nodes.start_core_nodes()
        port = nodes.management_port(1)
        monkeypatch.setenv("AETHER_API_KEY", KEY)
        files = [str(DEMO / name) for name in DEMO_APPLICATION]
        assert run(["app", "deploy", *files, "--url", f"http://127.0.0.1:{port}"]) == 0
        response = httpx.get(f"http://127.0.0.1:{port + 2}/hello/you", headers={"X-API-Key": KEY}, timeout=60)
        assert response.json() == {"message": "Hello, you!"}
