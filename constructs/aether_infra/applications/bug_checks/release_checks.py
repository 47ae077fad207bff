"""Check a release for what Aether would silently get wrong. Each check is a pure function in a module of its own.

A defect rejects a release only if the result is certainly wrong, and the running version does not have that defect.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from aether_infra.applications.bug_checks.class_checks import find_class_defects
from aether_infra.applications.bug_checks.defects import Defect, excuse_known
from aether_infra.applications.bug_checks.deployed_files import DeployedFiles
from aether_infra.applications.bug_checks.endpoint_tables import check_endpoint_tables
from aether_infra.applications.bug_checks.migration_checks import (
    find_migration_defects,
    find_new_script_defects,
    infer_history,
)
from aether_infra.applications.bug_checks.own_classes import find_missing_classes
from aether_infra.applications.bug_checks.route_conflicts import find_route_conflicts
from aether_infra.applications.bug_checks.route_parameters import (
    find_discarded_parameters,
    find_misplaced_parameters,
)
from aether_infra.applications.bug_checks.shared_state import check_shared_state
from aether_infra.applications.declared_routes import DeclaredRoute
from aether_infra.applications.desired import Record, Version
from aether_infra.applications.jars import RUNTIME_GROUP, Blueprint, Slice, base_of, list_declared_routes
from aether_infra.applications.migration_scripts import Script, list_scripts
from aether_infra.applications.repository import download
from aether_infra.cluster.dialects import Bug
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import Problem
from aether_infra.messages.progress import report
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi

ALLOW_DEFECTS: Final = "--allow-defects"
type Jars = Mapping[str, Slice | None]
"""The slices of a version, by artifact. None stands for a JAR that is unknown."""


def check_release(
    api: ManagementApi, deployed: DeployedFiles, blueprint: Blueprint, jars: Jars, *, allows_defects: bool
) -> Iterator[Problem]:
    """Print the warnings, and yield the reasons for a rejection."""
    for defect in _find_defects(api, deployed, blueprint, jars):
        problem = defect.problem
        if defect.is_blocking and not allows_defects:
            yield Problem(
                problem.path, problem.message, f"{problem.hint}; or accept that with {ALLOW_DEFECTS}"
            )
        else:
            report(f"warning: {problem}")


def warn_before_restore(
    api: ManagementApi,
    record: Record,
    blueprint: Blueprint,
    slices: Collection[Slice],
    cluster: DeployedCluster | None,
) -> None:
    """Warn of tables that workers lack, and of routes and scripts that may go wrong. No defect blocks a restore."""
    _warn_of_endpoint_tables(api, cluster, blueprint)
    _warn_of_shared_state(api, cluster, slices)
    _warn_of_parameters(api, slices)
    for defect in _check_migrations(api, DeployedFiles(api, record), blueprint):
        report(f"warning: {defect.problem}")


def warn_before_rollback(
    api: ManagementApi, record: Record, name: str, cluster: DeployedCluster | None
) -> None:
    """Warn like `warn_before_restore`. A rollback runs no script, but the nodes do after a restart of all nodes."""
    if name not in record.previous:
        return
    deployed = DeployedFiles(api, record)
    blueprint = deployed.read_blueprint(record.previous[name])
    slices = [*filter(None, deployed.read_version(record.previous[name]).values())]
    _warn_of_shared_state(api, cluster, slices)
    _warn_of_parameters(api, slices)
    if not blueprint:
        return
    _warn_of_endpoint_tables(api, cluster, blueprint)
    if defects := list(_check_migrations(api, deployed, blueprint)):
        heading = (
            "warning: a rollback runs no migration, but the nodes try these after they have all restarted:"
        )
        report("\n".join([heading, *(f"  {each.problem}" for each in defects)]))


def _warn_of_endpoint_tables(
    api: ManagementApi, cluster: DeployedCluster | None, blueprint: Blueprint
) -> None:
    for problem in check_endpoint_tables(api, cluster, blueprint):
        report(f"warning: {problem}")


def _warn_of_shared_state(
    api: ManagementApi, cluster: DeployedCluster | None, slices: Iterable[Slice]
) -> None:
    for problem in check_shared_state(api, cluster, slices):
        report(f"warning: {problem}")


def _warn_of_parameters(api: ManagementApi, slices: Iterable[Slice]) -> None:
    for jar in slices:
        for defect in _check_parameters(api, jar):
            report(f"warning: {defect.problem}")


def _find_defects(
    api: ManagementApi, deployed: DeployedFiles, blueprint: Blueprint, jars: Jars
) -> Iterator[Defect]:
    # The blueprints come first, so that large slices cannot use up the time for downloads.
    yield from _check_migrations(api, deployed, blueprint)
    yield from _check_omitted_migrations(deployed, blueprint)
    name = base_of(blueprint.id)
    others = {}
    if api.dialect.has(Bug.SHARES_ROUTES) and list_declared_routes(jars):
        others = _read_other_routes(deployed, name)

    def check(slices: Jars) -> Iterator[Defect]:
        for jar in filter(None, slices.values()):
            yield from _check_classes(api, jar, slices)
            yield from _check_parameters(api, jar)
        yield from find_route_conflicts(list_declared_routes(slices), others)

    yield from excuse_known(check(jars), lambda: check(_read_slices(deployed, name)))


def _check_parameters(api: ManagementApi, jar: Slice) -> Iterator[Defect]:
    if api.dialect.has(Bug.BINDS_BY_POSITION):
        yield from find_misplaced_parameters(jar)
    if api.dialect.has(Bug.DISCARDS_PARAMETERS):
        yield from find_discarded_parameters(jar)


def _check_classes(api: ManagementApi, jar: Slice, jars: Jars) -> Iterator[Defect]:
    # A slice with an unresolved dependency has an error of its own, and moving a class would not help it.
    if api.dialect.has(Bug.OMITS_CLASSES) and not jar.unresolved and (missing := find_missing_classes(jar)):
        yield from find_class_defects(jar, missing, _read_providers(api, jar, jars))


def _check_migrations(api: ManagementApi, deployed: DeployedFiles, blueprint: Blueprint) -> Iterator[Defect]:
    scripts = list_scripts(blueprint)
    if not (scripts and api.dialect.has(Bug.MISRECORDS_MIGRATIONS)):
        return
    name = base_of(blueprint.id)
    record = deployed.record
    running = _read_scripts(deployed, record.current.get(name))
    previous = _read_scripts(deployed, record.previous.get(name))
    others = [_read_scripts(deployed, each) for key, each in record.current.items() if key != name]
    for version in record.current.values():
        if error := deployed.failures.get(version.id):
            message = f"its migrations cannot be compared with the new ones: {error}"
            yield Defect(Problem(version.id, message, "try again"), is_blocking=True)
    history = infer_history(running, previous, others)
    defects = find_migration_defects(scripts, history)
    yield from excuse_known(defects, lambda: find_migration_defects(running, history))
    yield from find_new_script_defects(scripts, [*running, *previous])


def _check_omitted_migrations(deployed: DeployedFiles, blueprint: Blueprint) -> Iterator[Defect]:
    """Warn if a TOML blueprint replaces a version with migrations. `read_files` sees only a JAR beside the file."""
    version = deployed.record.current.get(base_of(blueprint.id))
    if (
        version
        and blueprint.is_toml
        and (running := deployed.read_blueprint(version))
        and running.datasources
    ):
        message = f"runs no migrations, although {running.id} has some"
        yield Defect(Problem(blueprint.name, message, "to run new ones, pass the blueprint JAR instead"))


def _read_scripts(deployed: DeployedFiles, version: Version | None) -> list[Script]:
    if not version:
        return []
    blueprint = deployed.read_blueprint(version)
    if not blueprint:
        report(
            f"note: cannot compare the migrations with those of {strip_builds(version.id)}: its JAR cannot be read"
        )
    return list_scripts(blueprint) if blueprint else []


def _read_slices(deployed: DeployedFiles, name: str) -> Jars:
    jars = deployed.read_slices(name)
    for artifact in (artifact for artifact, jar in jars.items() if not jar):
        report(f"note: cannot compare the release with {artifact}: its JAR cannot be read")
    return jars


def _read_other_routes(deployed: DeployedFiles, name: str) -> dict[str, list[DeclaredRoute]]:
    return {
        key: list_declared_routes(_read_slices(deployed, key))
        for key in deployed.record.current
        if key != name
    }


def _read_providers(api: ManagementApi, jar: Slice, jars: Jars) -> dict[str, bytes | None]:
    """The other JARs in which a node looks for a slice's classes (DependencyResolver.java); None if it is unknown."""
    libraries = [name for name in (*jar.libraries, *jar.infrastructure) if not name.startswith(RUNTIME_GROUP)]
    providers = {name: download(api, name) for name in libraries}
    for name in jar.dependencies:
        called = jars.get(name)
        providers[name] = called.content if called else None
    return providers
