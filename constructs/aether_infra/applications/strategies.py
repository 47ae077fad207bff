"""The two ways to replace an application's running version: stop and start it, or let Aether update it in place."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Protocol, TypeAlias

from attrs import field, frozen

from aether_infra.applications import repository
from aether_infra.applications.attempt import Step
from aether_infra.applications.desired import Version, delete_key, write_key
from aether_infra.applications.instances import read_instances
from aether_infra.applications.jars import base_of
from aether_infra.applications.ledger import Ledger
from aether_infra.applications.packaging.package import Package
from aether_infra.applications.packaging.stages import warn_of_late_subscribers
from aether_infra.applications.rollout import SliceRollout
from aether_infra.applications.serving_copy import ServingCopy, serves_any_build, stop_copies
from aether_infra.applications.session import Session
from aether_infra.applications.temporary_copy import (
    Copy,
    UnsafeCopyError,
    build_copy,
    check_heaps,
    describe_copy,
)
from aether_infra.cluster.protocol import Key, updates_in_place
from aether_infra.errors import AetherInfraError, CommandError
from aether_infra.progress import report
from aether_infra.remote.membership import read_membership

UndoStack: TypeAlias = list[Callable[[], None]]
"""The actions that restore the instances, last first. An action is pushed before the change that it undoes, which may
fail halfway. Unlike with `contextlib.ExitStack`, an action runs only if those before it have succeeded."""
Finish: TypeAlias = Callable[[], None]
"""The rest of a switch, which must wait until the new version is recorded."""
Switch: TypeAlias = Callable[[UndoStack], Finish | None]
"""Changes the instances, once the new JARs are in the repository."""


@frozen
class Replacement:
    """Two versions of an application."""

    old: Package
    new: Package
    is_old_serving: bool
    migrates: bool
    """Whether to run the new version's migrations. A rollback does not."""

    @property
    def migrates_at_start(self) -> bool:
        """Whether the first blueprint with the new code must run the migrations, because the old version cannot."""
        return self.migrates and not self.is_old_serving


class UpdateStrategy(Protocol):
    """How the instances of an application are started, replaced and stopped."""

    def plan(self, version: Package, *, migrates: bool, is_staged: bool = True) -> list[Step]:
        """Return the blueprints that start a version. Unless `is_staged`, its slices already run, so one is enough."""

    def prepare(self, change: Replacement) -> Switch:
        """Do everything that is possible before the instances change, including the plan for the way back."""

    def clean_up(self, version: Version) -> None:
        """Remove what the other versions have left, once this one is recorded."""

    def after_delete(self, version: Version) -> None:
        """Remove what the updates of a deleted application have left."""


def choose_strategy(
    session: Session, ledger: Ledger, start_seconds: float, *, stop_first: bool
) -> UpdateStrategy:
    """The strategy for the cluster's release. `start_seconds` limits the start of a version that replaces another."""
    dialect = session.api.dialect
    if not updates_in_place(dialect):
        return StopThenStart(session, ledger, SliceRollout(session), start_seconds, wants_copy=not stop_first)
    if stop_first:
        report(
            f"warning: --stop-first has no effect, because Aether {dialect.name} updates an application in place"
        )
    return InPlace(session, ledger, SliceRollout(session), start_seconds)


@frozen
class InPlace:
    """Deploys the new blueprint while the old version serves, and lets Aether replace the instances."""

    _session: Session
    _ledger: Ledger
    _rollout: SliceRollout
    _start_seconds: float

    def plan(self, version: Package, *, migrates: bool, is_staged: bool = True) -> list[Step]:  # noqa: ARG002
        """The blueprint itself: Aether orders the slices, and skips the migrations that it has applied."""
        blueprint = version.blueprint
        counts = {name: entry.instances for name, entry in version.version.slices.items()}
        return [Step(blueprint.id, blueprint.id, counts, [*counts], blueprint.datasources)]

    def prepare(self, change: Replacement) -> Switch:
        """Nothing needs to be uploaded."""
        return partial(self._switch, change)

    def clean_up(self, version: Version) -> None:
        """Delete the other versions' blueprints, which Aether keeps."""
        self._rollout.remove_others(version)

    def after_delete(self, version: Version) -> None:
        """The stop has deleted all blueprints."""

    def _switch(self, change: Replacement, undo: UndoStack) -> None:
        steps = self.plan(change.new, migrates=change.migrates)
        self._ledger.mark_replacing(change.new.version)
        undo.append(partial(self._switch_back, change))
        self._rollout.start(steps)
        self._rollout.scale(change.new.version, before=change.old.version)
        self._rollout.settle(steps[-1])

    def _switch_back(self, change: Replacement) -> None:
        steps = self.plan(change.old, migrates=False)
        _start_again(self._session, self._ledger, steps, self._start_seconds)
        self._rollout.scale(change.old.version, before=change.new.version)
        self.clean_up(change.old.version)


