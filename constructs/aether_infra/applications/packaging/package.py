"""Package a version of an application: its entries in the record, its blueprint, and the JARs to upload."""

import io
import zipfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

from attrs import evolve, field, frozen

from aether_infra.applications import bug_checks, repository
from aether_infra.applications.desired import UNKNOWN, Entry, Version
from aether_infra.applications.jars import (
    BLUEPRINT,
    RESOURCES,
    RUNTIME_GROUP,
    ZIP_ERRORS,
    Blueprint,
    Slice,
    base_of,
    read_blueprint,
    read_slice,
)
from aether_infra.applications.packaging.resolver import Resolver
from aether_infra.applications.packaging.stages import find_stages
from aether_infra.applications.renaming import original_blueprint, original_jar
from aether_infra.applications.repository import checksum, download
from aether_infra.applications.responses import Route
from aether_infra.cluster.dialects import ALPHA, Bug, Dialect
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import CommandError, ConfigError, Problem
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ManagementApi
from aether_infra.runtime.builds import MIN_INSTANCES

EMPTY_JAR: Final = b"PK\x05\x06" + bytes(18)
LOAD_SECONDS_PER_MIB: Final = 1

type Review = Callable[[Mapping[str, Slice | None]], Iterable[Problem]]
"""Finds further problems with the slices of a version, by artifact. None means that only the nodes have the JAR."""


@frozen
class Package:
    """A version, with the blueprint and JARs that are needed to start it."""

    version: Version
    blueprint: Blueprint
    jars: Mapping[str, bytes]
    """JARs that the repository may lack, by artifact."""
    routes: Sequence[Route] | None = None
    """The routes that its slices declare; None if they are unknown."""
    size: int = 0
    """The bytes of its slices' JARs, as far as they are known."""
    slices: Mapping[str, Slice | None] = field(factory=dict)
    """The slices of a version that is about to start, without suffixes. None means that only the nodes have the JAR."""

    @property
    def load_seconds(self) -> int:
        """The extra seconds for each wait in which a node reads the JARs."""
        return LOAD_SECONDS_PER_MIB * self.size // 2**20


@frozen
class _Start:
    """How the slices of a version start."""

    stages: Mapping[str, int]
    """The stage of each slice by artifact, in the order of the record."""
    problems: Sequence[Problem] = ()


def build(
    api: ManagementApi,
    blueprint: Blueprint,
    slices: Sequence[Slice],
    old: Version | None,
    core_nodes: int,
    *,
    previous: Version | None = None,
    review: Review | None = None,
) -> Package:
    """Describe a new version. A rebuilt JAR with unchanged content is treated as the running one.

    Raises:
        ConfigError: the cluster cannot run it. The error lists every problem.
        CommandError: the nodes cannot load one of its slices.
    """
    resolver = Resolver(api, [name for each in (previous, old) if each for name in each.slices])
    jars = _resolve_all(resolver, api.dialect, blueprint, slices, old)
    known = [jar for jar in jars.values() if jar]
    list_used = partial(_list_resource_types, api, old) if old else None
    resolver.problems += bug_checks.check_resources(api.dialect, known, list_used)
    if resolver.uploads:
        stored = [jar for jar in known if jar.artifact in resolver.checksums]
        resolver.problems += resolver.rules.check_heaps(base_of(blueprint.id), stored)
    if review:
        resolver.problems += review(jars)
    start = _plan_start(api, blueprint, jars, is_first=not old)
    resolver.problems += start.problems
    resolver.check()
    counts = {name: blueprint.instances.get(name, 1) for name in jars}
    blueprint = _run_everywhere(api.dialect, blueprint, counts, core_nodes)
    placeholders = [] if resolver.remotes else _find_placeholders(api, known)
    entries = (
        _entry_of(blueprint.id, blueprint),
        *(
            Entry(name, counts[name], stage, resolver.checksums.get(name, UNKNOWN), name)
            for name, stage in start.stages.items()
        ),
        *(Entry(name, 0, 0, checksum(EMPTY_JAR), name) for name in placeholders),
        *(Entry(name, 0, 0, UNKNOWN, name) for name in _find_stored_libraries(api, known, placeholders)),
    )
    uploads = resolver.uploads | dict.fromkeys(placeholders, EMPTY_JAR)
    routes = [route for jar in known for route in jar.routes] if all(jars.values()) else None
    size = sum(len(jar.content) for jar in known)
    stored_slices = {name: resolver.as_stored(jar) for name, jar in jars.items()}
    version = Version(blueprint.id, entries)
    return Package(version, blueprint, uploads, routes, size, stored_slices)


