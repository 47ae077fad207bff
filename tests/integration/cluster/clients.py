"""Clients of a local cluster's application, behind a load balancer with our default health checks."""

import itertools
import threading
import time
from collections import Counter
from collections.abc import Callable, Sequence
from http import HTTPStatus
from typing import Any

from aether_infra.cluster.ports import HealthCheck

REQUESTS_PER_SECOND = 20
HEALTH = HealthCheck()


class Clients:
    """Sends requests at a steady rate, round-robin to the healthy nodes, on kept connections and without retries."""

    def __init__(self, nodes: Sequence[Any], path: str, time_factor: int, log: Callable[[str], None]) -> None:
        self.nodes, self.path, self.log = nodes, path, log
        self.healthy = {node.address for node in nodes}
        self.contradictions = Counter()
        """Consecutive checks that contradict `healthy`, by address."""
        self.statuses = []
        self.turns = itertools.count()
        for action, seconds in (
            (self.check, HEALTH.interval_seconds / time_factor),
            (self.send, 1 / REQUESTS_PER_SECOND),
        ):
            threading.Thread(target=repeat, args=[action, seconds], daemon=True).start()

    def check(self) -> None:
        """Check each node once. As in a load balancer, an unreachable node does not delay the others' checks."""
        self.healthy &= {node.address for node in self.nodes}  # a later node may get the same address
        for node in self.nodes:
            threading.Thread(target=self.check_node, args=[node], daemon=True).start()

    def check_node(self, node: Any) -> None:
        address = node.address
        passed = node.serves("")
        if passed == (address in self.healthy):
            self.contradictions[address] = 0
            return
        self.contradictions[address] += 1
        if self.contradictions[address] >= (HEALTH.healthy_threshold if passed else node.unhealthy_threshold):
            self.healthy ^= {address}
            self.contradictions[address] = 0

    def send(self) -> None:
        """Send one request. If no node is healthy, AWS load balancers fail open and use all nodes."""
        targets = [node for node in self.nodes if node.is_registered and node.address in self.healthy]
        targets = targets or self.nodes
        node = targets[next(self.turns) % len(targets)]
        status = self.request(node)
        self.statuses.append(status)
        if status != HTTPStatus.OK:
            self.log(f"a request to {node.id} failed: {status}")

    def request(self, node: Any) -> int | str:
        """Return the status, or the name of the error."""
        return node.connections.get(f"http://{node.address}:{node.application_port}{self.path}")

    def count(self) -> tuple[int, int]:
        """The numbers of failed requests and of all requests, since the last call."""
        statuses, self.statuses = self.statuses, []
        return len(statuses) - statuses.count(HTTPStatus.OK), len(statuses)


def repeat(action: Callable[[], None], seconds: float) -> None:
    """Start an action at a fixed rate, even if earlier runs have not finished."""
    for due in itertools.count(time.monotonic(), seconds):
        time.sleep(max(0, due - time.monotonic()))
        threading.Thread(target=action, daemon=True).start()
