"""The cluster of `deployments.py`: it deploys new versions, and measures what they leave behind."""

import re
import shutil
import subprocess
import time
from collections import Counter
from http import HTTPStatus
from itertools import cycle, product
from pathlib import Path

from faults import find_root
from local_cluster import Node, containers, log, main
from probe_slice import change_version, pad_jar
from real_cluster import deploy_with_cli

from rig.cluster import BenchmarkCluster
from rig.service import PATHS

PAUSE_SECONDS = 0.05
JAR_BYTES = 2 * 2**20
GC_PREFIX = "jvm_gc_"


class DeploymentsCluster(BenchmarkCluster):
    """A cluster whose application changes."""

    def prepare(self) -> None:
        """Remember the processes, because a restart would hide a leak."""
        self.processes = list(map(Node.java, self.nodes))

    def deploy_version(self, jar: str, version: str) -> None:
        """Run `aether-infra app deploy`, and call each route on each node, which creates the version's metrics."""
        padded = pad_jar(Path(jar), self.options.logs / "service.jar", JAR_BYTES)
        deploy_with_cli(self.nodes[0], change_version(padded, version))
        self.wait_for(f"{version} serves", lambda: all(serves(*each) for each in product(PATHS, self.nodes)))

    def send_traffic(self, seconds: int) -> str:
        """Call the routes of all nodes in turn, and describe the outcome."""
        targets = cycle(product(PATHS, self.nodes))
        outcomes: Counter[bool] = Counter()
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            outcomes[serves(*next(targets))] += 1
            time.sleep(PAUSE_SECONDS)
        return f"{seconds} s, {outcomes[False]:,} of {outcomes.total():,} requests failed"

    def measure(self) -> dict[str, int]:
        """The largest values of any node. The space includes deleted files that are still open."""
        if self.processes != list(map(Node.java, self.nodes)):
            raise SystemExit("A node has restarted.")
        metrics = [sorted(line for line in node.metrics() if not line.startswith("#")) for node in self.nodes]
        if not all(metrics):
            raise SystemExit("A node publishes no metrics.")
        directories = [find_root(node.containers[0]) / "tmp" for node in self.nodes]
        for node, directory, lines in zip(self.nodes, directories, metrics, strict=True):
            log("\n  ".join([f"{node.id} has:", *sorted(path.name for path in directory.iterdir()), *lines]))
        return {
            "heap_mb": max(map(measure_live_heap, self.nodes)),
            "tmp_mib": round(max(shutil.disk_usage(each).used for each in directories) / 2**20),
            "series": max(sum(not line.startswith(GC_PREFIX) for line in lines) for lines in metrics),
            "gc_series": max(sum(line.startswith(GC_PREFIX) for line in lines) for lines in metrics),
        }


def serves(path: str, node: Node) -> bool:
    """Whether a request succeeds."""
    return node.get(path, port=node.application_port)[0] == HTTPStatus.OK


def measure_live_heap(node: Node) -> int:
    """The size of the reachable objects, in MB. The log gets the largest classes."""
    (inner_id,) = re.findall(r"NSpid:.*\t(\d+)", Path(f"/proc/{node.java()}/status").read_text("utf-8"))
    jcmd = [str(node.java_directory / "jcmd"), inner_id, "GC.class_histogram"]
    command = containers.inside(node.containers[0].process.pid, jcmd)
    *classes, total = subprocess.check_output(command, text=True, timeout=300).splitlines()
    log("\n".join([f"The heap of {node.id} has:", *classes[:40], total]))
    return round(int(total.split()[-1]) / 10**6)


if __name__ == "__main__":
    main(DeploymentsCluster)