def _resolve_all(
    resolver: Resolver, dialect: Dialect, blueprint: Blueprint, slices: Sequence[Slice], old: Version | None
) -> dict[str, Slice | None]:
    """The slices of a blueprint and those that they call, by artifact. None means that only the nodes have the JAR."""
    given = {each.artifact: each for each in slices}
    running = {*map(strip_builds, old.slices)} if old else set()
    jars: dict[str, Slice | None] = {}
    pending = list(blueprint.instances)
    for artifact in pending:
        may_exist = artifact in running or dialect.write_once
        newest = given.get(artifact) or resolver.find_snapshot(artifact)
        jars[artifact] = jar = resolver.resolve(artifact, newest, may_exist=may_exist)
        if jar:
            pending += [name for name in jar.dependencies if name not in pending]
    return jars


def _list_resource_types(api: ManagementApi, version: Version) -> set[str]:
    """The types of resources that a version uses, as far as its JARs can still be read."""
    resolver = Resolver(api)
    types: set[str] = set()
    for artifact in version.slices:
        with suppress(CommandError, ConfigError):
            if jar := resolver.resolve(artifact, None, may_exist=True):
                types |= {resource.type for resource in jar.resources}
    return types


def _plan_start(
    api: ManagementApi, blueprint: Blueprint, jars: Mapping[str, Slice | None], *, is_first: bool
) -> _Start:
    """Put the slices into stages, if that is needed and possible."""
    together = dict.fromkeys(jars, 0)
    slices = [jar for jar in jars.values() if jar]
    if not api.dialect.has(Bug.LOADS_DEPENDENCIES_TWICE) or len(slices) < len(jars):
        return _Start(together)
    # Only the blueprint's JAR carries resources, and supervisors start earlier stages without it.
    if RESOURCES not in blueprint.files:
        stages = find_stages(slices)
    elif any(jar.publications for jar in slices):
        # A worker then starts one slice at a time, in the record's order: see `start_in_order` in `run-version.sh`.
        stages = dict.fromkeys(sorted(jars, key=find_stages(slices).__getitem__), 0)
    else:
        stages = together
    problems = [*bug_checks.check_events(api, slices, stages, is_first=is_first)]
    return _Start(stages, problems)


def _run_everywhere(
    dialect: Dialect, blueprint: Blueprint, counts: Mapping[str, int], core_nodes: int
) -> Blueprint:
    if core_nodes > 1 and any(count != core_nodes for count in blueprint.instances.values()):
        report(f"note: on Aether {dialect.name}, each of the {core_nodes} core nodes runs every slice")
    return blueprint.with_slices(counts, core_nodes if dialect is ALPHA else max(core_nodes, MIN_INSTANCES))


def _find_placeholders(api: ManagementApi, slices: Iterable[Slice]) -> list[str]:
    """The runtime's own libraries, for which the repository needs an empty JAR."""
    if not api.dialect.has(Bug.PINS_LIBRARY_VERSIONS):
        return []
    own = sorted({name for jar in slices for name in jar.libraries if name.startswith(RUNTIME_GROUP)})
    return [name for name in own if download(api, name) in {None, EMPTY_JAR}]


def _find_stored_libraries(
    api: ManagementApi, slices: Iterable[Slice], placeholders: Sequence[str]
) -> list[str]:
    """The libraries that another tool has uploaded. A worker gets only the JARs that the record lists."""
    names = {name for jar in slices for name in (*jar.libraries, *jar.infrastructure)}.difference(
        placeholders
    )
    return [name for name in sorted(names) if download(api, name)]


def _entry_of(id_: str, blueprint: Blueprint) -> Entry:
    return Entry(id_, 0, 0, checksum(blueprint.jar), id_)


def upload(api: ManagementApi, new: Package) -> None:
    """Store the JARs and the blueprint of a version in the cluster's repository."""
    for artifact, content in new.jars.items():
        if artifact in new.version.slices:
            report(f"Uploading {strip_builds(artifact)}, {len(content) / 1024:,.1f} KiB")
        repository.upload(api, content, artifact)
    repository.upload(api, new.blueprint.jar, new.version.id)


def load(api: ManagementApi, version: Version, wanted: Iterable[str]) -> Package:
    """Download a recorded version: its blueprint, and those of the wanted JARs that still have the recorded bytes."""
    names = {version.id, *wanted}
    jars = {}
    for entry in (entry for entry in version.entries if entry.artifact in names):
        content = download(api, entry.stored)
        if content and entry.sha1 in {UNKNOWN, checksum(content)}:
            jars[entry.artifact] = content
    blueprint = blueprint_of(version, jars.pop(version.id, None))
    own = _entry_of(version.id, blueprint)
    slices = [
        evolve(entry, stored=entry.artifact) for entry in version.entries if entry.artifact != version.id
    ]
    return Package(Version(version.id, (own, *slices)), blueprint, jars)


