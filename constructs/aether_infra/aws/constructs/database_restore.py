"""Replaces a database with one from a snapshot or from a point in time.

RDS restores only into a new instance. Terraform creates that first, then updates the nodes, and deletes the old
instance last. Once `restore_from` is removed, the stack ignores every argument that it had set, so the plan is empty.
"""

from collections.abc import Mapping
from typing import Any, Final

from cdktf import Postcondition, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.data_aws_db_instances import DataAwsDbInstances
from cdktf_cdktf_provider_aws.db_instance import DbInstance
from cdktf_cdktf_provider_aws.lambda_invocation import LambdaInvocation
from constructs import Construct

from aether_infra.aws.constructs.account import account_id, partition, region
from aether_infra.aws.constructs.identity import ServiceRole, Statement
from aether_infra.aws.constructs.lambda_function import add_function
from aether_infra.aws.database_settings import is_point_in_time, name_restored_prefix, name_stem
from aether_infra.cluster.names import resource_name
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.strings import detect_unknown, encode_json

OWNER_TAG: Final = "aether-database"
"""Its value is the database's subnet group, which no other stack has. It finds the source of a point in time."""
TIME_BLOCK: Final = "restore_to_point_in_time"
DELETE_ACTIONS: Final = ("rds:DeleteDBInstance", "rds:ModifyDBInstance")


