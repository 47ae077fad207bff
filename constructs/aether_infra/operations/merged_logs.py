"""Merges the nodes' logs with Aether's events, and selects entries by their level."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from enum import IntEnum
from typing import Any, Final

from attrs import define, field, frozen

from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.protocol import KEY_PREFIX
from aether_infra.errors import AetherInfraError
from aether_infra.messages.progress import report
from aether_infra.operations.connection import READ_ROLES, find_key, open_api
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cli_output import parse
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.node_logs import LogEntry
from aether_infra.runtime.responses import Event, parse_events

type Source = Callable[[datetime], Iterable[LogEntry]]


class Level(IntEnum):
    """The severity of an entry."""

    DEBUG = 0
    INFO = 1
    WARN = 2
    ERROR = 3


LEVELS: Final = {
    "FINEST": Level.DEBUG,
    "FINER": Level.DEBUG,
    "FINE": Level.DEBUG,
    "TRACE": Level.DEBUG,
    "DEBUG": Level.DEBUG,
    "INFO": Level.INFO,
    "WARN": Level.WARN,
    "WARNING": Level.WARN,
    "ERROR": Level.ERROR,
    "SEVERE": Level.ERROR,
    "FATAL": Level.ERROR,
    "CRITICAL": Level.ERROR,
}
"""The names that Log4j, the JDK's loggers, the JVM and Aether's events use."""
LEVEL_NAME: Final = re.compile(rf"\b(?:{'|'.join(LEVELS)})\b")
COLOR: Final = re.compile(r"\x1b\[[\d;]*m")
STACK_TRACE: Final = re.compile(r"\s|Caused by: |[\w.$]+(?:Exception|Error)\b")
JVM_ERROR: Final = re.compile(
    r"(?:Terminating|Aborting) due to "  # -XX:+ExitOnOutOfMemoryError and -XX:+CrashOnOutOfMemoryError
    r"|#(?: |$)"  # the report of a crash, or of a lack of native memory
    r"|Exception in thread |(?:Exception: )?java\.lang\.OutOfMemoryError"
    r"|Error: |Error occurred during initialization|Could not reserve enough space|Too small \w+ heap"
    r"|Unrecognized (?:VM )?option|Improperly specified VM option|Invalid \w+ heap size"
    r"|\[[\d.]+s]\[error *]"
)
"""The starts of the lines that the JVM prints without Log4j."""
JVM_WARNING: Final = re.compile(r"\[[\d.]+s]\[warning]|OpenJDK .* VM warning: ")
SUPERVISOR: Final = "aether-infra: "
CANNOT_START: Final = f"{SUPERVISOR}the node cannot start: "
NOT_READY: Final = f"{SUPERVISOR}not ready: "
JOINED: Final = f"{SUPERVISOR}the node has joined its cluster"
SERVING: Final = f"{SUPERVISOR}the node passes its health check"
STARTING: Final = tuple(
    NOT_READY + reason for reason in ("Aether is starting", "it is starting", "it is waiting for its turn")
)
"""The steps of a normal start."""
PROBLEMS: Final = f"{SUPERVISOR}problems: "
RESTARTING: Final = f"{SUPERVISOR}restarting the node: "
BOOKKEEPING: Final = re.compile(rf"\bConfig [a-z ]+: {re.escape(KEY_PREFIX)}")
"""Aether logs each write of our lock and our records, and reports it as an event (`DynamicConfigManager.java` and
`ClusterEventAggregator.java`, 1.0.0-alpha)."""


@define
class LevelFilter:
    """Selects entries, which it must see in their order: a stack trace has the level of the entry before it."""

    minimum: Level | None
    """None selects everything except our own bookkeeping, which counts as `DEBUG`."""
    _previous: dict[str, Level] = field(factory=dict)

    def accepts(self, entry: LogEntry) -> bool:
        """Check whether an entry is shown."""
        text = COLOR.sub("", entry.text)
        level = self._previous[entry.source] = self._find_level(entry.source, text)
        if level == Level.INFO and BOOKKEEPING.search(text):
            return self.minimum == Level.DEBUG
        return self.minimum is None or level >= self.minimum

    def _find_level(self, source: str, text: str) -> Level:
        if text.startswith(CANNOT_START) or JVM_ERROR.match(text):
            return Level.ERROR
        if text.startswith(SUPERVISOR):  # It only says why a node waits, stops or restarts.
            return Level.WARN
        if STACK_TRACE.match(text):
            return self._previous.get(source, Level.INFO)
        if JVM_WARNING.match(text):
            return Level.WARN
        name = LEVEL_NAME.search(text)
        return LEVELS[name[0]] if name else Level.INFO


@define
class LogReader:
    """Polls sources with overlapping time ranges, because entries arrive late, and returns each entry once."""

    sources: Mapping[str, Source]
    since: datetime
    overlap: timedelta
    failed: set[str] = field(factory=set)
    _starts: dict[str, datetime] = field(factory=dict)
    _seen: dict[str, Counter[LogEntry]] = field(factory=dict)

    def read_new(self) -> list[LogEntry]:
        """Return the entries not seen before. A source that fails is reported once, and catches up later."""
        new: list[LogEntry] = []
        for name, read in self.sources.items():
            start = self._starts.get(name, self.since)
            now = datetime.now(UTC)
            try:
                found = Counter(entry for entry in read(start) if entry.time >= start)
            except AetherInfraError as error:
                if name not in self.failed:
                    report(f"warning: cannot read the {name}: {error}")
                self.failed.add(name)
                continue
            self.failed.discard(name)
            seen = self._seen.get(name, Counter())
            new += (found - seen).elements()
            self._seen[name] = Counter(
                {entry: count for entry, count in (found | seen).items() if entry.time >= start}
            )
            self._starts[name] = max(start, now - self.overlap)
        # The sort is stable, which keeps the lines of a stack trace in order.
        return sorted(new, key=lambda entry: entry.time)


@frozen
class _Event:
    timestamp: Any
    """ISO 8601, or seconds since the epoch."""
    severity: str = ""
    type: str = ""
    summary: str = ""
    details: dict[str, Any] = field(factory=dict)

    def describe(self) -> LogEntry:
        if isinstance(self.timestamp, str):
            time = datetime.fromisoformat(self.timestamp).astimezone(UTC)
        else:
            time = datetime.fromtimestamp(self.timestamp, UTC)
        return _describe(Event(time, self.severity, self.type, self.summary, self.details))


def _describe(event: Event) -> LogEntry:
    details = (f"{name}={value}" for name, value in event.details.items())
    words = [event.severity, event.type, event.summary, *details]
    return LogEntry(event.time, "event", " ".join(filter(None, words)))


class EventSource:
    """Reads Aether's events over one connection, and reconnects after a failure."""

    def __init__(self, access: ClusterAccess) -> None:
        self._access = access
        self._connection = access.cleanup.enter_context(ExitStack())
        self._api: ManagementApi | None = None

    def read(self, _since: datetime) -> Iterator[LogEntry]:
        """Yield all events that the node has retained."""
        api = self._api or self._connect()
        self._api = None  # It is kept only if it still works.
        with api.expecting("list of events"):
            events = api.fetch(api.routes.events)
            if api.dialect is ALPHA:
                yield from (event.describe() for event in parse(list[_Event], events, api.url))
            else:
                yield from map(_describe, parse_events(events))
        self._api = api

    def _connect(self) -> ManagementApi:
        self._connection.close()
        return self._connection.enter_context(open_api(self._access, find_key(self._access, READ_ROLES)))