def blueprint_of(version: Version, jar: bytes | None) -> Blueprint:
    """The blueprint of a recorded version, from its JAR if there is one."""
    if jar and _lacks_blueprint(jar):
        jar = None
    blueprint = read_blueprint(jar) if jar else Blueprint(version.id, {}, {})
    # Another tool may have changed the slices without replacing the blueprint's JAR.
    if not jar or blueprint.instances.keys() - version.slices.keys():
        return blueprint.with_slices(version.instances)
    return blueprint


def _lacks_blueprint(jar: bytes) -> bool:
    """Whether a JAR has no blueprint. A tool that deploys TOML can store the project's plain JAR under its id."""
    with suppress(*ZIP_ERRORS), zipfile.ZipFile(io.BytesIO(jar)) as file:
        return BLUEPRINT not in file.namelist()
    return False


def restore(api: ManagementApi, version: Version) -> Package:
    """Download a recorded version without its suffixes. Raises an AetherInfraError if the nodes cannot run it."""
    found = _remove_builds(load(api, version, [each.artifact for each in version.entries]))
    resolver = Resolver(api)
    slices = {}
    for artifact, entry in found.version.slices.items():
        content = found.jars.get(artifact)
        if not content and entry.sha1 != UNKNOWN:
            raise CommandError(f"the cluster no longer has the recorded JAR of {artifact}")
        given = read_slice(content, artifact) if content else None
        slices[artifact] = resolver.resolve(artifact, given, may_exist=False)
    own = [entry for entry in version.entries if entry.artifact == version.id and entry.sha1 != UNKNOWN]
    if own and own[0].sha1 != checksum(download(api, own[0].stored) or b""):
        raise CommandError(f"the cluster no longer has the recorded JAR of {found.version.id}")
    # Before 0.14.0, the recorded stages ignored events.
    if all(slices.values()) and any(jar and jar.publications for jar in slices.values()):
        start = _plan_start(api, found.blueprint, slices, is_first=False)
        resolver.problems += start.problems
        entries = tuple(
            evolve(each, stage=start.stages.get(each.artifact, 0)) for each in found.version.entries
        )
        found = evolve(found, version=Version(found.version.id, entries))
    resolver.check()
    jars = {**found.jars, **resolver.uploads}
    stored_slices = {name: resolver.as_stored(jar) for name, jar in slices.items()}
    return evolve(found, jars=jars, size=sum(map(len, jars.values())), slices=stored_slices)


def _remove_builds(loaded: Package) -> Package:
    blueprint = original_blueprint(loaded.blueprint)
    jars = {strip_builds(name): original_jar(content) for name, content in loaded.jars.items()}
    entries = [_entry_of(blueprint.id, blueprint)]
    for entry in loaded.version.entries[1:]:
        name = strip_builds(entry.artifact)
        sha1 = checksum(jars[name]) if name != entry.artifact and name in jars else entry.sha1
        entries.append(evolve(entry, artifact=name, sha1=sha1, stored=name))
    return Package(Version(blueprint.id, tuple(entries)), blueprint, jars)


def put_back(api: ManagementApi, old: Package, new: Package) -> None:
    """Upload the old JARs that a new version has overwritten. Raises a CommandError if only the nodes have one."""
    for artifact, entry in old.version.slices.items():
        if artifact in new.jars and entry.sha1 != checksum(new.jars[artifact]):
            if artifact in old.jars:
                repository.upload(api, old.jars[artifact], artifact)
            elif entry.sha1 != UNKNOWN:
                raise CommandError(f"the cluster no longer has the recorded JAR of {artifact}")
    if old.version.id == new.version.id:
        repository.upload(api, old.blueprint.jar, old.version.id)


def set_aside(api: ManagementApi, old: Package, new: Version) -> Version:
    """Copy the JARs that a new version overwrites, so that a rollback finds them."""
    taken = {entry.artifact: entry.sha1 for entry in new.entries}
    entries = []
    for entry in old.version.entries:
        content = old.blueprint.jar if entry.artifact == old.version.id else old.jars.get(entry.artifact)
        is_overwritten = content and taken.get(entry.artifact, checksum(content)) != checksum(content)
        if content and (is_overwritten or entry.artifact == old.version.id):
            entries.append(evolve(entry, sha1=checksum(content), stored=repository.upload(api, content)))
        else:
            entries.append(entry)
    return evolve(old.version, entries=tuple(entries))
