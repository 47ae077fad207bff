"""PostgreSQL on RDS."""

import json
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, Final, Unpack

from cdktf import Postcondition, TerraformElement, TerraformLocal, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.db_instance import DbInstance
from cdktf_cdktf_provider_aws.db_subnet_group import DbSubnetGroup
from cdktf_cdktf_provider_aws.secretsmanager_secret import SecretsmanagerSecret
from cdktf_cdktf_provider_aws.secretsmanager_secret_version import SecretsmanagerSecretVersion
from constructs import Construct

from aether_infra.aws.constructs.account import region
from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.network import Network
from aether_infra.aws.constructs.security_group import SecurityGroup, find_group_problems
from aether_infra.aws.database_settings import (
    CERTIFICATE_AUTHORITY,
    DEFAULTS,
    HOST_VARIABLE,
    NAME_VARIABLE,
    USER,
    DatabaseConfig,
    complete_datasource,
    estimate_connections,
    find_conflicts,
    find_missing_root,
    has_own_ca,
    name_database,
    read_root_certificates,
)
from aether_infra.aws.limits import MIN_ZONES
from aether_infra.aws.table import DEFAULTS as AWS_DEFAULTS
from aether_infra.cluster.tokens import contains_token
from aether_infra.terraform.argument_checks import find_key_problems, find_references, reject
from aether_infra.terraform.component import Component, MetaArguments, provider_of
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.required_version import require_version
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.write_only import allow_write_only_arguments

STORAGE_GIB: Final = 20
MAX_STORAGE_GIB: Final = 1000
BACKUP_DAYS: Final = 7


