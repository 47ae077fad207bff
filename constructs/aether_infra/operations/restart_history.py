"""Why nodes have restarted, according to their supervisors and to the platform."""

import re
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

from attrs import evolve, frozen

from aether_infra.messages.progress import report
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import NodeRestart

RECENT_HOURS: Final = 24
ENTRY: Final = re.compile(
    r"(?P<number>[0-9]{1,9}) (?P<time>[0-9]{1,10}) (?P<reason>.+?)(?: \[.*)?", re.DOTALL
)
WITHOUT_NOTICE: Final = "the container ended without notice"
STOPPED: Final = "the platform stopped the container"
"""A supervisor gets the same signal for an update as for failed health checks."""
STOP_TIME: Final = timedelta(minutes=3)
"""The longest time between a supervisor's record and the end of its container."""
START_TIME: Final = timedelta(minutes=10)
"""The longest time until the next container records an end without notice."""


@frozen
class RecentRestarts:
    """The restarts within `RECENT_HOURS`."""

    known: Sequence[NodeRestart]
    """The oldest is first."""
    forgotten: Sequence[tuple[str, int]]
    """The nodes whose history does not reach back that far, each with its number of earlier restarts."""


def parse_restarts(node: str, history: str) -> Iterator[NodeRestart]:
    """Parse a supervisor's history, without the observations. A malformed entry is skipped."""
    for entry in history.split(";"):
        if match := ENTRY.fullmatch(entry.strip()):
            time = datetime.fromtimestamp(int(match["time"]), UTC)
            yield NodeRestart(time, node, match["reason"], int(match["number"]))


def find_recent_restarts(recorded: Iterable[NodeRestart], access: ClusterAccess | None) -> RecentRestarts:
    """Combine the supervisors' records with the platform's, so that each restart appears once."""
    restarts = sorted(recorded)
    try:
        stops = access.nodes.find_restarts() if access else []
    except AccessError as error:
        report(f"note: the platform's record of restarts was not read: {error.message}")
        stops = []
    merged = _merge(restarts, sorted(stops))
    since = datetime.now(UTC) - timedelta(hours=RECENT_HOURS)
    return RecentRestarts(
        [each for each in merged if each.time >= since], list(_count_forgotten(merged, since))
    )


def _merge(recorded: Sequence[NodeRestart], stops: Sequence[NodeRestart]) -> list[NodeRestart]:
    """Prefer the platform's reason where the supervisor could not know one."""
    restarts = list(recorded)
    from_platform = []
    for stop in stops:
        explained = evolve(stop, reason=f"the platform reports: {stop.reason}")
        records = [each for each in restarts if _is_record_of(each, stop)]
        if not records:
            from_platform.append(explained)
        elif record := _find_unexplained(records):
            restarts.remove(record)
            from_platform.append(evolve(explained, number=record.number))
    return sorted([*restarts, *from_platform])


def _find_unexplained(records: Sequence[NodeRestart]) -> NodeRestart | None:
    for record in records:
        if record.reason == WITHOUT_NOTICE:
            return record
    return records[-1] if records[-1].reason == STOPPED else None


def _count_forgotten(restarts: Sequence[NodeRestart], since: datetime) -> Iterator[tuple[str, int]]:
    for node in sorted({each.node for each in restarts}):
        own = [each for each in restarts if each.node == node]
        missing = max(each.number for each in own) - len(own)
        if missing > 0 and own[0].time >= since:
            yield node, missing


def _is_record_of(record: NodeRestart, stop: NodeRestart) -> bool:
    if record.node != stop.node:
        return False
    if record.reason == WITHOUT_NOTICE:
        return stop.time <= record.time <= stop.time + START_TIME
    return stop.time - STOP_TIME <= record.time <= stop.time
