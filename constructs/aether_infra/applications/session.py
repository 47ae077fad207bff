"""The time during which a command holds the lock on a cluster's applications."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Final

from aether_infra.applications.lock import ApplicationLock
from aether_infra.cluster.membership import Membership
from aether_infra.errors import CommandError
from aether_infra.progress import report
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.membership import read_membership

POLL_SECONDS: Final = 0.25


class Session:
    """A connection, its lock and its deadline. Every wait ends at the deadline, or when the lock is lost."""

    def __init__(self, api: ManagementApi, lock: ApplicationLock, timeout_seconds: float) -> None:
        self.api = api
        self.lock = lock
        self._timeout_seconds = timeout_seconds
        self._leader = ""
        self._leader_since = 0.0

    def extend_deadline(self) -> None:
        """Start the timeout again, so that there is time to undo a change."""
        self.api = self.api.within(self._timeout_seconds)
        self._leader = ""

    def poll(self, problem: str = "") -> Iterator[float]:
        """Yield the time until the deadline. Then raise a CommandError, if there is a `problem` to name."""
        while time.monotonic() < self.api.deadline - POLL_SECONDS:
            self.lock.check()
            yield time.monotonic()
            time.sleep(POLL_SECONDS)
        if problem:
            raise self.timed_out(problem)

    def poll_with_leader(self, problem: str = "") -> Iterator[tuple[float, Membership]]:
        """Like `poll`, but only while there is a leader: nothing starts or stops without one."""
        for now in self.poll(problem):
            nodes = read_membership(self.api)
            leader = nodes.leader if nodes.leader in nodes.connected else ""
            if leader != self._leader:
                self._leader = leader
                self._leader_since = now
                if not leader:
                    report("Waiting: the cluster has no leader")
            if leader:
                yield now, nodes

    def seconds_led(self, since: float) -> float:
        """How much of the time since a moment the current leader has had."""
        return time.monotonic() - max(since, self._leader_since)

    def timed_out(self, problem: str) -> CommandError:
        """The error for a wait that has reached the deadline."""
        return CommandError(f"timed out after {self._timeout_seconds:.0f} s: {problem}")
