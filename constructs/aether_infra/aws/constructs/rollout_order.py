"""Makes Terraform invoke a rollout gate before and after each change to a core node, on Fargate and EC2.

Terraform plans the check before the node, so the node's own plan cannot trigger it. Instead, each change to the node's
final arguments gets a revision with a random id. Once the node has rejoined, Terraform writes that id to a tag on the
nodes' security group, or on a network interface if that group is an existing one. The check runs while the tag has any
other value, which covers updates, retries and reverts.

The tag cannot reveal a node that was changed outside Terraform. A postcondition rejects a plan that would restart such
a node without a check. The user then overwrites the tag, which makes the check run.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from cdktf import (
    ITerraformDependable,
    Postcondition,
    TerraformElement,
    TerraformLocal,
    TerraformResource,
    TerraformResourceLifecycle,
)
from cdktf_cdktf_provider_aws.data_aws_network_interfaces import DataAwsNetworkInterfaces
from cdktf_cdktf_provider_aws.data_aws_security_groups import DataAwsSecurityGroups
from cdktf_cdktf_provider_aws.ec2_tag import Ec2Tag
from cdktf_cdktf_provider_aws.lambda_function import LambdaFunction
from cdktf_cdktf_provider_aws.lambda_invocation import LambdaInvocation
from cdktf_cdktf_provider_aws.network_interface import NetworkInterface
from constructs import Construct

from aether_infra.aws.constructs.account import region
from aether_infra.aws.constructs.security_group import SecurityGroup
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.markers import PLAN_TIME, STORED_PLAN_TIME
from aether_infra.cluster.resource_types import core_node_types
from aether_infra.terraform.builtin import DataResource, read_block, resource_address
from aether_infra.terraform.final_arguments import META_ARGUMENTS, FinalArguments
from aether_infra.terraform.override import OUTAGE_OVERRIDE, allows_destructive
from aether_infra.terraform.strings import encode_json, to_token

TAG_PREFIX: Final = "aether-updated-"
HARMLESS_ARGUMENTS: Final = frozenset({
    *META_ARGUMENTS,
    "ami", "disable_api_termination", "monitoring", "root_block_device", "tags", "tags_all", "volume_tags",
    "vpc_security_group_ids",
})  # fmt: skip
"""The arguments whose change cannot stop a node. A change of any other argument, even a new one, runs the check."""
EMPTY_AFTER_APPLY: Final = "substr(uuid(), 0, 0)"
"""An empty string that is unknown at plan time. As a trigger, it replaces a resource once and leaves no difference."""
LOOKUPS: Final[Mapping[str, tuple[str, type[DataAwsSecurityGroups | DataAwsNetworkInterfaces], str]]] = {
    "aws_security_group": ("security-group", DataAwsSecurityGroups, "group-id"),
    "aws_network_interface": ("network-interface", DataAwsNetworkInterfaces, "network-interface-id"),
}
"""For each type that can have the tags: a construct id, the data source that searches by tag, and its filter by id."""


def copy_arguments(node: TerraformResource) -> FinalArguments:
    """Copy the final arguments of a service or instance whose change can stop its node."""
    return FinalArguments(
        node,
        "arguments",
        node,
        lambda block: {name: value for name, value in block.items() if name not in HARMLESS_ARGUMENTS},
    )


def restart_attributes(node: TerraformResource) -> list[str]:
    """The references for `replace_triggered_by` that change if the plan restarts a node."""
    return [f"{resource_address(node)}.{name}" for name in core_node_types()[node.terraform_resource_type]]


class RolloutOrder:
    """Adds the invocations of one cluster's gate. `tagged` gets the tags that record the finished updates."""

    def __init__(
        self, function: LambdaFunction, cluster: AetherCluster, tagged: SecurityGroup | NetworkInterface
    ) -> None:
        self._function_name = function.function_name
        self._accepts_outage = allows_destructive(function)
        resource = tagged.security_group if isinstance(tagged, SecurityGroup) else tagged
        id_, self._lookup, self._id_filter = LOOKUPS[resource.terraform_resource_type]
        # A direct reference would defer the lookups, and so run the checks, whenever the resource's tags change.
        self._tagged_id = TerraformLocal(function, id_, tagged.id).as_string
        self._revisions: dict[str, str] = {}
        _IgnoredTags(resource, [TAG_PREFIX + each for each in cluster.node_ids])

    def add_check(
        self,
        scope: Construct,
        id_: str,
        *,
        node_id: str,
        arguments: FinalArguments,
        event: Mapping[str, Any],
        after: Sequence[ITerraformDependable],
        triggers: Mapping[str, str] | None = None,
    ) -> LambdaInvocation:
        """Make the resource that has `arguments` wait until its node may stop. `triggers` also restart the node."""
        digest = f"${{sha256(jsonencode({arguments.reference}))}}"
        causes = {**(triggers or {}), "arguments": digest}
        revision = DataResource(scope, f"{id_}-revision", triggers_replace=causes)
        self._revisions[node_id] = revision.id
        filters = {self._id_filter: self._tagged_id, f"tag:{TAG_PREFIX}{node_id}": revision.id}
        tagged = self._lookup(
            scope, f"{id_}-tag", filter=[{"name": name, "values": [value]} for name, value in filters.items()]
        )
        is_finished = f"length(data.{tagged.terraform_resource_type}.{tagged.friendly_unique_id}.ids) > 0"
        override = {"allow_destructive": to_token(self._accepts_outage), "how_to_override": OUTAGE_OVERRIDE}
        check = LambdaInvocation(
            scope,
            id_,
            function_name=self._function_name,
            input=encode_json({**event, **override}),
            triggers={
                "revision": revision.id,
                "unfinished": f'${{{is_finished} ? "" : {EMPTY_AFTER_APPLY}}}',
            },
            # The provider ignores `terraform_key` here, so it can store the time of the plan that ran the check.
            terraform_key=STORED_PLAN_TIME,
            # The override in `input` lasts for one apply. Its removal must not invoke the function again.
            lifecycle=TerraformResourceLifecycle(ignore_changes=["input", "terraform_key"]),
            depends_on=after,
        )
        node = arguments.resource
        node.depends_on = [*(node.depends_on or ()), resource_address(check)]
        return check

    def add_wait(
        self,
        scope: Construct,
        id_: str,
        *,
        node_id: str,
        node: TerraformResource,
        check: LambdaInvocation,
        event: Mapping[str, Any],
    ) -> LambdaInvocation:
        """Wait until a node has rejoined, and record that. The next node's check must depend on the result."""
        causes = [resource_address(check), *restart_attributes(node)]
        wait = LambdaInvocation(
            scope,
            id_,
            function_name=self._function_name,
            input=encode_json(event),
            triggers={"node": node.get_string_attribute("id")},
            lifecycle=TerraformResourceLifecycle(replace_triggered_by=causes),
        )
        Ec2Tag(
            wait,
            "finished",
            resource_id=self._tagged_id,
            key=TAG_PREFIX + node_id,
            # The function returns null unless it has skipped the node.
            value=f'{self._revisions[node_id]}${{{resource_address(wait)}.result == "null" ? "" : "-skipped"}}',
            depends_on=[self._reject_drift(wait, node_id, node, check)],
        )
        return wait

    def _reject_drift(
        self, scope: Construct, node_id: str, node: TerraformResource, check: LambdaInvocation
    ) -> DataResource:
        """Add a resource that fails a plan which restarts a node without its check."""
        is_checked = f"{resource_address(check)}.terraform_key == {PLAN_TIME}"
        has_no_drift = Postcondition(
            condition=f"${{self.input.planned_at != {PLAN_TIME} || {is_checked} || {self._accepts_outage}}}",
            error_message=(
                f"{node_id} was changed outside Terraform or is being replaced, so this plan would restart it without "
                f"checking the other core nodes. To include that check, run `aws ec2 create-tags --region "
                f"{region(scope)} --resources {self._tagged_id} --tags Key={TAG_PREFIX}{node_id},Value=no`, "
                "and apply again."
            ),
        )
        lifecycle = TerraformResourceLifecycle(
            ignore_changes=["input"],
            replace_triggered_by=restart_attributes(node),
            postcondition=[has_no_drift],
        )
        return DataResource(scope, "restart", input={"planned_at": STORED_PLAN_TIME}, lifecycle=lifecycle)


class _IgnoredTags(TerraformElement):
    """Adds tags to a resource's `ignore_changes`, in a way that overrides and Aspects cannot undo."""

    def __init__(self, resource: TerraformResource, keys: Sequence[str]) -> None:
        super().__init__(resource, "ignored-tags")
        self._resource = resource
        self._paths = [f'tags["{key}"]' for key in keys]

    def to_terraform(self) -> Any:
        """A part of the resource's block. cdktf appends its list to the resource's own."""
        resource = self._resource
        ignored = read_block(resource).get("lifecycle", {}).get("ignore_changes", [])
        if ignored == "all":
            return {}
        block = {"lifecycle": {"ignore_changes": [each for each in self._paths if each not in ignored]}}
        return {"resource": {resource.terraform_resource_type: {resource.friendly_unique_id: block}}}
