"""The cluster of `soak.py`: that of `releases.py`, with the faults of the tests."""

import os
import signal
import time
from itertools import pairwise
from typing import Any

from local_cluster import log, main
from rejoining_cluster import RejoiningCluster

from rig.releases_cluster import ReleasesCluster

STEP_SECONDS = 900
DATABASE_OUTAGE_SECONDS = 20


class SoakCluster(ReleasesCluster, RejoiningCluster):
    """Each fault returns once the core nodes are healthy again."""

    def prepare(self) -> None:
        """A fault can stop the cluster for minutes."""
        self.options.limit = STEP_SECONDS
        self.examined = 0

    def wait_until_healthy(self, event: str, *_: object) -> None:
        """Wait until every slot serves, and the voters are exactly the slots' processes."""
        self.wait_for(event, self.is_healthy)

    def wait_for_load_balancer(self) -> None:
        """Wait until every node gets requests."""
        self.wait_for(
            "the load balancer uses every node", lambda: len(self.balancer.targets()) == len(self.processes)
        )

    def disturb(self, fault: str, arguments: list[Any]) -> str:
        """Cause a fault, and return what was unexpected."""
        log(f"{fault} {arguments} at {time.strftime('%X')}")
        try:
            getattr(self, fault)(*arguments)
        except AssertionError as error:
            return str(error).partition("\n")[0] or "a check has failed"
        return ""

    def kill(self, who: str, turn: int) -> None:  # type: ignore[override]
        """Kill the `leader` or a `follower`. An even turn kills its container, and an odd one only Aether."""
        self.kill_node(self.find_leader() if who == "leader" else self.find_follower(turn // 2), turn, who)

    def kill_worker(self, turn: int) -> None:
        """Kill the worker in the same way."""
        (worker,) = self.workers
        process = worker.java()
        with self.sparing():
            if turn % 2:
                os.kill(process, signal.SIGKILL)
            else:
                self.kill_containers({worker: 1})
            self.wait_for(
                "the worker serves", lambda: worker.java() not in {process, None} and worker.serves("")
            )

    def crash_database(self) -> None:
        """Stop PostgreSQL without a checkpoint, and start it again."""
        with self.sparing():
            self.database.stop()
            time.sleep(DATABASE_OUTAGE_SECONDS)
            self.database.start(self.database.active)

    def examine(self) -> dict[str, Any]:
        """Wait for a healthy cluster, and describe the requests since the last call."""
        version = self.settle()
        self.wait_for_load_balancer()
        requests = self.requests[self.examined :]
        self.examined += len(requests)
        self.wait_for("the last responses", lambda: all(each.status is not None for each in requests))
        times = [
            requests[0].sent_at,
            *(each.sent_at for each in requests if not each.has_failed),
            requests[-1].sent_at,
        ]
        return {
            "version": version,
            "requests": len(requests),
            "failed": sum(each.has_failed for each in requests),
            "outage_seconds": max(later - earlier for earlier, later in pairwise(times)),
        }


if __name__ == "__main__":
    main(SoakCluster)
