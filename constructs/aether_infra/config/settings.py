"""Validates the tables of `aether.toml` that are passed to the nodes."""

import re
from collections.abc import Container, Iterator, Mapping
from datetime import date, time
from typing import Any, Final

import tomli_w

from aether_infra.config.problems import find_secrets, join_path, show, walk
from aether_infra.config.secret_detection import names_secret
from aether_infra.errors import Problem

MAX_BYTES: Final = 12 * 1024
"""Maximum size of the nodes' tables. A task definition, and user data on most clouds, is limited to 64 KiB."""

MAVEN_CREDENTIALS: Final = ("MAVEN_USERNAME", "MAVEN_PASSWORD")
"""The environment variables with the credentials for a Maven repository of applications."""
REPOSITORY: Final = re.compile(
    r"(?i:builtin|local|remote:central)|(?i:remote:)(?:[^:/\s]+:)?(?P<url>https?://[^/\s]+\S*)"
)
"""Matches a repository that the nodes load applications from. Source: RepositoryType.java of Aether 1.0.0-alpha."""


def check_settings(tables: Mapping[str, Any], variables: Container[str]) -> Iterator[Problem]:
    """Yield the problems in the nodes' tables, which can refer to the environment variables in `variables`."""
    yield from _check_repositories(tables.get("slice"), variables)
    for name, table in tables.items():
        if not isinstance(table, dict):
            yield Problem(name, "must be in a table", "the nodes ignore top-level keys")
            continue
        hint = "write ${env:NAME}, and reference the secret in [cloud.secrets]"
        yield from find_secrets(table, join_path("", name), hint, secret=names_secret(name))
        for path, value in walk(table, join_path("", name)):
            yield from _check_value(value, path, variables)
    yield from check_size(tables)


def check_size(tables: Mapping[str, Any]) -> Iterator[Problem]:
    """Yield a problem if the nodes' tables are too large."""
    size = len(tomli_w.dumps(tables).encode())
    if size > MAX_BYTES:
        message = f"the tables for the nodes take {size} bytes, but the limit is {MAX_BYTES}"
        yield Problem("", message, "move long values into the image")


def _check_repositories(table: Any, variables: Container[str]) -> Iterator[Problem]:
    """Yield the problems with `slice.repositories` and its credentials."""
    path = "slice.repositories"
    repositories = table.get("repositories") if isinstance(table, dict) else None
    if repositories is not None and not (isinstance(repositories, list) and repositories):
        message = f"must be a list of repositories, got {show(repositories)}"
        yield Problem(path, message, 'for example ["builtin"]')
        return
    private = []
    for index, repository in enumerate(repositories or []):
        match = REPOSITORY.fullmatch(repository.strip()) if isinstance(repository, str) else None
        if match is None:
            message = 'must be "builtin", "local", "remote:central" or "remote:NAME:https://HOST/PATH/"'
            # The nodes would ignore the whole list.
            yield Problem(join_path(path, index), f"{message}, got {show(repository)}")
        elif match["url"]:
            private.append(match["url"])
    yield from _check_credentials(private, variables)


def _check_credentials(private: list[str], variables: Container[str]) -> Iterator[Problem]:
    """Yield the problems with the Maven credentials, given the URLs of the repositories that could get them."""
    path = "slice.repositories"
    credentials = [name for name in MAVEN_CREDENTIALS if name in variables]
    if len(credentials) == 1:
        (missing,) = {*MAVEN_CREDENTIALS} - {*credentials}
        yield Problem(f"cloud.secrets.{credentials[0]}", f"requires {missing}")
    elif credentials and len(private) != 1:
        message = f"{' and '.join(credentials)} require exactly one repository with a URL, got {len(private)}"
        hint = "list a single remote repository, such as a group that proxies the others"
        yield Problem(path, message, hint)
    elif credentials and private[0].lower().startswith("http:"):
        yield Problem(path, "would send MAVEN_PASSWORD unencrypted", "use https")


def _check_value(value: Any, path: str, variables: Container[str]) -> Iterator[Problem]:
    """Yield a problem for anything that Aether's TOML parser does not support."""
    if isinstance(value, dict):
        for name, item in value.items():
            is_header = any(isinstance(each, dict) for each in (item if isinstance(item, list) else [item]))
            if '"' in name or (is_header and not re.fullmatch(r"[A-Za-z0-9_-]+", name)):
                message = "has a name that Aether cannot parse"
                yield Problem(join_path(path, name), message, "use letters, digits, _ and -")
    elif isinstance(value, date | time) or (isinstance(value, int) and not -(2**63) <= value < 2**63):
        yield Problem(path, f"has a value that Aether cannot parse: {value}", "put it in quotes")
    elif isinstance(value, str):
        for name in re.findall(r"\$\{env:([^}]*)", value):
            if name not in variables:
                message = f"refers to the environment variable {name}, which is not set on the nodes"
                yield Problem(path, message, "set it in [cloud.environment] or [cloud.secrets]")
