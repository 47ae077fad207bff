"""Further steps for `standalone_cluster.py`: large JARs on real nodes, also during an upgrade."""

import json
import sys
import time
import zipfile
from collections.abc import Sequence
from hashlib import shake_128
from pathlib import Path

from attrs import evolve
from local_cluster import API, OPERATOR_KEY, WORK, Node, main, read_definitions
from probe_slice import DEMO, DEMO_JAR, change_version, read_jar, write_jar
from real_cluster import CLI, try_cli, url_of
from stacks import SMALL_HEAP, NodeDefinition, read_worker
from standalone_cluster import StandaloneCluster

from aether_infra.applications.desired import SharedState
from aether_infra.applications.jars import repository_path, same_content
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

FILE_BYTES = 4096
HEADER_BYTES = 76
"""What a file takes in a JAR, apart from its content and its name, which appears twice."""


def adapt(definition: NodeDefinition) -> NodeDefinition:
    """Give a node its configured heap. The requests are short, so it needs little time to drain."""
    environment = definition.containers[0]["environment"]
    environment["JAVA_OPTS"] = environment["JAVA_OPTS"].removesuffix(SMALL_HEAP)
    return evolve(definition, deregistration_seconds=2)


class JarCluster(StandaloneCluster):
    """Version `N.M.0` of the demo has a JAR of exactly N MiB, which shares no library with any other version."""

    program: Sequence[str | Path] = CLI

    def start(self) -> None:
        """Start the core nodes and a worker."""
        worker = self.create_worker()
        for node in (*self.nodes, worker):
            node.definition = adapt(node.definition)
        worker.start()
        super().start()
        self.wait_for_reports()

    def use_cli(self, source: str = "") -> None:
        """Run the CLI from a directory with another release. Default: this one."""
        self.program = ["env", f"PYTHONPATH={source}", sys.executable, *CLI] if source else CLI

    def run_app(self, *arguments: str | Path) -> str:
        done = try_cli(self.nodes[0], "app", *arguments, program=self.program)
        done.check_returncode()
        return done.stderr

    def build(self, version: str) -> list[Path]:
        demo = write_jar(self.options.logs / DEMO_JAR, read_jar(DEMO / DEMO_JAR))
        jar, blueprint = change_version(demo, version)
        size = int(version.partition(".")[0]) * 2**20
        files, rest = divmod(size - jar.stat().st_size, FILE_BYTES)
        with zipfile.ZipFile(jar, "a") as archive:
            for number in range(files):
                name = f"library/{version}/{number}"
                archive.writestr(
                    name, shake_128(name.encode()).digest(FILE_BYTES - HEADER_BYTES - 2 * len(name))
                )
            archive.comment = b" " * rest
        assert jar.stat().st_size == size
        return [jar, blueprint]

    def release(self, version: str) -> None:
        """Deploy a version."""
        self.run_app("deploy", *self.build(version))
        self.application_path = "/hello/you"
        self.expect(version)

    def release_again(self, version: str) -> None:
        """Deploy a new build of the version that runs."""
        assert "is unchanged" in self.run_app("deploy", *self.build(version))

    def roll_back(self, version: str) -> None:
        """Return to the previous version."""
        self.run_app("rollback", "demo")
        self.expect(version)

    def expect(self, version: str) -> None:
        """Wait until every node serves a version."""

        def runs(node: Node) -> bool:
            slices = (node.get(f"{API}/node/slices")[1] or {}).get("slices", ())
            return f"com.example:demo-hello:{version}" in slices and node.serves(self.application_path)

        self.wait_for(f"{version} serves", lambda: all(map(runs, self.nodes + self.workers)))

    def expect_repacked(self, version: str) -> None:
        """Every core node must save the files of a version, in another layout."""
        given = self.build(version)[0].read_bytes()
        for node in self.nodes:
            path = (
                WORK / f"data-{node.id}/applications" / repository_path(f"com.example:demo-hello:{version}")
            )
            self.wait_for(f"{node.id} has saved {version}", path.exists)
            assert path.stat().st_size > len(given)
            assert same_content(path.read_bytes(), given)

    def roll(self, stack: str = "") -> None:
        """Replace the core nodes one at a time, and the worker meanwhile."""
        worker = self.pool.submit(self.replace_worker, stack)
        for node, definition in zip(
            self.nodes, read_definitions(Path(stack or self.options.stack)), strict=True
        ):
            self.replace(node, adapt(definition))
        worker.result()

    def release_until_refused(self, mib: str) -> None:
        """Fill the heaps. The CLI must refuse a release before any node dies, and again when it is repeated."""
        processes = list(map(Node.java, self.nodes + self.workers))
        for number in range(10, 30):
            files = self.build(f"{mib}.{number}.0")
            if try_cli(self.nodes[0], "app", "deploy", *files).returncode:
                break
            self.expect(f"{mib}.{number}.0")
        for _ in range(3):
            done = try_cli(self.nodes[0], "app", "deploy", *files)
            assert (done.returncode, "MiB of free heap" in done.stderr) == (2, True)
            time.sleep(10)
        assert processes == list(map(Node.java, self.nodes + self.workers)), "a node has restarted"

    def expect_repairs(self) -> None:
        """Wait until the CLI knows that every node has the repairs."""
        api = ManagementApi(url_of(self.nodes[0]), OPERATOR_KEY)
        self.wait_for(
            "repairs", lambda: read_jvms(api, SharedState.read(api), read_membership(api)).have_repairs
        )

    def replace_worker(self, stack: str) -> None:
        """Replace the worker with one that has no JARs."""
        (worker,) = self.workers
        definition = read_worker(json.loads(Path(stack or self.options.stack).read_bytes()), worker.id)
        self.replace(worker, adapt(definition))
        self.wait_for("the worker serves", lambda: worker.serves(self.application_path))
        self.wait_for_reports()

    def restart(self, late_seconds: str = "0") -> None:
        """Also kill the worker."""
        self.pool.submit(self.kill_containers, dict.fromkeys(self.workers, 5))
        super().restart(late_seconds)


if __name__ == "__main__":
    main(JarCluster)
