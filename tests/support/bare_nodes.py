"""Three real nodes of Aether 1.0.0-rc4 on loopback, without supervisors, and an application for them."""

import os
import secrets
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from servers import reserve_port

from aether_infra.runtime import bundle

NODE_JAR = os.environ.get("AETHER_NODE_JAR", "")
HAS_RC4 = bool(NODE_JAR) and os.environ.get("AETHER_NODE_RELEASE") == "1.0.0-rc4"
NEEDS_RC4 = pytest.mark.skipif(
    not HAS_RC4, reason="AETHER_NODE_JAR is not a node of AETHER_NODE_RELEASE=1.0.0-rc4"
)
APPLICATION = Path(__file__).parents[1] / "integration/runtime/application"
JAVA_OPTIONS = (
    "-Xmx384m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-Djava.net.preferIPv4Stack=true",
    "-Djdk.virtualThreadScheduler.parallelism=8",
    "--enable-native-access=ALL-UNNAMED",
)


def build_application(directory: Path, name: str = "ping", version: str = "1.0.0") -> list[Path]:
    """Build the application, which serves `GET /NAME`, and return its JARs. Version 0.0.0 cannot start."""
    project = shutil.copytree(APPLICATION, directory / f"{name}-{version}")
    command = ["mvn", "--batch-mode", "--quiet", "package", f"-Dapplication={name}", f"-Drevision={version}"]
    subprocess.run(command, cwd=project, check=True, timeout=600)
    return sorted(project.glob("target/*.jar"))


class BareNodes:
    """The processes of one cluster."""

    def __init__(self, directory: Path, keys: Mapping[str, str]) -> None:
        self.ids = [f"node-{number}-r{secrets.token_hex(6)}" for number in (1, 2, 3)]
        self.urls = {id_: f"http://127.0.0.1:{reserve_port()}" for id_ in self.ids}
        self._directory = directory
        self._keys = keys
        # A node also takes the UDP port 100 above its cluster port, so these must be close together.
        self._cluster_ports = {id_: port for port, id_ in enumerate(self.ids, reserve_port())}
        self._processes: dict[str, subprocess.Popen[bytes]] = {}

    @contextmanager
    def run(self) -> Iterator[None]:
        """Start all nodes, and kill them in the end."""
        with ExitStack() as stack:
            for id_ in self.ids:
                self._processes[id_] = self._start(id_)
                stack.callback(self.kill, id_)
            yield

    def kill(self, id_: str) -> None:
        """End a process without notice."""
        self._processes[id_].kill()
        self._processes[id_].wait(60)

    def _start(self, id_: str) -> subprocess.Popen[bytes]:
        home = self._directory / id_
        home.mkdir(parents=True)
        (home / "aether.toml").write_text(
            f'[cluster]\nnodes = 3\ntls = false\ngenesis_voters = "{",".join(self.ids)}"\n'
            f'[membership]\nsplit_timeout = "90s"\n[slice]\nrepositories = ["builtin"]\n'
            f"[app-http]\nenabled = true\nport = {reserve_port()}\n",
            encoding="utf-8",
        )
        peers = ",".join(f"{peer}:127.0.0.1:{port}" for peer, port in self._cluster_ports.items())
        command = [
            "java",
            *JAVA_OPTIONS,
            f"-javaagent:{bundle.NODE_JAR}=on",
            "-Daether-infra.repairs=omit=readers",  # The fake has Aether's own roles.
            *(f"-D{name}={home}" for name in ("aether.storage.defaultRoot", "user.home", "java.io.tmpdir")),
            *("-jar", str(Path(NODE_JAR).resolve()), f"--config={home}/aether.toml", f"--node-id={id_}"),
            f"--port={self._cluster_ports[id_]}",
            f"--management-port={self.urls[id_].rpartition(':')[2]}",
            f"--peers={peers}",
        ]
        environment = {
            "PATH": os.environ["PATH"],
            "AETHER_CLUSTER_NAME": "contract",
            "AETHER_CLUSTER_SECRET": "the-secret-of-the-contract-tests",
            "AETHER_API_KEYS": ";".join(f"{key}:{key}:service:{role}" for key, role in self._keys.items()),
            "AETHER_ROLE": "core",
        }
        with (home / "log").open("wb") as log:
            return subprocess.Popen(command, cwd=home, env=environment, stdout=log, stderr=log)
