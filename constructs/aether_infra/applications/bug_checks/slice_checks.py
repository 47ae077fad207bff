"""Find the slices that cannot load, or that would stop all writes. `--allow-defects` does not override these checks."""

from collections.abc import Iterator, Mapping
from typing import Final

from aether_infra.applications.bug_checks.class_files import find_serialized_types
from aether_infra.applications.bug_checks.codec_tags import find_collisions
from aether_infra.applications.bug_checks.resources import check_tables
from aether_infra.applications.jars import Slice
from aether_infra.cluster.dialects import ALPHA, Bug, Dialect
from aether_infra.errors import Problem
from aether_infra.messages.progress import report
from aether_infra.runtime.builds import check_envelope
from aether_infra.runtime.features import check_features

MAX_ENVELOPE: Final = 7
"""The newest `Envelope-Version` that Aether 1.0.0-alpha loads (SliceManifest.java). It also loads a JAR without one."""


def check_slice(dialect: Dialect, settings: Mapping[str, str], jar: Slice) -> Iterator[Problem]:
    """Yield the problems with running a slice on nodes that have these settings."""
    if dialect is ALPHA:
        yield from _check_envelope(jar)
    else:
        yield from check_envelope(jar.name, jar.envelope)
        resources = [(each.type, each.table) for each in jar.resources]
        yield from check_features(jar.name, resources, jar.defaults, settings)
    yield from _check_type_names(dialect, jar)
    yield from _check_called_slices(jar)
    yield from _check_schedules(dialect, settings, jar)
    yield from check_tables(dialect, settings, jar)


def check_unseen_slice(dialect: Dialect, settings: Mapping[str, str], artifact: str) -> Iterator[Problem]:
    """Yield the problems with running a slice whose JAR only the nodes can download."""
    if not dialect.has(Bug.BLOCKS_ON_SCHEDULES):
        return
    for key in sorted(settings):
        table, _, name = key.rpartition(".")
        if name == "execution_mode":  # Aether ignores a schedule without this key
            message = f"may have a scheduled task, which stops all writes in Aether {dialect.name}"
            yield Problem(
                artifact, message, f"add its JAR to the command, or remove [{table}] from aether.toml"
            )


def _check_envelope(jar: Slice) -> Iterator[Problem]:
    if jar.envelope is None:
        return
    reason = f"for Aether {ALPHA.name}: it has envelope version {jar.envelope}"
    if jar.envelope > MAX_ENVELOPE:
        hint = f"the nodes load up to {MAX_ENVELOPE}; build it with Aether 0.25.0"
        yield Problem(jar.name, f"is too new {reason}", hint)
    elif jar.envelope < 1:
        hint = "the nodes load 1 and later; build it with their version of Aether"
        yield Problem(jar.name, f"is too old {reason}", hint)


def _check_type_names(dialect: Dialect, jar: Slice) -> Iterator[Problem]:
    if not dialect.has(Bug.BLOCKS_ON_TAG_COLLISIONS):
        return
    for name, other in find_collisions(find_serialized_types(jar)):
        outer, _, simple_name = name.rpartition(".")
        hint = f"rename {simple_name}"
        if outer.endswith("Factory"):
            hint += ", or the method for whose parameters it is generated"
        message = f"the type {name} has the same codec tag as {other}, which stops all writes in Aether {dialect.name}"
        yield Problem(jar.name, message, hint)


def _check_called_slices(jar: Slice) -> Iterator[Problem]:
    for name in jar.unresolved:
        # Aether's plugin generates a file of that name, which the resources plugin of Maven 3.8 does not overwrite.
        hint = (
            "add the line INTERFACE=GROUP:ARTIFACT:VERSION to src/main/resources/slice-deps.properties, "
            "and run `mvn clean package` with Maven 3.9 or newer"
        )
        yield Problem(jar.name, f"cannot load, because its build has not resolved the slice {name}", hint)


def _check_schedules(dialect: Dialect, settings: Mapping[str, str], jar: Slice) -> Iterator[Problem]:
    if not dialect.has(Bug.BLOCKS_ON_SCHEDULES):
        return
    for table in jar.schedules:
        if any(key.startswith(f"{table}.") for key in settings):
            message = f"has a scheduled task, which stops all writes in Aether {dialect.name}"
            yield Problem(jar.name, message, f"remove [{table}] from aether.toml")
        else:
            report(f"warning: the scheduled task [{table}] of {jar.name} never runs on Aether {dialect.name}")
