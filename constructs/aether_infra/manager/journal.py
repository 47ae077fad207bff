"""The journal: a SQLite write-ahead record of every operation and event. Only one process can open it at a time."""

import json
import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, Final, Literal

from attrs import asdict, evolve, field, fields, frozen

from aether_infra.cluster.tags import Role
from aether_infra.errors import AetherInfraError

type Kind = Literal["create", "terminate", "drain", "activate", "dns"]
type State = Literal["running", "undoing", "succeeded", "failed", "cancelled"]

type DesiredState = Literal["serve", "drain", "terminate"]
DESIRED_STATES: Final[Mapping[Kind, DesiredState]] = {
    "activate": "serve",
    "drain": "drain",
    "terminate": "terminate",
}
RETENTION_DAYS: Final = 30
"""How long finished operations and events are kept."""
MAX_EVENTS: Final = 100_000
SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS operations (
    number INTEGER PRIMARY KEY,
    id TEXT NOT NULL UNIQUE,
    kind TEXT NOT NULL,
    node_id TEXT NOT NULL,
    machine_id TEXT NOT NULL,
    role TEXT NOT NULL,
    options TEXT NOT NULL,
    state TEXT NOT NULL,
    error TEXT NOT NULL,
    actor TEXT NOT NULL,
    reason TEXT NOT NULL,
    idempotency_key TEXT NOT NULL,
    created_at TEXT NOT NULL,
    updated_at TEXT NOT NULL
);
CREATE UNIQUE INDEX IF NOT EXISTS idempotency ON operations (idempotency_key) WHERE idempotency_key != '';
CREATE INDEX IF NOT EXISTS unfinished ON operations (state) WHERE state IN ('running', 'undoing');
CREATE TABLE IF NOT EXISTS events (
    number INTEGER PRIMARY KEY AUTOINCREMENT,
    at TEXT NOT NULL,
    actor TEXT NOT NULL,
    operation_id TEXT NOT NULL,
    text TEXT NOT NULL
);
CREATE INDEX IF NOT EXISTS events_of ON events (operation_id);
CREATE INDEX IF NOT EXISTS events_at ON events (at);
CREATE TABLE IF NOT EXISTS settings (name TEXT PRIMARY KEY, value TEXT NOT NULL);
"""


class JournalError(AetherInfraError):
    """The journal cannot be read or written. The manager makes no changes until it can."""


@frozen(kw_only=True)
class Operation:
    """A requested change and its progress."""

    id: str
    kind: Kind
    node_id: str = ""
    machine_id: str = ""
    """The cloud's id of the instance; empty for `create`. A core node's replacement keeps the node id but gets a new
    instance id.
    """
    role: Role = "worker"
    options: Mapping[str, Any] = field(factory=dict)
    """Additional arguments of the request."""
    state: State = "running"
    """`undoing` means that the operation failed or was cancelled, and is being rolled back."""
    error: str = ""
    actor: str = ""
    """The name of the API key that requested the operation, or `controller`."""
    reason: str = ""
    idempotency_key: str = ""
    """A repeated request with the same key returns this operation instead of creating one."""
    created_at: str = ""
    """ISO 8601, in UTC."""
    updated_at: str = ""

    @property
    def finished(self) -> bool:
        """Whether the operation has reached a final state."""
        return self.state not in {"running", "undoing"}


@frozen
class JournalEvent:
    """An entry in the audit log."""

    number: int
    at: str
    """ISO 8601, in UTC."""
    actor: str
    operation_id: str
    """Empty if the event does not belong to an operation."""
    text: str


@frozen(kw_only=True)
class Scale:
    """The desired number of workers."""

    workers: int
    automatic: bool = True
    """Whether the controller adjusts the number to the load."""


def _open_database(path: Path | str) -> sqlite3.Connection:
    database = sqlite3.connect(path, timeout=2)
    try:
        database.execute("PRAGMA locking_mode = EXCLUSIVE")
        database.execute("PRAGMA synchronous = FULL")
        database.executescript(f"BEGIN EXCLUSIVE; {SCHEMA} COMMIT;")
    except sqlite3.Error:
        database.close()
        raise
    return database


class Journal:
    """The journal of one manager. It is not thread-safe.

    Args:
        path: the SQLite file, or `:memory:`.

    Raises:
        JournalError: the file cannot be opened, or another manager is using it.
    """

    def __init__(self, path: Path | str) -> None:
        self.writable = True
        """Whether the last write succeeded."""
        try:
            self._database = _open_database(path)
        except sqlite3.Error as error:
            hint = ": another manager is using it" if "locked" in str(error) else ""
            raise JournalError(f"cannot open the journal {path}{hint} ({error})") from error

    def close(self) -> None:
        """Close the file."""
        self._database.close()

    def add(self, operation: Operation, *, scale: Scale | None = None) -> Operation:
        """Record a new operation together with the resulting number of workers."""
        now = _now()
        operation = evolve(operation, created_at=now, updated_at=now)
        row = asdict(operation) | {"options": json.dumps(dict(operation.options))}
        with self._write():
            self._database.execute(
                f"INSERT INTO operations ({', '.join(row)}) VALUES ({', '.join(f':{name}' for name in row)})",  # noqa: S608
                row,
            )
            if scale:
                self._put("scale", asdict(scale))
            self._note("requested", operation)
        return operation

    def update(self, operation: Operation, state: State, *, error: str = "") -> Operation:
        """Record a change of an operation's state."""
        operation = evolve(operation, state=state, error=error or operation.error, updated_at=_now())
        with self._write():
            self._database.execute(
                "UPDATE operations SET state = ?, error = ?, updated_at = ? WHERE id = ?",
                (state, operation.error, operation.updated_at, operation.id),
            )
            self._note(f"{state}: {error}" if error else state, operation)
        return operation

    def note(self, text: str, operation: Operation | None = None) -> None:
        """Record an event."""
        with self._write():
            self._note(text, operation)

    def operation(self, operation_id: str) -> Operation | None:
        """Find an operation by its id."""
        return next(self._operations("WHERE id = ?", operation_id), None)

    def operation_of_key(self, key: str) -> Operation | None:
        """Find an operation by its idempotency key."""
        return next(self._operations("WHERE idempotency_key = ? AND idempotency_key != ''", key), None)

    def unfinished(self) -> list[Operation]:
        """List the operations that are not finished, oldest first."""
        return list(self._operations("WHERE state IN ('running', 'undoing') ORDER BY number"))

    def latest(self, limit: int = 100) -> list[Operation]:
        """List operations, newest first."""
        return list(self._operations("ORDER BY number DESC LIMIT ?", limit))

    def desired_states(self) -> dict[str, DesiredState]:
        """The desired state of each node, according to its latest request that did not fail.

        Returns:
            States by instance id. The result of a `create` is keyed by node id.
        """
        found: dict[str, DesiredState] = {}
        for kind, node_id, machine_id, role, state in self._read(
            "SELECT kind, node_id, machine_id, role, state FROM operations WHERE kind != 'dns' ORDER BY number"
        ):
            abandoned = state in {"undoing", "failed", "cancelled"}
            if kind == "create":
                found[node_id] = "terminate" if abandoned else "serve"
            elif not abandoned:
                found[machine_id] = DESIRED_STATES[kind]
            elif role == "core":  # Draining it again could break the quorum.
                found[machine_id] = "serve"
        return found

    def events(self, *, operation_id: str = "", limit: int = 100) -> list[JournalEvent]:
        """List all events, or those of one operation, newest first."""
        condition, values = ("WHERE operation_id = ? ", (operation_id,)) if operation_id else ("", ())
        query = f"SELECT number, at, actor, operation_id, text FROM events {condition}ORDER BY number DESC LIMIT ?"  # noqa: S608
        return [JournalEvent(*row) for row in self._read(query, *values, limit)]

    def scale(self) -> Scale | None:
        """The desired number of workers; None if it was never recorded."""
        found = self._setting("scale")
        return Scale(**found) if found else None

    def set_scale(self, scale: Scale, *, actor: str, reason: str) -> None:
        """Record the desired number of workers."""
        with self._write():
            self._put("scale", asdict(scale))
            self._note(reason, actor=actor)

    def registered(self) -> dict[str, dict[str, Any]]:
        """Workers that may be registered with the load balancer, as `Node` fields by instance id."""
        return self._setting("registered") or {}

    def set_registered(self, workers: Mapping[str, Mapping[str, Any]]) -> None:
        """Record which workers may be registered with the load balancer."""
        with self._write():
            self._put("registered", workers)

    def prune(self) -> None:
        """Delete entries older than `RETENTION_DAYS`. The write also checks that the disk is writable."""
        oldest = (datetime.now(UTC) - timedelta(days=RETENTION_DAYS)).isoformat(timespec="seconds")
        with self._write():
            self._put("pruned_at", _now())
            self._database.execute(
                "DELETE FROM operations WHERE updated_at < ? AND state NOT IN ('running', 'undoing')"
                " AND kind NOT IN ('drain', 'activate') AND role != 'core'",  # `desired_states` needs these.
                (oldest,),
            )
            self._database.execute(
                "DELETE FROM events WHERE at < ? OR number <= (SELECT max(number) FROM events) - ?",
                (oldest, MAX_EVENTS),
            )

    def _operations(self, condition: str, *values: Any) -> Iterator[Operation]:
        names = [attribute.name for attribute in fields(Operation)]
        for row in self._read(f"SELECT {', '.join(names)} FROM operations {condition}", *values):  # noqa: S608
            found = dict(zip(names, row, strict=True))
            yield Operation(**found | {"options": json.loads(found["options"])})

    def _setting(self, name: str) -> Any:
        rows = self._read("SELECT value FROM settings WHERE name = ?", name)
        return json.loads(rows[0][0]) if rows else None

    def _read(self, query: str, *values: Any) -> list[Any]:
        try:
            return self._database.execute(query, values).fetchall()
        except sqlite3.Error as error:
            raise JournalError(f"cannot read the journal: {error}") from error

    @contextmanager
    def _write(self) -> Iterator[None]:
        """Run a transaction, and track whether the journal is writable."""
        try:
            with self._database:
                yield
        except sqlite3.Error as error:
            self.writable = False
            raise JournalError(f"cannot write the journal: {error}") from error
        self.writable = True

    def _put(self, name: str, value: Any) -> None:
        self._database.execute("INSERT OR REPLACE INTO settings VALUES (?, ?)", (name, json.dumps(value)))

    def _note(self, text: str, operation: Operation | None = None, actor: str = "controller") -> None:
        operation_id = ""
        if operation:
            actor = operation.actor
            operation_id = operation.id
            text = f"{operation.kind} {operation.node_id}: {text}"
        self._database.execute(
            "INSERT INTO events (at, actor, operation_id, text) VALUES (?, ?, ?, ?)",
            (_now(), actor, operation_id, text),
        )


def _now() -> str:
    return datetime.now(UTC).isoformat(timespec="milliseconds")
