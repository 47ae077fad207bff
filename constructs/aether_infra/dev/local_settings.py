"""Select what a local node may take from `aether.toml`, which also names a real cluster's database and secrets.

Only listed keys pass, so a table that this module does not know never reaches the node. The others are not even
validated: they may refer to variables that only a pipeline has.
"""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import tomli_w
from attrs import evolve, field, frozen

from aether_infra.clouds import load_config_text
from aether_infra.cluster.access_lists import ACCESS_LISTS
from aether_infra.cluster.aether_versions import (
    DEFAULT_IMAGE,
    DEFAULT_RELEASE,
    RC4_RELEASE,
    RC4_VERSION,
    Release,
)
from aether_infra.cluster.ports import Ports
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.checks import ENV_REFERENCE
from aether_infra.config.problems import join_path, show, walk
from aether_infra.config.syntax import parse, read_text
from aether_infra.errors import ConfigError, Problem

TABLES: Final = ("app-http", "applications", "messaging", "scheduling", "timeouts")
"""The nodes' tables that decide how an application responds, and name no resource of a cluster."""
TOPIC_KEYS: Final = frozenset({"durability", "partitions", "topic_name"})
"""The table of a topic can have any name. It passes if it has no other key."""
IGNORED_HTTP_KEYS: Final = ("api_keys", "api-keys", "enabled")
IMAGES: Final = {
    DEFAULT_RELEASE.name: DEFAULT_IMAGE,
    RC4_RELEASE.name: f"ghcr.io/pragmaticalabs/aether-node:{RC4_VERSION}",
}
CLOUD_KEYS: Final = tuple(each.name for each in ACCESS_LISTS)


@frozen(kw_only=True)
class LocalSettings:
    """The settings of a local node."""

    tables: Mapping[str, Any] = field(factory=dict)
    """The node's own tables."""
    public_routes: Sequence[str] = ()
    cors_origins: Sequence[str] = ()
    port: int = Ports().application
    """The port of the applications."""
    uses_tokens: bool = False
    """Whether the applications take tokens instead of API keys."""
    ignored: Sequence[str] = ()
    """The file's other tables and keys."""
    has_database: bool = False
    """Whether the file gives a cluster a database."""
    cluster_variables: Collection[str] = ()
    """The names of the variables and secrets that a cluster's applications get."""
    warnings: Sequence[Problem] = ()


def read_settings(path: Path, given: Mapping[str, str], release: Release = DEFAULT_RELEASE) -> LocalSettings:
    """Read a configuration. The `given` variables override those of `[cloud.environment]`.

    Raises:
        ConfigError: a key that a local node uses is invalid. The error lists every problem.
    """
    problems: list[Problem] = []
    hidden: dict[str, str] = {}
    try:
        document, problems = parse(read_text(path))
        tables = _select_tables(document)
        variables = _list_variables(tables) - given.keys()
        ignored = sorted(_list_ignored(document, variables))
        # The first pass checks the references, and the second one the values for which they stand.
        environment = {**_load_selection(document, variables, given, release).cloud.environment, **given}
        hidden = {
            _resolve(each, environment): each
            for each in _list_strings(tables)
            if _list_variables(each) & given.keys()
        }
        config = _load_selection({**document, **_resolve(tables, environment)}, variables, given, release)
    except ConfigError as error:
        found = [_hide_values(_adapt_hint(each), hidden) for each in error.problems]
        raise ConfigError([*problems, *found], str(path)) from None
    if problems:
        raise ConfigError(problems, str(path))
    used = (*TABLES, *(f"cloud.{name}" for name in CLOUD_KEYS))
    return LocalSettings(
        tables={name: table for name, table in config.settings.items() if name in tables},
        public_routes=config.cloud.public_routes,
        cors_origins=config.cloud.cors_origins,
        port=config.app_http.port,
        uses_tokens=config.security_mode == "jwt",
        ignored=ignored,
        has_database="database" in document or "database" in _get_table(document, "cloud", "aws"),
        cluster_variables=_list_cluster_variables(document),
        warnings=[_hide_values(each, hidden) for each in config.warnings if each.path.startswith(used)],
    )