@frozen
class StopThenStart:
    """Deletes the old blueprint before it deploys the new one. A temporary copy of the new version serves meanwhile."""

    _session: Session
    _ledger: Ledger
    _rollout: SliceRollout
    _start_seconds: float
    _wants_copy: bool = field(kw_only=True)

    def plan(self, version: Package, *, migrates: bool, is_staged: bool = True) -> list[Step]:
        """Upload a blueprint for each stage. Only the first has the migrations.

        Aether stops a whole blueprint when an instance fails, unless every slice has started an instance since the
        blueprint was applied. So the earlier stages leave one of the connected core nodes to the last.
        """
        api = self._session.api
        nodes = read_membership(api)
        early_instances = max(len(nodes.connected_core) - 1, 1)
        stages = {name: entry.stage if is_staged else 0 for name, entry in version.version.slices.items()}
        steps: list[Step] = []
        for stage in sorted({*stages.values()}):
            # Aether activates no slice while any migration is pending, even one that has been applied before.
            source = version.blueprint if migrates and not steps else version.blueprint.without_migrations()
            instances = len(nodes.core) if stage == max(stages.values()) else early_instances
            blueprint = source.with_slices({name: 1 for name in stages if stages[name] <= stage}, instances)
            added = [name for name in stages if stages[name] == stage]
            coordinates = repository.upload(api, blueprint.jar)
            steps.append(Step(blueprint.id, coordinates, blueprint.instances, added, blueprint.datasources))
        return steps

    def prepare(self, change: Replacement) -> Switch:
        """Upload the blueprints of both directions, so that no upload prolongs the downtime."""
        copy = self._build_copy(change)
        if not copy:
            warn_of_late_subscribers(change.new.late_subscribers)
        steps = self.plan(change.new, migrates=change.migrates_at_start and not copy)
        way_back = self.plan(change.old, migrates=False)
        return partial(self._switch, change, copy, steps, way_back)

    def clean_up(self, version: Version) -> None:
        """The stop has deleted the old blueprint."""

    def after_delete(self, version: Version) -> None:
        """Remove its copies."""
        stop_copies(self._session, version)
        self._offer_copy(version, None)

    def _build_copy(self, change: Replacement) -> Copy | None:
        versions = (change.old.version, change.new.version)
        if not (self._wants_copy and serves_any_build(self._session.api, *versions)):
            return None
        try:
            check_heaps(self._ledger.state, self._ledger.nodes)
            return build_copy(self._session.api, change.new, change.old if change.is_old_serving else None)
        except UnsafeCopyError as error:
            report(
                f"warning: requests will fail for a few seconds. No temporary copy can serve them, because {error}"
            )
            return None

    def _start_copy(self, copy: Package, change: Replacement) -> ServingCopy:
        """The copy has a timeout of its own, so that it takes no time from the update."""
        self._session.extend_deadline()
        report("A temporary copy of the new version serves during the update")
        for artifact, content in copy.jars.items():
            repository.upload(self._session.api, content, artifact)
        serving_copy = ServingCopy(self._session, copy, change.old.version)
        steps = self.plan(copy, migrates=change.migrates_at_start)
        try:
            serving_copy.start(steps, self._start_seconds, self._drain_seconds)
            self._session.extend_deadline()
            self._ledger.check_writable()
        except AetherInfraError:
            self._stop_copy(copy.version)
            raise
        return serving_copy

    def _stop_copy(self, copy: Version) -> None:
        self._session.extend_deadline()
        with suppress(AetherInfraError):  # The leader then stops it.
            self._rollout.stop(copy)
        self._session.extend_deadline()

    def _leave_copy(self, serving_copy: ServingCopy, old: Version) -> None:
        """After a failed update, stop the copy once the old version is back. Otherwise the leader does so later."""
        if serving_copy.is_served_by(old):
            self._stop_copy(serving_copy.copy)
        else:
            report("warning: the copy of the new version also responds, until the old one runs on every node")

    def _finish(self, serving_copy: ServingCopy, new: Version) -> None:
        """Stop the copy, or leave that to the leader: see `plan-applications.awk`."""
        self._session.extend_deadline()
        risk = "the new version is not confirmed on every node yet"
        with suppress(AetherInfraError):  # The new version is recorded, so the command has succeeded.
            if serving_copy.is_served_by(new):
                risk = serving_copy.find_unload_risk(new)
        # A local node loses no write that Aether could repeat, and has no supervisor that would stop the copy.
        if not risk or self._ledger.nodes.is_local:
            self._stop_copy(serving_copy.copy)
        else:
            report(f"The copy stays for a few minutes, because {risk}. The nodes then stop the copy")
            self._session.extend_deadline()

    def _offer_copy(self, version: Version, copy: Copy | None) -> None:
        """Tell the workers whether to use a copy when they switch to a version."""
        name = base_of(version.id)
        if copy:
            value = describe_copy(version, copy.package.version, subscribes=copy.subscribes)
            write_key(self._session.api, f"{Key.COPY}.{name}", value)
        elif name in self._ledger.state.copies:
            delete_key(self._session.api, f"{Key.COPY}.{name}")

    @property
    def _drain_seconds(self) -> int:
        return max((each.drain_seconds for each in self._ledger.state.reports.values()), default=0)

    def _switch(
        self,
        change: Replacement,
        copy: Copy | None,
        steps: Sequence[Step],
        way_back: Sequence[Step],
        undo: UndoStack,
    ) -> Finish | None:
        old = change.old.version
        new = change.new.version
        if change.is_old_serving:
            self._migrate(change)
        self._ledger.check_writable()
        serving_copy = self._start_copy(copy.package, change) if copy else None
        if serving_copy:
            undo.append(partial(self._leave_copy, serving_copy, old))
            # The copy serves, and has shown that the code can start.
            start_seconds = self._session.timeout_seconds
        else:
            self._session.begin_downtime()
            start_seconds = self._start_seconds
        self._ledger.mark_replacing(new)
        undo.append(partial(_start_again, self._session, self._ledger, way_back, start_seconds))
        stop_copies(self._session, old, keep=serving_copy.copy if serving_copy else None)
        self._rollout.stop(old)
        undo.append(partial(self._rollout.stop, new))
        self._rollout.start(steps, start_seconds)
        self._session.end_downtime()
        self._rollout.settle(steps[-1], stopped=old.slices)
        self._offer_copy(new, copy)
        return partial(self._finish, serving_copy, new) if serving_copy else None

    def _migrate(self, change: Replacement) -> None:
        """Run the new migrations on behalf of the version that serves, and wait for those of other applications."""
        if change.migrates and change.new.blueprint.datasources:
            report("Running the migrations")
            old = change.old.version
            borrowed = Package(old, change.new.blueprint.with_id(old.id), {})
            [step] = self.plan(borrowed, migrates=True, is_staged=False)
            self._prepare_rollback(change.old)
            self._rollout.apply(step)
        self._rollout.wait_for_migrations()

    def _prepare_rollback(self, running: Package) -> None:
        """Keep Aether from stopping a version that serves, when its blueprint is about to be applied again.

        If a node then cannot load a slice, Aether goes back to the blueprint that was applied before, as long as that
        one has not started an instance of every slice. So this one asks only for the instances that exist.
        """
        api = self._session.api
        listed = read_instances(api)
        counts = {name: max(len(listed.get(name, ())), 1) for name in running.version.slices}
        blueprint = running.blueprint.without_migrations().with_slices(counts)
        self._rollout.apply(Step(blueprint.id, repository.upload(api, blueprint.jar), counts, [], ()))


def _start_again(session: Session, ledger: Ledger, steps: Sequence[Step], start_seconds: float) -> None:
    """Start the old version after a failed update."""
    try:
        SliceRollout(session).start(steps, start_seconds)
    except CommandError:
        # No instance has the new JARs, so the nodes need not stop a version that is merely slow.
        with suppress(AetherInfraError):
            session.lock.check()
            ledger.mark_unapplied()
        raise
