"""The cluster of `workers.py`."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from local_cluster import Node, containers, log, main

from rig.application import LIGHT_PATH
from rig.balancer import Balancer
from rig.cluster import BenchmarkCluster
from rig.load import Request, closed_loop, open_loop

HEAVY_PATH = "/hello/inline"
SAMPLE_SECONDS = 15
WARM_UP_SECONDS = 45
OUTAGE_SECONDS = 60


class WorkersCluster(BenchmarkCluster):
    """Three core nodes, and standalone workers with the same quota."""

    def limit_all(self, vcpus: float) -> None:
        """Change the quota of every container."""
        for group in self.groups:
            group.limit(vcpus)

    def time_start(self) -> float:
        """Add a worker with one vCPU, and return the seconds until it serves the application."""
        worker = self.create_worker()
        self.limit_all(1)
        started_at = time.monotonic()
        worker.start()
        self.wait_for(f"{worker.id} serves", lambda: worker.serves(LIGHT_PATH))
        return time.monotonic() - started_at

    def warm_up(self) -> None:
        """Let Java compile the application, and then apply the quotas."""
        self.saturate(len(self.workers), WARM_UP_SECONDS)
        self.limit_all(self.setup.vcpus)

    def saturate(self, workers: int, seconds: int = SAMPLE_SECONDS) -> float:
        """Keep the core nodes and some workers busy, and return their successful requests per second."""
        nodes = self.nodes + self.workers[:workers]
        urls = [f"http://{node.address}:{node.application_port}{HEAVY_PATH}" for node in nodes]
        with ThreadPoolExecutor(len(urls)) as clients:
            rates = list(clients.map(lambda url: closed_loop(url, 2, seconds), urls))
        log(f"requests per second of each node: {rates}")
        return sum(rates)

    def measure_memory(self) -> dict[str, int]:
        """The proportional set size of all processes of each node."""
        return {node.id: sum_memory(node) // 1024 for node in self.nodes + self.workers}

    def lose_core_nodes(self) -> tuple[int, int, float]:
        """Kill all core nodes, and count the requests while the load balancer has dropped them."""
        self.limit_all(1)
        balancer = Balancer(self.nodes + self.workers, self.health_check)
        balancer.follow()
        workers = {worker.id for worker in self.workers}
        killed_at = time.monotonic()
        self.pool.submit(self.kill_containers, dict.fromkeys(self.nodes, OUTAGE_SECONDS))
        self.wait_for("only workers get requests", lambda: balancer.targets() == workers)
        requests: list[Request] = []
        with open_loop(LIGHT_PATH, 50, requests):
            self.wait_for("all nodes get requests", lambda: len(balancer.targets()) == len(self.groups))
        seconds = time.monotonic() - killed_at
        self.wait_for("the last responses", lambda: all(each.status is not None for each in requests))
        return sum(each.has_failed for each in requests), len(requests), seconds


def sum_memory(node: Node) -> int:
    """In KiB."""
    total = 0
    for process in containers.processes(node.containers[0].process.pid):
        with suppress(OSError):
            total += sum(
                map(int, re.findall(r"Pss: +(\d+)", Path(f"/proc/{process}/smaps_rollup").read_text("utf-8")))
            )
    return total


if __name__ == "__main__":
    main(WorkersCluster)
