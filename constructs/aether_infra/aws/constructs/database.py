"""PostgreSQL on RDS."""

import json
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, Final, Unpack

from cdktf import Fn, TerraformLocal, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.db_instance import DbInstance
from cdktf_cdktf_provider_aws.db_subnet_group import DbSubnetGroup
from constructs import Construct

from aether_infra.aws.constructs.account import region
from aether_infra.aws.constructs.database_guards import check_instance, check_version, guard_replacement
from aether_infra.aws.constructs.database_password import add_password
from aether_infra.aws.constructs.database_restore import OWNER_TAG, Restore
from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.identity import find_role_problems
from aether_infra.aws.constructs.network import Network
from aether_infra.aws.constructs.security_group import SecurityGroup, find_group_problems
from aether_infra.aws.database_settings import (
    CERTIFICATE_AUTHORITY,
    DATABASE_NAME,
    DEFAULT_VERSION,
    DEFAULTS,
    HOST_VARIABLE,
    NAME_VARIABLE,
    PASSWORD_VERSION_VARIABLE,
    USER,
    DatabaseConfig,
    complete_datasource,
    estimate_connections,
    find_conflicts,
    find_missing_root,
    has_own_ca,
    is_point_in_time,
    read_root_certificates,
)
from aether_infra.aws.limits import MIN_ZONES
from aether_infra.aws.table import DEFAULTS as AWS_DEFAULTS
from aether_infra.cluster.tokens import contains_token
from aether_infra.terraform.argument_checks import find_key_problems, find_references, reject
from aether_infra.terraform.component import Component, MetaArguments, provider_of
from aether_infra.terraform.required_version import require_version
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.write_only import allow_write_only_arguments

STORAGE_GIB: Final = 20
MAX_STORAGE_GIB: Final = 1000


