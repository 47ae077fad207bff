"""Whether the nodes can provide the resources of a slice. If they cannot, the slice does not load.

Source: SpiResourceProvider.java, AetherNode.java and DynamicConfigManager.java in
https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha), and the resource factories that its node JAR lists.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Final

from attrs import evolve

from aether_infra.applications.jars import INTERCEPTOR, Slice
from aether_infra.cluster.dialects import Bug, Dialect
from aether_infra.config.problems import show
from aether_infra.errors import Problem
from aether_infra.messages.progress import report

UNAVAILABLE: Final = {
    "HttpClient": "use java.net.http.HttpClient instead of @Http",
    "JooqConnector": "use @Sql",
    "NotificationSender": "call your mail service from the slice",
    "StreamAccess": "use a Publisher or a database",
    "StreamPublisher": "use a Publisher or a database",
    INTERCEPTOR: "retry, cache or limit in the slice's own code",
}
"""The types of resources that upstream's node cannot provide, each with an alternative."""
BLUEPRINT_TABLES: Final = "endpoints."
"""The only tables that a node takes from a blueprint's `resources.toml`."""


def check_resources(
    dialect: Dialect, slices: Sequence[Slice], list_used: Callable[[], Collection[str]] | None
) -> Iterator[Problem]:
    """Yield a problem for each resource that upstream's node lacks, because trying it would stop the old version.

    A team's own image can add resources, but no API lists them. A first deployment therefore only warns, and an update
    may use the types that the old version uses. `list_used` returns those types, and is None in a first deployment.
    """
    unavailable = [each for jar in slices for each in _find_unavailable(dialect, jar).items()]
    in_use = list_used() if list_used and unavailable else ()
    for type_, problem in unavailable:
        if not list_used:
            report(f"warning: unless your image adds it, {problem.path} {problem.message}: {problem.hint}")
        elif type_ not in in_use:
            yield evolve(problem, hint=f"{problem.hint}; if your image adds it, delete the application first")


def _find_unavailable(dialect: Dialect, jar: Slice) -> dict[str, Problem]:
    """The problem with each type of resource that a slice needs, and that upstream's node lacks."""
    if not dialect.has(Bug.LACKS_RESOURCES):
        return {}
    types = sorted({resource.type for resource in jar.resources} & UNAVAILABLE.keys())
    return {
        name: Problem(
            jar.name, f"cannot load, because Aether {dialect.name} has no {name}", UNAVAILABLE[name]
        )
        for name in types
    }


def check_tables(dialect: Dialect, settings: Mapping[str, str], jar: Slice) -> Iterator[Problem]:
    """Yield a problem for each resource of a slice that the nodes' settings do not configure."""
    if not dialect.has(Bug.LACKS_RESOURCES):
        return
    for resource in jar.resources:
        table = resource.table
        if resource.type in UNAVAILABLE or table.startswith(BLUEPRINT_TABLES):
            continue
        if not any(f"{key}.".startswith(f"{table}.") for key in settings):
            message = f"cannot load, because the nodes have no table {show(table)}"
            yield Problem(jar.name, message, "add it to aether.toml, and deploy the cluster first")
        elif resource.type == "PgSqlConnector" and f"{table}.async_url" not in settings:
            message = f"cannot load, because @PgSql needs async_url in the table {show(table)}"
            yield Problem(jar.name, message, "see `aether-infra docs database`")
