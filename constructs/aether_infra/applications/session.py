"""The time during which a command holds the lock on a cluster's applications."""

import time
from collections.abc import Hashable, Iterable, Iterator
from contextlib import suppress
from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.applications.failover import FailoverApi
from aether_infra.applications.lock import ApplicationLock
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.saturation import SATURATED_PERCENT
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ApiError
from aether_infra.remote.member_list import read_membership

POLL_SECONDS: Final = 0.1
LOCAL_POLL_SECONDS: Final = 0.02
"""The node of `dev` starts a slice sooner than a cluster is polled."""
SLOW_SECONDS: Final = 60
"""How long a slow response counts as a sign that the nodes lack CPU. The nodes' CPU reports cover the same period."""


class Session:
    """A connection, its lock and its deadline. Every wait ends at the deadline, or when the lock is lost."""

    def __init__(self, api: FailoverApi, lock: ApplicationLock, timeout_seconds: float) -> None:
        self.api = api
        self.lock = lock
        self.timeout_seconds = timeout_seconds
        self._leader = ""
        self._leader_since = 0.0
        self._has_warned = False
        self._is_local = False
        self.load_seconds = 0.0
        """The time that the nodes need to load the JARs of this change. It extends each wait for an instance."""
        self.is_down = False
        """Whether the command has stopped an application, and no version of it serves."""

    def begin_downtime(self) -> None:
        """Record that the application is about to stop. Progress no longer extends a wait, because requests fail."""
        self.lock.shorten()
        self.is_down = True

    def end_downtime(self) -> None:
        """Record that the application serves again."""
        self.lock.lengthen()
        self.is_down = False

    def extend_deadline(self, extra_seconds: float = 0) -> None:
        """Start the timeout again, so that there is time to undo a change."""
        self.api = self.api.within(self.timeout_seconds + extra_seconds)
        self._leader = ""

    def poll(self, problem: str = "") -> Iterator[float]:
        """Yield the current time at each poll. At the deadline, raise a CommandError if `problem` is given."""
        while time.monotonic() < self.api.deadline - POLL_SECONDS:
            self.lock.check()
            yield time.monotonic()
            time.sleep(min(POLL_SECONDS, LOCAL_POLL_SECONDS) if self._is_local else POLL_SECONDS)
        if problem:
            raise self.timed_out(problem)

    def poll_with_leader(self, problem: str = "") -> Iterator[tuple[float, Membership]]:
        """Like `poll`, but only while there is a leader: nothing starts or stops without one."""
        for now in self.poll(problem):
            nodes = read_membership(self.api)
            self._is_local = nodes.is_local
            leader = nodes.leader if nodes.leader in nodes.connected else ""
            if leader != self._leader:
                self._leader = leader
                self._leader_since = now
                if not leader:
                    report("Waiting: the cluster has no leader")
            if leader:
                yield now, nodes

    def seconds_led(self, since: float) -> float:
        """The seconds since `since`, counting only the time during which the current leader has been the leader."""
        return time.monotonic() - max(since, self._leader_since)

    def timed_out(self, problem: str) -> CommandError:
        """The error for a wait that has reached the deadline."""
        return CommandError(f"timed out after {self.timeout_seconds:.0f} s: {problem}")

    def warn_if_slow(self) -> bool:
        """Return whether the nodes seem to lack CPU, and say so once."""
        evidence = self._describe_slowness()
        if evidence and not self._has_warned:
            self._has_warned = True
            report(
                f"warning: {evidence}. Give the nodes more vCPUs, or add workers: see aether-infra docs scale"
            )
        return bool(evidence)

    def _describe_slowness(self) -> str:
        endpoint = self.api.endpoint
        if time.monotonic() - endpoint.slow_at < SLOW_SECONDS:
            return "the cluster responds slowly, probably for lack of CPU"
        with suppress(ApiError):
            api = self.api.current.within(2 * endpoint.read_seconds)
            cpu = SharedState.read(api).cpu
            nodes = read_membership(api).connected_core
            if busy := [node for node in nodes if 100 * cpu.get(node, 0) > SATURATED_PERCENT]:
                return f"the cluster is slow for lack of CPU on {', '.join(busy)}"
        return ""


class Patience:
    """The timer of one wait. Unless the application is down, progress restarts it.

    Aether shows no progress while it loads a JAR, so a lack of CPU also restarts the timer.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._since = time.monotonic()
        self._seen: set[Hashable] = set()

    def restart(self) -> None:
        """Forget the time that has passed."""
        self._since = time.monotonic()

    def observe(self, facts: Iterable[Hashable]) -> None:
        """Count each new fact as progress. A fact that was seen before, as in a crash loop, does not count."""
        new = {*facts} - self._seen
        self._seen |= new
        if new and not self._session.is_down:
            self.restart()

    def has_waited(self, seconds: float) -> bool:
        """Whether the current leader has made no progress for `seconds`, plus the time to load the JARs."""
        if self._session.seconds_led(self._since) <= seconds + self._session.load_seconds:
            return False
        if self._session.is_down or not self._session.warn_if_slow():
            return True
        self.restart()
        return False
