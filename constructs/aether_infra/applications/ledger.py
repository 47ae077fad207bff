"""Write the record of the desired applications and the key `applied`, which `cluster/protocol.py` describes.

The keys tell the supervisors what to restore if the command dies, so each is written before the change it announces.
"""

from contextlib import suppress
from typing import Final

from attrs import evolve

from aether_infra.applications import observed, responses
from aether_infra.applications.desired import Record, SharedState, Version, delete_key, write_key
from aether_infra.applications.jars import base_of
from aether_infra.applications.lock import LockLostError
from aether_infra.applications.session import Session
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.protocol import REPLACING, Key
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

REWRITE_SECONDS: Final = 5
"""How long to wait before writing the record again. A node can miss a write, or apply an earlier one again."""
KEEPER_SETTING: Final = "infra.keeper"
"""How Aether lists `$AETHER_INFRA_KEEPER` (EnvironmentConfigSource.java), which the supervisor sets."""


def is_restored(api: ManagementApi, state: SharedState, nodes: Membership) -> bool:
    """Whether the record has every finished deployment. After a restart of all nodes, only the disks have them.

    A quorum saves each deployment, so the reports of any quorum include it. Nodes without a supervisor never report,
    and only a lone node, or those of Aether 1.0.0-alpha, can be used that way.
    """
    if not state.reports:
        return KEEPER_SETTING not in responses.read_settings(api) if api.dialect is ALPHA else nodes.is_local
    saved = _saved_generations(state, nodes)
    has_reports = len(saved) >= min(nodes.quorum, len(nodes.connected_core))
    return has_reports and all(each <= state.record.generation for each in saved)


def _saved_generations(state: SharedState, nodes: Membership) -> list[int]:
    return [each.generation for node, each in state.reports.items() if node in nodes.connected_core]


def _is_replacing(state: SharedState, version: Version) -> bool:
    return state.applied.split()[:2] == [REPLACING, version.id]


