"""The requests and the writes that go on during the steps of `rejoining_cluster.py`."""

import itertools
import threading
import time
from collections.abc import Collection, Sequence
from http import HTTPStatus

from clients import Clients
from local_cluster import Node, log


class Readers(Clients):
    """Clients that remember which node has failed a request, and when that request began."""

    def __init__(self, nodes: Sequence[Node], path: str) -> None:
        self.failures: list[tuple[str, float, int | str]] = []
        super().__init__(nodes, path, 1, lambda _: None)

    def request(self, node: Node) -> int | str:
        sent_at = time.monotonic()
        status = super().request(node)
        if status != HTTPStatus.OK:
            self.failures.append((node.id, sent_at, status))
        return status

    def uses(self, nodes: Sequence[Node]) -> bool:
        return all(node.address in self.healthy for node in nodes)

    def forget(self) -> None:
        self.failures = []

    def check_failures(self, victims: Collection[str], seconds: float) -> None:
        """Since the last check, only some nodes may have failed requests, and only for some seconds."""
        failures, self.failures = self.failures, []
        _, sent = self.count()
        times = [sent_at for _, sent_at, _ in failures] or [0]
        duration = max(times) - min(times)
        log(f"{len(failures)} of {sent} requests failed, within {duration:.0f} s")
        assert sent
        assert not (unexpected := [each for each in failures if each[0] not in victims]), unexpected
        assert duration <= seconds, failures


class Writer:
    """Raises a counter in the cluster's state, through each node in turn."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes = nodes
        self.confirmed: set[int] = set()
        self.confirmed_at = time.monotonic()
        self.longest_pause = 0.0
        threading.Thread(target=self.run, daemon=True).start()

    def run(self) -> None:
        for number in itertools.count():
            node = self.nodes[number % len(self.nodes)]
            change = {"key": f"test.write.{number}", "value": "written"}
            if (
                node.address
                and node.get("/api/v1/config", change=change, timeout_seconds=3)[0] == HTTPStatus.OK
            ):
                self.confirmed.add(number)
                self.longest_pause = max(self.longest_pause, time.monotonic() - self.confirmed_at)
                self.confirmed_at = time.monotonic()
            time.sleep(1)

    def works(self) -> bool:
        return time.monotonic() - self.confirmed_at < 2

    def check(self) -> None:
        """Every write that was confirmed since the last check must be in the state."""
        confirmed, self.confirmed = self.confirmed, set()
        pause, self.longest_pause = self.longest_pause, 0
        state = self.nodes[0].get("/api/v1/config/overrides")[1]
        log(f"{len(confirmed)} writes confirmed, with a longest pause of {pause:.0f} s")
        assert not (lost := [number for number in confirmed if f"test.write.{number}" not in state]), lost
