"""Adds to moto's RDS what the provider and the tests need, and the rules of RDS that moto lacks.

Sources: the page of each operation under https://docs.aws.amazon.com/AmazonRDS/latest/APIReference/ (as of 2027-01).
"""

import re
from typing import Any
from uuid import uuid4

from moto.ecs.models import ecs_backends
from moto.rds.models import DBInstance, RDSBackend, rds_backends

from fake_aws.faults import FAULTS
from fake_aws.rules import RejectedError, rule

RESERVED_NAMES = ("catalog", "identity", "user")
"""A sample of PostgreSQL's key words. Source: https://github.com/awslabs/aws-saas-boost/issues/180."""
DEFAULT_MINOR = 6


@rule("CreateDBInstance", "ModifyDBInstance")
def record_password(given: dict[str, Any], *_: str) -> None:
    """A password has 8 to 128 printable characters, but no slash, double quote, at sign or space."""
    if FAULTS.interrupt_at == "database":
        raise RejectedError("InsufficientDBInstanceCapacity", "interrupted")
    password = given.get("MasterUserPassword")
    if password is not None or "Engine" in given:
        if not re.fullmatch(r'(?:(?![/"@])[!-~]){8,128}', password or ""):
            raise RejectedError("InvalidParameterValue", "The parameter MasterUserPassword is not valid")
        FAULTS.database_passwords[given["DBInstanceIdentifier"]] = password


@rule("CreateDBInstance")
def reject_reserved_name(given: dict[str, Any], *_: str) -> None:
    if given.get("DBName") in RESERVED_NAMES:
        raise RejectedError("InvalidParameterValue", f"DBName {given['DBName']} cannot be used.")


@rule("ModifyDBInstance")
def reject_shrinking(given: dict[str, Any], account: str, region: str) -> None:
    """Neither the storage nor the version can decrease."""
    instance = rds_backends[account][region].databases.get(given["DBInstanceIdentifier"])
    if not instance:
        return
    if given.get("AllocatedStorage", instance.allocated_storage) < instance.allocated_storage:
        raise RejectedError("InvalidParameterCombination", "Invalid storage size")
    old, new = (
        each.partition(".")[0] for each in (instance.engine_version, given.get("EngineVersion", "99"))
    )
    if int(new) < int(old):
        raise RejectedError("InvalidParameterCombination", f"Cannot upgrade postgres from {old} to {new}")


@rule("DeleteDBInstance")
def record_use(given: dict[str, Any], account: str, region: str) -> None:
    """Record the deletion of an instance that a service of ECS still names. RDS does not prevent that."""
    ecs = ecs_backends[account][region]
    instance = rds_backends[account][region].databases.get(given["DBInstanceIdentifier"])
    for service in (each for each in ecs.services.values() if instance and each.status == "ACTIVE"):
        containers = ecs.describe_task_definition(service.task_definition).container_definitions
        if f"'{instance.address}'" in str(containers):
            FAULTS.losses.append(f"the database of {service.name}")


def _add_minor(version: str | None) -> str | None:
    """RDS chooses the minor version if a request has only the major one."""
    return version if not version or "." in version else f"{version}.{DEFAULT_MINOR}"


def _list_offers(_: Any, engine: str, *_others: Any, **_named: Any) -> list[dict[str, str]]:
    """moto has offers only for Neptune and Aurora. This region offers every class."""
    versions = (f"{major}.{DEFAULT_MINOR}" for major in range(15, 19))
    return [{"Engine": engine, "EngineVersion": each, "StorageType": "gp3"} for each in versions]


def install() -> None:
    """moto gives all instances one resource id, by which the provider finds them, and drops their CA."""
    create, update = DBInstance.__init__, DBInstance.update

    def create_instance(self: Any, *arguments: Any, **settings: Any) -> None:
        create(self, *arguments, **settings)
        self.dbi_resource_id = f"db-{uuid4().hex[:26].upper()}"
        self.ca_certificate_identifier = "rds-ca-rsa2048-g1"
        self.engine_version = _add_minor(self.engine_version)
        self.source_db_instance_identifier = None  # It would report a restored instance as a read replica.

    def update_instance(self: Any, **settings: Any) -> None:
        update(self, **settings)
        self.engine_version = _add_minor(self.engine_version)

    DBInstance.__init__ = create_instance
    DBInstance.update = update_instance
    RDSBackend.describe_orderable_db_instance_options = _list_offers
