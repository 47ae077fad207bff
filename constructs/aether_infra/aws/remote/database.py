"""The database on RDS of a deployed cluster, and whether an account can create one."""

from collections.abc import Callable, Iterator

from attrs import frozen

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.database_settings import DEFAULT_VERSION, name_secret_prefix, read_root_certificates
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.cluster.node_settings import CA_KEY
from aether_infra.remote.database import DatabaseAccess
from aether_infra.remote.executables import AccessError, Tunnel
from aether_infra.remote.key_store import KeyStore
from aether_infra.remote.preflight import CheckResult, require

FREE_CLASSES = ("db.t3.micro", "db.t4g.micro")
"""Source: https://aws.amazon.com/rds/free/ (as of 2027-01)."""


def find_database(aws: AwsCli, keys: KeyStore, forward: Callable[..., Tunnel]) -> DatabaseAccess | None:
    """Describe the instance in the state, and read its password. None if the cluster has no database."""
    instance = next(iter(aws.cluster.find("aws_db_instance")), None)
    if instance is None:
        return None
    # Unlike the identifier of a restored instance, this starts with the whole name of the database.
    name = (instance["final_snapshot_identifier"] or "").rpartition("-final-")[0]
    secret = aws.cluster.require("aws_secretsmanager_secret", name_prefix=name_secret_prefix(name))
    host, remote_port = instance["address"], instance["port"]
    return DatabaseAccess(
        identifier=instance["identifier"],
        host=host,
        port=remote_port,
        name=instance["db_name"],
        user=instance["username"],
        password=keys.read_reference(secret["arn"]),
        ca_certificates=_find_certificates(aws),
        forward=lambda node, port: forward(node, remote_port, port, host=host),
    )


def _find_certificates(aws: AwsCli) -> str:
    own = getattr(aws.cluster.section, "datasource", {}).get(CA_KEY, "")
    if certificates := read_root_certificates().get(aws.region, own):
        return str(certificates)
    raise AccessError(
        f"Aether Infra has no root certificate of RDS in {aws.region}, so psql could not verify it"
    )


@frozen
class _Option:
    engine_version: str
    storage_type: str = ""


def check_orderable(aws: AwsCli, section: AwsConfig) -> Iterator[CheckResult]:
    """Check that the region offers the class with the version. Each offer names one minor version and storage type."""
    database = section.database
    version = database.version or DEFAULT_VERSION
    command = "rds describe-orderable-db-instance-options --engine postgres --db-instance-class"
    options = aws.read(list[_Option], command, database.instance_class, at="OrderableDBInstanceOptions")
    majors = sorted(
        {int(each.engine_version.partition(".")[0]) for each in options if each.storage_type == "gp3"}
    )
    fix = f"RDS does not offer that class in {aws.region}. Change {section.path('database.instance_class')}"
    if majors:
        fix = (
            f"RDS offers only {', '.join(map(str, majors))} for it. Change {section.path('database.version')}"
        )
    yield require(f"PostgreSQL {version} on {database.instance_class}", version in majors, fix)


def check_free_plan(section: AwsConfig) -> CheckResult:
    """Check the database of an account on the Free plan, which RDS otherwise rejects with FreeTierRestrictionError."""
    database = section.database
    settings = {
        f'instance_class = "{FREE_CLASSES[-1]}"': database.instance_class not in FREE_CLASSES,
        "standby = false": database.standby,
        "backup_days = 1": section.backups and database.backup_days > 1,
    }
    needed = [setting for setting, is_needed in settings.items() if is_needed]
    fix = f"set {', '.join(needed)} in [cloud.aws.database], or upgrade the account to the paid plan"
    return require("database on the Free plan", not needed, fix)
