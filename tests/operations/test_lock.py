"""The lock of restarts and key rotations, on each platform."""

import threading
import time
from queue import Queue
from typing import Any
from unittest.mock import Mock

import cli_locks
import pytest
from deployed_cluster import (
    Deployment,
)
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.cli.target_options import Target
from aether_infra.operations import restart_lock
from aether_infra.operations.connection import open_access
from aether_infra.operations.restart_lock import LockedError, LockRecord, Progress, hold_lock
from aether_infra.remote.executables import AccessError

LOCKS = ["aws", "azure-vm", "droplets", "gcp-vm", "kubernetes", "oracle-vm"]


@pytest.mark.parametrize("case", LOCKS)
def test_the_lock_is_stored_on_the_platform(case: str, deployed: Deployment) -> None:
    done = frozenset([*"0123456", "manager", "replaced"])
    deployed.create(case)
    with open_access(Target().find(), verify=False) as access:
        with hold_lock(access) as held:
            held.record(Progress("0123456789ab", done=done, last_worker="w" * 63))
            with pytest.raises(LockedError), hold_lock(access, force=True):
                pass
        with hold_lock(access) as held:
            assert (held.progress.done, held.progress.last_worker) == (done, "w" * 63)
            held.record(Progress())
    assert cli_locks.read(deployed.bin)[0] == ""


@pytest.mark.parametrize("case", LOCKS)
def test_of_two_simultaneous_commands_one_gets_the_lock(
    case: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    deployed.create(case)
    with open_access(Target().find(), verify=False) as access:
        store = type(access.lock)
        write, other = store.write, str(LockRecord(int(time.time()), "other", "ci@runner"))

        def write_both(self: Any, record: str, version: str) -> None:
            # Where writes are unconditional, the last one wins. Elsewhere, the first one does.
            for each in (record, other) if case in {"azure-vm", "droplets"} else (other, record):
                write(self, each, version)

        monkeypatch.setattr(store, "write", write_both)
        with pytest.raises(LockedError, match="ci@runner"), hold_lock(access):
            pass
    assert cli_locks.read(deployed.bin)[0] == other


def test_the_lock_is_renewed_during_a_long_wait(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    deployed.create("gcp-vm")
    renewed = threading.Event()
    monkeypatch.setattr(restart_lock, "RENEW_SECONDS", 0.01)
    monkeypatch.setattr(restart_lock.OperationLock, "renew", lambda _: renewed.set())
    with open_access(Target().find()) as access, hold_lock(access):
        assert renewed.wait(300)


def test_a_command_can_follow_one_that_has_just_deleted_the_parameter(deployed: Deployment) -> None:
    deployed.create("aws")
    with open_access(Target().find(), verify=False) as access:
        for _ in range(2):
            with hold_lock(access):
                assert cli_locks.read(deployed.bin)[0]
    assert len(deployed.calls("aws ssm delete-parameter")) == 2


class Store:
    """A lock in memory, which is also the module `time`. Another command has it, and renews it while it is alive."""

    settle_seconds = 0

    def __init__(self, skew: int, *, is_alive: bool) -> None:
        self.now = 10**9
        self.skew = skew
        self.is_alive = is_alive
        self.record = str(LockRecord(self.now + skew, "other", "ci@runner"))

    def time(self) -> int:
        return self.now

    monotonic = time

    def sleep(self, seconds: int) -> None:
        self.now += seconds
        if self.is_alive and seconds and self.now % restart_lock.RENEW_SECONDS == 0:
            self.record = str(LockRecord(self.now + self.skew, "other", "ci@runner"))

    def read(self) -> tuple[str, str]:
        return self.record, ""

    def write(self, record: str, _version: str) -> None:
        self.record = record


@pytest.mark.parametrize("skew", [-300, -86400, 86400])
def test_a_wrong_clock_neither_takes_a_live_lock_nor_keeps_a_dead_one(
    skew: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = Store(skew, is_alive=True)
    monkeypatch.setattr(restart_lock, "time", store)
    with pytest.raises(LockedError, match="ci@runner"), hold_lock(Mock(lock=store), force=True):
        pass
    store.is_alive = False
    with hold_lock(Mock(lock=store)):
        assert LockRecord.parse(store.record).token not in {"", "other"}


@pytest.mark.parametrize("error", [LockedError("taken"), AccessError("unreachable")])
def test_a_lock_that_is_lost_during_a_long_step_is_reported(
    error: Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    store = Store(0, is_alive=False)
    store.record = ""
    messages: Queue[str] = Queue()
    monkeypatch.setattr(restart_lock, "report", messages.put)
    monkeypatch.setattr(restart_lock, "RENEW_SECONDS", 0.01)
    monkeypatch.setattr(restart_lock, "EXPIRY_SECONDS", 0.05)
    monkeypatch.setattr(restart_lock.OperationLock, "renew", Mock(side_effect=error))
    with hold_lock(Mock(lock=store)):
        assert "has lost its lock" in messages.get(timeout=300)


DENIALS = {
    "aws": ("aws ssm put-parameter", "An error occurred (AccessDeniedException) when calling PutParameter"),
    "azure-vm": ("az tag update", "ERROR: (AuthorizationFailed) The client does not have authorization"),
    "gcp-vm": (
        "gcloud secrets describe",
        "ERROR: (gcloud.secrets.describe) PERMISSION_DENIED: Permission denied",
    ),
    "kubernetes": ("kubectl get", "Error from server (Forbidden): leases.coordination.k8s.io is forbidden"),
    "oracle-vm": ("oci network nsg get", 'ServiceError: {"code": "NotAuthorizedOrNotFound"}'),
}


@pytest.mark.parametrize("case", DENIALS)
def test_a_role_needs_no_permission_for_the_lock(
    case: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case, {"fail": dict([DENIALS[case]])})
    with open_access(Target().find(), verify=False) as access, hold_lock(access) as held:
        held.record(Progress("all"))
    assert "warning: continuing without the lock" in capsys.readouterr().err


def test_a_role_that_can_only_read_the_lock_respects_it(deployed: Deployment) -> None:
    deployed.create("aws", {"fail": dict([DENIALS["aws"]])})
    cli_locks.write(deployed.bin, str(LockRecord(int(time.time()), "other", "ci@runner")), 1)
    with open_access(Target().find(), verify=False) as access, pytest.raises(LockedError), hold_lock(access):
        pass


def test_a_record_of_the_previous_release_holds_the_lock_and_keeps_its_progress() -> None:
    progress = Progress("0123456789ab", 0, frozenset({"1", "manager"}), "w1")
    assert LockRecord.parse("17/t/ci@runner/0123456789ab/1+manager/w1") == LockRecord(
        17, "t", "ci@runner", progress
    )


WORDS = st.text("ab1-.", min_size=1)
TIMES = st.integers(0, 10**11)


@given(
    st.builds(LockRecord, TIMES, WORDS, WORDS, st.builds(Progress, WORDS, TIMES, st.frozensets(WORDS), WORDS))
)
def test_a_record_survives_its_string_of_six_fields(record: LockRecord) -> None:
    assert LockRecord.parse(str(record)) == record
    assert str(record).count("/") == 5
