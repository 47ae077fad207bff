"""What a transaction needs from the strategy that replaces an application's running version."""

from collections.abc import Callable
from typing import Protocol

from attrs import frozen

from aether_infra.applications.attempt import Step
from aether_infra.applications.packaging.package import Package

type UndoStack = list[Callable[[], None]]
"""The actions that restore the instances, run in reverse order. Each is pushed before the change that it undoes, which
may fail halfway. Unlike with `contextlib.ExitStack`, an action runs only if those before it have succeeded."""
type Finish = Callable[[], None]
"""The rest of a switch, which must wait until the new version is recorded. It marks the record as applied."""
type Switch = Callable[[UndoStack], Finish | None]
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
    """How the instances of an application are started and replaced."""

    @property
    def keeps_old(self) -> bool:
        """Whether the old version runs until the new one is recorded."""

    def plan(self, version: Package, *, migrates: bool, is_staged: bool = True) -> list[Step]:
        """Return the blueprints that start a version. Without `is_staged`, its slices already run, so one is enough."""

    def prepare(self, change: Replacement) -> Switch:
        """Do everything that is possible before the instances change, including planning the rollback."""
