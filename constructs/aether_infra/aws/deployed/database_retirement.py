"""The Lambda function that deletes the database that a restore has replaced, always with a final snapshot.

Terraform cannot do that itself. It deletes a replaced instance with the settings that the instance had before, which
either forbid the deletion or skip the snapshot.
"""

from __future__ import annotations

import time
from typing import Any, Final, TypedDict

import boto3  # type: ignore[import-untyped]
from botocore.exceptions import ClientError  # type: ignore[import-untyped]

RETRY_SECONDS: Final = 780
PAUSE_SECONDS: Final = 10
TEMPORARY_ERRORS: Final = ("AccessDenied", "InvalidDBInstanceState", "Throttling")
"""The starts of the error codes to retry. A new IAM policy takes a while to apply, and a backup to finish."""


class Restore(TypedDict):
    """The instance that serves now, and how to recognize the earlier instances of the same database."""

    current: str
    name: str
    prefix: str
    subnet_group: str


def handler(event: Restore, _context: object) -> None:
    """Start the deletion of each earlier instance. Terraform then waits until it has ended."""
    rds = boto3.client("rds")
    deadline = time.monotonic() + RETRY_SECONDS
    while True:
        try:
            for page in rds.get_paginator("describe_db_instances").paginate():
                for instance in page["DBInstances"]:
                    if _is_replaced(instance, event):
                        _delete(rds, instance)
        except ClientError as error:
            if (
                not error.response["Error"]["Code"].startswith(TEMPORARY_ERRORS)
                or time.monotonic() > deadline
            ):
                raise
            time.sleep(PAUSE_SECONDS)
        else:
            return


def _is_replaced(instance: dict[str, Any], restore: Restore) -> bool:
    """Another stack can have the same name, and a copy that somebody made by hand can have the same subnet group."""
    identifier: str = instance["DBInstanceIdentifier"]
    return (
        identifier != restore["current"]
        and (identifier == restore["name"] or identifier.startswith(restore["prefix"]))
        and instance.get("DBSubnetGroup", {}).get("DBSubnetGroupName") == restore["subnet_group"]
        and instance["DBInstanceStatus"] != "deleting"
    )


def _delete(rds: Any, instance: dict[str, Any]) -> None:
    identifier = instance["DBInstanceIdentifier"]
    if instance["DeletionProtection"]:
        rds.modify_db_instance(
            DBInstanceIdentifier=identifier, DeletionProtection=False, ApplyImmediately=True
        )
    rds.delete_db_instance(
        DBInstanceIdentifier=identifier,
        SkipFinalSnapshot=False,
        FinalDBSnapshotIdentifier=f"{identifier}-final-{instance['DbiResourceId'].lower()}",
        # They expire by themselves. Until then, another point in time can still be restored.
        DeleteAutomatedBackups=not instance["BackupRetentionPeriod"],
    )
