"""Further steps of `rejoining_cluster.py`, which flood the application in `integration/runtime/work/`."""

import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus

import local_cluster
import pytest
from floods import POOL_CAPACITY, Traffic, count, list_healthy_loads, measure_rate
from local_cluster import OPERATOR_KEY, log
from rejoining_cluster import RejoiningCluster, get_health, read_id, read_report

FLOOD_SECONDS = 35
DETECTION_SECONDS = 15
RECOVERY_SECONDS = 3
COMPUTATION = "/do/promise-40"


class FloodedCluster(RejoiningCluster):
    traffic: Traffic

    def warm_up(self) -> None:
        """A new node is more patient with a flood."""
        self.traffic = Traffic([(node.address, node.application_port) for node in self.nodes], OPERATOR_KEY)
        self.traffic.run(self.traffic.flood("/do/promise-1", 60, 25))

    @contextmanager
    def watching_voters(self) -> Iterator[list[str]]:
        """Collect each moment at which a node does not serve, or lacks one of the three voters."""
        ids = set(map(read_id, self.nodes))
        faults = []
        ended = threading.Event()

        def watch() -> None:
            while not ended.wait(1):
                reports = map(read_report, self.nodes)
                faults.extend(
                    str(each)
                    for each in reports
                    if set(each["voters"]) != ids or not {"VOTES", "SERVING"} <= set(each["flags"])
                )

        watcher = threading.Thread(target=watch)
        watcher.start()
        try:
            yield faults
        finally:
            ended.set()
            watcher.join()

    @contextmanager
    def keeping_voters(self) -> Iterator[None]:
        with self.sparing(), self.watching_voters() as faults:
            yield
        assert not faults, faults

    def find_capacity(self, path: str) -> float:
        return (
            len(self.nodes) * POOL_CAPACITY
            if path == "/do/pool-200"
            else self.traffic.measure_capacity(path, 6)
        )

    def flood(self, load: str) -> None:
        """Send a multiple of the capacity, such as `pool-200x4`, and a few requests for another route."""
        task, factor = load.split("x")
        path = f"/do/{task}"
        with self.keeping_voters():
            before = self.find_capacity(path)
            flood = self.traffic.flood(path, int(factor) * before, FLOOD_SECONDS)
            outcomes, others = self.traffic.run(flood, self.traffic.flood("/work", 2, FLOOD_SECONDS))
            time.sleep(RECOVERY_SECONDS)
            capacity = (before + self.find_capacity(path)) / 2  # The host's speed varies.
        share = measure_rate(outcomes, DETECTION_SECONDS, FLOOD_SECONDS) / capacity
        log(f"{load}: served {share:.0%} of {capacity:.1f} a second; {dict(count(outcomes))}")
        assert share >= 0.85
        assert set(count(others)) == {"served"}, count(others)

    def withstand(self) -> None:
        """Flood a route whose computations follow a call, and so run on the threads of Aether's timers."""
        with self.keeping_voters():
            capacity = self.find_capacity("/do/fetch-40")
            (outcomes,) = self.traffic.run(self.traffic.flood("/do/fetch-40", 8 * capacity, FLOOD_SECONDS))
        share = measure_rate(outcomes, DETECTION_SECONDS, FLOOD_SECONDS) / capacity
        log(f"fetch-40x8: served {share:.0%} of {capacity:.1f} a second; {dict(count(outcomes))}")

    def report(self) -> None:
        """Every node's metrics and `status` show a flood."""
        rate = 4 * len(self.nodes) * POOL_CAPACITY
        self.traffic.run(self.traffic.flood("/do/pool-200", rate, 25))
        for node in self.nodes:
            assert get_health(node, "/shedding")[0] == HTTPStatus.OK
            assert 'aether_infra_problem{cause="shedding"} 1' in node.metrics()
            assert any(re.match(r"aether_infra_requests_shed_total [1-9]", line) for line in node.metrics())
            assert "aether_infra_request_errors_total 0" in node.metrics()
        with pytest.raises(AssertionError, match="rejected with status 503"):
            self.cli("status")

    def batch(self, task: str) -> None:
        """Run batch jobs beside users who take a fifth of the capacity."""
        path = f"/do/{task}"
        with self.keeping_voters():
            user_rate = self.find_capacity(path) / 5
            for connections in (8, 50, 200):
                job, users = self.traffic.run(
                    self.traffic.batch(path, connections, 15), self.traffic.visit(path, user_rate, 15)
                )
                log(f"{task} with {connections} connections: {dict(count(job))}; users: {dict(count(users))}")
                assert set(count(job)) == set(count(users)) == {"served"}

    def healthy(self) -> None:
        capacity = self.find_capacity(COMPUTATION)
        loads = {
            "70 % CPU": ([COMPUTATION] * round(0.7 * capacity * 12), 0.7 * capacity),
            "a burst of 2 s of CPU work": ([COMPUTATION] * round(2 * capacity), 8 * capacity),
            **list_healthy_loads(len(self.nodes)),
        }
        with self.keeping_voters():
            for name, load in loads.items():
                outcomes = count(*self.traffic.run(self.traffic.send(*load, patience=20)))
                log(f"{name}: {dict(outcomes)}")
                assert set(outcomes) == {"served"}

    def succumb(self) -> None:
        """Without the repair, a flood takes the nodes out of the quorum."""
        for node in self.nodes:
            node.is_planned = True
        rate = 4 * self.find_capacity(COMPUTATION)
        with self.watching_voters() as faults:
            (outcomes,) = self.traffic.run(self.traffic.flood(COMPUTATION, rate, 90))
        log(f"{dict(count(outcomes))}; {faults[:1]}")
        assert faults


if __name__ == "__main__":
    local_cluster.main(FloodedCluster)
