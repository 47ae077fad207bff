"""The cluster of `throughput.py`: it saturates one node, and accounts for the CPU time of its container."""

import os
import subprocess
import time
from collections import Counter
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path

from faults import find_follower, find_leader
from local_cluster import Node, containers, main

from rig.application import LIGHT_PATH
from rig.cluster import BenchmarkCluster
from rig.load import closed_loop

ROLES = {"leader": find_leader, "follower": find_follower}
CONNECTIONS = 32


def read_cpu_seconds(node: Node) -> Counter[str]:
    """The CPU time of a container's processes and of the children they have waited for: `aether` and `supervisor`."""
    java = node.java()
    seconds: Counter[str] = Counter()
    for process in containers.processes(node.containers[0].process.pid):
        with suppress(OSError):
            fields = Path(f"/proc/{process}/stat").read_bytes().rpartition(b")")[2].split()
            ticks = sum(map(int, fields[11:15]))  # utime, stime, cutime and cstime in proc_pid_stat(5)
            seconds["aether" if process == java else "supervisor"] += ticks / os.sysconf("SC_CLK_TCK")
    return seconds


def next_process_id(node: Node) -> int:
    """Use up the container's next process id. Each fork and each new thread takes one."""
    command = containers.inside(node.containers[0].process.pid, ["/bin/sh", "-c", "echo $$"])
    return int(subprocess.check_output(command, timeout=60))


class ThroughputCluster(BenchmarkCluster):
    """A cluster whose nodes get requests directly."""

    def check_authentication(self) -> None:
        """Exit unless every node requires a key, as that takes CPU time."""
        for node in self.nodes:
            if node.get(LIGHT_PATH, port=node.application_port, key="")[0] != HTTPStatus.UNAUTHORIZED:
                raise SystemExit(f"{node.id} does not require a key")

    def saturate(self, role: str, seconds: int) -> dict[str, float]:
        """The requests that a node serves per second, and per CPU second of its container."""
        node = ROLES[role](self.nodes)
        before = read_cpu_seconds(node).total()
        started_at = time.monotonic()
        rate = closed_loop(f"http://{node.address}:{node.application_port}{LIGHT_PATH}", CONNECTIONS, seconds)
        cores = (read_cpu_seconds(node).total() - before) / (time.monotonic() - started_at)
        return {"per_second": rate, "per_cpu_second": rate / cores}

    def idle(self, seconds: int) -> dict[str, dict[str, float]]:
        """The millicores and the forks per second of each role, without requests."""
        nodes = {role: find(self.nodes) for role, find in ROLES.items()}
        cpu = {node: read_cpu_seconds(node) for node in nodes.values()}
        ids = {node: next_process_id(node) for node in nodes.values()}
        time.sleep(seconds)
        results = {}
        for role, node in nodes.items():
            used = read_cpu_seconds(node) - cpu[node]
            results[role] = {name: 1000 * used[name] / seconds for name in ("aether", "supervisor")}
            results[role]["forks"] = (next_process_id(node) - ids[node] - 1) / seconds
        return results


if __name__ == "__main__":
    main(ThroughputCluster)
