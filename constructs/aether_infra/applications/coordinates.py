"""Choose the coordinates under which a version runs on Aether 1.0.0-rc4, whose repository never replaces a JAR.

A slice or a blueprint keeps its own coordinates unless the cluster has other bytes under them. It then gets a suffix,
which is a digest of its content. An unchanged slice thus keeps its coordinates, and keeps running.
"""

from collections.abc import Iterable, Mapping
from graphlib import CycleError, TopologicalSorter

from attrs import evolve

from aether_infra.applications.desired import UNKNOWN, Entry, Version
from aether_infra.applications.jars import Slice
from aether_infra.applications.maven import is_snapshot
from aether_infra.applications.packaging.package import Package
from aether_infra.applications.renaming import rename_slice
from aether_infra.applications.repository import checksum, read_checksum
from aether_infra.cluster.protocol import BUILD_DIGITS, BUILD_MARK
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ManagementApi


def assign_coordinates(api: ManagementApi, new: Package, recorded: Iterable[Version]) -> Package:
    """Return a version with the suffixes that it needs, and with only the JARs that the repository may lack."""
    taken = _TakenCoordinates(api, recorded)
    entries = {entry.artifact: entry for entry in new.version.entries}
    jars = {name: content for name, content in new.jars.items() if name not in new.slices}
    suffixes: dict[str, str] = {}
    for name in _sort_callees_first(new.slices):
        jar = new.slices[name]
        callees = {each: suffixes[each] for each in jar.dependencies if each in suffixes} if jar else {}
        is_from_maven = entries[name].sha1 == UNKNOWN
        if is_from_maven and not callees and not is_snapshot(name):
            continue
        if not jar:
            raise CommandError(
                f"{name} can change, and only the nodes can download it: add its JAR to the command"
            )
        content = jar.content
        suffix = _digest(checksum(content), *callees.values())
        if callees or is_from_maven or taken.needs_suffix(name, content, suffix):
            suffixes[name] = suffix
            content = rename_slice(content, suffix, callees)
        entry = entries[name] = _rename(entries[name], suffixes.get(name, ""), content)
        if not taken.is_kept(entry):
            jars[entry.artifact] = content
    counts = {entries[name].artifact: count for name, count in new.blueprint.instances.items()}
    blueprint = new.blueprint.with_slices(counts, max(counts.values()))
    suffix = _digest(checksum(blueprint.jar))
    if not taken.needs_suffix(blueprint.id, blueprint.jar, suffix):
        suffix = ""
    blueprint = evolve(blueprint, id=blueprint.id + suffix).with_slices(counts, max(counts.values()))
    entries[new.version.id] = _rename(entries[new.version.id], suffix, blueprint.jar)
    return evolve(new, version=Version(blueprint.id, tuple(entries.values())), blueprint=blueprint, jars=jars)


class _TakenCoordinates:
    """What the repository and the record have. After a restart of all nodes, only the record is complete."""

    def __init__(self, api: ManagementApi, recorded: Iterable[Version]) -> None:
        self._api = api
        self._recorded = {entry.artifact: entry.sha1 for version in recorded for entry in version.entries}
        self._stored: dict[str, str | None] = {}

    def is_kept(self, entry: Entry) -> bool:
        """Whether the nodes have a JAR. Of one outside the record, they may have kept only the checksum."""
        return self._recorded.get(entry.artifact) == self._read_stored(entry.artifact) == entry.sha1

    def _read_stored(self, artifact: str) -> str | None:
        if artifact not in self._stored:
            self._stored[artifact] = read_checksum(self._api, artifact)
        return self._stored[artifact]

    def needs_suffix(self, artifact: str, content: bytes, suffix: str) -> bool:
        """Whether other bytes have these coordinates, or these bytes already run with the suffix."""
        known = {self._recorded.get(artifact), self._read_stored(artifact)}
        return artifact + suffix in self._recorded or bool(known - {None, checksum(content)})


def _sort_callees_first(slices: Mapping[str, Slice | None]) -> list[str]:
    graph = {name: slices.keys() & (jar.dependencies if jar else ()) for name, jar in slices.items()}
    try:
        return list(TopologicalSorter(graph).static_order())
    except CycleError as error:
        raise CommandError(f"slices depend on each other: {' -> '.join(error.args[1])}") from None


def _digest(*parts: str) -> str:
    return BUILD_MARK + checksum(" ".join(parts).encode())[:BUILD_DIGITS]


def _rename(entry: Entry, suffix: str, content: bytes) -> Entry:
    return evolve(
        entry, artifact=entry.artifact + suffix, stored=entry.artifact + suffix, sha1=checksum(content)
    )
