"""All repairs, or no service: a container that cannot have them says why in one line, and exits.

Each test runs the real command of a node, with the fake `java`. The core node is a quorum alone, so it would serve.
"""

import shutil
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path

import containers
import pytest
from attrs import evolve, field, frozen
from cluster_scenarios import MARKS
from edited_supervisor import damage_bundle

from aether_infra.bundle.archive import pack_bundle
from aether_infra.bundle.start_command import start_command
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.node_settings import BUNDLE_PATH
from aether_infra.cluster.tags import Role
from aether_infra.operations.merged_logs import CANNOT_START, JOINED, SERVING

pytestmark = [pytest.mark.emulated, *MARKS]
SECONDS = 90
ONLY_LOOPBACK = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
KEYS = {
    "AETHER_API_KEY": "own-key",
    "AETHER_API_KEYS": "operator-key:operator:service:ADMIN",
    "AETHER_CLUSTER_SECRET": "cluster-secret",
}
JAVA = "exec java -jar /app/aether-node.jar --config=/tmp/aether.toml"
STARTED = {"core": JOINED, "worker": "it is waiting for a quorum of the core nodes"}
"""A worker logs this once it accepts applications. It has no core node to name them."""
for_each_role = pytest.mark.parametrize("role", STARTED)


@frozen
class Node:
    bundle: bytes | None = field(factory=pack_bundle, repr=False)
    lacks: str = ""
    """A program that the image lacks."""
    variables: Mapping[str, str] = field(factory=dict)
    command: tuple[str, ...] = ()
    repairs: bool = True

    def run(self, role: Role, directory: Path) -> tuple[int | None, str]:
        """Run it until it exits or has started. Return the exit status, and the log."""
        tmp, log = directory / "tmp", directory / "log.txt"
        tmp.mkdir(parents=True)
        tmp.chmod(0o1777)
        process = self._start(role, directory, [f"{tmp}:/tmp"], log)
        try:
            deadline = time.monotonic() + SECONDS
            while process.poll() is None and STARTED[role] not in log.read_text("utf-8"):
                assert time.monotonic() < deadline, log.read_text("utf-8")
                time.sleep(0.1)
            return process.poll(), log.read_text("utf-8")
        finally:
            containers.stop(process.pid, 0)
            process.wait()

    def _start(self, role: Role, directory: Path, volumes: list[str], log: Path) -> subprocess.Popen[bytes]:
        cluster = AetherCluster(name="test", command=self.command, repairs=self.repairs)
        environment = cluster.environment("node-1:127.0.0.1:8090", "node-1" if role == "core" else "worker-1")
        path = f"{containers.FAKES}/container_bin:/usr/sbin:/usr/bin:/sbin:/bin"
        environment |= {"CORE_MAX": "1", "PATH": path, "TIME_FACTOR": "5", **KEYS, **self.variables}
        command = start_command(cluster, role)
        volumes += [
            f"{each}:{each}"
            for each in (containers.FAKES, sys.base_prefix)
            if not str(each).startswith("/usr")
        ]
        if self.bundle:
            (directory / "bundle.tar").write_bytes(self.bundle)
            volumes.append(f"{directory}/bundle.tar:{BUNDLE_PATH}")
        if self.lacks:
            (directory / "bin").mkdir()
            for name in {"sh", "sha256sum", "grep", "rm", "mkdir", "tar", "tr", "sed", "cut"} - {self.lacks}:
                (directory / "bin" / name).symlink_to(shutil.which(name, path=path))
            volumes.append(f"{directory}/bin:/opt/bin")
            command = ["env", "PATH=/opt/bin", *command]
        root = directory / "root"
        return containers.start(
            command, environment, root=root, log=log, volumes=volumes, wrapper=ONLY_LOOPBACK
        )


def read_refusal(node: Node, role: Role, directory: Path) -> str:
    status, log = node.run(role, directory)
    assert status == 1, log
    (line,) = (each for each in log.splitlines() if each.startswith(CANNOT_START))
    assert SERVING not in log
    assert JOINED not in log
    assert not [
        name for name in ("joined", "joined-once", "health/serving") if (directory / "tmp" / name).exists()
    ]
    return line.removeprefix(CANNOT_START)


def assert_starts(node: Node, role: Role, directory: Path) -> None:
    status, log = node.run(role, directory)
    assert status is None, log


@for_each_role
def test_an_intact_node_starts(role, tmp_path):
    assert_starts(Node(), role, tmp_path)


@for_each_role
@pytest.mark.parametrize(
    ("node", "cause"),
    [
        pytest.param(Node(damage_bundle(pack_bundle())), "its bundle is missing or damaged", id="damaged"),
        pytest.param(Node(None), "its bundle is missing or damaged", id="missing"),
        pytest.param(Node(lacks="tar"), "the image needs sha256sum and tar", id="no tar"),
    ],
)
def test_nothing_of_a_bundle_runs_unless_it_is_verified(role, node, cause, tmp_path):
    assert read_refusal(node, role, tmp_path) == cause
    mount_points = (containers.FAKES, Path(sys.base_prefix))  # The checkout or Python can be below /tmp.
    ours = {each.parts[2] for each in mount_points if each.is_relative_to("/tmp")}  # noqa: S108
    assert {each.name for each in (tmp_path / "tmp").iterdir()} == ours


@pytest.mark.parametrize("repairs", [True, False])
def test_a_core_node_without_an_admin_key_starts_only_after_the_remedy(repairs, tmp_path):
    node = Node(variables={"AETHER_API_KEYS": "my-key:me:admin"}, repairs=repairs)
    line = read_refusal(node, "core", tmp_path / "refused")
    assert line.startswith("AETHER_API_KEYS has no ADMIN key")
    assert "my-key" not in line
    entry = line.split()[-1].replace("KEY:NAME", "my-key:me")
    assert_starts(evolve(node, variables={"AETHER_API_KEYS": entry}), "core", tmp_path / "corrected")


def test_a_node_with_an_empty_secret_does_not_start(tmp_path):
    line = read_refusal(Node(variables={"AETHER_CLUSTER_SECRET": ""}), "core", tmp_path)
    assert line.startswith("AETHER_CLUSTER_SECRET is empty")


UNREPAIRED = {
    "PromiseImpl has changed": Node(variables={"FAKE_IMAGE_FAULT": "other-build"}),
    "lacks the module java.instrument": Node(variables={"FAKE_IMAGE_FAULT": "no-instrument"}),
    "does not pass JAVA_TOOL_OPTIONS": Node(command=("sh", "-c", f"unset JAVA_TOOL_OPTIONS; {JAVA}")),
}


@for_each_role
@pytest.mark.parametrize("cause", UNREPAIRED)
def test_a_node_whose_repairs_do_not_load_starts_only_after_the_remedy(role, cause, tmp_path):
    node = UNREPAIRED[cause]
    line = read_refusal(node, role, tmp_path / "refused")
    assert line.startswith("the repairs of Aether do not load: ")
    assert cause in line
    if role == "core" or "PromiseImpl" in cause:
        assert "set repairs = false" in line
        corrected = evolve(node, repairs=False)
    else:
        assert line.endswith("correct its image or its command")
        corrected = Node(command=node.command and ("sh", "-c", JAVA))
    assert_starts(corrected, role, tmp_path / "corrected")