class Database(Component):
    """An encrypted PostgreSQL database on RDS, in a network's private subnets.

    Pass it as `database` to a `FargateCluster` or an `Ec2Cluster`. The nodes then get access through the firewall, the
    password, and a connection pool that verifies the server over TLS. The password is random, does not rotate, and is
    in neither the state nor a plan. The storage starts at 20 GiB, and grows by itself to at most 1,000 GiB.

    Args:
        name: name of the instance and, with underscores for hyphens, of its database. Changing it replaces the database
            with an empty one.
        network: the VPC. It needs private subnets in two zones.
        instance_class: size of the instance. Changing it interrupts queries.
        standby: whether a standby in a second zone takes over after a failure (Multi-AZ). It doubles the price.
        version: major version of PostgreSQL. Raising it upgrades the database, which interrupts queries.
        backups: whether RDS keeps backups for seven days, and a final snapshot after the database is deleted. False
            needs `protect=False`.
        protect: whether it is protected against deletion and replacement.
        kms_key_arn: KMS key for the data and the password; default: the AWS managed keys. Changing it replaces the
            database.
        security_group: id of an existing security group for the instance; default: a new one.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        instance: the RDS instance.
        host: its host name. The port is 5432, and the user is `aether`.
        database_name: name of the database in the instance.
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
        version: int = DEFAULTS.version,
        backups: bool = AWS_DEFAULTS.backups,
        protect: bool = True,
        kms_key_arn: str | None = None,
        security_group: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        problems = [
            *find_references(name=name, version=version, backups=backups),
            *find_key_problems(DatabaseConfig, name=name, instance_class=instance_class, version=version),
            *find_group_problems(security_group=security_group),
        ]
        if len(network.zones) < MIN_ZONES:
            problems.append("network must have private subnets in two zones, because RDS requires that")
        if protect and not backups:
            problems.append("backups=False needs protect=False: pass both if the data is disposable")
        reject(problems)
        super().__init__(scope, id_, **meta)
        allow_write_only_arguments(self)
        require_version(self._stack)
        self.claim_name("RDS instance", name)
        self.network = network
        self.database_name = name_database(name)
        self._connections = estimate_connections(instance_class)
        self.security_group = SecurityGroup(
            self, "security-group", name=f"{name}-database", vpc_id=network.vpc_id, existing=security_group
        )
        subnets = DbSubnetGroup(
            self, "subnets", name_prefix=f"{name}-", subnet_ids=network.private_subnet_ids
        )
        password = self._add_password(name, kms_key_arn)
        self.instance = DbInstance(
            self,
            "Resource",
            identifier=name,
            db_name=self.database_name,
            username=USER,
            engine="postgres",
            engine_version=str(version),
            auto_minor_version_upgrade=True,
            allow_major_version_upgrade=True,
            apply_immediately=True,
            instance_class=instance_class,
            multi_az=standby,
            storage_type="gp3",
            allocated_storage=STORAGE_GIB,
            max_allocated_storage=MAX_STORAGE_GIB,
            storage_encrypted=True,
            kms_key_id=kms_key_arn,
            ca_cert_identifier=CERTIFICATE_AUTHORITY,
            db_subnet_group_name=subnets.name,
            vpc_security_group_ids=[self.security_group.id],
            backup_retention_period=BACKUP_DAYS if backups else 0,
            copy_tags_to_snapshot=True,
            deletion_protection=protect,
            skip_final_snapshot=not backups,
            final_snapshot_identifier=f"{name}-final-${{uuid()}}",
            lifecycle=_instance_lifecycle(name),
        )
        self.instance.add_override("password_wo", password.value)
        self.instance.add_override("password_wo_version", password.revision)
        add_protection(self.instance, protect=protect, pinned=security_group)
        self.host = self.instance.address
        self._finish(network=network)

    def _add_password(self, name: str, kms_key_arn: str | None) -> _StoredPassword:
        self.secret = SecretsmanagerSecret(
            self,
            "password",
            name_prefix=f"database-{name}-",  # The name of a deleted secret stays reserved for a month.
            description=f"Password of the user {USER} on the RDS instance {name}",
            kms_key_id=kms_key_arn,
        )
        version = SecretsmanagerSecretVersion(
            self,
            "password-value",
            secret_id=self.secret.id,
            secret_string_wo="${uuid()}",  # noqa: S106 - an expression
            secret_string_wo_version=1,
            # If the database is removed, the deletion waits until no node needs the password to start.
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        return _StoredPassword(self, "stored-password", version)

    @property
    def _variables(self) -> dict[str, str]:
        """The environment variables of the nodes that connect, besides the password."""
        return {HOST_VARIABLE: self.host, NAME_VARIABLE: self.database_name}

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


def _instance_lifecycle(name: str) -> TerraformResourceLifecycle:
    # After an interrupted apply, the state can hold an instance that RDS is still creating, and that has no address.
    has_address = Postcondition(
        condition='${self.address != null && self.address != ""}',
        error_message=f"RDS is still creating the database {name}. Deploy again when it is available.",
    )
    # Each new instance gets a new name for its final snapshot, and then keeps it.
    return TerraformResourceLifecycle(
        ignore_changes=["final_snapshot_identifier"], postcondition=[has_address]
    )


class _StoredPassword(TerraformElement):
    """An ephemeral resource that reads a password back from its secret. cdktf has no class for ephemeral resources.

    The database gets its password only from the secret, so both have the same password even after an interrupted apply.
    """

    TYPE: Final = "aws_secretsmanager_secret_version"

    def __init__(self, scope: Construct, id_: str, version: SecretsmanagerSecretVersion) -> None:
        super().__init__(scope, id_, "ephemeral")
        self._version = version

    @property
    def value(self) -> str:
        """An expression for a write-only argument."""
        return f"${{ephemeral.{self.TYPE}.{self.friendly_unique_id}.secret_string}}"

    @property
    def revision(self) -> str:
        """An expression for a number that changes with the secret's version, so that RDS then gets the new password."""
        return f"${{parseint(substr(sha256({self._version.version_id}), 0, 7), 16)}}"

    def to_terraform(self) -> Any:
        """The block in Terraform JSON."""
        version = self._version
        block = {
            # The timestamp is unknown until apply. A plan therefore does not read the secret, and needs no permission.
            "secret_id": f'${{timestamp() == "" ? "" : {version.secret_id}}}',
            "version_id": version.version_id,
            **({"provider": version.provider.fqn} if version.provider else {}),
        }
        return {"ephemeral": {self.TYPE: {self.friendly_unique_id: block}}}

    def to_hcl_terraform(self) -> Any:
        """The same block, for `export`."""
        return self.to_terraform()
