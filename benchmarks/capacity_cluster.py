"""Adds the step `measure=VCPUS` to the tests' local cluster. `capacity.py` runs this once for each cluster."""

import json
import sys
import time
import uuid
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from http import HTTPStatus
from pathlib import Path

sys.path.append(str(Path(__file__).parents[1] / "tests/integration/cluster"))
from local_cluster import Cluster, Node, main

CLIENTS_PER_NODE = 2
"""Each client waits for its response. The second one keeps the node busy between the requests of the first."""
WARM_UP_SECONDS = 15
SAMPLE_SECONDS = 15
SAMPLES = 3
PERIOD_MICROSECONDS = 100_000
"""The default period of a CPU quota in Linux, Docker and Kubernetes."""


@contextmanager
def cpu_quota(process: int, vcpus: float) -> Iterator[None]:
    """Limit the CPU time of a process, with a temporary cgroup of version 1 or 2."""
    is_version_1 = Path("/sys/fs/cgroup/cpu/cpu.cfs_quota_us").exists()
    root = Path("/sys/fs/cgroup/cpu" if is_version_1 else "/sys/fs/cgroup")
    group = root / f"aether-capacity-{uuid.uuid4()}"
    group.mkdir()
    try:
        quota = group / ("cpu.cfs_quota_us" if is_version_1 else "cpu.max")
        quota.write_text(str(round(vcpus * PERIOD_MICROSECONDS)))
        (group / "cgroup.procs").write_text(str(process))
        yield
    finally:
        for member in (group / "cgroup.procs").read_text().split():
            (root / "cgroup.procs").write_text(member)
        group.rmdir()


def send_requests(node: Node, deadline: float) -> Counter[str]:
    """Send requests to a node, and count the responses by the node that ran them, or as `failed`."""
    counts: Counter[str] = Counter()
    while time.monotonic() < deadline:
        status, content = node.get("/ping", port=node.application_port)
        if status != HTTPStatus.OK:
            counts["failed"] += 1
        elif time.monotonic() < deadline:
            counts[content["node"]] += 1
    return counts


class MeasuredCluster(Cluster):
    """A cluster that can be saturated with requests."""

    def measure(self, vcpus: str) -> None:
        """Give every JVM the same quota, and write the samples to `capacity.json` beside the logs."""
        self.saturate(WARM_UP_SECONDS)
        self.wait_until_healthy("warm-up")  # Without quotas, it can starve a node until that restarts.
        processes = [node.java() for node in self.nodes]
        with ExitStack() as quotas:
            for process in processes:
                quotas.enter_context(cpu_quota(process, float(vcpus)))
            samples = [self.saturate(SAMPLE_SECONDS) for _ in range(SAMPLES)]
        if processes != [node.java() for node in self.nodes]:
            raise SystemExit("A JVM restarted during the measurement, and so ran without its quota.")
        result = {"seconds": SAMPLE_SECONDS, "samples": samples}
        (self.options.logs / "capacity.json").write_text(json.dumps(result), "utf-8")

    def saturate(self, seconds: int) -> Counter[str]:
        """Keep all nodes busy, and count the responses."""
        targets = self.nodes * CLIENTS_PER_NODE
        deadline = time.monotonic() + seconds
        with ThreadPoolExecutor(len(targets)) as clients:
            return sum(clients.map(lambda node: send_requests(node, deadline), targets), Counter())


if __name__ == "__main__":
    main(MeasuredCluster)
