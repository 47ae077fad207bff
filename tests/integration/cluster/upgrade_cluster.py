"""Further steps for `standalone_cluster.py`: the upgrade of a cluster of 0.14.0."""

import itertools
import shutil
import sys
import threading
import time
from pathlib import Path

from local_cluster import API, FOREVER, Cluster, Node, log, main, read_definitions
from probe_slice import DEMO, DEMO_JAR, change_version, pad_jar
from real_cluster import CLI, try_cli
from standalone_cluster import StandaloneCluster

from aether_infra.operations.merged_logs import CANNOT_START

COMMIT_SECONDS = 15
"""Time for a write to reach a quorum. Aether repeats a lost one only after 30 s."""
CAUSES = {"damaged": "its bundle is missing or damaged", "denied": "AccessDenied"}
"""What a node logs for each fault of the store."""


def count_members(node: Node) -> int:
    _, status = node.get(f"{API}/status")
    return status["cluster"]["nodeCount"] if status else 0


class UpgradeCluster(StandaloneCluster):
    def release_with(self, source: str) -> None:
        """Deploy the demo with the CLI in a directory with another release."""
        files = change_version(shutil.copyfile(DEMO / DEMO_JAR, self.options.logs / DEMO_JAR), "1.1.0")
        program = ["env", f"PYTHONPATH={source}", sys.executable, *CLI]
        try_cli(
            self.nodes[0], "app", "deploy", *files, "--timeout", "300", program=program
        ).check_returncode()
        self.application_path = "/hello/you"

    def leave_copy(self, source: str) -> None:
        """Release another build with the CLI in a directory, which then leaves its temporary copy to the nodes."""
        logs = self.options.logs
        files = change_version(pad_jar(DEMO / DEMO_JAR, logs / DEMO_JAR, 100), "1.1.0")
        refused = try_cli(self.nodes[0], "app", "deploy", *files)
        assert (refused.returncode, "--stop-first" in refused.stderr) == (1, True)
        program = ["env", f"PYTHONPATH={source}", sys.executable, *CLI]
        done = try_cli(self.nodes[0], "app", "deploy", *files, "--timeout", "300", program=program)
        assert (done.returncode, "The copy stays" in done.stderr) == (0, True)

    def roll_back_after_upgrade(self) -> None:
        """The copy must end, and the build that the earlier CLI has overwritten must return without a stop."""

        def runs_one_slice(node: Node) -> bool:
            return len((node.get(f"{API}/node/slices")[1] or {}).get("slices", ())) == 1

        self.wait_for("the copy has stopped", lambda: all(map(runs_one_slice, self.nodes)))
        done = try_cli(self.nodes[0], "app", "rollback", "demo", "--timeout", "300")
        assert (done.returncode, "stops first" in done.stderr) == (0, False)
        self.wait_for("one build runs", lambda: all(map(runs_one_slice, self.nodes)))
        self.wait_for("status is healthy", lambda: try_cli(self.nodes[0], "status").returncode == 0)

    def upgrade_with_faults(self, stack: str) -> None:
        """Update the first node, whose bundle is damaged, then denied, and finally intact."""
        first, *others = self.nodes
        processes, (old,) = list(map(Node.java, others)), first.containers
        first.definition = read_definitions(Path(stack))[0]
        first.settings, first.may_restart = first.definition.environment, True
        self.options.store.fault = "damaged"
        first.stopping.set()
        self.wait_for(f"{first.id} is replaced", lambda: first.containers != [old])
        for fault in CAUSES:
            self.options.store.fault = fault
            self.wait_for(f"{first.id} reports a {fault} bundle", self.has_refused)
        self.options.store.fault = ""
        self.wait_until_healthy("the store corrected", len(others))
        self.wait_for("the update may continue", lambda: first.containers[0].healthy)
        first.may_restart = False
        assert processes == list(map(Node.java, others)), "another node has restarted"

    def has_refused(self) -> bool:
        """Whether the first node has named the store's fault. Meanwhile, only the others may serve."""
        first, *others = self.nodes
        assert not any(each.healthy for each in first.containers), "the update would continue"
        assert not first.serves("")
        assert all(each.serves(self.application_path) for each in others)
        lines = first.log.read_text("utf-8", "replace").splitlines()
        return any(
            line.startswith(CANNOT_START) and line.endswith(CAUSES[self.options.store.fault])
            for line in lines
        )

    def forwarding_worker(self) -> None:
        """Add a worker of the first stack. It restarts whenever it has lost most core nodes.

        It fails its health check for 21 s before that restart, and a load balancer needs up to 20 s to remove it. The
        fakes' fast clock shrinks this margin to 0.2 s, which a busy host exceeds. So only real nodes test the margin.
        """
        worker = Cluster.create_worker(self)
        if not self.options.jar:
            worker.unhealthy_threshold = 1
        worker.start()
        self.wait_for_members(len(self.nodes) + len(self.workers))
        self.expect_forwarding()

    def expect_forwarding(self) -> None:
        """Wait until every worker serves as a member. It may lack the link to one restarted core node."""

        def forwards(worker: Node) -> bool:
            return count_members(worker) > 1 and worker.serves(self.application_path)

        self.wait_for("workers forward", lambda: all(map(forwards, self.workers)))

    def wait_for_members(self, expected: int) -> None:
        self.wait_for(f"{expected} members", lambda: set(map(count_members, self.nodes)) == {expected})

    def keep_writing(self) -> None:
        """From now on, send one write each second, without retries."""
        self.commits: list[bool] = []

        def write() -> None:
            for number in itertools.count():
                self.commits.append(self.commit(str(number)))
                time.sleep(1)

        threading.Thread(target=write, daemon=True).start()

    def commit(self, value: str) -> bool:
        """Whether a write to a core node in the load balancer reaches a quorum. A node may not confirm it even so."""
        deadline = time.monotonic() + COMMIT_SECONDS
        node = next((each for each in self.nodes if each.is_registered and each.serves("")), None)
        if node:
            node.write(value)
        while node and time.monotonic() < deadline:
            running = [each for each in self.nodes if each.address]
            if list(self.pool.map(Node.read, running)).count(value) > len(self.nodes) // 2:
                return True
            time.sleep(0.2)
        log(f"write {value} failed" if node else "no core node serves")
        return False

    def count_writes(self) -> None:
        """No write may have failed."""
        log(f"{self.commits.count(False)} of {len(self.commits)} writes failed")
        assert set(self.commits) == {True}

    def replace_workers(self, stack: str) -> None:
        """As ECS does, start as many workers of a stack, and stop the old ones once the new ones get requests."""
        self.options.stack = Path(stack)
        old = list(self.workers)
        new = [self.create_worker() for _ in old]
        for worker in new:
            worker.start()
        self.clients.nodes = self.nodes + self.workers
        self.wait_for(
            "the new workers get requests", lambda: {each.address for each in new} <= self.clients.healthy
        )
        for worker in old:
            worker.pause_seconds = FOREVER
            worker.stopping.set()
        self.wait_for("the old workers have stopped", lambda: not any(each.address for each in old))
        self.workers = new
        self.wait_for_members(len(self.nodes))
        self.wait_until_healthy("the workers replaced", len(self.nodes))
        self.wait_for_reports()
        for worker in new:
            assert worker.get(f"{API}/node/slices")[1] == {"slices": ["com.example:demo-hello:1.1.0"]}
            assert worker.serves(self.application_path)


if __name__ == "__main__":
    main(UpgradeCluster)
