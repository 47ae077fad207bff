"""One real node that runs applications alone, without a supervisor."""

import os
import re
import subprocess
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

import httpx
from attrs import frozen
from cluster_scenarios import NODE_JAR
from compile_java import find_jdk
from real_nodes import OPTIONS, find_java
from servers import reserve_port, run_server, wait_for

from aether_infra.applications.packing import pack_jar
from aether_infra.bundle.archive import REPAIRS_JAR
from aether_infra.cli.bundled import DEMO
from aether_infra.cli.main import run
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.ports import Ports

KEY = "admin-0123456789"
DEMO_JAR = DEMO / "demo-hello-1.0.0.jar"


def deploy_jar(url: str, jar: Path, blueprint: Path = DEMO / "blueprint.toml") -> int:
    with patch.dict(os.environ, AETHER_API_KEY=KEY):
        return run(["app", "deploy", str(jar), str(blueprint), "--url", url])


def build_with_router(source: Path, directory: Path) -> Path:
    """Build the demo with a hand-written `HelloRoutes.java`, which needs no SDK."""
    classes = directory / "classes"
    class_path = os.pathsep.join([NODE_JAR, str(DEMO_JAR)])
    command = [find_jdk() / "bin/javac", "-proc:none", "-cp", class_path, "-d", classes, source]
    subprocess.run(command, check=True, timeout=300)
    with zipfile.ZipFile(DEMO_JAR) as demo:
        files = {name: demo.read(name) for name in demo.namelist()}
    files |= {path.relative_to(classes).as_posix(): path.read_bytes() for path in classes.rglob("*.class")}
    manifest = "META-INF/slice/Hello.manifest"
    files[manifest] = re.sub(rb"route\.0\..*\n", b"", files[manifest]).replace(
        b"routes.count=1", b"routes.count=0"
    )
    jar = directory / DEMO_JAR.name
    jar.write_bytes(pack_jar(files))
    return jar


@frozen
class Node:
    url: str
    application_port: int
    log: Path
    process: subprocess.Popen[bytes]

    def deploy(self, jar: Path) -> int:
        return deploy_jar(self.url, jar)

    def connect(self, seconds: float = 60) -> httpx.Client:
        """A client of the application port, without credentials."""
        # With the default limits, one thread can close an idle connection that another has just taken.
        limits = httpx.Limits(max_keepalive_connections=None, keepalive_expiry=None)
        url = f"http://127.0.0.1:{self.application_port}"
        return httpx.Client(base_url=url, timeout=seconds, limits=limits)

    def is_on_duty(self) -> bool:
        response = httpx.get(f"{self.url}/api/nodes/lifecycle", headers={"X-API-Key": KEY}, timeout=60)
        return "ON_DUTY" in response.text

    def is_leader(self) -> bool:
        return (
            httpx.get(f"{self.url}/api/status", headers={"X-API-Key": KEY}, timeout=60).json().get("isLeader")
        )


@contextmanager
def run_node(
    directory: Path,
    *options: str,
    tables: Mapping[str, object] | None = None,
    node_jar: Path | None = None,
    application: Path = DEMO_JAR,
    api_keys: str = "",
    cors_origins: Sequence[str] = (),
) -> Iterator[Node]:
    """Run a node with further options of Java, tables of settings and API keys, and deploy a build of the demo."""
    ports = Ports(management=reserve_port(), application=reserve_port(), cluster=reserve_port())
    settings = {"slice": {"repositories": ["builtin"]}, **(tables or {})}
    cluster = AetherCluster(name="single", ports=ports, settings=settings, cors_origins=cors_origins)
    environment = cluster.environment(f"node-1:127.0.0.1:{ports.cluster}", "node-1")
    environment |= {"CORE_MAX": "1", "AETHER_API_KEYS": f"{KEY}:admin:service:ADMIN;{api_keys}"}
    (directory / "node.toml").write_text(environment["NODE_SETTINGS"], "utf-8")
    command = [find_java(), *OPTIONS, *options, "-Xmx512m", f"-javaagent:{REPAIRS_JAR}=standalone:agent.txt"]
    command += ["-jar", Path(node_jar or NODE_JAR).resolve(), "--config=node.toml"]
    log_file = directory / "node.log"
    with (
        log_file.open("wb") as log,
        run_server(
            command, ports.management, env=environment, cwd=directory, stdout=log, stderr=log
        ) as process,
    ):
        started = Node(f"http://127.0.0.1:{ports.management}", ports.application, log_file, process)
        wait_for(started.is_on_duty, "the node")
        wait_for(started.is_leader, "its election")
        assert started.deploy(application) == 0
        yield started
