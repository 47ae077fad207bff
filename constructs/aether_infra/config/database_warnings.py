"""Warnings about the datasources in the nodes' settings. `database_checks.py` has the errors.

Sources, in https://github.com/pragmaticalabs/pragmatica at 1.0.0-alpha: AsyncSqlConnectorFactory.java and
JdbcSqlConnectorFactory.java. The node's JAR has no JDBC driver.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from aether_infra.cluster.aether_versions import OFFICIAL_IMAGE
from aether_infra.config.cluster_facts import ClusterFacts
from aether_infra.config.datasources import HINT, LOOPBACK, URL_KEYS, Datasource, list_datasources
from aether_infra.config.problems import join_words
from aether_infra.errors import Problem

IGNORED_BY_ASYNC: Final = ("idle_timeout", "io_threads", "leak_detection_timeout", "min_connections")
"""Keys of `pool_config`, as are the next two."""
IGNORED_WITHOUT_REPAIRS: Final = (
    "connection_timeout",
    "idle_timeout",
    "leak_detection_timeout",
    "max_lifetime",
    "min_connections",
)
IGNORED_BY_JDBC: Final = ("io_threads", "leak_detection_timeout", "validation_query")
REPLACED_BY_JDBC_URL: Final = ("database", "host", "port", "r2dbc_url")
DEFAULT_POOL_SIZE: Final = 20
"""Aether's `PoolConfig.DEFAULT`."""
POSTGRES_CONNECTIONS: Final = 97
"""The default of `max_connections`, without those that are reserved for superusers. Source:
https://www.postgresql.org/docs/17/runtime-config-connection.html"""


def find_database_warnings(facts: ClusterFacts) -> Iterator[Problem]:
    """Yield the warnings about each datasource."""
    cluster = facts.cluster
    for source in list_datasources(cluster):
        if not (cluster.command or facts.may_have_sidecars):  # Both can run a proxy.
            yield from _check_hosts(source)
        if not source.table.keys() & {"host", *URL_KEYS}:
            continue
        if cluster.has_workers:
            known = facts.database_connections if source.path == "database" else None
            # ECS starts all new workers before it stops the old ones.
            surge = cluster.max_nodes - cluster.core_nodes if facts.compute == "fargate" else 0
            yield from _check_connections(source, cluster.max_nodes, surge, known)
        if "async_url" in source.table:
            ignored = IGNORED_BY_ASYNC if cluster.repairs else IGNORED_WITHOUT_REPAIRS
            yield from _find_ignored(source, (), ignored, "the driver of async_url")
        else:
            yield from _check_jdbc(source, facts.image)


def _check_hosts(source: Datasource) -> Iterator[Problem]:
    for name in ("host", *URL_KEYS):
        if LOOPBACK.fullmatch(source.read(name)):
            hint = "use the database's address, unless a proxy runs beside each node"
            yield Problem(f"{source.path}.{name}", "points to localhost, which is the node itself", hint)


def _check_connections(
    source: Datasource, max_nodes: int, surge: int, limit: int | None
) -> Iterator[Problem]:
    """`surge` is the number of additional workers during an update."""
    pool = source.table.get("pool_config")
    size = pool.get("max_connections", DEFAULT_POOL_SIZE) if isinstance(pool, Mapping) else DEFAULT_POOL_SIZE
    if isinstance(size, int) and (peak := size * (max_nodes + surge)) > (limit or POSTGRES_CONNECTIONS):
        during_update = f", and {surge} more during an update" if surge else ""
        message = (
            f"is {size} on each of up to {max_nodes} nodes{during_update}, which makes {peak} connections, "
        )
        if limit:
            message += f"but the database accepts about {limit}"
            hint = "lower it or max_nodes, or choose a larger instance_class"
        else:
            message += f"but PostgreSQL accepts {POSTGRES_CONNECTIONS} by default"
            hint = "lower it or max_nodes, unless your database accepts that many"
        yield Problem(f"{source.path}.pool_config.max_connections", message, hint)


def _check_jdbc(source: Datasource, image: str) -> Iterator[Problem]:
    if OFFICIAL_IMAGE.search(image):
        message = "has no async_url, so it needs a JDBC driver, which Aether's image lacks"
        yield Problem(source.path, message, f"use async_url, or build the patched image: {HINT}")
    replaced = REPLACED_BY_JDBC_URL if "jdbc_url" in source.table else ()
    yield from _find_ignored(source, replaced, IGNORED_BY_JDBC, "the JDBC driver")


def _find_ignored(
    source: Datasource, keys: tuple[str, ...], pool_keys: tuple[str, ...], driver: str
) -> Iterator[Problem]:
    found = [name for name in keys if name in source.table]
    if isinstance(pool := source.table.get("pool_config"), Mapping):
        found += [f"pool_config.{name}" for name in pool_keys if name in pool]
    if found:
        yield Problem(source.path, f"sets {join_words(found, 'and')}, which {driver} ignores", HINT)