class Ledger:
    """The shared keys during one transaction.

    Attributes:
        nodes: the nodes, as of the last check.
        state: the keys before the transaction.
        record: the desired applications before the transaction, including those that other tools have deployed.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self.nodes = read_membership(session.api)
        self.state = self._wait_for_restored_state()
        self.record = observed.read_desired(session.api, self.state)
        self._generation = self.record.generation
        self._is_supervised = bool(self.state.reports)

    @property
    def was_interrupted(self) -> bool:
        """Whether the nodes have yet to clean up after an earlier command."""
        return self.state.applied.startswith(f"{REPLACING} ")

    @property
    def is_changed(self) -> bool:
        """Whether this transaction may have written a record that differs from `record`."""
        return self._generation != self.record.generation

    def was_replacing(self, version: Version) -> bool:
        """Whether an earlier command was interrupted while it started a version."""
        return _is_replacing(self.state, version)

    def check_writable(self) -> None:
        """Raise a CommandError unless a quorum of the core nodes can save a change."""
        state = self._session.lock.verify(self._session.api)
        self.nodes = read_membership(self._session.api)
        connected = len(self.nodes.connected_core)
        if connected < self.nodes.quorum:
            raise CommandError(f"only {connected} of {self.nodes.size} core nodes are connected")
        self._check_storage(state)

    def adopt(self) -> None:
        """Record the applications of other tools. Otherwise the nodes would stop them after an interruption."""
        if self.record != self.state.record:
            self.write(self.record)
            self.record = evolve(self.record, generation=self._generation)

    def mark_uploading(self) -> None:
        """Announce that JARs in the repository may differ from the recorded ones."""
        self._mark(f"{REPLACING} -")

    def mark_replacing(self, version: Version) -> None:
        """Announce that the instances of an application may run JARs other than the recorded ones."""
        self._mark(" ".join([REPLACING, version.id, *version.slices]))

    def renew_replacing(self, version: Version) -> None:
        """Repeat `mark_replacing` if it was undone, because Aether can apply an earlier write a second time."""
        if not _is_replacing(SharedState.read(self._session.api), version):
            self.mark_replacing(version)

    def mark_unapplied(self) -> None:
        """Announce that instances may be missing or left over, but that none needs a restart."""
        self._mark(0)

    def mark_finished(self) -> None:
        """Announce that the record is applied, if the previous one was. If the lock is lost, the leader does so."""
        with suppress(LockLostError):
            self._mark(self._generation if self.state.is_applied else 0)

    def allow_overlap(self, version: Version) -> None:
        """Tell the workers that they may start a version beside the one that they run."""
        write_key(self._session.api, f"{Key.OVERLAP}.{base_of(version.id)}", version.id)

    def forbid_overlap(self, version: Version) -> None:
        """Undo `allow_overlap` for every version of an application."""
        if base_of(version.id) in self.state.overlaps:
            delete_key(self._session.api, f"{Key.OVERLAP}.{base_of(version.id)}")

    def write(self, record: Record) -> None:
        """Write a record with a generation above that on every disk, so that no node restores an older record."""
        state = self._session.lock.verify(self._session.api)
        highest = max([self._generation, state.record.generation, *_saved_generations(state, self.nodes)])
        if highest > self._generation and not self.state.reports:
            # The command began before an older supervisor's first report, so its record lacks the saved applications.
            raise LockLostError("the nodes have just restored their applications: run the command again")
        self._is_supervised = self._is_supervised or bool(state.reports)
        self._generation = max(highest + 1, state.epoch)
        self._send(record)

    def commit(self, record: Record) -> None:
        """Write the record, and wait until a quorum has it on disk: then it survives a restart of all nodes."""
        self.write(record)
        try:
            self.mark_unapplied()
            self._wait_until_saved(record)
        except LockLostError:
            # The nodes save the record even if this command has lost the lock.
            state = SharedState.read(self._session.api)
            if str(state.record) != str(evolve(record, generation=self._generation)) or not self._is_saved(
                state
            ):
                raise
            report("warning: the lock expired, but the change is saved. The nodes complete it")

    def _is_saved(self, state: SharedState) -> bool:
        return _saved_generations(state, self.nodes).count(self._generation) >= self.nodes.quorum

    def _wait_until_saved(self, record: Record) -> None:
        if self.nodes.is_local and not self._is_supervised:
            return
        if not self._is_supervised:
            report(
                "note: no supervisor of this version runs on the nodes. Deploy the cluster to upgrade them"
            )
            return
        report(f"Saving generation {self._generation} on the core nodes")
        waiting_since: float | None = None
        for now in self._session.poll("a quorum of the core nodes did not save the change"):
            waiting_since = waiting_since or now
            if now - waiting_since > REWRITE_SECONDS:
                waiting_since = None
                self._send(record)
            self.nodes = read_membership(self._session.api)
            state = SharedState.read(self._session.api)
            saved = _saved_generations(state, self.nodes)
            if max(saved, default=0) > self._generation:  # A node has found files of another cluster.
                self.write(record)
            elif self._is_saved(state):
                return
            self._check_storage(state)

    def _wait_for_restored_state(self) -> SharedState:
        """Wait until no node has a newer record on disk, as after a restart of all nodes, and return the keys."""
        for _ in self._session.poll():
            state = SharedState.read(self._session.api)
            if is_restored(self._session.api, state, self.nodes):
                return state
            self.nodes = read_membership(self._session.api)
        raise self._session.timed_out("the nodes are still restoring their applications")

    def _check_storage(self, state: SharedState) -> None:
        full = sorted(node for node, each in state.reports.items() if each.storage == "unwritable")
        if full and len({*self.nodes.connected_core} - {*full}) < self.nodes.quorum:
            raise CommandError(f"/data is full or read-only on {', '.join(full)}")

    def _send(self, record: Record) -> None:
        write_key(self._session.api, Key.DESIRED, evolve(record, generation=self._generation))

    def _mark(self, value: object) -> None:
        self._session.lock.check()
        write_key(self._session.api, Key.APPLIED, value)
