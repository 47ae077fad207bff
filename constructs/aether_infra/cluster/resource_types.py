"""Looks up the role of a resource type or argument in the clouds' `review.toml` files.

`review/review.toml` describes the format. The files are data, so their readers import no cloud.
"""

import re
import tomllib
from collections.abc import Iterable, Mapping
from functools import cache
from importlib.resources import files
from typing import Any


def read_data_files(name: str) -> list[str]:
    """Read the file with this name from every subpackage that has one."""
    paths = (each / name for each in files("aether_infra").iterdir())
    return [path.read_text("utf-8") for path in paths if path.is_file()]


@cache
def _read_table(name: str) -> list[tuple[str, Any]]:
    """The entries of one table, from all files."""
    documents = map(tomllib.loads, read_data_files("review.toml"))
    return [entry for document in documents for entry in document.get(name, {}).items()]


@cache
def _matches(table: str, role: str, name: str) -> bool:
    patterns = (pattern for key, group in _read_table(table) if key == role for pattern in group)
    return any(re.fullmatch(pattern, name) for pattern in patterns)


def has_role(type_: str, role: str) -> bool:
    """Whether a resource type has a role, such as `listener`."""
    return _matches("types", role, type_)


def find_role(type_: str, roles: Iterable[str]) -> str | None:
    """The first of these roles that a resource type has."""
    return next((role for role in roles if has_role(type_, role)), None)


def argument_has_role(name: str, role: str) -> bool:
    """Whether an argument has a role, such as `disk_size`."""
    return _matches("arguments", role, name)


@cache
def core_node_types() -> Mapping[str, list[str]]:
    """The types that run one core node each, with the arguments whose update restarts the node."""
    return dict(_read_table("core_nodes"))


@cache
def provider_arguments(key: str) -> Mapping[str, Any]:
    """One key of the `[providers]` tables, by the name of each provider that has it."""
    return {name: table[key] for name, table in _read_table("providers") if key in table}


@cache
def refers_to_default_tags(reference: str) -> bool:
    """Whether a reference passes a provider's default tags on."""
    return any(
        re.fullmatch(each, reference) for each in provider_arguments("default_tags_reference").values()
    )
