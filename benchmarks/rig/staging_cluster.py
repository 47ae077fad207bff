"""The cluster of `staging.py`: its nodes have the example's CPU quota and memory from their first second."""

import time

from faults import repeating
from local_cluster import Node, main

from aether_infra.clouds import load_config
from rig import ROOT
from rig.cpu import MemoryGroup
from rig.releases_cluster import ReleasesCluster

EXAMPLE = load_config(ROOT / "apps/examples/aws-staging.toml")
STEP_SECONDS = 900
SAMPLE_SECONDS = 0.2


class StagingCluster(ReleasesCluster):
    """Each step returns its seconds."""

    def serve(self, group_prefix: str) -> None:
        """Start the cluster, and execute the calls on standard input."""
        self.options.limit = STEP_SECONDS
        self.memory: list[MemoryGroup] = []
        self.peak_mib = 0
        with repeating(self._record_memory, SAMPLE_SECONDS):
            super().serve(group_prefix)

    def _record_memory(self) -> None:
        self.peak_mib = max([self.peak_mib, *(group.used_mib for group in self.memory)])

    def confine(self, node: Node, vcpus: float) -> None:  # noqa: ARG002 - other benchmarks start with whole cores
        """Limit the containers of a node, and their health checks, as Fargate limits a task."""
        super().confine(node, self.setup.vcpus)
        self.memory.append(MemoryGroup(self.groups[-1], EXAMPLE.section("aws").memory_mib))
        node.wrapper = [*node.wrapper, *self.memory[-1].wrapper]
        node.disk = self.options.logs

    def start(self) -> None:
        """Form the cluster, and remember how long that took."""
        started_at = time.monotonic()
        super().start()
        self.start_seconds = time.monotonic() - started_at

    def measure_start(self) -> float:
        """The cold start, from the first container until the cluster is healthy."""
        return self.start_seconds

    def update_node(self, position: int) -> float:
        """Replace a container, and wait for what the rollout gate waits for."""
        node, started_at = self.nodes[position], time.monotonic()
        self.replace(node, node.definition)
        self._wait_until_all_serve()
        return time.monotonic() - started_at

    def restart_all(self) -> float:
        """Kill all containers, and wait until the application is back."""
        started_at = time.monotonic()
        self.restart()
        self._wait_until_all_serve()
        return time.monotonic() - started_at

    def _wait_until_all_serve(self) -> None:
        def serves(node: Node) -> bool:
            is_healthy = node.id in self.balancer.targets() and node.containers[0].healthy
            return is_healthy and node.serves(next(self.paths))

        self.wait_for("all nodes are in the load balancer", lambda: all(map(serves, self.nodes)))

    def count_so_far(self) -> dict[str, int]:
        """The totals, with the largest peak of any node's memory."""
        return super().count_so_far() | {"peak_mib": self.peak_mib}


if __name__ == "__main__":
    main(StagingCluster)
