"""The cluster of `autoscaling.py`: only the runtime manager creates, registers and terminates its workers."""

import asyncio
import logging
import threading
import time
from collections.abc import Sequence
from typing import Any

from local_cluster import OPERATOR_KEY, WORK, log, main

from aether_infra.manager.assembly import create_manager
from rig.availability_cluster import OVERLOADS, AvailabilityCluster
from rig.balancer import Balancer
from rig.load import Request, open_loop
from rig.local_cloud import LocalCloud

FLOOD = "overload-promise"
MAX_WORKERS = 4
RUNTIME = {
    "provider": "local",
    "region": "",
    "cluster_name": "test",
    "core_nodes": 3,
    "worker_mode": "standalone",
    "min_nodes": 3,
    "max_nodes": 3 + MAX_WORKERS,
    "scaling": {"cpu_target": 0.7, "scale_out_seconds": 10, "scale_in_seconds": 20},
    "drain_seconds": 10,
}
FIXED_SECONDS = {"low": 120, "high": 60}
SERVED_SECONDS = 20
"""The load is served once no request of this period has failed."""
PHASE_TIMEOUT_SECONDS = 600


class AutoscalingCluster(AvailabilityCluster):
    """A cluster with a manager and without an operator."""

    def create_balancer(self, check: dict[str, Any]) -> Balancer:
        """A load balancer with room for the workers, and for a replacement of each."""
        self.cloud = LocalCloud(self.nodes, [self.create_worker() for _ in range(2 * MAX_WORKERS)])
        return Balancer([*self.nodes, *self.cloud.slots.values()], check)

    def start_manager(self) -> None:
        """Run the manager until the cluster ends. It logs each decision."""
        logging.basicConfig(format="%(asctime)s manager: %(message)s", datefmt="%X")
        logging.getLogger("aether_infra.manager").setLevel(logging.INFO)
        self.balancer.follow()

        async def manage() -> None:
            journal = WORK / "journal.db"
            async with create_manager(RUNTIME, self.cloud, journal, api_key=OPERATOR_KEY):
                await asyncio.Event().wait()

        threading.Thread(target=asyncio.run, args=[manage()], daemon=True).start()

    def run_phase(self, phase: str, rate: float) -> dict[str, Any]:
        """Send requests at a fixed rate until the phase ends, and return its results."""
        log(f"==== {phase} starts at {time.strftime('%X')}")
        requests: list[Request] = []
        workers = self._count_targets()
        changes = [str(workers)]
        started_at = time.monotonic()
        with open_loop(OVERLOADS[FLOOD], rate, requests):
            while not self._has_ended(phase, seconds := round(time.monotonic() - started_at), requests):
                if seconds > PHASE_TIMEOUT_SECONDS:
                    raise SystemExit(f"{phase}: FAILED after {seconds} s")
                if (current := self._count_targets()) != workers:
                    workers = current
                    changes.append(f"{workers} after {seconds} s")
                    log(f"workers in the load balancer: {workers}")
                time.sleep(1)
        self.wait_for("all requests ended", lambda: all(each.status is not None for each in requests))
        failed = sum(each.has_failed for each in requests)
        return {"seconds": seconds, "requests": len(requests), "failed": failed, "workers": changes}

    def _count_targets(self) -> int:
        return len(self.balancer.targets() & self.cloud.slots.keys())

    def _has_ended(self, phase: str, seconds: int, requests: Sequence[Request]) -> bool:
        if phase == "rising":
            since = time.monotonic() - SERVED_SECONDS
            is_failing = any(each.has_failed for each in requests if each.sent_at > since)
            return self._count_targets() > 0 and not is_failing
        if phase == "falling":
            return not any(worker.address for worker in self.workers)
        return seconds >= FIXED_SECONDS[phase]


if __name__ == "__main__":
    main(AutoscalingCluster)