class Restore(Construct):
    """The arguments with which an instance is restored, and the record of the latest restore.

    Args:
        name: name of the database.
        source: the value of `restore_from`.
        subnet_group: name of the database's subnet group.

    Attributes:
        record: the resource that lasts as long as the database keeps its name.
        was_requested: an expression that is true if the database has ever had `restore_from`.
    """

    def __init__(
        self, scope: Construct, id_: str, *, name: str, source: str | None, subnet_group: str
    ) -> None:
        super().__init__(scope, id_)
        self.source = source
        self._name = name
        self._prefix = name_restored_prefix(name)
        self._subnet_group = subnet_group
        self._time = source if source and is_point_in_time(source) else None
        lifecycle = TerraformResourceLifecycle(ignore_changes=["input"])
        if source:
            keeps_name = Postcondition(
                condition=f'${{self.triggers_replace.name == "{name}"}}',
                error_message=(
                    "A restore cannot rename the database ${self.triggers_replace.name}. Revert the name, or remove "
                    "restore_from to get an empty database."
                ),
            )
            lifecycle = TerraformResourceLifecycle(
                ignore_changes=["triggers_replace"], postcondition=[keeps_name]
            )
        self.record = DataResource(
            self,
            "Resource",
            input={"source": source or ""},
            triggers_replace={"name": name},
            lifecycle=lifecycle,
        )
        self.was_requested = f'{resource_address(self.record)}.input.source != ""'

    def add_arguments(self) -> dict[str, Any]:
        """Return the instance's arguments that differ from those of an empty database."""
        if not self.source:
            return {}
        # Each attempt gets a new identifier. The database's name is that in the snapshot.
        arguments = {"identifier": None, "identifier_prefix": self._prefix, "db_name": None}
        if self._time:
            point = {"restore_time": self._time, "source_db_instance_identifier": self._add_search()}
            return {**arguments, TIME_BLOCK: point}
        # The storage may have grown, and RDS cannot shrink it.
        return {**arguments, "snapshot_identifier": self.source, "allocated_storage": None}

    def _add_search(self) -> str:
        """Return the identifier of the instance that serves, which an instance cannot read from its own state."""
        pattern = f"^({self._name}|{self._prefix}[0-9a-f]+)$"
        listed = "coalesce({}.instance_identifiers, [])"
        own = f'sort([for each in {listed} : each if can(regex("{pattern}", each))])'
        exists = Postcondition(
            condition=f"${{length({own.format('self')}) > 0}}",
            error_message=(
                f"The database {self._name} is not deployed, so it has no point in time. Set restore_from to a "
                "snapshot. After an upgrade of Aether Infra, first deploy without restore_from."
            ),
        )
        found = DataAwsDbInstances(
            self,
            "instances",
            tags={OWNER_TAG: self._subnet_group},
            lifecycle=TerraformResourceLifecycle(postcondition=[exists]),
        )
        # The suffixes are timestamps. An instance after the oldest one is left from a restore that has failed.
        return f"${{{own.format(f'data.{found.terraform_resource_type}.{found.friendly_unique_id}')}[0]}}"

    def list_ignored(self) -> list[str]:
        """The instance's arguments whose change must not replace or update it."""
        names = ["db_name", "identifier", "identifier_prefix", "username"]
        if self._time:
            return [*names, f"{TIME_BLOCK}[0].restore_time", f"{TIME_BLOCK}[0].source_db_instance_identifier"]
        return [*names, TIME_BLOCK] if self.source else [*names, TIME_BLOCK, "snapshot_identifier"]

    def list_triggers(self) -> list[str]:
        """What replaces the instance: a new name, or a new time, for which the provider would only update it."""
        address = resource_address(self.record)
        return [address if self._time else f"{address}.id"]

    def list_checks(self) -> list[Postcondition]:
        """The conditions that keep `list_ignored` from hiding a change that has not happened."""
        has_name = Postcondition(
            condition=f'${{self.identifier == "{self._name}" || startswith(self.identifier, "{self._prefix}")}}',
            error_message=(
                f"The RDS instance is named ${{self.identifier}}, not {self._name}. Set the database's name to that "
                "of the instance."
            ),
        )
        if not self._time:
            return [has_name]
        has_time = Postcondition(
            condition=f'${{self.{TIME_BLOCK}[0].restore_time == "{self._time}"}}',
            error_message=f"The restore to {self._time} has failed. To try again, change restore_from by a second.",
        )
        return [has_name, has_time]

    def add_retirement(self, instance: DbInstance, role_arn: str | None) -> LambdaInvocation:
        """Add the function that deletes replaced instances, and return its invocation.

        It exists from the first restore on, and may never change the current instance.
        """
        # `terraform import` needs a known count, but treats the record as unknown until it is deployed.
        count = Token.as_number(
            f"${{{detect_unknown(self.was_requested)} ? 0 : {self.was_requested} ? 1 : 0}}"
        )
        scope = Construct(self, "retirement")
        name = resource_name(self._name, "restore", limit=64)
        role = ServiceRole(scope, "role", name=name, service="lambda.amazonaws.com", existing=role_arn)
        role._create_later(count, is_needed=bool(self.source))  # noqa: SLF001
        if self.source or not role_arn:
            protection = (
                [] if role_arn else [Statement("KeepCurrent", DELETE_ACTIONS, [instance.arn], effect="Deny")]
            )
            role.add_policy("delete-replaced", [*self._list_statements(), *protection])
        function = add_function(
            scope,
            "database_retirement",
            name=name if role_arn else role.name,
            description=f"Deletes the RDS instance that a restore of {self._name} has replaced",
            role=role,
        )
        for each in (function, *role.policies):
            each.count = count
        event: Mapping[str, str] = {
            "current": instance.identifier,
            "name": self._name,
            "prefix": self._prefix,
            "subnet_group": self._subnet_group,
        }
        return LambdaInvocation(
            scope,
            "invocation",
            count=count,
            function_name=f"${{one({resource_address(function)}[*].function_name)}}",
            input=encode_json(event),
            depends_on=role.policies or None,
        )

    def _list_statements(self) -> list[Statement]:
        start = f"arn:{partition(self)}:rds:{region(self)}:{account_id(self)}"
        instances = [f"{start}:db:{self._name}", f"{start}:db:{self._prefix}*"]
        snapshots = f"{start}:snapshot:{name_stem(self._name)}*-final-*"
        return [
            Statement("ListInstances", ["rds:DescribeDBInstances"], [f"{start}:db:*"]),
            Statement("DeleteReplaced", DELETE_ACTIONS, instances),
            Statement(
                "TakeFinalSnapshot",
                ["rds:AddTagsToResource", "rds:CreateDBSnapshot"],
                [*instances, snapshots],
            ),
        ]
