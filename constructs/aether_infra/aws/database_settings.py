"""`[cloud.aws.database]`, and the settings with which the nodes connect to such a database."""

import tomllib
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from functools import cache
from importlib.resources import files
from typing import Any, ClassVar, Final

from attrs import evolve, frozen

from aether_infra.aws.regions import PARTITION_PATTERN
from aether_infra.cluster.node_settings import CA_KEY
from aether_infra.config.checks import number, string
from aether_infra.config.keys import Table, defaults_of, key
from aether_infra.errors import Problem

PORT: Final = 5432
USER: Final = "aether"
DATABASE_NAME: Final = "aether"
"""The database in a new instance. A name that users choose could be one of the words that RDS reserves."""
DEFAULT_VERSION: Final = 17
"""The major version of a new database without `version`."""
HOST_VARIABLE: Final = "DB_HOST"
NAME_VARIABLE: Final = "DB_NAME"
PASSWORD_VARIABLE: Final = "DB_PASSWORD"  # noqa: S105 - a name
PASSWORD_VERSION_VARIABLE: Final = "DB_PASSWORD_VERSION"  # noqa: S105 - a name
"""It changes with the password, and so restarts the nodes."""
VARIABLES: Final = (HOST_VARIABLE, NAME_VARIABLE, PASSWORD_VARIABLE, PASSWORD_VERSION_VARIABLE)
"""The environment variables that the nodes get with the database."""
HOST: Final = f"${{env:{HOST_VARIABLE}}}"
ADDRESS: Final = f"{HOST}:{PORT}/${{env:{NAME_VARIABLE}}}"
URL_KEYS: Final = ("async_url", "jdbc_url")
FIXED_KEYS: Final = ("database", "host", "password", "port", "username")
"""The keys of `[database]` whose values follow from the database."""
POOL: Final = {"max_connections": 10, "connection_timeout": "10s", "max_lifetime": "30s"}
"""With these timeouts, queries work again within a minute after a failover."""
CERTIFICATE_AUTHORITY: Final = "rds-ca-rsa2048-g1"
"""The one whose roots are in `rds_roots.toml`."""
CONNECTIONS: Final = {"micro": 80, "small": 180, "medium": 400}
LARGE_CONNECTIONS: Final = 800
"""About how many connections each size accepts: one for each 9,531,392 bytes of the memory that RDS leaves free.
Source: https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/CHAP_Limits.html (as of 2027-01)."""
BYTES_PER_CONNECTION: Final = 9_531_392
MAX_STEM: Final = 27
"""An identifier has 63 characters, of which `-restored-` takes 10, and the provider's suffix 26."""
SNAPSHOT: Final = (
    rf"(?:arn:{PARTITION_PATTERN}:rds:[a-z0-9-]+:\d{{12}}:snapshot:)?(?:rds:|awsbackup:)?[a-z](?:-?[a-z0-9])*"
)
UTC_TIME: Final = r"20\d\d-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])T(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\dZ"


def _suggest_time(value: object) -> str:
    """A hint for a time that is in another zone, or is not a string."""
    with suppress(ValueError, OverflowError):
        time = datetime.fromisoformat(str(value))
        return f'write "{time.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"' if time.tzinfo else ""
    return ""


RESTORE_SOURCE: Final = evolve(
    string(
        f"{SNAPSHOT}|{UTC_TIME}", "the name or ARN of a snapshot, or a time in UTC", "2027-01-31T09:30:00Z"
    ),
    suggest=_suggest_time,
)


