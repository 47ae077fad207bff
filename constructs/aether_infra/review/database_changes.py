"""Finds the changes to a database that restart it, or that cannot be undone."""

from collections.abc import Iterator
from typing import Any

from aether_infra.cluster.markers import DATABASE_SINCE
from aether_infra.cluster.resource_types import argument_has_role, has_role
from aether_infra.review.finding import Finding, destructive, note
from aether_infra.review.plan import Plan, ResourceChange, find_attribute


def review_databases(plan: Plan) -> Iterator[Finding]:
    """Yield the findings about restores and in-place updates. `losses.py` reports the other deletions."""
    had_database = any(
        each.deletes and find_attribute(each.change.before, ["input", DATABASE_SINCE])
        for each in plan.resource_changes
    )
    for each in (each for each in plan.resource_changes if has_role(each.type, "database")):
        if is_restore(each) and (each.deletes or had_database):
            message = (
                f"{each.address} is restored from {_find_source(each.change.after)}: the nodes lose all later "
                "writes, which only the old database's final snapshot keeps"
            )
            yield destructive("data", message, each)
        elif each.change.actions == ("update",):
            yield from _review_update(each)


def is_restore(change: ResourceChange) -> bool:
    """Whether a change creates a database from a snapshot or a point in time."""
    return has_role(change.type, "database") and change.creates and bool(_find_source(change.change.after))


def was_restored(change: ResourceChange) -> bool:
    """Whether the existing database comes from a snapshot or a point in time."""
    return bool(_find_source(change.change.before))


def _find_source(attributes: Any) -> str | None:
    time = find_attribute(attributes, ["restore_to_point_in_time", "0", "restore_time"])
    source: str | None = time or find_attribute(attributes, ["snapshot_identifier"])
    return source


def _review_update(change: ResourceChange) -> Iterator[Finding]:
    for name, (old, new) in change.differences.items():
        if name == "engine_version" and _read_major(old) and _read_major(new):
            yield from _review_version(change, _read_major(old), _read_major(new))
        elif (
            name == "backup_retention_period" and isinstance(old, int) and isinstance(new, int) and new < old
        ):
            yield _review_retention(change, new)
        elif argument_has_role(name, "database_restart"):
            yield note("", f"{change.address} restarts for its new {name}: queries fail meanwhile", change)
        elif name == "password_wo_version":
            message = f"{change.address} gets a new password: a node cannot connect until it has restarted"
            yield note("", message, change)


def _read_major(version: object) -> int:
    """The major version; 0 if it is unknown."""
    major = f"{version}".partition(".")[0]
    return int(major) if major.isdecimal() else 0


def _review_version(change: ResourceChange, old: int, new: int) -> Iterator[Finding]:
    if new < old:
        message = (
            f"{change.address} cannot be downgraded from version {old} to {new}. Keep version {old}, or also restore "
            "a snapshot from before the upgrade"
        )
        yield destructive("refused", message, change)
    elif new > old:
        message = (
            f"{change.address} is upgraded from version {old} to {new}, which cannot be undone, and queries fail "
            "meanwhile. Try the upgrade on a restored copy first"
        )
        yield destructive("data", message, change)


def _review_retention(change: ResourceChange, days: int) -> Finding:
    if days:
        return note("removal", f"{change.address} loses its backups that are older than {days} days", change)
    message = f"{change.address} loses all its automated backups, and restarts: queries fail meanwhile"
    return destructive("data", message, change)
