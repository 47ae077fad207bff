"""The lock of restarts when commands compete or the platform fails, in virtual time."""

import threading
from collections.abc import Callable
from contextlib import AbstractContextManager
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from aether_infra.errors import CommandError
from aether_infra.operations import restart_lock
from aether_infra.operations.restart_lock import LockedError, LockRecord, OperationLock, Progress, hold_lock
from aether_infra.remote.executables import AccessError, ExecutableError
from aether_infra.remote.lock_store import LockStore

UNREACHABLE = ExecutableError("aws failed", "connection timed out")


class Platform(LockStore):
    """A record with a version. The platform is also the module `time`, and runs the thread that renews the lock."""

    def __init__(self) -> None:
        self.now = 10**9
        self.record = LockRecord()
        self.version = 0
        self.write_error: Exception | None = None
        self.before_write: Callable[[], None] = lambda: None
        self.during_sleep: Callable[[], None] = lambda: None
        self._renewal: Callable[[], None] = lambda: None
        self._step_ends_at = 0

    def hold(self, *, force: bool = False) -> AbstractContextManager[OperationLock]:
        return hold_lock(Mock(lock=self), force=force)

    def store(self, record: LockRecord) -> None:
        self.record = record
        self.version += 1

    def give_to_rival(self, age: int = 0) -> None:
        self.store(LockRecord(self.now - age, "rival", "ci@runner"))

    def read(self) -> tuple[str, str]:
        return str(self.record), str(self.version)

    def write(self, record: str, version: str) -> None:
        self.before_write()
        if self.write_error:
            raise self.write_error
        if version != str(self.version):
            raise AccessError("the record has changed")
        self.store(LockRecord.parse(record))

    def time(self) -> int:
        return self.now

    monotonic = time

    def sleep(self, seconds: float) -> None:
        self.now += int(seconds)
        if seconds:
            self.during_sleep()

    def run_long_step(self, seconds: int) -> None:
        self._step_ends_at = self.now + seconds
        self._renewal()

    def create_thread(self, target: Callable[[], None], **_: object) -> SimpleNamespace:
        return SimpleNamespace(start=lambda: setattr(self, "_renewal", target))

    def wait(self, seconds: float) -> bool:
        self.sleep(seconds)
        return self.now > self._step_ends_at


@pytest.fixture
def platform(monkeypatch: pytest.MonkeyPatch) -> Platform:
    found = Platform()
    threads = SimpleNamespace(
        RLock=threading.RLock, Thread=found.create_thread, Event=lambda: Mock(wait=found.wait)
    )
    monkeypatch.setattr(restart_lock, "time", found)
    monkeypatch.setattr(restart_lock, "threading", threads)
    return found


def test_a_command_whose_record_is_overwritten_does_not_start(platform):
    """Some platforms cannot compare versions, so both writes succeed and the later one wins."""
    platform.settle_seconds = 15
    platform.during_sleep = platform.give_to_rival
    with pytest.raises(LockedError, match="ci@runner"), platform.hold():
        pytest.fail("both commands run")
    assert platform.record.owner == "ci@runner"


def test_a_command_whose_write_comes_second_does_not_start_even_with_force(platform):
    platform.before_write = platform.give_to_rival
    with pytest.raises(LockedError, match="ci@runner"), platform.hold(force=True):
        pytest.fail("both commands run")
    assert platform.record.owner == "ci@runner"


def test_a_recent_lock_is_respected_without_a_renewal(platform):
    platform.give_to_rival(age=restart_lock.EXPIRY_SECONDS - 10)
    with pytest.raises(LockedError, match="expires in 10 s"), platform.hold():
        pass


def test_an_old_lock_is_respected_if_its_owner_renews_it(platform):
    platform.give_to_rival(age=3600)
    platform.during_sleep = lambda: platform.give_to_rival(age=3600)
    with pytest.raises(LockedError, match=f"expires in {restart_lock.WATCH_SECONDS} s"), platform.hold():
        pass


def test_an_old_lock_that_its_owner_releases_is_taken_with_the_latest_progress(platform, capsys):
    progress = Progress("all", done=frozenset({"1"}))
    platform.give_to_rival(age=3600)
    platform.during_sleep = lambda: platform.store(LockRecord(progress=progress))
    with platform.hold() as held:
        assert held.progress == platform.record.progress == progress
    assert "The lock of ci@runner seems to have expired" in capsys.readouterr().err


@pytest.mark.parametrize("has_expired_lock", [False, True])
def test_only_force_continues_if_the_lock_cannot_be_written(platform, capsys, has_expired_lock):
    if has_expired_lock:
        platform.give_to_rival(age=3600)
    platform.write_error = UNREACHABLE
    with pytest.raises(CommandError, match="nothing was changed"), platform.hold():
        pass
    with platform.hold(force=True) as held:
        assert held.progress == Progress()
        held.record(Progress("all"))
    assert capsys.readouterr().err.endswith(f"{restart_lock.UNLOCKED_WARNING}: {UNREACHABLE}\n")


@pytest.mark.parametrize(
    ("record", "message"),
    [(LockRecord(), "has lost its lock"), (LockRecord(1, "rival", "ci@runner"), "ci@runner is restarting")],
    ids=["removed", "taken over"],
)
def test_a_command_that_has_lost_its_lock_stops_and_writes_nothing(platform, capsys, record, message):
    with platform.hold() as held:
        platform.store(record)
        platform.run_long_step(600)
        with pytest.raises(LockedError, match=message):
            held.record(Progress("all"))
    assert platform.record == record
    assert capsys.readouterr().err.count(restart_lock.LOST_WARNING) == 1


def test_the_lock_outlasts_a_long_step(platform):
    with platform.hold():
        platform.run_long_step(3600)
        with pytest.raises(LockedError), platform.hold():
            pass


@pytest.mark.parametrize(
    ("seconds", "is_lost"), [(restart_lock.EXPIRY_SECONDS - 1, False), (restart_lock.EXPIRY_SECONDS, True)]
)
def test_failed_renewals_are_reported_once_the_lock_has_expired(platform, capsys, seconds, is_lost):
    with platform.hold():
        platform.write_error = UNREACHABLE
        platform.run_long_step(seconds)
    output = capsys.readouterr().err
    assert (restart_lock.LOST_WARNING in output) == is_lost
    assert "the lock was not freed" in output


def test_a_late_renewal_does_not_take_a_released_lock(platform):
    with platform.hold() as held:
        pass
    held.renew()
    assert platform.record == LockRecord()
