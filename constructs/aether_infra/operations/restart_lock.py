"""A lock that keeps two commands from restarting the nodes of one cluster, and records how far a rollout has come.

The record is stored on the platform, so it works across computers and without a quorum. Its owner renews it in the
background, and it expires if the owner dies.
"""

import getpass
import re
import secrets
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final, Self

from attrs import evolve, frozen

from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.executables import AccessError, ExecutableError, waiting

RENEW_SECONDS = 30.0
EXPIRY_SECONDS: Final = 180
"""Leaves room for a few failed renewals, and for clocks that differ by a minute."""
WATCH_SECONDS = 90
"""How long a record that seems expired must stay unchanged. Clocks can differ by more, but a live owner renews it."""
POLL_SECONDS: Final = 5
UNLOCKED_WARNING: Final = "warning: continuing without the lock, so make sure that nobody else restarts nodes"
LOST_WARNING: Final = "warning: this command has lost its lock, so make sure that nobody else restarts nodes"
RECORD: Final = re.compile(
    r"(?P<time>[0-9]{1,12})/(?P<token>[^/]*)/(?P<owner>[^/]*)"
    r"/(?P<step>[^/@]*)(?:@(?P<advanced>[0-9]{1,12}))?/(?P<done>[^/]*)/(?P<last_worker>[^/]*)"
)


class LockedError(CommandError):
    """Another command holds the lock."""


@frozen
class Progress:
    """How far a restart of all nodes has come."""

    step: str = ""
    """What the restart is for; empty if there is none."""
    time: int = 0
    """When it last advanced, in seconds since the epoch."""
    done: frozenset[str] = frozenset()
    """The finished parts."""
    last_worker: str = ""
    """The workers up to this name have restarted."""


