"""Makes Terraform invoke a rollout gate before and after each change to a core node, on Fargate and EC2.

Terraform plans the check before the node, so the node's own plan cannot trigger it. The check therefore runs if the
node's final arguments have changed, or if the node's last update did not finish. A tag on the nodes' security group
records that: Terraform deletes it before the check, and creates it again once the node has rejoined.

That leaves a node that was changed outside Terraform. The tag's postcondition rejects a plan that would restart it
without a check, and deleting the tag makes the check run.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

import jsii
from cdktf import (
    IAnyProducer,
    IResolveContext,
    ITerraformDependable,
    Lazy,
    Postcondition,
    TerraformLocal,
    TerraformResource,
    TerraformResourceLifecycle,
)
from cdktf_cdktf_provider_aws.data_aws_security_groups import DataAwsSecurityGroups
from cdktf_cdktf_provider_aws.ec2_tag import Ec2Tag
from cdktf_cdktf_provider_aws.lambda_function import LambdaFunction
from cdktf_cdktf_provider_aws.lambda_invocation import LambdaInvocation
from constructs import Construct

from aether_infra.aws.constructs.account import region
from aether_infra.aws.constructs.security_group import SecurityGroup
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.resource_types import core_node_types
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.final_arguments import META_ARGUMENTS, FinalArguments
from aether_infra.terraform.override import OUTAGE_OVERRIDE, allows_destructive
from aether_infra.terraform.strings import encode_json, to_token

TAG_PREFIX: Final = "aether-updated-"
HARMLESS_ARGUMENTS: Final = frozenset({
    *META_ARGUMENTS,
    "ami", "disable_api_termination", "monitoring", "root_block_device", "tags", "tags_all", "volume_tags",
    "vpc_security_group_ids",
})  # fmt: skip
"""A change to any other argument is checked, including those that a newer provider adds."""
PLAN_TIME: Final = "plantimestamp()"
EMPTY_AFTER_APPLY: Final = "substr(uuid(), 0, 0)"
"""Unknown in the plan, so it replaces a resource once, and leaves no difference for the next plan."""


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
    """Adds the invocations of one cluster's gate."""

    def __init__(self, function: LambdaFunction, cluster: AetherCluster, group: SecurityGroup) -> None:
        self._function_name = function.function_name
        # `terraform/restart_guard.py` decides about an update that restarts the whole cluster.
        is_rolling = cluster.release.restart_policy.is_rolling
        self._accepts_outage = allows_destructive(function) if is_rolling else "true"
        # A direct reference would defer the lookups, and so run the checks, whenever the group's tags change.
        self._group_id = TerraformLocal(function, "security-group", group.id).as_string
        ignored = _IgnoredTags(group.security_group, [TAG_PREFIX + each for each in cluster.node_ids])
        group.security_group.add_override("lifecycle.ignore_changes", Lazy.any_value(ignored))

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
        filters = {"group-id": self._group_id, "tag-key": TAG_PREFIX + node_id}
        tagged = DataAwsSecurityGroups(
            scope, f"{id_}-tag", filter=[{"name": name, "values": [value]} for name, value in filters.items()]
        )
        is_finished = f"length(data.aws_security_groups.{tagged.friendly_unique_id}.ids) > 0"
        override = {"allow_destructive": to_token(self._accepts_outage), "how_to_override": OUTAGE_OVERRIDE}
        check = LambdaInvocation(
            scope,
            id_,
            function_name=self._function_name,
            input=encode_json({**event, **override}),
            triggers={
                **(triggers or {}),
                "arguments": f"${{sha256(jsonencode({arguments.reference}))}}",
                "unfinished": f'${{{is_finished} ? "" : {EMPTY_AFTER_APPLY}}}',
            },
            # The provider does not use this argument here, so it can record which plan has run the check.
            terraform_key=f"${{{PLAN_TIME}}}",
            # The override lasts for one apply, and the next one must not invoke the function again without it.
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
        is_checked = f"{resource_address(check)}.terraform_key == {PLAN_TIME}"
        has_no_drift = Postcondition(
            condition=f"${{self.value != {PLAN_TIME} || {is_checked} || {self._accepts_outage}}}",
            error_message=(
                f"{node_id} was changed outside Terraform or is being replaced, so this plan would restart it without "
                "checking the other core nodes. To include that check, run `aws ec2 delete-tags "
                f"--region {region(scope)} --resources {self._group_id} --tags Key={TAG_PREFIX}{node_id}`, "
                "and apply again."
            ),
        )
        Ec2Tag(
            wait,
            "finished",
            resource_id=self._group_id,
            key=TAG_PREFIX + node_id,
            value=f"${{{PLAN_TIME}}}",
            lifecycle=TerraformResourceLifecycle(
                ignore_changes=["value"], replace_triggered_by=causes, postcondition=[has_no_drift]
            ),
            depends_on=[wait],
        )
        return wait


@jsii.implements(IAnyProducer)
class _IgnoredTags:
    """Adds tags to the `ignore_changes` that a resource has at synthesis, so that it does not remove them."""

    def __init__(self, resource: TerraformResource, keys: Sequence[str]) -> None:
        self._resource = resource
        self._keys = keys

    def produce(self, context: IResolveContext) -> str | list[str]:
        del context
        lifecycle = self._resource.lifecycle
        ignored = lifecycle.ignore_changes if lifecycle else None
        if isinstance(ignored, str):  # "all"
            return ignored
        return [*(ignored or ()), *(f'tags["{key}"]' for key in self._keys)]
