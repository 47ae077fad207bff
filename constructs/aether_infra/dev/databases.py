"""Turn the URLs of `--database` into the node's table `[database]`."""

import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote, unquote, unquote_plus, urlsplit

from aether_infra.cluster.node_settings import CA_KEY
from aether_infra.config.database_checks import ASYNC_PARAMETERS
from aether_infra.errors import ConfigError, Problem

OPTION: Final = "--database"
FORMAT: Final = "[NAME=][jdbc:]postgresql://USER[:PASSWORD]@HOST[:PORT]/DATABASE"
PASSWORD_VARIABLE: Final = "PGPASSWORD"  # noqa: S105 - a name
"""The password of each URL that has none. Other users of the computer can read a command's arguments."""
DEFAULT_PORT: Final = 5432
_VALUE: Final = re.compile(r"(?:(?P<name>[\w-]+)=)?(?P<jdbc>jdbc:)?(?P<url>postgres(?:ql)?://\S+)", re.ASCII)
_SETTINGS: Final = ("async_url", CA_KEY, "jdbc_url", "password", "pool_config", "properties", "username")
"""Keys of the default datasource, beside which the named ones are stored."""


def parse_databases(values: Sequence[str]) -> dict[str, Any]:
    """The table `[database]`, with a table inside for each named datasource.

    Raises:
        ConfigError: a value is invalid. The error quotes none, because of the passwords.
    """
    datasources: dict[str, dict[str, str]] = {}
    problems = []
    for number, value in enumerate(values, 1):
        try:
            name, table = _parse(value)
        except ValueError as error:
            problems.append(Problem(f"URL {number}", str(error), f"write {FORMAT}"))
            continue
        if datasources.setdefault(name, table) is not table:
            problems.append(
                Problem(f"URL {number}", "is for the same datasource as an earlier one", "add NAME=")
            )
    if problems:
        raise ConfigError(problems, OPTION)
    default = datasources.pop("", {})
    return {**default, **datasources}


def uses_jdbc(table: Mapping[str, Any]) -> bool:
    """Whether any datasource in the result of `parse_databases` needs the JDBC driver."""
    return any("jdbc_url" in each for each in (table, *table.values()) if isinstance(each, Mapping))


def list_datasources(table: Mapping[str, Any]) -> set[str]:
    """The paths of the datasources in the result of `parse_databases`, such as `database.audit`."""
    return {f"database.{name}" if isinstance(each, Mapping) else "database" for name, each in table.items()}


def _parse(value: str) -> tuple[str, dict[str, str]]:
    """Return the datasource's name and table. Every API key can read a URL, so the credentials are taken out of it."""
    found = _VALUE.fullmatch(value)
    if not found:
        raise ValueError("is not a URL of PostgreSQL")
    if found["name"] in _SETTINGS:
        raise ValueError("has the name of a setting")
    try:
        url = urlsplit(found["url"])
        port = url.port or DEFAULT_PORT
    except ValueError:
        raise ValueError("has an invalid host or port, or a password that is not percent-encoded") from None
    parameters = {each.partition("=")[0]: each for each in url.query.split("&") if each}
    username = unquote_plus(parameters.pop("user", "").partition("=")[2]) or unquote(url.username or "")
    password = unquote_plus(parameters.pop("password", "").partition("=")[2]) or unquote(url.password or "")
    password = password or os.environ.get(PASSWORD_VARIABLE, "")
    parts = {"user": username, "host": url.hostname, "database": url.path.strip("/")}
    if missing := [name for name, part in parts.items() if not part]:
        raise ValueError(f"has no {' and no '.join(missing)}")
    if ":" in str(url.hostname):
        raise ValueError("has an IPv6 address, but the node uses only IPv4")
    if parameters.keys() - {*ASYNC_PARAMETERS} and not found["jdbc"]:
        raise ValueError("has a parameter that only the JDBC driver reads")
    if "sslrootcert" in parameters:  # The node runs in a directory of its own.
        ca = Path(unquote(parameters["sslrootcert"].partition("=")[2])).absolute()
        if not os.path.isfile(ca):  # noqa: PTH113 - Path.is_file can raise
            raise ValueError("has an sslrootcert that is not a file")
        parameters["sslrootcert"] = f"sslrootcert={quote(str(ca))}"
    address = f"postgresql://{url.hostname}:{port}{url.path}"
    if parameters:
        address += f"?{'&'.join(parameters.values())}"
    table = {"jdbc_url": f"jdbc:{address}"} if found["jdbc"] else {"async_url": address}
    return found["name"] or "", table | {"username": username, "password": password}