def _get_table(document: Mapping[str, Any], *path: str) -> Mapping[str, Any]:
    for name in path:
        table = document.get(name)
        document = table if isinstance(table, dict) else {}
    return document


def _is_topic(table: object) -> bool:
    return isinstance(table, dict) and "topic_name" in table and table.keys() <= TOPIC_KEYS


def _select_tables(document: Mapping[str, Any]) -> dict[str, Any]:
    tables = {name: table for name, table in document.items() if name in TABLES or _is_topic(table)}
    if http := _get_table(document, "app-http"):
        tables["app-http"] = {name: value for name, value in http.items() if name not in IGNORED_HTTP_KEYS}
    return tables


def _list_strings(value: Any) -> list[str]:
    return [each for _, each in walk({"value": value}, "") if isinstance(each, str)]


def _list_variables(value: Any) -> set[str]:
    """The variables to which a string or a table refers."""
    return {name for each in _list_strings(value) for name in re.findall(ENV_REFERENCE, each)}


def _list_cluster_variables(document: Mapping[str, Any]) -> set[str]:
    """Leave out those to which the nodes' tables refer, such as the password of the database."""
    names = {*_get_table(document, "cloud", "environment"), *_get_table(document, "cloud", "secrets")}
    return names - _list_variables({name: table for name, table in document.items() if name != "cloud"})


def _list_ignored(document: Mapping[str, Any], variables: Collection[str]) -> Iterator[str]:
    yield from (join_path("", name) for name in document if name not in {*_select_tables(document), "cloud"})
    yield from (f"app-http.{name}" for name in _get_table(document, "app-http") if name in IGNORED_HTTP_KEYS)
    for name in _get_table(document, "cloud").keys() - {*CLOUD_KEYS, "environment"}:
        yield join_path("cloud", name)
    for name in _get_table(document, "cloud", "environment").keys() - variables:
        yield join_path("cloud.environment", name)


def _load_selection(
    document: Mapping[str, Any], variables: Collection[str], given: Collection[str], release: Release
) -> AetherConfig:
    """Validate the selected keys with the rules of a whole file."""
    cloud = {name: value for name, value in _get_table(document, "cloud").items() if name in CLOUD_KEYS}
    environment = _get_table(document, "cloud", "environment")
    cloud["environment"] = {name: value for name, value in environment.items() if name in variables}
    cloud["environment"] |= dict.fromkeys(_list_variables(_select_tables(document)) & {*given}, "given")
    # The rules need a cloud, and this one has no required keys. They also compare `app-http.port` with the other ports.
    cloud |= {"image": IMAGES[release.name], "kubernetes": {}}
    cluster = {"ports": _get_table(document, "cluster", "ports")}
    return load_config_text(tomli_w.dumps(_select_tables(document) | {"cloud": cloud, "cluster": cluster}))


def _adapt_hint(problem: Problem) -> Problem:
    if "[cloud.secrets]" not in problem.hint:
        return problem
    return evolve(problem, hint="dev reads no secrets: pass the variable with --env or --env-file")


def _hide_values(problem: Problem, templates: Mapping[str, str]) -> Problem:
    """Quote the file's own string instead of one that contains a given variable, which may be a secret."""
    for value, template in templates.items():
        message = problem.message.replace(show(value), show(template))
        problem = evolve(
            problem, message=message, hint="" if value and value in problem.hint else problem.hint
        )
    return problem


def _resolve(value: Any, variables: Mapping[str, str]) -> Any:
    """Replace each `${env:NAME}`, as a supervisor does."""
    if isinstance(value, dict):
        return {name: _resolve(item, variables) for name, item in value.items()}
    if isinstance(value, list):
        return [_resolve(item, variables) for item in value]
    if isinstance(value, str):
        return re.sub(ENV_REFERENCE, lambda found: variables[found[1]], value)
    return value
