"""The summary of what a user configured, which each stack records and the change review compares.

A summary maps subjects, such as `heap` or `cloud.aws.nat`, to strings. A value that may be a credential is replaced by
a digest, which shows only whether it has changed. Summaries are in users' states, so subjects must keep their names.
"""

import json
import re
import tomllib
from collections.abc import Collection, Iterator, Mapping
from hashlib import sha256
from typing import Any, Final

from attrs import frozen

from aether_infra.bundle.selection import digest_node_bundle, node_environment
from aether_infra.cluster.cluster import HEAP_PLACEHOLDER, AetherCluster, read_access_lists
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.node_settings import RESERVED_VARIABLES
from aether_infra.cluster.request_limit import LIMIT_VARIABLE, TIMEOUT_VARIABLE
from aether_infra.cluster.tokens import contains_token
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.disclosure import may_show
from aether_infra.config.java_options import split_options
from aether_infra.config.keys import Table, keys_of, objects_of
from aether_infra.config.problems import join_path
from aether_infra.config.section import CloudSection

type Summary = Mapping[str, str]

SUMMARY_OUTPUT: Final = "aether_summary"
"""The Terraform output with the summary. In a team's own stack, the cluster's name is appended."""
HIDDEN: Final = "(hidden) "
"""Precedes a digest."""
DIGEST_LENGTH: Final = 16

IMAGE: Final = "image"
RELEASE: Final = "release of Aether"
"""Its value is the release's name. The subject is absent for 1.0.0-alpha, and for the previews of 0.15.0."""
HEAP: Final = "heap"
SCRIPTS: Final = "scripts"
"""Its value stands for the bundle."""
WORKER_SCRIPTS: Final = "scripts of standalone workers"
"""The same, but only a cluster with workers has this subject."""
REPAIRS: Final = "repairs"
"""Its value is `HAS_REPAIRS`. The subject is absent if the nodes run without the repairs."""
HAS_REPAIRS: Final = "yes"
UNKNOWN_ENTRIES: Final = " from a reference"
"""Follows `public_routes` or `cors_origins`, for the entries that are unknown until apply."""
ENTRY_SEPARATOR: Final = ", "
# Each of these is followed by a name.
JVM_OPTION: Final = "JVM option "
SETTING: Final = "setting "
VARIABLE: Final = "environment "
SECRET: Final = "secret "  # noqa: S105 - a word
TAG: Final = "tag "

OPTION: Final = re.compile(r"(?s)(?P<name>-XX:[+-]?\w+|-X(?:ss|ms|mn)|-[^=:]*)[=:]?(?P<value>.*)")
LITERAL: Final = re.compile(r"true|false|0|-?[1-9]\d{0,18}")
"""Matches a boolean or an integer, as both TOML and JSON write it."""
NODE_KEYS: Final = re.compile(
    r"cloud\.(?:image|java_opts|environment|public_routes|cors_origins|(?:\w+\.)?secrets)"
)
"""The keys that have subjects of their own."""
UNRECORDED_KEYS: Final = re.compile(r"cloud\.(?:provider|state\..*|aws\.database\.restore_from)")
"""The keys that select a stack or its state, or request one action, and say nothing about what is in the stack."""
ITEMIZED_KEY: Final = "cloud.aws.grants"
"""The list whose tables each have subjects of their own, so that the review shows what a role gains."""


@frozen
class Fact:
    """One value of a summary."""

    value: Any
    is_shown: bool

    def __str__(self) -> str:
        """The value as it is recorded."""
        if not self.is_shown:
            return hide(self.value)
        if _needs_no_quotes(self.value):
            return f"{self.value}"
        return json.dumps(self.value, ensure_ascii=False, default=str)


type Facts = dict[str, Fact]


def hide(value: Any) -> str:
    """Replace a value with its digest."""
    text = value if isinstance(value, str) else json.dumps(value, separators=(",", ":"), default=str)
    return HIDDEN + sha256(text.encode(errors="replace")).hexdigest()[:DIGEST_LENGTH]