class Database(Component):
    """An encrypted PostgreSQL database on RDS, in a network's private subnets.

    Pass it as `database` to a `FargateCluster` or an `Ec2Cluster`. The nodes then get access through the firewall, the
    password, and a connection pool that verifies the server over TLS. The password is random, does not rotate, and is
    in neither the state nor a plan. The storage starts at 20 GiB, and grows by itself to at most 1,000 GiB.

    Args:
        name: name of the instance. Changing it replaces the database with an empty one.
        network: the VPC. It needs private subnets in two zones.
        instance_class: size of the instance. Changing it interrupts queries.
        standby: whether a standby in a second zone takes over after a failure (Multi-AZ). It doubles the price.
        version: major version of PostgreSQL. Raising it upgrades the database, which interrupts queries and cannot be
            undone. Default: 17 for a new database, and a deployed or restored one keeps its own.
        backups: whether RDS keeps automated backups, and a final snapshot after the database is deleted. False needs
            `protect=False`.
        backup_days: how long RDS keeps the automated backups. AWS's Free plan allows only 1.
        restore_from: the name or ARN of a snapshot, or a time such as `2027-01-31T09:30:00Z`. The next deployment
            restores it into a new instance, moves the nodes there, and deletes the old instance with a final snapshot.
            Removing it afterwards changes nothing.
        restore_role: ARN of an existing role for the Lambda function that deletes the old instance; default: the first
            restore creates one.
        protect: whether it is protected against deletion and replacement. A major upgrade and a restore then need the
            override.
        kms_key_arn: KMS key for the data and the password; default: the AWS managed keys. Changing it replaces the
            database.
        security_group: id of an existing security group for the instance; default: a new one.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        instance: the RDS instance.
        host: its host name. The port is 5432, and the user is `aether`.
        database_name: name of the database in the instance, which is `aether` in a new one.
        secret: the secret in Secrets Manager whose value is the password.
        security_group: its security group, which admits only the clusters that use it.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        network: Network | ExistingNetwork,
        instance_class: str = DEFAULTS.instance_class,
        standby: bool = DEFAULTS.standby,
        version: int | None = None,
        backups: bool = AWS_DEFAULTS.backups,
        backup_days: int = DEFAULTS.backup_days,
        restore_from: str | None = None,
        restore_role: str | None = None,
        protect: bool = True,
        kms_key_arn: str | None = None,
        security_group: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        keys = {"name": name, "version": version, "backup_days": backup_days, "restore_from": restore_from}
        problems = [
            *find_references(backups=backups, **keys),
            *find_key_problems(DatabaseConfig, instance_class=instance_class, **keys),
            *find_group_problems(security_group=security_group),
            *find_role_problems(restore_role=restore_role),
        ]
        if len(network.zones) < MIN_ZONES:
            problems.append("network must have private subnets in two zones, because RDS requires that")
        if not backups:
            problems += _find_backup_problems(backup_days, restore_from, protect=protect)
        reject(problems)
        super().__init__(scope, id_, **meta)
        allow_write_only_arguments(self)
        require_version(self._stack)
        self.claim_name("RDS instance", name)
        self.network = network
        self._connections = estimate_connections(instance_class)
        self.security_group = SecurityGroup(
            self, "security-group", name=f"{name}-database", vpc_id=network.vpc_id, existing=security_group
        )
        subnets = DbSubnetGroup(
            self, "subnets", name_prefix=f"{name}-", subnet_ids=network.private_subnet_ids
        )
        self.secret, password = add_password(self, name, kms_key_arn)
        self._restore = Restore(self, "restore", name=name, source=restore_from, subnet_group=subnets.name)
        # It must differ for each instance of this name, and must not be ignored, because an import leaves it empty.
        snapshot_id = Fn.md5(f"{self._restore.record.id}{kms_key_arn or ''}")
        arguments: dict[str, Any] = {
            "identifier": name,
            "db_name": DATABASE_NAME,
            "allocated_storage": STORAGE_GIB,
            **self._restore.add_arguments(),
        }
        self.instance = DbInstance(
            self,
            "Resource",
            username=USER,
            engine="postgres",
            engine_version=None if restore_from and not version else str(version or DEFAULT_VERSION),
            auto_minor_version_upgrade=True,
            allow_major_version_upgrade=True,
            apply_immediately=True,
            instance_class=instance_class,
            multi_az=standby,
            storage_type="gp3",
            max_allocated_storage=MAX_STORAGE_GIB,
            storage_encrypted=True,
            kms_key_id=kms_key_arn,
            ca_cert_identifier=CERTIFICATE_AUTHORITY,
            db_subnet_group_name=subnets.name,
            vpc_security_group_ids=[self.security_group.id],
            backup_retention_period=backup_days if backups else 0,
            copy_tags_to_snapshot=True,
            deletion_protection=protect,
            skip_final_snapshot=not backups,
            final_snapshot_identifier=f"{name}-final-{snapshot_id}",
            tags={OWNER_TAG: subnets.name},
            lifecycle=self._describe_lifecycle(name, version, kms_key_arn, protect=protect),
            **arguments,
        )
        self.instance.add_override("password_wo", password.value)
        self.instance.add_override("password_wo_version", password.revision)
        guard_replacement(self, self.instance, self._restore, protect=protect, security_group=security_group)
        self._retirement = self._restore.add_retirement(self.instance, restore_role)
        self.host = self.instance.address
        self.database_name = self.instance.db_name
        self._finish(network=network)

    def _describe_lifecycle(
        self, name: str, version: int | None, kms_key_arn: str | None, *, protect: bool
    ) -> TerraformResourceLifecycle:
        checks = [*check_instance(name, kms_key_arn), *self._restore.list_checks()]
        ignored = self._restore.list_ignored()
        if version:
            checks += check_version(self, name, version, protect=protect)
        else:
            ignored.append("engine_version")
        return TerraformResourceLifecycle(
            create_before_destroy=True if self._restore.source else None,
            ignore_changes=ignored,
            replace_triggered_by=self._restore.list_triggers(),
            postcondition=checks,
        )

    @property
    def _variables(self) -> dict[str, str]:
        """The environment variables of the nodes that connect, besides the password."""
        return {
            HOST_VARIABLE: self.host,
            NAME_VARIABLE: self.database_name,
            PASSWORD_VERSION_VARIABLE: Fn.tostring(self.instance.get_number_attribute("password_wo_version")),
        }

    def _find_conflicts(self, datasource: Mapping[str, Any], **variables: Mapping[str, str]) -> Iterator[str]:
        """Yield the problems with a cluster's `[database]` table, and with the arguments that set its variables."""
        names = [(argument, name) for argument, values in variables.items() for name in values]
        missing = find_missing_root(self._region, datasource) if self._region else ()
        for problem in (*find_conflicts(datasource, names), *missing):
            yield f"settings: {problem}" if problem.path.startswith("database.") else str(problem)

    def _complete_datasource(self, datasource: Mapping[str, Any]) -> dict[str, Any]:
        """Add the connection to a cluster's `[database]` table."""
        return complete_datasource(datasource, None if has_own_ca(datasource) else self._root_certificate)

    @cached_property
    def _region(self) -> str | None:
        """The region, unless the environment, a variable or an Aspect may choose it."""
        given = provider_of(self)
        providers = [given] if given else self._stack.all_providers()
        regions = {
            getattr(each, "region_input", None) for each in providers if each.terraform_resource_type == "aws"
        }
        found: str | None = regions.pop() if len(regions) == 1 else None
        return found if found and not contains_token(found) else None

    @cached_property
    def _root_certificate(self) -> str | None:
        roots = read_root_certificates()
        if self._region:
            return roots.get(self._region)
        # Terraform inserts the value into a TOML string, in which a line break must be escaped.
        escaped = {name: json.dumps(text)[1:-1] for name, text in roots.items()}
        table = TerraformLocal(self, "root-certificates", escaped)
        selected = to_token(f"local.{table.friendly_unique_id}[{to_expression(region(self))}]")
        # Unlike the expression, a reference to this value also works in another stack.
        return TerraformLocal(self, "root-certificate", selected).as_string


def _find_backup_problems(backup_days: int, restore_from: str | None, *, protect: bool) -> Iterator[str]:
    """Yield the arguments that contradict `backups=False`."""
    if protect:
        yield "backups=False needs protect=False: pass both if the data is disposable"
    if backup_days != DEFAULTS.backup_days:
        yield "backup_days has no effect with backups=False: remove one of them"
    if restore_from and is_point_in_time(restore_from):
        yield "restore_from cannot be a time with backups=False: pass a snapshot"
