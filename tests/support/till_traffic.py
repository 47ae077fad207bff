"""Clients of the application `till` of `feature_builds.py`. Each request calls a slice and publishes an event."""

import itertools
import re
import threading
from collections import Counter
from collections.abc import Callable
from http import HTTPStatus
from typing import Self

IDS = itertools.count()
WORK_MILLISECONDS = (0, 0, 300)
"""How long the requests of each client take before they call the other slices."""


class TillTraffic:
    """Sends requests during a `with` block. `call` returns the status and the JSON for a path."""

    def __init__(self, call: Callable[[str], tuple[int, dict[str, str]]]) -> None:
        self.builds: set[str] = set()
        """The builds of the two slices that have computed each response."""
        self.failures: list[tuple[int, object]] = []
        self.confirmed: list[str] = []
        self._call = call
        self._is_stopped = threading.Event()
        self._threads = [
            threading.Thread(target=self._send, args=(each,), daemon=True) for each in WORK_MILLISECONDS
        ]

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_stopped.set()
        for thread in self._threads:
            thread.join(120)

    def _send(self, milliseconds: int) -> None:
        while not self._is_stopped.wait(0.05):
            id_ = f"sale-{next(IDS)}"
            status, body = self._call(f"/sell/{milliseconds}/{id_}")
            if status == HTTPStatus.OK:
                self.confirmed.append(id_)
                self.builds.add(body["builds"])
            else:
                self.failures.append((status, body))

    def check(self, log: str) -> None:
        """No request may have failed or mixed two builds, and each event must have arrived once, at its own build."""
        assert self.confirmed
        assert not self.failures, self.failures[:10]
        assert all(len(set(each.split())) == 1 for each in self.builds), self.builds
        deliveries = re.findall(r"booked (\S+) from (\w+) in (\w+)", log)
        counts = Counter(id_ for id_, _, _ in deliveries)
        assert {counts[id_] for id_ in self.confirmed} == {1}
        assert all(publisher == subscriber for _, publisher, subscriber in deliveries)
