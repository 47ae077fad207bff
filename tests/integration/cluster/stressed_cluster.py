"""Further steps for `local_cluster.py`: each injects a fault, and checks what clients and operators see."""

import signal
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

import faults
from local_cluster import OPERATOR_KEY, Cluster, Node, main
from real_cluster import url_of

from aether_infra.operations.causes import CAUSES
from aether_infra.operations.health import ClusterHealth, check_cluster
from aether_infra.remote.management_api import ManagementApi

PARTS = [name for name in faults.PARTS if name != "main"]
ENDURANCE_SECONDS = 60
"""Longer than the supervisor takes to restart a node that is isolated or does not respond."""


class StressedCluster(Cluster):
    """A cluster of fake nodes with an application."""

    def read_status(self) -> ClusterHealth:
        return check_cluster(ManagementApi.connect(url_of(self.nodes[1]), OPERATOR_KEY))

    def wait_for_problem(self, word: str) -> None:
        """Wait until both the metrics and `status` name a cause."""
        gauge = f'aether_infra_problem{{cause="{word}"}} 1'
        self.wait_for(f"metrics show {word}", lambda: all(gauge in node.metrics() for node in self.nodes))
        self.wait_for(
            f"status names {word}", lambda: CAUSES[word].summary in "".join(self.read_status().problems)
        )

    def wait_for_recovery(self) -> None:
        self.wait_until_healthy("the fault has ended")
        self.wait_for("status is healthy", lambda: not self.read_status().problems)

    def wait_for_reason(self, node: Node, reason: str) -> None:
        def is_shown() -> bool:
            return [each.reason for each in self.read_status().restarts if each.node == node.id][-1:] == [
                reason
            ]

        self.wait_for(f"status shows: {reason}", is_shown)

    @contextmanager
    def undisturbed(self, nodes: Sequence[Node]) -> Iterator[None]:
        """These nodes must neither leave the load balancer nor restart."""
        until = time.monotonic() + ENDURANCE_SECONDS / self.options.time_factor
        processes, offsets = list(map(Node.java, nodes)), [node.log.stat().st_size for node in nodes]
        yield
        time.sleep(max(0, until - time.monotonic()))
        assert processes == list(map(Node.java, nodes)), "a node has restarted"
        for node, offset in zip(nodes, offsets, strict=True):
            assert b"not ready" not in node.log.read_bytes()[offset:], f"{node.id} has left the load balancer"
            assert node.serves("")

    def overload(self) -> None:
        """Block every application port."""
        with self.undisturbed(self.nodes):
            for node in self.nodes:
                node.get("/fake/block", change=b"{}")
            self.wait_for_problem("application-port")
        for node in self.nodes:
            node.get("/fake/unblock", change=b"{}")
        self.wait_for_recovery()

    def lose_dns(self) -> None:
        """Only the node that Aether drops may leave, and it restarts only once DNS is back."""
        dropped, *quorum = self.nodes
        process, dropped.may_restart = dropped.java(), True
        with ExitStack() as outage, self.undisturbed(quorum):
            # The nodes' caches expire at different times.
            for node in reversed(self.nodes):
                outage.enter_context(faults.fail_dns([node], "servfail"))
                time.sleep(7.5 / self.options.time_factor)
            self.wait_for_problem("dns")
            self.wait_for("the dropped node has left", lambda: not dropped.serves(""))
            time.sleep(ENDURANCE_SECONDS / self.options.time_factor)
            assert dropped.java() == process, "a node has restarted without DNS"
        self.wait_for_recovery()
        dropped.may_restart = False

    def hang_data(self) -> None:
        """The nodes must keep serving, and a watcher must still notice a partition."""
        with faults.hang_data(self.nodes):
            with self.undisturbed(self.nodes):
                self.wait_for_problem("data-hung")
            follower = faults.find_follower(self.nodes)
            follower.may_restart = True
            with faults.partition(self.nodes):
                self.wait_for("the minority has left", lambda: not follower.serves(""))
        self.wait_for_recovery()
        follower.may_restart = False

    def fill_tmp(self) -> None:
        with faults.fill_tmp(self.nodes), self.undisturbed(self.nodes):
            self.wait_for_problem("tmp-full")
        self.wait_for_recovery()

    def disturb_parts(self, signal_name: str) -> None:
        """Kill or freeze every part of one supervisor, and freeze the main process of another."""
        first, *_, last = self.nodes
        number = signal.Signals[signal_name]
        with self.undisturbed(self.nodes), ExitStack() as signals:
            signals.enter_context(faults.signal_process(first, "main", signal.SIGSTOP))
            victims = [(first, "watcher"), *((last, name) for name in PARTS)]
            checks = [signals.enter_context(faults.signal_process(*each, number)) for each in victims]
            self.wait_for("all parts are replaced", lambda: all(is_over() for is_over in checks))
            self.wait_for_recovery()

    def explain_restarts(self) -> None:
        """End a node in three ways. Each must be recorded once."""
        node = self.nodes[-1]
        node.may_restart = True
        for name, number, reason in (
            ("java", signal.SIGKILL, "Java exited with status 137: it was killed by signal 9"),
            ("main", signal.SIGKILL, "the container ended without notice"),
            ("java", signal.SIGSTOP, "it does not respond"),
        ):
            with faults.signal_process(node, name, number) as is_over:
                self.wait_for(f"{name} is replaced", is_over)
            self.wait_for_recovery()
            self.wait_for_reason(node, reason)
        assert "aether_infra_restarts_total 3" in node.metrics()
        node.may_restart = False

    def clean_up(self) -> None:
        """A deployment must leave neither files nor metrics."""
        node = self.nodes[0]
        tmp = faults.find_root(node.containers[0]) / "tmp"
        self.apply_blueprint()
        assert list(tmp.glob("aether-*.jar"))
        self.wait_for("JARs removed", lambda: not list(tmp.glob("aether-*.jar")))
        series = "".join(node.metrics())
        assert "/api/blueprint" in series
        assert "/repository/" not in series


if __name__ == "__main__":
    main(StressedCluster)