def _needs_no_quotes(value: Any) -> bool:
    """Whether a value is a string that cannot be mistaken for another type."""
    return isinstance(value, str) and bool(value) and not LITERAL.fullmatch(value)


def summarize_nodes(
    cluster: AetherCluster, image: str, secrets: Mapping[str, str], config: AetherConfig | None = None
) -> Facts:
    """What the nodes run with, on any compute type. `config` is the file that the cluster comes from, if any."""
    environment = node_environment(cluster, peers="")
    scripts = [SCRIPTS, WORKER_SCRIPTS] if cluster.has_workers else [SCRIPTS]
    return {
        IMAGE: Fact(image, is_shown=True),
        **({} if cluster.release.dialect == ALPHA else {RELEASE: Fact(cluster.release.name, is_shown=True)}),
        **dict.fromkeys(scripts, Fact(digest_node_bundle(cluster), is_shown=False)),
        **({REPAIRS: Fact(HAS_REPAIRS, is_shown=True)} if cluster.has_repairs else {}),
        **summarize_java_options(environment["JAVA_OPTS"], _find_resolved_options(config) if config else ()),
        **summarize_settings(environment["NODE_SETTINGS"]),
        **summarize_variables(environment),
        **_summarize_access_lists(cluster, config),
        # These are references to secrets. Reports show only their names.
        **{
            SECRET + name: Fact(each, is_shown=not contains_token(str(each)))
            for name, each in secrets.items()
        },
    }


def _summarize_access_lists(cluster: AetherCluster, config: AetherConfig | None) -> Facts:
    """The public routes and the origins. Each entry that comes from an environment variable is hidden by itself."""
    facts: Facts = {}
    for rules, entries in read_access_lists(cluster).items():
        written = config.raw_value(f"cloud.{rules.name}", resolved=False) if config else entries
        shown = rules.list_known(
            [each for each in entries if not isinstance(written, str) and each in written]
        )
        if known := [each if each in shown else hide(each) for each in rules.list_known(entries)]:
            facts[rules.name] = Fact(ENTRY_SEPARATOR.join(known), is_shown=True)
        if unknown := list(filter(contains_token, entries)):
            facts[rules.name + UNKNOWN_ENTRIES] = Fact(",".join(unknown), is_shown=False)
    return facts


def summarize_variables(variables: Mapping[str, str]) -> Facts:
    """The environment variables that a user can set. Except for those of the request limit, they can hold anything."""
    names = variables.keys() - RESERVED_VARIABLES
    shown = {LIMIT_VARIABLE, TIMEOUT_VARIABLE}
    return {VARIABLE + name: Fact(variables[name], is_shown=name in shown) for name in sorted(names)}


def summarize_settings(text: str) -> Facts:
    """The values in the nodes' own `aether.toml`."""
    return {
        SETTING + _join(path): Fact(value, may_show(["settings", *path], value))
        for path, value in _list_values(tomllib.loads(text))
    }


def summarize_java_options(text: str, private: Collection[str] = ()) -> Facts:
    """The heap and the other JVM options. The values of those in `private` are hidden."""
    facts: Facts = {}
    values: dict[str, list[str]] = {}
    hidden: set[str] = set()
    name = ""
    for word in _split(text):
        if word.startswith("-Xmx"):
            size = "75% of the VM's memory" if HEAP_PLACEHOLDER in word else word.removeprefix("-Xmx")
            facts[HEAP] = Fact(size, is_shown=True)
            continue
        name, value = _parse_option(word, name)
        values.setdefault(name, []).append(value)
        if word in private:
            hidden.add(name)
    for name, words in values.items():
        value = " ".join(filter(None, words))
        is_shown = name not in hidden and may_show(["java_options", name.removeprefix("-D")], value)
        facts[JVM_OPTION + name] = Fact(json.loads(value) if LITERAL.fullmatch(value) else value, is_shown)
    return facts