@frozen
class LockRecord:
    """The content of the lock. As a string, it is a valid tag value on every cloud: at most 256 plain characters.

    It has six fields, because Aether Infra 0.14.0 takes anything else for a free lock.
    """

    time: int = 0
    """When the owner last wrote it, in seconds since the epoch."""
    token: str = ""
    """A random id of the owner; empty once the lock is free."""
    owner: str = ""
    progress: Progress = Progress()

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a record. Anything else counts as a free lock."""
        if not (match := RECORD.fullmatch(text)):
            return cls()
        done = frozenset(filter(None, match["done"].split("+")))
        progress = Progress(match["step"], int(match["advanced"] or 0), done, match["last_worker"])
        return cls(int(match["time"]), match["token"], match["owner"], progress)

    def __str__(self) -> str:
        progress = self.progress
        step = progress.step and f"{progress.step}@{progress.time}"
        done = "+".join(sorted(progress.done))
        return f"{self.time}/{self.token}/{self.owner}/{step}/{done}/{progress.last_worker}"


class OperationLock:
    """The lock of one cluster. Unless `acquire` has succeeded, it only keeps the progress in memory."""

    def __init__(self, access: ClusterAccess) -> None:
        self.progress = Progress()
        """What this command, or else an interrupted one, has done."""
        self._store = access.lock
        self._cluster = access.cluster.name
        self._token = secrets.token_hex(6)
        self._is_held = False
        self._writing = threading.RLock()
        self._unlocked = threading.Event()

    def acquire(self) -> None:
        """Take the lock, and keep renewing it.

        Raises:
            LockedError: another command holds it.
            AccessError: it cannot be read or written.
        """
        previous, version = self._read()
        if previous.token:
            previous, version = self._confirm_expiry(previous, version)
        try:
            self._store.write(_format_record(self._token, previous.progress), version)
        except AccessError:
            current, _ = self._read()
            if current.token not in {"", self._token} and current != previous:
                raise self._held_by(current) from None
            raise
        with waiting(lambda: "checking that no other command has taken the lock"):
            time.sleep(self._store.settle_seconds)
        self._read_own_version()
        self.progress = previous.progress
        self._is_held = True
        threading.Thread(target=self._keep_renewing, daemon=True).start()

    def renew(self) -> None:
        """Renew the lock. Raises an error unless this command still holds it."""
        with self._writing:
            if self._is_held:
                version = self._read_own_version()
                self._store.write(_format_record(self._token, self.progress), version)

    def record(self, progress: Progress) -> None:
        """Store the progress with the current time, and renew the lock."""
        with self._writing:
            self.progress = evolve(progress, time=int(time.time()))
            self.renew()

    def unlock(self) -> None:
        """Give up the lock. The progress of an unfinished restart stays in the record."""
        self._unlocked.set()
        with self._writing:
            if not self._is_held:
                return
            self._is_held = False
            left = _format_record("", self.progress) if self.progress.step else ""
            try:
                self._store.write(left, self._read_own_version())
            except LockedError:
                return
            except AccessError as error:
                report(f"warning: the lock was not freed, and expires in {EXPIRY_SECONDS} s: {error}")

    def _read(self) -> tuple[LockRecord, str]:
        text, version = self._store.read()
        return LockRecord.parse(text), version

    def _confirm_expiry(self, found: LockRecord, version: str) -> tuple[LockRecord, str]:
        """Return the record to replace, unless its owner may be alive."""
        if abs(time.time() - found.time) < EXPIRY_SECONDS:
            raise self._held_by(found)
        report(
            f"The lock of {found.owner} seems to have expired. Checking for {WATCH_SECONDS} s that it is not renewed"
        )
        deadline = time.monotonic() + WATCH_SECONDS
        record = found
        while record == found and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)
            record, version = self._read()
        if record.token and record != found:
            raise self._held_by(record)
        return record, version

    def _held_by(self, record: LockRecord) -> LockedError:
        age = time.time() - record.time
        left = EXPIRY_SECONDS - age if abs(age) < EXPIRY_SECONDS else WATCH_SECONDS
        return LockedError(
            f"{record.owner} is restarting nodes of {self._cluster}, or deploying it. Run this command again when "
            f"that has finished. If that command was killed, its lock expires in {left:.0f} s"
        )

    def _read_own_version(self) -> str:
        record, version = self._read()
        if record.token not in {"", self._token}:
            raise self._held_by(record)
        if record.token != self._token:
            raise LockedError("this command has lost its lock, so it stopped. Run it again to continue")
        return version

    def _keep_renewing(self) -> None:
        """Only warn of a lost lock. The command stops before its next step, which is safer than during one."""
        renewed_at = time.monotonic()
        while not self._unlocked.wait(RENEW_SECONDS):
            try:
                self.renew()
            except LockedError:
                report(f"{LOST_WARNING}: it was removed or taken over")
                return
            except AccessError as error:
                if time.monotonic() - renewed_at < EXPIRY_SECONDS:
                    continue
                report(f"{LOST_WARNING}: it cannot be renewed: {error}")
            renewed_at = time.monotonic()


@contextmanager
def hold_lock(access: ClusterAccess, *, force: bool = False) -> Iterator[OperationLock]:
    """Hold a cluster's lock.

    A role that may restart nodes does not need permission for the lock. With `force`, this also continues if the lock
    is unreachable. It never continues if it sees that another command holds the lock.
    """
    lock = OperationLock(access)
    try:
        lock.acquire()
    except AccessError as error:
        if not (force or (isinstance(error, ExecutableError) and error.is_denied)):
            raise CommandError(
                f"cannot lock {access.cluster.name}, so nothing was changed: {error}"
            ) from None
        report(f"{UNLOCKED_WARNING}: {error}")
    try:
        yield lock
    finally:
        lock.unlock()


def _format_record(token: str, progress: Progress) -> str:
    return str(LockRecord(int(time.time()), token, _describe_user(), progress))


def _describe_user() -> str:
    user = "someone"
    with suppress(KeyError, OSError):  # a container's user may have no name
        user = getpass.getuser()
    return re.sub(r"[^A-Za-z0-9@._-]", "_", f"{user}@{socket.gethostname()}")[:60]
