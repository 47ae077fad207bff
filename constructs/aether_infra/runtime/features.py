"""Finds the resources of a slice that would lose data, or that Aether would ignore or reject.

Source, in https://github.com/pragmaticalabs/pragmatica at v1.0.0-rc4: ManifestGenerator.java, NodeDeploymentState.java,
PubSubValidator.java and SliceStore.java.
"""

import re
import tomllib
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from aether_infra.errors import Problem

ACCEPTANCE: Final = ("applications", "accept_data_loss")
"""The table and the key in the nodes' settings with which a user accepts the loss of `VOLATILE` data."""
REACTIVE_TYPES: Final = {"scheduled": "Scheduled", "stream": "StreamSubscriber", "subscription": "Subscriber"}
"""The type of the resource that calls a method, by its category in a slice's descriptor."""
DATASOURCE_TYPES: Final = frozenset({"PgSqlConnector", "SqlConnector"})
TOPIC_TYPES: Final = frozenset({"Publisher", "Subscriber"})
VOLATILE: Final = {
    "ContentStore": "the content store",
    "DurableEntity": "the entities",
    "StreamAccess": "the stream",
    "StreamPublisher": "the stream",
    "StreamSubscriber": "the stream",
}
"""The types of resources whose data lives only as long as a quorum of Aether's processes. So does a durable topic's."""
LOSS: Final = (
    "whose data is lost when all core nodes restart. "
    "Confirmed records survive a killed node and a rolling update"
)
TOPIC_TABLE: Final = re.compile(r"[a-z][a-z0-9]*(?:-[a-z0-9]+)*|.*:.*")
"""Aether checks the name of a topic's table as if it were the topic's name, or its address."""
type Resources = Collection[tuple[str, str]]


def check_features(
    name: str, resources: Resources, defaults: bytes, node_settings: Mapping[str, str]
) -> Iterator[Problem]:
    """Yield the problems with the resources of a slice.

    Args:
        name: the slice, for the messages.
        resources: the type and the table of each resource.
        defaults: the slice's `resources.toml`.
        node_settings: the nodes' settings by dotted key, which override the defaults.
    """
    try:
        settings = _merge(defaults, node_settings)
    except ValueError as error:
        yield Problem(name, f"has an invalid resources.toml, which Aether would ignore: {error}")
        return
    for type_, table in resources:
        yield from _check_table(name, type_, table, settings)
        if type_ in DATASOURCE_TYPES:
            yield from _check_datasource(name, type_, table, node_settings)
    volatile = _describe_volatile(resources, settings)
    if volatile and node_settings.get(".".join(ACCEPTANCE), "").lower() != "true":
        hint = "use a database, or set {1} = true in [{0}] of aether.toml and deploy the cluster first"
        yield Problem(name, f"uses {volatile}, {LOSS}", hint.format(*ACCEPTANCE))


def check_beside_workers(
    name: str, resources: Resources, defaults: bytes, node_settings: Mapping[str, str]
) -> Iterator[Problem]:
    """Yield a problem if workers would refuse a slice (`Jars.java`). The arguments are those of `check_features`."""
    with suppress(ValueError):  # `check_features` reports an invalid file.
        if volatile := _describe_volatile(resources, _merge(defaults, node_settings)):
            hint = "use a database, or remove the workers: see `aether-infra docs scale`"
            yield Problem(name, f"uses {volatile}, whose data workers do not share", hint)


def _merge(defaults: bytes, node_settings: Mapping[str, str]) -> dict[str, str]:
    return dict(_flatten(tomllib.loads(defaults.decode()))) | dict(node_settings)


def _describe_volatile(resources: Resources, settings: Mapping[str, str]) -> str:
    volatile = set()
    for type_, table in resources:
        if type_ in VOLATILE:
            volatile.add(f"{VOLATILE[type_]} [{table}]")
        elif type_ in TOPIC_TYPES and settings.get(f"{table}.durability", "").lower() == "durable":
            volatile.add(f"the durable topic [{table}]")
    return " and ".join(sorted(volatile))


def _check_table(name: str, type_: str, table: str, settings: Mapping[str, str]) -> Iterator[Problem]:
    if type_ in TOPIC_TYPES and not TOPIC_TABLE.fullmatch(table):
        better = re.sub(r"[^a-z0-9]+", "-", table.lower())
        message = f"has the topic [{table}], but Aether allows only lower-case words and hyphens in that name"
        yield Problem(name, message, f"rename the table to [{better}], in the code and in the settings")
    if type_ == "Scheduled" and not (settings.get(f"{table}.interval") or settings.get(f"{table}.cron")):
        message = (
            f"has a scheduled task that would never run, because [{table}] has neither interval nor cron"
        )
        yield Problem(name, message, "add one to resources.toml or aether.toml")


def _check_datasource(
    name: str, type_: str, table: str, node_settings: Mapping[str, str]
) -> Iterator[Problem]:
    """The nodes take no key of a datasource from `resources.toml`."""
    if not any(f"{table}.{key}" in node_settings for key in ("async_url", "host", "jdbc_url")):
        message = f"cannot load, because the nodes have no datasource [{table}]"
        yield Problem(name, message, "add it to aether.toml, and deploy the cluster first")
    elif type_ == "PgSqlConnector" and f"{table}.async_url" not in node_settings:
        message = f"cannot load, because @PgSql needs async_url in [{table}]"
        yield Problem(name, message, "see `aether-infra docs database`")


def _flatten(table: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, str]]:
    for key, value in table.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{key}.")
        else:
            yield prefix + key, str(value)
