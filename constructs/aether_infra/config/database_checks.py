"""Rejects the datasources that would connect without the TLS that they ask for, or to another database than they name.

The nodes apply the same rules for TLS to a URL from a secret: see `runtime/node/database/Tls.java`.
"""

import re
from collections.abc import Iterator
from typing import Final

from aether_infra.cluster.node_settings import CA_KEY
from aether_infra.config.cluster_facts import ClusterFacts
from aether_infra.config.datasources import HINT, LOOPBACK, UNKNOWN, Datasource, list_datasources
from aether_infra.config.problems import join_words, show
from aether_infra.errors import Problem

ASYNC_PARAMETERS: Final = ("sslmode", "sslrootcert")
VERIFYING_MODES: Final = ("verify-full", "verify-ca")
MODES: Final = (*VERIFYING_MODES, "require", "prefer", "allow", "disable")
"""Source: https://www.postgresql.org/docs/17/libpq-ssl.html"""
CHOICES: Final = (
    f"add ?sslmode=verify-full and the key {CA_KEY} to verify the server, ?sslmode=require to only encrypt, "
    "or ?sslmode=disable for plain text"
)
NEEDS_REPAIRS: Final = "without the repairs of Aether"


def find_database_errors(facts: ClusterFacts) -> Iterator[Problem]:
    """Yield the unsafe settings of each datasource."""
    has_repairs = facts.cluster.repairs
    for source in list_datasources(facts.cluster):
        is_ours = source.path == "database" and facts.database_connections is not None
        if is_ours and not has_repairs and source.table.keys() & {"async_url", CA_KEY}:
            # The user has not written these keys, and RDS accepts no plain text.
            reason = "needs the repairs of Aether, which `repairs` turns off: remove one of the two"
            yield Problem(facts.path("database"), f"connects with verified TLS, which {reason}")
            continue
        if "async_url" in source.table:
            yield from _check_parameters(source) if has_repairs else _check_plain_text(source)
        if CA_KEY in source.table and not has_repairs:
            hint = "remove it, and give jdbc_url the parameter sslrootcert with a file in the image"
            yield Problem(f"{source.path}.{CA_KEY}", f"is ignored {NEEDS_REPAIRS}", hint)
        elif CA_KEY in source.table:
            yield from _check_certificates(source)
            yield from _check_use_of_ca(source)
        yield from _check_ignored_keys(source)
        yield from _check_address(source)


def find_missing_jdbc_modes(facts: ClusterFacts) -> Iterator[Problem]:
    """Yield each `jdbc_url` that leaves its TLS to the default, with which the nodes trust only public CAs."""
    for source in list_datasources(facts.cluster):
        url = source.read("jdbc_url")
        is_remote = re.match("jdbc:postgresql://[^/]", url) and not LOOPBACK.fullmatch(url)
        has_choice = CA_KEY in source.table or source.read_parameters("jdbc_url").keys() & ASYNC_PARAMETERS
        if facts.cluster.repairs and is_remote and not (has_choice or source.may_hide_parameters("jdbc_url")):
            yield Problem(f"{source.path}.jdbc_url", "has no sslmode", CHOICES)


def _names_loopback(source: Datasource) -> bool:
    return bool(LOOPBACK.fullmatch(source.read("host") or source.read("async_url")))


def _check_parameters(source: Datasource) -> Iterator[Problem]:
    path, parameters = f"{source.path}.async_url", source.read_parameters("async_url")
    if others := [show(name) for name in parameters if name not in ASYNC_PARAMETERS and UNKNOWN not in name]:
        message = f"has {join_words(others, 'and')}, but takes only the parameters sslmode and sslrootcert"
        yield Problem(path, message, HINT)
    mode = parameters.get("sslmode")
    is_complete = not source.may_hide_parameters("async_url")
    if mode is None:
        if is_complete and not _names_loopback(source):
            yield Problem(path, "has no sslmode", CHOICES)
    elif mode not in MODES and UNKNOWN not in mode:
        yield Problem(path, f"has an unknown sslmode, {show(mode)}", f"use {join_words(MODES)}")
    elif mode == "verify-ca" and is_complete and not (CA_KEY in source.table or "sslrootcert" in parameters):
        yield Problem(path, "has sslmode=verify-ca, but no CA", f"set {CA_KEY}")
    elif "sslrootcert" in parameters:
        yield from _check_verifies(path, mode)


