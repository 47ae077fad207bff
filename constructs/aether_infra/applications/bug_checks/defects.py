"""What a check has found in a release, and whether that is a reason to reject it."""

from collections.abc import Callable, Hashable, Iterable, Iterator

from attrs import evolve, frozen

from aether_infra.errors import Problem


@frozen
class Defect:
    """Something that Aether would get wrong."""

    problem: Problem
    identity: Hashable = None
    """A value that is equal for the same defect in two versions of an application."""
    is_blocking: bool = False
    """Whether it rejects the release. A check sets this only if the result is certainly wrong."""


def excuse_known(defects: Iterable[Defect], find_running: Callable[[], Iterable[Defect]]) -> Iterator[Defect]:
    """Downgrade each defect that the running version also has. That version is read only if a defect blocks."""
    found = list(defects)
    known = {each.identity for each in find_running()} if any(each.is_blocking for each in found) else set()
    for each in found:
        yield evolve(each, is_blocking=False) if each.identity in known else each