def _parse_option(word: str, previous_name: str) -> tuple[str, str]:
    """The name and the value of an option. A word that is not an option is a value of the previous one."""
    option = OPTION.fullmatch(word)
    if contains_token(option["name"] if option else word):
        return "from a reference", word
    return (option["name"], option["value"]) if option else (previous_name, word)


def _split(options: str) -> list[str]:
    try:
        return split_options(options)
    except ValueError:  # An `AetherCluster` accepts an unterminated quote.
        return options.split()


def _find_resolved_options(config: AetherConfig) -> set[str]:
    """The JVM options that contain the value of an environment variable."""
    written = config.raw_value("cloud.java_opts", resolved=False) or ""
    return set(_split(config.cloud.java_opts)) - set(_split(written))


def summarize_arguments(cluster: AetherCluster) -> Facts:
    """The arguments of a team's cluster that no resource has as an argument of its own on every compute type."""
    numbers = {
        "min_nodes": cluster.min_nodes,
        "max_nodes": cluster.max_nodes,
        "ports.management": cluster.ports.management,
        "ports.cluster": cluster.ports.cluster,
        "health.interval_seconds": cluster.health.interval_seconds,
        "health.start_seconds": cluster.health.start_seconds,
    }
    facts = {name: Fact(value, is_shown=True) for name, value in numbers.items()}
    if cluster.has_workers:
        facts["worker_mode"] = Fact("standalone", is_shown=True)
    if cluster.command:
        facts["command"] = Fact(list(cluster.command), is_shown=False)
    return facts


def summarize_keys(config: AetherConfig, section: CloudSection, *, runs_nodes: bool) -> Facts:
    """The keys that a file sets for one cloud. Those outside `[cloud]` belong to the stack that runs the nodes."""
    tables = objects_of(config, "") if runs_nodes else objects_of(config.cloud, "cloud")
    facts: Facts = {}
    for place, table in [*tables, *objects_of(section, f"cloud.{section.cloud}")]:
        if table.is_optional and config.has_key(place):
            facts[place] = Fact("enabled", is_shown=True)
        for key, value in _list_keys(config, place, table):
            written = config.raw_value(key, resolved=False)
            if key == ITEMIZED_KEY:
                for index, (item, as_written) in enumerate(zip(value, written, strict=True)):
                    facts |= _summarize_key(join_path(key, index), item, as_written)
            else:
                facts |= _summarize_key(key, value, written)
    return facts


def _list_keys(config: AetherConfig, place: str, table: Table) -> Iterator[tuple[str, Any]]:
    """Yield the path and value of each key of a table that differs from its default."""
    for key in keys_of(type(table)).values():
        path = join_path(place, key.name)
        value = config.raw_value(path)
        if key.table or value in (None, key.toml_default):
            continue
        if not NODE_KEYS.fullmatch(path) and not UNRECORDED_KEYS.fullmatch(path):
            yield path, value


def _summarize_key(key: str, value: Any, written: Any) -> Facts:
    """One fact for a key, or for each entry of a table. Values from environment variables are hidden."""
    facts: Facts = {}
    as_written = dict(_list_values(written))
    for path, item in _list_values(value):
        subject = TAG + path[0] if key == "cloud.tags" and path else _join(path, key)
        is_shown = item == as_written.get(path) and may_show([*key.split("."), *path], item)
        facts[subject] = Fact(item, is_shown)
    return facts


def _list_values(value: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield the path and value of everything in nested tables. An empty table is a value."""
    if isinstance(value, dict) and value:
        for name, item in value.items():
            yield from _list_values(item, (*path, name))
    else:
        yield path, value


def _join(names: tuple[str, ...], path: str = "") -> str:
    for name in names:
        path = join_path(path, name)
    return path