@frozen(kw_only=True)
class DatabaseConfig(Table):
    """PostgreSQL on RDS, to which the nodes connect. Even an empty table creates it. It needs Fargate or EC2."""

    is_optional: ClassVar = True
    replacements: ClassVar = {
        "multi_az": "use standby",
        "engine_version": "use version",
        "snapshot_identifier": "use restore_from",
    }

    name: str | None = key(
        None,
        string(
            r"(?=.{1,63}$)[a-z](?:-?[a-z0-9])*",
            "up to 63 lowercase letters, digits and single hyphens",
            "shop",
        ),
    )
    """Name of the RDS instance. Changing it replaces the database with an empty one. Default: the cluster's name."""
    instance_class: str = key(
        "db.t4g.medium",
        string(
            r"db\.[a-z0-9-]+\.(?:micro|small|medium|\d*x?large|metal)[a-z0-9.-]*",
            "an RDS instance class",
            "db.m7g.large",
        ),
    )
    """Size of the instance. Changing it interrupts queries."""
    standby: bool = key(default=True)
    """Whether a standby in a second zone takes over after a failure (Multi-AZ). It doubles the price."""
    version: int | None = key(None, number(15, 99))
    """Major version of PostgreSQL. Raising it upgrades the database, which interrupts queries and cannot be undone.
    Default: 17 for a new database, and a deployed or restored one keeps its own."""
    backup_days: int = key(7, number(1, 35, "days"))
    """How long RDS keeps automated backups. AWS's Free plan allows only 1."""
    restore_from: str | None = key(None, RESTORE_SOURCE)
    """Snapshot or point in time with which the next deployment replaces the database: see `aether-infra docs
    database`. Removing it afterwards changes nothing. Default: none."""


DEFAULTS: Final = defaults_of(DatabaseConfig)


@cache
def read_root_certificates() -> Mapping[str, str]:
    """The certificate that verifies RDS's servers, by region."""
    return tomllib.loads(files("aether_infra.aws").joinpath("rds_roots.toml").read_text("utf-8"))


def name_stem(name: str) -> str:
    """The start that the identifiers of all instances of a database have in common."""
    return name[:MAX_STEM].rstrip("-")


def name_restored_prefix(name: str) -> str:
    """The start of the identifier of a restored instance."""
    return f"{name_stem(name)}-restored-"


def name_secret_prefix(name: str) -> str:
    """The start of the name of the password's secret. The name of a deleted secret stays reserved for a month."""
    return f"database-{name}-"


def is_point_in_time(source: str) -> bool:
    """Whether a value of `restore_from` is a time. The name of a snapshot starts with a letter."""
    return source[0].isdigit()


def estimate_connections(instance_class: str) -> int:
    """About how many connections an instance accepts at least."""
    return CONNECTIONS.get(instance_class.rpartition(".")[2], LARGE_CONNECTIONS)


def has_own_ca(datasource: Mapping[str, Any]) -> bool:
    """Whether the user's `[database]` table says what to verify the server against."""
    return CA_KEY in datasource or any("sslrootcert=" in str(datasource.get(name)) for name in URL_KEYS)


def complete_datasource(datasource: Mapping[str, Any], certificate: str | None) -> dict[str, Any]:
    """Add the connection to the user's `[database]` table. `certificate` is None if that has its own CA."""
    defaults = {"username": USER, "password": f"${{env:{PASSWORD_VARIABLE}}}"}
    if datasource.keys().isdisjoint(URL_KEYS):
        defaults["async_url"] = f"postgresql://{ADDRESS}?sslmode=verify-full"
    if certificate:
        defaults[CA_KEY] = certificate
    pool = datasource.get("pool_config", {})
    return {**defaults, **datasource, "pool_config": {**POOL, **pool} if isinstance(pool, Mapping) else pool}


def find_conflicts(datasource: Mapping[str, Any], variables: Iterable[tuple[str, str]]) -> Iterator[Problem]:
    """Yield the settings that belong to another database. Each of `variables` is a path and a variable's name."""
    other = "or put another database into a table [database.NAME]"
    for name in FIXED_KEYS:
        if name in datasource:
            yield Problem(f"database.{name}", "is set by the cluster's database", f"remove it, {other}")
    for name in URL_KEYS:
        if name in datasource and f"//{HOST}" not in str(datasource[name]):
            hint = f"remove it, write {ADDRESS} as its address, {other}"
            yield Problem(f"database.{name}", "does not name the cluster's database", hint)
    for path, name in variables:
        if name in VARIABLES:
            yield Problem(f"{path}.{name}", "is set by the cluster's database", "remove it, or rename it")


def find_missing_root(region: str, datasource: Mapping[str, Any]) -> Iterator[Problem]:
    """Yield a problem if nothing could verify a server in the region."""
    if region not in read_root_certificates() and not has_own_ca(datasource):
        message = f"is required, because Aether Infra has no root certificate of RDS in {region}"
        yield Problem(f"database.{CA_KEY}", message, "set it to the text of that region's bundle from AWS")
