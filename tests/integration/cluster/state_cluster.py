"""Further steps for `real_cluster.py`, in which nodes lose the cluster's state, or could."""

import re
import subprocess
import time
from pathlib import Path

from local_cluster import API, WORK, Node, main
from real_cluster import RealCluster, try_cli
from repair_options import pack_agent


def read_keys(node: Node) -> dict[str, str]:
    return node.get(f"{API}/config/overrides")[1] or {}


class StateCluster(RealCluster):
    """Its nodes need the option `-javaagent:/app/erase.jar`."""

    advice = ""

    def start(self) -> None:
        """Create the nodes with the agent that can erase their state."""
        directory = self.options.logs
        javac = [self.options.java.with_name("javac"), "-cp", self.options.jar, "-d", directory]
        subprocess.run([*javac, Path(__file__).with_name("EraseState.java")], check=True, timeout=300)
        classes = {"EraseState.class": (directory / "EraseState.class").read_bytes()}
        (directory / "erase.jar").write_bytes(pack_agent("EraseState", classes))
        for node in self.nodes:
            node.volumes.append(f"{directory}/erase.jar:/app/erase.jar")
        super().start()

    def join_during_writes(self, number: str) -> Node:
        """Restart a node, while another keeps writing until that node is ready."""
        node, (writer, *_) = self.single_out(number)
        self.take_down([node], 1)

        def write_and_look() -> bool:
            for _ in range(5):
                writer.write(str(time.monotonic()))
            return node.is_ready()

        self.wait_for(f"{node.id} is ready", write_and_look)
        return node

    def join_without_state(self, number: str) -> None:
        """Such a node also lacks the leader, so `status` must name it, and its supervisor must restart it."""
        node = self.join_during_writes(number)
        assert not node.has_state()
        assert f"{node.id} has no leader" in try_cli(node, "status").stderr
        self.wait_until_healthy(f"{node.id} restarted by its supervisor")

    def join_with_state(self, number: str) -> None:
        """The node must have the state as soon as it is ready."""
        node = self.join_during_writes(number)
        assert node.has_state(), f"{node.id} votes without the state"
        self.wait_until_healthy(f"{node.id} joined during writes")

    def erase(self, numbers: str) -> None:
        """Erase the state of some nodes. Through every node, `status` must name exactly those."""
        first = self.nodes[0]
        damaged = [self.nodes[int(number) - 1] for number in numbers.split(",")]
        self.wait_for("the state is marked", lambda: any(".origin." in key for key in read_keys(first)))
        for node in damaged:
            (WORK / f"data-{node.id}/erase").touch()
        keys = [f"aether-infra.problems.{node.id}" for node in damaged]
        self.wait_for(
            "loss reported", lambda: all("lost-state" in read_keys(first).get(key, "") for key in keys)
        )
        assert not any(map(Node.has_state, damaged))
        for node in self.nodes:
            status = try_cli(node, "status")
            self.advice = status.stderr
            names = re.findall(r"(\w[\w, -]*): part of the cluster's state is missing", status.stderr)
            assert (status.returncode, names) == (1, [", ".join(each.id for each in damaged)])

    def follow_advice(self) -> None:
        """Do what `status` has said. After the restart of one node, all must have the earlier state."""
        if command := re.search(r"\$ aether-infra restart (\S+)", self.advice):
            [node] = [each for each in self.nodes if each.id == command[1]]
            self.replace(node, node.definition)
        else:
            assert "stop all core nodes and then start them" in self.advice
            self.restart()
        self.wait_for("status is healthy", self.is_healthy)
        # `status` ignores the report of a previous process, but the next `erase` would take it for a new one.
        self.wait_for("reports withdrawn", lambda: "lost-state" not in str(read_keys(self.nodes[0])))


if __name__ == "__main__":
    main(StateCluster)
