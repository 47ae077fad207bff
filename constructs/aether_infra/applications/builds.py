"""Give a new version its own coordinates wherever its content differs from that of the running version.

A node cannot run two builds under the same coordinates. A version number that is used again, such as a SNAPSHOT,
therefore gets a suffix on the nodes and in the record. The suffix is a digest of everything that the slice depends on,
so an unchanged slice keeps its coordinates and keeps running.
"""

from collections.abc import Mapping
from graphlib import CycleError, TopologicalSorter

from attrs import evolve

from aether_infra.applications.desired import UNKNOWN, Version
from aether_infra.applications.jars import RESOURCES, ZIP_ERRORS, Slice
from aether_infra.applications.packaging.package import Package
from aether_infra.applications.renaming import rename_slice
from aether_infra.applications.repository import checksum
from aether_infra.cluster.protocol import BUILD_DIGITS, BUILD_MARK, strip_builds


class OverlapError(Exception):
    """Two versions cannot run side by side. The message is the reason."""


def add_builds(new: Package, old: Package, previous: Version | None) -> Package:
    """Return a version with the suffixes that it needs. Raises an OverlapError if a slice cannot have one."""
    slices = _require_jars(new)
    suffixes = _choose_suffixes(new, slices, old, previous)
    contents = {name: _rename(slices[name], suffixes) for name in suffixes}
    names = {name: name + suffixes.get(name, "") for name in slices}
    entries = {entry.artifact: entry for entry in new.version.entries}
    for name, content in contents.items():
        entries[name] = evolve(
            entries[name], artifact=names[name], sha1=checksum(content), stored=names[name]
        )
    id_ = _choose_id(Version(new.version.id, tuple(entries.values())), old.version)
    if not suffixes and id_ == new.version.id:
        return new
    counts = {names[name]: count for name, count in new.blueprint.instances.items()}
    blueprint = evolve(new.blueprint, id=id_).with_slices(counts, max(counts.values()))
    own = entries[new.version.id]
    entries[new.version.id] = evolve(own, artifact=id_, sha1=checksum(blueprint.jar), stored=id_)
    jars = {name: content for name, content in new.jars.items() if name not in suffixes}
    for name, content in contents.items():
        if name in new.jars or names[name] not in old.version.slices:
            jars[names[name]] = content
    return evolve(new, version=Version(id_, tuple(entries.values())), blueprint=blueprint, jars=jars)


def keep_coordinates(new: Package, *recorded: Version | None) -> Package:
    """Return a version without suffixes. Its `jars` include those that the repository may have only with a suffix."""
    renamed = {
        strip_builds(name) for each in recorded if each for name in each.slices if name != strip_builds(name)
    }
    jars = {
        name: jar.content
        for name, jar in new.slices.items()
        if jar and name in renamed and new.version.slices[name].sha1 != UNKNOWN
    }
    return evolve(new, jars={**jars, **new.jars})


def _require_jars(new: Package) -> dict[str, Slice]:
    if unseen := [name for name, jar in new.slices.items() if not jar]:
        raise OverlapError(f"only the nodes can download {unseen[0]}")
    return {name: jar for name, jar in new.slices.items() if jar}


def _choose_suffixes(
    new: Package, slices: Mapping[str, Slice], old: Package, previous: Version | None
) -> dict[str, str]:
    """Return the suffix of each slice that needs one. A caller contains its callees' coordinates, so it changes too."""
    running = old.version.slices
    recorded = {**(previous.slices if previous else {}), **running}
    used = {*recorded, *map(strip_builds, running)}
    resources = new.blueprint.files.get(RESOURCES, b"")
    has_new_settings = resources != old.blueprint.files.get(
        RESOURCES, b""
    )  # A slice reads its settings only when it starts.
    suffixes: dict[str, str] = {}
    for name in _sort_callees_first(slices):
        sha1 = new.version.slices[name].sha1
        called = [suffixes[each] for each in slices[name].dependencies if each in suffixes]
        suffix = _build_suffix(sha1, checksum(resources), *called)
        is_same = name in recorded and recorded[name].sha1 == sha1
        must_restart = name in running and (has_new_settings or (sha1 == UNKNOWN and "SNAPSHOT" in name))
        if not (called or must_restart or name + suffix in running or (name in used and not is_same)):
            continue
        if sha1 == UNKNOWN:
            raise OverlapError(f"{name} keeps its version number, and the nodes load it from Maven")
        suffixes[name] = suffix
    return suffixes


def _sort_callees_first(slices: Mapping[str, Slice]) -> list[str]:
    graph = {name: slices.keys() & jar.dependencies for name, jar in slices.items()}
    try:
        return list(TopologicalSorter(graph).static_order())
    except CycleError:
        raise OverlapError("its slices call each other in a circle") from None


def _rename(jar: Slice, suffixes: Mapping[str, str]) -> bytes:
    callees = {name: suffixes[name] for name in jar.dependencies if name in suffixes}
    try:
        return rename_slice(jar.content, suffixes[jar.artifact], callees)
    except ZIP_ERRORS as error:
        raise OverlapError(f"the JAR of {jar.artifact} cannot be read: {error}") from None


def _choose_id(new: Version, old: Version) -> str:
    if new.id != strip_builds(old.id):
        return new.id
    if old.has_slices_of(evolve(new, id=old.id)):
        return old.id
    return new.id + _build_suffix(old.id, *new.slices)


def _build_suffix(*parts: str) -> str:
    return BUILD_MARK + checksum(" ".join(parts).encode())[:BUILD_DIGITS]
