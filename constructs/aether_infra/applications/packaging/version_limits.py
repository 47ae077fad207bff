"""Find what a given version of Aether cannot run."""

from collections.abc import Iterator, Mapping

from aether_infra.applications import bug_checks
from aether_infra.applications.jars import Blueprint, Slice
from aether_infra.cluster.dialects import Bug, Dialect
from aether_infra.errors import Problem
from aether_infra.messages.progress import report


def check_blueprint(dialect: Dialect, blueprint: Blueprint) -> Iterator[Problem]:
    """Yield the problems with the versions and instance counts of a blueprint."""
    for artifact, count in {blueprint.id: dialect.min_instances, **blueprint.instances}.items():
        if dialect.write_once and artifact.endswith("-SNAPSHOT"):
            yield Problem(artifact, f"Aether {dialect.name} rejects SNAPSHOT versions")
        if count < dialect.min_instances:
            yield Problem(artifact, f"needs at least {dialect.min_instances} instances")


def check_slice(dialect: Dialect, settings: Mapping[str, str], jar: Slice) -> Iterator[Problem]:
    """Yield the problems with running a slice on nodes that have these settings."""
    yield from _check_envelope(dialect, jar)
    if not dialect.has(Bug.BLOCKS_ON_SCHEDULES):
        _warn_of_missing_schedules(settings, jar)
    yield from bug_checks.check_slice(dialect, settings, jar)


def _warn_of_missing_schedules(settings: Mapping[str, str], jar: Slice) -> None:
    for table in jar.schedules:
        if not any(key.startswith(f"{table}.") for key in settings):
            report(f"warning: the scheduled task [{table}] of {jar.name} needs that table in aether.toml")


def _check_envelope(dialect: Dialect, jar: Slice) -> Iterator[Problem]:
    # Every version of Aether loads a JAR that has no envelope version.
    if jar.envelope is None:
        return
    reason = f"for Aether {dialect.name}: it has envelope version {jar.envelope}"
    if dialect.max_envelope and jar.envelope > dialect.max_envelope:
        hint = f"the nodes load up to {dialect.max_envelope}; build it with Aether 0.25.0"
        yield Problem(jar.name, f"is too new {reason}", hint)
    elif jar.envelope < dialect.min_envelope:
        hint = f"the nodes load {dialect.min_envelope} and later; build it with their version of Aether"
        yield Problem(jar.name, f"is too old {reason}", hint)
