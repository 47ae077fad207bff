"""The rules for the cluster's database, and for backups."""

from collections.abc import Iterator

from aether_infra.aws.database_settings import DEFAULTS, find_conflicts, find_missing_root, is_point_in_time
from aether_infra.aws.limits import MIN_ZONES
from aether_infra.aws.table import AwsTable
from aether_infra.config.keys import rule
from aether_infra.config.settings import check_size
from aether_infra.errors import Problem


@rule
def _check_database(aws: AwsTable) -> Iterator[Problem]:
    if not aws.has_database:
        return
    cloud = aws.config.cloud
    variables = [("cloud.environment", name) for name in cloud.environment]
    variables += [("cloud.secrets", name) for name in aws.secrets]
    yield from find_conflicts(aws.datasource, variables)
    yield from find_missing_root(aws.region, aws.datasource)
    if not any(check_size(aws.config.settings)):  # Another rule reports that.
        yield from check_size(aws.node_settings)
    if aws.vpc_id and aws.zone_count < MIN_ZONES:
        yield aws.problem(
            "private_subnet_ids", "must cover two zones, because RDS requires that", "add a subnet"
        )


@rule
def _check_backups(aws: AwsTable) -> Iterator[Problem]:
    if not aws.backups and aws.config.cloud.protect:
        hint = "remove it, or set protect = false in [cloud] if the data is disposable"
        yield aws.problem("backups", "cannot be false while the cluster is protected", hint)
    if aws.backups or not aws.has_database:
        return
    if aws.database.backup_days != DEFAULTS.backup_days:
        yield aws.problem("database.backup_days", "has no effect with backups = false", "remove one of them")
    if aws.database.restore_from and is_point_in_time(aws.database.restore_from):
        yield aws.problem("database.restore_from", "cannot be a time with backups = false", "name a snapshot")
