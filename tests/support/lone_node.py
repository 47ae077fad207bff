"""One real node of Aether 1.0.0-rc4 on loopback, with the repairs, but without a supervisor."""

import os
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import httpx
import tomli_w
from attrs import frozen
from bare_nodes import JAVA_OPTIONS, NODE_JAR
from compile_java import find_jdk
from servers import reserve_port

from aether_infra.cluster.node_settings import merge_settings
from aether_infra.runtime import bundle

ADMIN_KEY = "admin-0123456789"
CLIENT_KEY = "client-0123456789"
KEYS = f"{ADMIN_KEY}:ci:service:ADMIN;{CLIENT_KEY}:client:service:VIEWER"


@frozen
class LoneNode:
    url: str
    """The management API."""
    application_port: int
    log: Path
    process: subprocess.Popen[bytes]

    def manage(self, method: str, path: str, **request) -> httpx.Response:
        return httpx.request(
            method, self.url + path, headers={"X-API-Key": ADMIN_KEY}, timeout=120, **request
        )

    def connect(self, key: str = CLIENT_KEY, seconds: float = 60) -> httpx.Client:
        """A client of the application port. An empty key sends none."""
        # With the default limits, one thread can close an idle connection that another has just taken.
        limits = httpx.Limits(max_keepalive_connections=None, keepalive_expiry=None)
        url = f"http://127.0.0.1:{self.application_port}"
        return httpx.Client(
            base_url=url, headers={"X-API-Key": key} if key else {}, timeout=seconds, limits=limits
        )

    def wait_for(self, event: str, condition: Callable[[], object], seconds: float = 300) -> None:
        deadline = time.monotonic() + seconds
        while not condition():
            is_hopeful = self.process.poll() is None and time.monotonic() < deadline
            assert is_hopeful, f"waited in vain until {event}:\n{self.log.read_text('utf-8')[-6000:]}"
            time.sleep(0.3)

    def submit(
        self, jars: Sequence[Path], group: str = "com.example", version: str = "1.0.0"
    ) -> httpx.Response:
        """Upload the JARs of a Maven build, and request its blueprint. This bypasses the checks of `app deploy`."""
        (blueprint,) = (jar for jar in jars if jar.stem.endswith("-blueprint"))
        application = blueprint.stem.removesuffix(f"-{version}-blueprint")
        slices = {jar.stem.removesuffix(f"-{version}"): jar for jar in jars if jar != blueprint}
        # The repository has the blueprint under the name of the module's own JAR, which no node needs.
        for name, jar in (slices | {application: blueprint}).items():
            path = f"/repository/{group.replace('.', '/')}/{name}/{version}/{name}-{version}.jar"
            self.manage("PUT", path, content=jar.read_bytes()).raise_for_status()
        artifact = f"{group}:{application}:{version}"
        return self.manage("POST", "/api/v1/blueprints/deploy", json={"artifact": artifact})

    def list_active(self) -> set[str]:
        """The coordinates of the slices that run."""
        slices = self.manage("GET", "/api/v1/slices").json().get("slices", ())
        return {
            each["artifact"]
            for each in slices
            if any(one["state"] == "ACTIVE" for one in each.get("instances", ()))
        }

    def deploy(self, jars: Sequence[Path], group: str = "com.example", version: str = "1.0.0") -> None:
        """Submit a build, and wait until all its slices run."""
        response = self.submit(jars, group, version)
        assert response.is_success, response.text
        names = {jar.stem.removesuffix("-blueprint").removesuffix(f"-{version}") for jar in jars}
        wanted = {f"{group}:{name}:{version}" for name in names - {min(names, key=len)}}
        self.wait_for(f"{wanted} run", lambda: wanted <= self.list_active())


@contextmanager
def run_lone_node(
    home: Path,
    *,
    omit: str = "",
    tables: Mapping[str, object] = {},
    variables: Mapping[str, str] = {},
    options: Sequence[str] = (),
    libraries: Sequence[Path] = (),
    wrapper: Sequence[str] = (),
) -> Iterator[LoneNode]:
    """Start a node, wait until it leads, and kill it in the end.

    Args:
        home: a directory for the node's files.
        omit: the repairs to leave out, separated by commas, or `all`.
        tables: further tables of the node's `aether.toml`.
        variables: further environment variables.
        options: further options of the JVM.
        libraries: further JARs for the class path.
        wrapper: a command that executes its arguments.
    """
    home.mkdir(parents=True, exist_ok=True)
    management_port, application_port = reserve_port(), reserve_port()
    own = {
        "cluster": {"tls": False, "nodes": 3},
        "slice": {"repositories": ["builtin"]},
        "app-http": {"enabled": True, "port": application_port},
    }
    (home / "aether.toml").write_text(tomli_w.dumps(merge_settings(own, tables)), encoding="utf-8")
    command = [
        *wrapper,
        find_jdk() / "bin/java",
        *JAVA_OPTIONS,
        f"-javaagent:{bundle.NODE_JAR}={'off' if omit == 'all' else 'on'}",
        f"-Daether-infra.repairs={omit and f'omit={omit}'}",
        "-Daether-infra.single-copy=true",
        "-Dlog4j2.configurationFile=classpath:aether-infra-log4j2.xml",
        *(f"-D{name}={home}" for name in ("aether.storage.defaultRoot", "user.home", "java.io.tmpdir")),
        *options,
        *("-cp", os.pathsep.join(map(str, [Path(NODE_JAR).resolve(), *libraries]))),
        *("aetherinfra.lone.LoneNode", f"--config={home}/aether.toml"),
    ]
    environment = {
        "PATH": os.environ["PATH"],
        "AETHER_API_KEYS": KEYS,
        "AETHER_CLUSTER_NAME": "lone",
        "AETHER_INFRA_APPLICATION_PORT": str(application_port),
        "CLUSTER_PORT": str(reserve_port()),
        "MANAGEMENT_PORT": str(management_port),
        "NODE_ID": "node-1",
        **variables,
    }
    with (home / "log").open("wb") as log:
        process = subprocess.Popen(command, cwd=home, env=environment, stdout=log, stderr=log)
    try:
        node = LoneNode(f"http://127.0.0.1:{management_port}", application_port, home / "log", process)
        node.wait_for("the node leads", lambda: b"The lone node leads." in node.log.read_bytes())
        yield node
    finally:
        process.kill()
        process.wait(60)
