"""Run the core nodes of a stack whose release has slots. It takes the arguments of `local_cluster.py`:

    python slot_cluster.py cdk.tf.json start deploy update die lose_quorum roll=changed.tf.json --logs logs

Without `--jar`, the nodes are the strict fake in `tests/fakes`. Applications are deployed with our own CLI.
"""

import argparse
import os
import signal
import subprocess
import sys
import time
import zipfile
from collections.abc import Sequence
from http import HTTPStatus
from pathlib import Path

import local_cluster
import stacks
from local_cluster import OPERATOR_KEY, Node, containers, read_artifact, read_definitions


def health(node: Node, path: str) -> bool:
    """Whether a flag on the health port is set."""
    return node.get(path, port=int(node.settings["HEALTH_PORT"]), key="")[0] == HTTPStatus.OK


def process_id(node: Node) -> str:
    """The id of a node's process; empty if it is not ready."""
    _, content = node.get("/health/ready")
    return content["nodeId"] if content else ""


class SlotCluster(local_cluster.Cluster):
    """The steps for a cluster of slots."""

    def __init__(self, definitions: Sequence[stacks.NodeDefinition], options: argparse.Namespace) -> None:
        super().__init__(definitions, options)
        self.used_ids: set[str] = set()
        self.version = 0
        self.artifact = ""

    def responds(self, node: Node) -> bool:
        """Whether a node gets requests, and serves the deployed version."""
        if not self.artifact:
            return health(node, "/serving")
        status, content = node.get(self.options.application_path, port=node.application_port)
        is_current = self.options.jar or content == {"slices": [self.artifact]}
        return health(node, "/serving") and status == HTTPStatus.OK and bool(is_current)

    def wait_until_healthy(self, event: str, *_: object) -> None:
        """Wait until a new cluster has formed, with ids that no earlier one had, and serves the application."""

        voters = self.nodes[: int(self.nodes[0].settings["CORE_MAX"])]  # without retiring nodes

        def has_formed() -> bool:
            ids = set(self.pool.map(process_id, voters))
            return ids.isdisjoint({"", *self.used_ids}) and all(self.pool.map(self.responds, voters))

        self.wait_for(f"{event}: formed", has_formed)
        self.used_ids |= set(map(process_id, voters))

    def cli(self, *arguments: str | Path, node: Node | None = None) -> subprocess.CompletedProcess[str]:
        """Run `aether-infra` against a node."""
        node = node or self.nodes[0]
        url = f"http://{node.address}:{node.settings['MANAGEMENT_PORT']}"
        environment = os.environ | {"AETHER_API_KEY": OPERATOR_KEY, "no_proxy": "*"}
        command = [
            sys.executable,
            "-c",
            "from aether_infra.cli.main import main; main()",
            *arguments,
            "--url",
            url,
        ]
        return subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=600, check=False
        )

    def deploy(self) -> None:
        """Deploy an application, or its next version."""
        self.version += 1
        jar, blueprint = self.options.application, self.options.logs / "blueprint.toml"
        if not self.options.jar:
            with zipfile.ZipFile(jar, "w") as archive:
                manifest = f"Slice-Artifact: org.example:hello:1.0.{self.version}\nSlice-Class: Hello\n"
                archive.writestr("META-INF/MANIFEST.MF", manifest)
        self.artifact = read_artifact(jar)
        slices = f'[[slices]]\nartifact = "{self.artifact}"\ninstances = {len(self.nodes)}\n'
        blueprint.write_text(f'id = "org.example:app:1.0.{self.version}"\n{slices}', encoding="utf-8")
        result = self.cli("app", "deploy", jar, blueprint)
        if result.returncode:
            raise SystemExit(f"app deploy FAILED: {result.stderr}")
        self.wait_for(f"{self.artifact} serves", lambda: all(map(self.responds, self.nodes)))
        time.sleep(local_cluster.SAVE_SECONDS / self.options.time_factor)

    def die(self) -> None:
        """Kill the first node's container. It must wait without requests while the others serve."""
        dead, *others = self.nodes
        processes, offset = list(map(Node.java, others)), dead.log.stat().st_size
        self.kill_containers({dead: 5})
        self.wait_for("one node waits", lambda: b"restart --all" in dead.log.read_bytes()[offset:])
        time.sleep(40 / self.options.time_factor)
        self.wait_for("the others serve", lambda: all(map(self.responds, others)))
        if health(dead, "/serving") or health(dead, "/ready") or processes != list(map(Node.java, others)):
            raise SystemExit("FAILED: the waiting node gets requests, or the others have restarted")

    def left_alone(self) -> None:
        """Check that no node restarts for longer than any timeout of the supervisor, and that each logs why once."""
        processes = [node.java() for node in self.nodes]
        time.sleep(260 / self.options.time_factor)
        logged = [node.log.read_text(encoding="utf-8").count("never restart") for node in self.nodes]
        if processes != [node.java() for node in self.nodes] or set(logged) != {1}:
            raise SystemExit(f"FAILED: a node has restarted, or its log is wrong: {logged=}")
        self.wait_for("all nodes still serve", lambda: all(map(self.responds, self.nodes)))

    def degraded(self) -> None:
        """Check that `status` reports the missing node and the repair."""

        def is_reported() -> bool:
            result = self.cli("status", node=self.nodes[-1])
            return result.returncode == 1 and "restart --all" in result.stdout + result.stderr

        self.wait_for("status reports a degraded cluster", is_reported)

    def lose_quorum(self) -> None:
        """Kill enough JVMs to lose the quorum."""
        running = [process for node in self.nodes if (process := node.java())]
        for process in running[len(self.nodes) // 2 :]:
            os.kill(process, signal.SIGKILL)
        self.wait_until_healthy("quorum lost")

    def stick(self) -> None:
        """Form a cluster in which the leader's instance never starts. It must serve, and not form again."""
        (local_cluster.WORK / f"data-{self.nodes[0].id}/stuck").touch()
        self.lose_quorum()
        if self.nodes[0].get("/api/v1/slices")[1]["slices"][0]["instances"][0]["state"] != "LOADING":
            raise SystemExit("FAILED: the cluster has formed again")

    def restart(self, _late_seconds: str = "0") -> None:
        """Kill all containers."""
        self.kill_containers(dict.fromkeys(self.nodes, 5))
        self.wait_until_healthy("all nodes killed")

    def roll(self, stack: str = "") -> None:
        """Replace or add the nodes one at a time, waiting for the platform's rollout gate after each."""
        definitions = read_definitions(Path(stack)) if stack else [node.definition for node in self.nodes]
        for number, definition in enumerate(definitions):
            if number < int(definition.environment["CORE_MAX"]):  # the cluster forms without retiring nodes
                self.used_ids |= set(map(process_id, self.nodes)) - {""}
            if number < len(self.nodes):
                node = self.nodes[number]
                starts, node.is_planned = node.starts, True
                node.definition, node.settings = definition, definition.environment
                node.stopping.set()
            else:
                node, starts = Node(number, definition, self.options), 0
                self.nodes.append(node)
                node.start()

            def has_passed(node: Node = node, starts: int = starts) -> bool:
                if node.starts == starts or not node.containers:
                    return False
                container = node.containers[0]
                if not containers.processes(container.process.pid):
                    return False
                return container.healthy if "healthCheck" in container.definition else health(node, "/ready")

            self.wait_for(f"{node.id} passed its gate", has_passed)
        self.wait_until_healthy("rolled out")


if __name__ == "__main__":
    local_cluster.main(SlotCluster, containers.FAKES / "current_bin")