def _check_plain_text(source: Datasource) -> Iterator[Problem]:
    is_local = _names_loopback(source) and not source.read_parameters("async_url")
    if not is_local and source.read_parameters("async_url") != {"sslmode": "disable"}:
        message = f"connects in plain text and ignores its parameters {NEEDS_REPAIRS}"
        yield Problem(
            f"{source.path}.async_url", message, "use jdbc_url, or end the URL with only ?sslmode=disable"
        )


def _check_certificates(source: Datasource) -> Iterator[Problem]:
    import ssl  # noqa: PLC0415 - slow to load, and rarely needed

    text = source.read(CA_KEY)
    try:
        if UNKNOWN not in text:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(
                cadata=text.encode("ascii", "ignore").decode()
            )
    except ssl.SSLError, ValueError:
        hint = "give the text of the file, from -----BEGIN CERTIFICATE----- on and without indentation"
        yield Problem(f"{source.path}.{CA_KEY}", "must be certificates in PEM format", hint)


def _check_use_of_ca(source: Datasource) -> Iterator[Problem]:
    name = "async_url" if "async_url" in source.table else "jdbc_url"
    path, parameters = f"{source.path}.{name}", source.read_parameters(name)
    if name == "jdbc_url" and not re.match(f"jdbc:postgresql:|(?:jdbc:)?{UNKNOWN}", source.read(name)):
        message = "needs an async_url or a jdbc_url of PostgreSQL in the same table"
        yield Problem(f"{source.path}.{CA_KEY}", message, "each datasource has its own")
    elif "sslrootcert" in parameters:
        yield Problem(path, f"has sslrootcert beside {CA_KEY}", "keep only one of them")
    elif "sslmode" in parameters:
        yield from _check_verifies(path, parameters["sslmode"])


def _check_verifies(path: str, mode: str) -> Iterator[Problem]:
    if mode in MODES and mode not in VERIFYING_MODES:
        yield Problem(path, f"has sslmode={mode}, which ignores the CA", f"use {join_words(VERIFYING_MODES)}")


def _check_ignored_keys(source: Datasource) -> Iterator[Problem]:
    """The nodes would connect without what these keys ask for, such as TLS or a schema."""
    path, table = source.path, source.table
    if table.get("properties"):
        yield Problem(f"{path}.properties", "is ignored by both drivers", "use the parameters of the URL")
    if "async_url" in table:
        for name in sorted(table.keys() & {"jdbc_url", "r2dbc_url"}):
            message = "selects no driver beside async_url, but can replace its host and database"
            yield Problem(f"{path}.{name}", message, "keep only one URL")
    elif "r2dbc_url" in table and "jdbc_url" not in table:
        message = "selects no driver, so JDBC would connect without its parameters"
        yield Problem(f"{path}.r2dbc_url", message, "use async_url or jdbc_url")


def _check_address(source: Datasource) -> Iterator[Problem]:
    url_key = "async_url" if "async_url" in source.table else "jdbc_url"
    url = source.read(url_key)
    if UNKNOWN in url or not re.match("(?:jdbc:)?postgres", url):
        return
    parts = re.split(r"[/:@?,]", url) + ([] if re.search(r":\d+/", url) else ["5432"])
    for name in sorted(source.table.keys() & {"database", "host", "port"}):
        # A reference to a number is a float.
        is_known = UNKNOWN not in source.read(name) and not isinstance(source.table[name], float)
        if is_known and source.read(name) not in parts:
            yield Problem(
                f"{source.path}.{name}", f"differs from the value in {url_key}", "keep only the URL"
            )
