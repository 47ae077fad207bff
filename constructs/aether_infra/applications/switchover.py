"""Replace an application's version on Aether 1.0.0-rc4.

The new version starts beside the old one, and gets no work. Each node switches when the record changes, and stops the
old version once that has finished its requests: see `runtime/node/releases/`.
"""

from collections.abc import Sequence
from functools import partial

from attrs import frozen

from aether_infra.applications import repository
from aether_infra.applications.attempt import Step
from aether_infra.applications.blueprint_control import BlueprintControl
from aether_infra.applications.desired import Version
from aether_infra.applications.ledger import Ledger
from aether_infra.applications.packaging.package import Package
from aether_infra.applications.replacement import Finish, Replacement, Switch, UndoStack
from aether_infra.applications.session import Session


@frozen
class Switchover:
    """Starts the new version, and stops the old one after the commit, or else first."""

    _session: Session
    _ledger: Ledger
    _start_seconds: float
    keeps_old: bool

    def plan(self, version: Package, *, migrates: bool, is_staged: bool = True) -> list[Step]:  # noqa: ARG002
        """Return one blueprint, because Aether orders the slices. One without its migrations is uploaded here."""
        blueprint = version.blueprint
        coordinates = blueprint.id
        if not migrates:
            blueprint = blueprint.without_migrations()
            coordinates = repository.upload(self._session.api, blueprint.jar)
        return [
            Step(
                blueprint.id, coordinates, blueprint.instances, [*blueprint.instances], blueprint.datasources
            )
        ]

    def prepare(self, change: Replacement) -> Switch:
        """Return the switch. If the old version stops first, its way back is uploaded now."""
        way_back = [] if self.keeps_old else self.plan(change.old, migrates=False)
        steps = self.plan(change.new, migrates=change.migrates)
        return partial(self._switch, change.old.version, change.new.version, steps, way_back)

    def _switch(
        self, old: Version, new: Version, steps: Sequence[Step], way_back: Sequence[Step], undo: UndoStack
    ) -> Finish:
        control = BlueprintControl(self._session)
        control.stop_others(old)  # An interrupted command may have left another version.
        self._ledger.check_writable()
        self._ledger.mark_replacing(new)
        if way_back:
            self._session.begin_downtime()
            undo.append(partial(control.start, way_back))
            control.stop(old)
        undo.append(partial(control.stop_others, old))
        control.start(steps, self._start_seconds)
        self._session.extend_deadline()  # A version that has started in time must not fail for lack of time.
        return partial(self._finish, control, new)

    def _finish(self, control: BlueprintControl, new: Version) -> None:
        if not self.keeps_old:
            self._session.end_downtime()
        control.stop_others(new)
        self._ledger.mark_finished()
