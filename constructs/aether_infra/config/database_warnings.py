"""Warnings about the datasources in the nodes' settings: `[database]`, and each `[database.NAME]`.

Sources, in https://github.com/pragmaticalabs/pragmatica at 1.0.0-alpha: DatabaseConnectorConfig.java,
AsyncSqlConnectorFactory.java and JdbcSqlConnectorFactory.java. The node's JAR has no JDBC or R2DBC driver.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.releases import OFFICIAL_IMAGE
from aether_infra.config.cluster_facts import ClusterFacts
from aether_infra.config.problems import join_path, join_words
from aether_infra.errors import Problem

HINT: Final = "see `aether-infra docs database`"
ASKS_FOR_TLS: Final = re.compile(r"[?&](sslmode=(?!disable)|ssl(=true|&|$))", re.IGNORECASE)
URL_KEYS: Final = ("async_url", "jdbc_url", "r2dbc_url")
LOOPBACK: Final = re.compile(
    r"(?:[\w:]+://(?:[^/@]*@)?)?(?:localhost|127(?:\.\d+){3}|\[::1]|::1$)(?:[:/?;].*)?", re.IGNORECASE
)
"""Matches a host or a URL that names the node itself."""
IGNORED_BY_ASYNC: Final = (
    "pool_config.connection_timeout",
    "pool_config.idle_timeout",
    "pool_config.leak_detection_timeout",
    "pool_config.max_lifetime",
    "pool_config.min_connections",
    "properties",
)
IGNORED_BY_JDBC: Final = (
    "pool_config.io_threads",
    "pool_config.leak_detection_timeout",
    "pool_config.validation_query",
    "properties",
)
REPLACED_BY_JDBC_URL: Final = ("database", "host", "port", "r2dbc_url")
DEFAULT_POOL_SIZE: Final = 20
"""Aether's `PoolConfig.DEFAULT`."""
POSTGRES_CONNECTIONS: Final = 97
"""The default of `max_connections`, without those that are reserved for superusers. Source:
https://www.postgresql.org/docs/17/runtime-config-connection.html"""


def find_database_warnings(facts: ClusterFacts) -> Iterator[Problem]:
    """Yield the warnings about each datasource. Only the drivers of 1.0.0-alpha are known."""
    for path, table in _list_datasources(facts.cluster.settings.get("database")):
        yield from _check_parameters(path, str(table.get("async_url", "")))
        if not (facts.cluster.command or facts.may_have_sidecars):  # Both can run a proxy, such as PgBouncer.
            yield from _check_hosts(path, table)
        if facts.cluster.release.dialect != ALPHA:
            continue
        if facts.cluster.has_workers:
            yield from _check_connections(path, table, facts.cluster.max_nodes)
        if "async_url" in table:
            yield from _check_async(path, table)
        elif table.keys() & {"host", *URL_KEYS}:
            yield from _check_jdbc(path, table, facts.image)


def _list_datasources(default: object) -> Iterator[tuple[str, Mapping[str, Any]]]:
    if not isinstance(default, Mapping):
        return
    yield "database", default
    for name, table in default.items():
        if isinstance(table, Mapping) and name not in {"pool_config", "properties"}:
            yield join_path("database", name), table


def _check_hosts(path: str, table: Mapping[str, Any]) -> Iterator[Problem]:
    for name in ("host", *URL_KEYS):
        if LOOPBACK.fullmatch(str(table.get(name, ""))):
            hint = "use the database's address, unless a proxy runs beside each node"
            yield Problem(f"{path}.{name}", "points to localhost, which is the node itself", hint)


def _check_connections(path: str, table: Mapping[str, Any], max_nodes: int) -> Iterator[Problem]:
    pool = table.get("pool_config")
    size = pool.get("max_connections", DEFAULT_POOL_SIZE) if isinstance(pool, Mapping) else DEFAULT_POOL_SIZE
    is_datasource = table.keys() & {"host", *URL_KEYS}
    if is_datasource and isinstance(size, int) and size * max_nodes > POSTGRES_CONNECTIONS:
        message = (
            f"is {size} on each of up to {max_nodes} nodes, which makes {size * max_nodes} connections, "
            f"but PostgreSQL accepts {POSTGRES_CONNECTIONS} by default"
        )
        hint = "lower it or max_nodes, unless your database accepts that many"
        yield Problem(f"{path}.pool_config.max_connections", message, hint)


def _check_parameters(path: str, url: str) -> Iterator[Problem]:
    if ASKS_FOR_TLS.search(url):
        message = "asks for TLS, but the driver of Aether 1.0.0-alpha ignores that and connects in plain text"
        yield Problem(f"{path}.async_url", message, HINT)
    elif url.partition("?")[2] not in {"", "sslmode=disable"}:
        yield Problem(
            f"{path}.async_url", "has parameters, which the driver of Aether 1.0.0-alpha ignores", HINT
        )


def _check_async(path: str, table: Mapping[str, Any]) -> Iterator[Problem]:
    for name in sorted(table.keys() & {"jdbc_url", "r2dbc_url"}):
        message = "selects no driver beside async_url, whose driver connects in plain text"
        yield Problem(f"{path}.{name}", message, "keep only one URL")
    for name in ("database", "host", "port"):
        if name in table and _contradicts(table[name], str(table["async_url"])):
            yield Problem(f"{path}.{name}", "overrides a different value in async_url", "remove it")
    yield from _find_ignored(path, table, IGNORED_BY_ASYNC, "the driver of async_url")


def _contradicts(value: object, url: str) -> bool:
    """Whether a host, port or database is certainly not that of a URL. A reference to a number is a float."""
    if "${" in f"{value}{url}" or isinstance(value, float):
        return False
    parts = re.split(r"[/:@?]", url)
    if not re.search(r":\d+/", url):
        parts.append("5432")
    return str(value) not in parts


def _check_jdbc(path: str, table: Mapping[str, Any], image: str) -> Iterator[Problem]:
    if OFFICIAL_IMAGE.search(image):
        message = "has no async_url, so it needs a JDBC driver, which Aether's image lacks"
        yield Problem(path, message, f"build the patched image: {HINT}")
    if "r2dbc_url" in table and "jdbc_url" not in table:
        message = "needs an R2DBC driver, which neither Aether's image nor the patched one has"
        yield Problem(f"{path}.r2dbc_url", message, "use jdbc_url")
    replaced = REPLACED_BY_JDBC_URL if "jdbc_url" in table else ()
    yield from _find_ignored(path, table, (*replaced, *IGNORED_BY_JDBC), "the JDBC driver")


def _find_ignored(
    path: str, table: Mapping[str, Any], ignored: tuple[str, ...], driver: str
) -> Iterator[Problem]:
    pool = table.get("pool_config")
    keys = set(table)
    if isinstance(pool, Mapping):
        keys |= {f"pool_config.{name}" for name in pool}
    if found := [name for name in ignored if name in keys]:
        yield Problem(path, f"sets {join_words(found, 'and')}, which {driver} ignores", HINT)
