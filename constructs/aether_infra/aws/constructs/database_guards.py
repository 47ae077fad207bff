"""Makes Terraform reject the changes to a database that lose data or cannot be undone."""

from collections.abc import Iterator

from cdktf import Postcondition, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.db_instance import DbInstance
from constructs import Construct

from aether_infra.aws.constructs.database_restore import Restore
from aether_infra.aws.database_settings import USER
from aether_infra.cluster.markers import DATABASE_SINCE, IRREVERSIBLE, PLAN_TIME, STORED_PLAN_TIME
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.override import HOW_TO_OVERRIDE, allows_destructive
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.strings import to_expression, to_token


def check_instance(name: str, kms_key_arn: str | None) -> Iterator[Postcondition]:
    """Yield what the nodes need of an instance. A restored or imported one keeps its own user and encryption."""
    # After an interrupted apply, the state can hold an instance that RDS is still creating, and that has no address.
    yield Postcondition(
        condition='${self.address != null && self.address != ""}',
        error_message=f"RDS is still creating the database {name}. Deploy again when it is available.",
    )
    yield Postcondition(
        condition=f'${{self.username == "{USER}"}}',
        error_message=f"The master user of the database {name} must be {USER}. Restore a snapshot that has this user.",
    )
    key = to_expression(kms_key_arn) if kms_key_arn else None
    has_key = f" && self.kms_key_id == coalesce({key}, self.kms_key_id)" if key else ""
    yield Postcondition(
        condition=to_token(f"self.storage_encrypted{has_key}"),
        error_message=(
            f"The database {name} is not encrypted with the cluster's key. Copy its snapshot with that key, and set "
            "restore_from to the copy."
        ),
    )


def check_version(scope: Construct, name: str, version: int, *, protect: bool) -> Iterator[Postcondition]:
    """Yield the conditions on a new major version. In a plan, `engine_version_actual` is still the deployed one."""
    deployed = f'try(tonumber(split(".", self.engine_version_actual)[0]), {version})'
    yield Postcondition(
        condition=f"${{{deployed} <= {version}}}",
        error_message=(
            f"The database {name} runs PostgreSQL ${{self.engine_version_actual}}, which RDS cannot downgrade to "
            f"{version}. Set version to ${{{deployed}}}, or restore a snapshot from before the upgrade."
        ),
    )
    if protect:
        yield Postcondition(
            condition=f"${{{deployed} >= {version} || {allows_destructive(scope)}}}",
            error_message=(
                f"{IRREVERSIBLE}: it upgrades the database {name} from PostgreSQL ${{self.engine_version_actual}} to "
                f"{version}. Revert version. To accept the upgrade, {HOW_TO_OVERRIDE}."
            ),
        )


def guard_replacement(
    scope: Construct, instance: DbInstance, restore: Restore, *, protect: bool, security_group: str | None
) -> None:
    """Protect an instance, but let the override restore it. Also keep a failed restore from ending with no data.

    Two resources record the time of the plan that created them. `created` is replaced with each new instance, and
    `identity` with each new instance that is empty. The protection therefore follows `identity`.
    """
    # The value is false for an existing instance, and unknown for a new one, which replaces the resource.
    trigger = {"is_new": f'${{{instance.id} == ""}}'}
    identity = None
    if protect:
        ignored = ["input", "triggers_replace"] if restore.source else ["input"]
        identity = DataResource(
            scope,
            "identity",
            input={"id": instance.id, "since": STORED_PLAN_TIME},
            triggers_replace=trigger,
            lifecycle=TerraformResourceLifecycle(ignore_changes=ignored),
        )
    stored_id = f"${{{resource_address(identity)}.input.id}}" if identity else None
    add_protection(instance, protect=protect, pinned=security_group, identity=stored_id)
    checks = list(_check_creation(scope, restore, identity))
    DataResource(
        scope,
        "created",
        input={DATABASE_SINCE: STORED_PLAN_TIME},
        triggers_replace=trigger,
        lifecycle=TerraformResourceLifecycle(ignore_changes=["input"], postcondition=checks or None),
    )


def _check_creation(
    scope: Construct, restore: Restore, identity: DataResource | None
) -> Iterator[Postcondition]:
    is_accepted = f"self.input.{DATABASE_SINCE} != {PLAN_TIME} || {allows_destructive(scope)}"
    if not restore.source:
        # Terraform replaces the instance of an unfinished restore, and then deletes the one that still serves.
        yield Postcondition(
            condition=f"${{{is_accepted} || !({restore.was_requested})}}",
            error_message=(
                "This plan creates an empty database in place of a restored one. If the restore has failed, set "
                f"restore_from again. To accept the loss of all data, {HOW_TO_OVERRIDE}."
            ),
        )
    elif identity:
        yield Postcondition(
            condition=f"${{{is_accepted} || {resource_address(identity)}.input.since == {PLAN_TIME}}}",
            error_message=(
                f"{IRREVERSIBLE}: it replaces the database with one from {restore.source}, which lacks all later "
                f"writes. Remove restore_from. To restore, {HOW_TO_OVERRIDE}."
            ),
        )
