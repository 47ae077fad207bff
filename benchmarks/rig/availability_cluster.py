"""The cluster of `availability.py`: it injects one fault at a time, and records what happens."""

import resource
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from typing import Any

from faults import FAULTS, IsOver, never, repeating
from local_cluster import GATEWAY, Node, log, main

from rig.application import LIGHT_PATH
from rig.balancer import Balancer
from rig.cluster import BenchmarkCluster
from rig.load import closed_loop, open_loop
from rig.observations import Sample, check_status, commits_write, count_runnable_threads, observe_node
from rig.prometheus import Prometheus
from rig.recording import STATUS_SECONDS, Recording

NO_FAULT = "none"
OVERLOADS = {f"overload-{kind}": f"/hello/{kind}" for kind in ("promise", "inline", "blocking")}
REQUESTS_PER_SECOND = 20
SAMPLE_SECONDS = 2
WARM_UP_SECONDS = 5
CAPACITY_SECONDS = 8
CAPACITY_SAMPLES = 3
CONNECTIONS = 24


class AvailabilityCluster(BenchmarkCluster):
    """A cluster behind a load balancer."""

    def prepare(self) -> None:
        """Start the load balancer, and let Java compile the path of a request."""
        _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
        check = self.health_check
        if not self.is_ours:
            check |= {"path": "/health/ready", "port": self.nodes[0].settings["MANAGEMENT_PORT"]}
        self.balancer = self.create_balancer(check)
        # Under an overload, the compiler gets almost no CPU, and interpreted work takes many times as long.
        for path in (OVERLOADS["overload-promise"], LIGHT_PATH) * 2:
            rate = closed_loop(f"http://{GATEWAY}{path}", 2, WARM_UP_SECONDS)
            log(f"warm-up of {path}: {rate:.0f} requests/s")
        self.wait_for("the compilers are idle", lambda: all(map(is_idle, self.nodes)))

    def create_balancer(self, check: dict[str, Any]) -> Balancer:
        """Start a load balancer for the core nodes."""
        return Balancer(self.nodes, check)

    def measure_capacity(self, fault: str) -> float:
        """The best rate at which the cluster serves the requests of an overload."""
        url = f"http://{GATEWAY}{OVERLOADS[fault]}"
        rates = [closed_loop(url, CONNECTIONS, CAPACITY_SECONDS) for _ in range(CAPACITY_SAMPLES)]
        log(f"capacity for {fault}: {', '.join(f'{rate:.0f}' for rate in rates)} requests/s")
        return max(rates)

    def measure(self, fault: str, seconds: int, recovery_seconds: int, flood_rate: float) -> dict[str, Any]:
        """Inject a fault under load, wait for the recovery, and return the row of the table."""
        recording = Recording()
        with self._observe(recording), open_loop(LIGHT_PATH, REQUESTS_PER_SECOND, recording.requests):
            log(f"==== {fault} starts at {time.strftime('%X')}")
            recording.started_at = time.monotonic()
            with self._inject(fault, flood_rate, recording) as is_over:
                wait_at_most(seconds, is_over)
            recording.ended_at = time.monotonic()
            log(f"==== {fault} ends")
            wait_at_most(recovery_seconds, recording.has_recovered)
        requests = recording.requests + recording.flood
        self.wait_for("all requests ended", lambda: all(each.status is not None for each in requests))
        cells = recording.summarize()
        log(f"==== {fault}: {' | '.join(cells)}")
        is_repaired = is_over is never or recording.ended_at - recording.started_at < seconds
        return {"cells": cells, "is_reusable": is_repaired and recording.has_recovered()}

    @contextmanager
    def _inject(self, fault: str, flood_rate: float, recording: Recording) -> Iterator[IsOver]:
        if fault == NO_FAULT:
            yield never
        elif fault in OVERLOADS:
            with open_loop(OVERLOADS[fault], flood_rate, recording.flood):
                yield never
        else:
            with FAULTS[fault](self.nodes) as is_over:
                yield is_over

    @contextmanager
    def _observe(self, recording: Recording) -> Iterator[None]:
        with ExitStack() as observers:
            observers.enter_context(repeating(self.balancer.register, 0.2))
            self.wait_for("the cluster is healthy", lambda: self._sample(None).is_healthy)
            prometheus = None
            if self.is_ours:
                prometheus = observers.enter_context(closing(Prometheus(self.nodes)))
                observers.enter_context(repeating(prometheus.discover, SAMPLE_SECONDS))
                self.wait_for("Prometheus is ready", prometheus.is_ready)
                self.wait_for("status is healthy", lambda: not check_status(self.nodes).problems)
                observers.enter_context(repeating(lambda: self._record_status(recording), STATUS_SECONDS))
            observers.enter_context(repeating(lambda: self._record(recording, prometheus), SAMPLE_SECONDS))
            observers.enter_context(repeating(lambda: self._record_write(recording), STATUS_SECONDS))
            yield

    def _sample(self, prometheus: Prometheus | None) -> Sample:
        views = self.pool.map(observe_node, self.nodes)
        nodes = {node.id: view for node, view in zip(self.nodes, views, strict=True)}
        alerts = prometheus.alerts() if prometheus else set()
        return Sample(time.monotonic(), nodes, self.balancer.targets(), alerts)

    def _record(self, recording: Recording, prometheus: Prometheus | None) -> None:
        sample = self._sample(prometheus)
        recording.samples.append(sample)
        statuses = dict(Counter(request.status for request in recording.requests))
        log(f"quorum {sample.quorum}, requests by status {statuses}, alerts {sorted(sample.alerts)}")
        for name, node in sample.nodes.items():
            log(f"  {name} {'in' if name in sample.targets else 'OUT'}: {node.details}")

    def _record_write(self, recording: Recording) -> None:
        recording.writes.append(commits_write(self.nodes))
        log(f"write: {'committed' if recording.writes[-1] else 'FAILED'}")

    def _record_status(self, recording: Recording) -> None:
        verdict = check_status(self.nodes)
        recording.verdicts.append(verdict)
        log(f"status: {'; '.join(verdict.problems) or 'passes'}, warnings {list(verdict.warnings)}")


def is_idle(node: Node) -> bool:
    """Whether no thread of Aether needs a CPU."""
    return not count_runnable_threads(node.java())


def wait_at_most(seconds: int, condition: Callable[[], bool]) -> None:
    """Wait until a condition holds, or the time is up."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline and not condition():
        time.sleep(0.5)


if __name__ == "__main__":
    main(AvailabilityCluster)
