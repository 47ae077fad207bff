"""Installs nodes on EC2 and updates the core nodes one at a time, through Systems Manager."""

from collections.abc import Sequence
from hashlib import sha256
from typing import Final

from attrs import evolve
from cdktf import Fn, ITerraformDependable, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.instance import Instance
from cdktf_cdktf_provider_aws.lambda_function import LambdaFunction
from cdktf_cdktf_provider_aws.lambda_invocation import LambdaInvocation
from cdktf_cdktf_provider_aws.ssm_association import SsmAssociation, SsmAssociationTargets
from cdktf_cdktf_provider_aws.ssm_document import SsmDocument
from constructs import Construct

from aether_infra.aws.constructs.account import account_id, partition, region
from aether_infra.aws.constructs.ec2_admission import admission_script
from aether_infra.aws.constructs.identity import Condition, ServiceRole, Statement
from aether_infra.aws.constructs.lambda_function import add_function
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.rollout_order import RolloutOrder, copy_arguments, restart_attributes
from aether_infra.aws.constructs.security_group import SecurityGroup
from aether_infra.aws.user_data import worker_user_data
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import quorum_check_command, update_script
from aether_infra.cluster.tags import CLUSTER, NODE_ID
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.stack import ClusterStack
from aether_infra.terraform.strings import encode_base64, encode_json
from aether_infra.terraform.tree import stack_of

UPDATE_SECONDS: Final = 1200
"""Time allowed for a core node to start and join its cluster."""
CHECK_SECONDS: Final = 120
"""Time allowed for a core node to probe the others."""
MANAGE_INSTANCE: Final = Statement(
    "ManageInstance",
    [
        "ec2messages:AcknowledgeMessage",
        "ec2messages:DeleteMessage",
        "ec2messages:FailMessage",
        "ec2messages:GetEndpoint",
        "ec2messages:GetMessages",
        "ec2messages:SendReply",
        "ssm:DescribeDocument",
        "ssm:GetDocument",
        "ssm:ListAssociations",
        "ssm:ListInstanceAssociations",
        "ssm:UpdateAssociationStatus",
        "ssm:UpdateInstanceAssociationStatus",
        "ssm:UpdateInstanceInformation",
        "ssmmessages:CreateControlChannel",
        "ssmmessages:CreateDataChannel",
        "ssmmessages:OpenControlChannel",
        "ssmmessages:OpenDataChannel",
    ],
    ["*"],
)
"""Permissions of the SSM Agent. The AWS managed policy would also let it read every parameter in the account."""
READ_SETTINGS: Final = "ReadOwnSettings"
"""The id of the statement that changes with the instance type."""
TAGGED_ACTIONS: Final = (
    "ssm:DescribeDocument",
    "ssm:GetDocument",
    "ssm:ListInstanceAssociations",
    "ssm:UpdateAssociationStatus",
    "ssm:UpdateInstanceAssociationStatus",
    "ssm:UpdateInstanceInformation",
)
"""The actions of `MANAGE_INSTANCE` that apply to a document, an association or an instance."""
READ_EXECUTIONS: Final = ("ssm:DescribeAssociationExecutionTargets", "ssm:DescribeAssociationExecutions")
WITHOUT_INSTANCE: Final = (
    *READ_EXECUTIONS,
    "ssm:DescribeDocument",
    "ssm:GetDocument",
    "ssm:StartAssociationsOnce",
)
"""Actions that never apply to an instance."""


def manage_own_instance(scope: Construct, name: str, instance_type: str) -> list[Statement]:
    """Return `MANAGE_INSTANCE` without access to other clusters. The documents of AWS and of the team stay readable.

    Documents with settings are matched by name, because tagging them in a team's stack would need more permissions.
    Sources (as of 2027-01):
    https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_resource.html,
    https://docs.aws.amazon.com/systems-manager/latest/userguide/security_iam_id-based-policy-examples.html and
    https://docs.aws.amazon.com/service-authorization/latest/reference/list_awssystemsmanager.html
    """
    read = "ssm:GetDocument"
    return [
        evolve(MANAGE_INSTANCE, actions=[each for each in MANAGE_INSTANCE.actions if each != read]),
        Statement(READ_SETTINGS, [read], _settings_arns(scope, name, instance_type)),
        Statement("ReadOtherDocuments", [read], not_resources=_settings_arns(scope, "*", "*.*")),
        _deny_other_clusters(scope, name, TAGGED_ACTIONS),
    ]


def _settings_arns(scope: Construct, name: str, instance_type: str) -> list[str]:
    """Return ARN patterns for the documents of `Rollout` (ending in a digest) and `add_worker_document` (a UUID)."""
    prefix = f"arn:{partition(scope)}:ssm:*:*:document/aether-{name}"
    return [f"{prefix}-{instance_type}-????????", f"{prefix}-worker-????????-????-????-????-????????????"]


def _deny_other_clusters(scope: Construct, name: str, actions: Sequence[str]) -> Statement:
    """Deny the actions on resources that are tagged for another cluster. `manage_own_instance` lists the sources."""
    tag = f"aws:ResourceTag/{CLUSTER}"
    conditions = [Condition("Null", tag, ["false"]), Condition("StringNotEquals", tag, [name])]
    # Documents and associations have only the provider's default tags, which in a team's stack can name any cluster.
    stack = stack_of(scope)
    has_own_tags = isinstance(stack, ClusterStack) and stack.cluster.name == name
    resource = "*"
    if not has_own_tags:
        resource = f"arn:{partition(scope)}:ec2:*:*:instance/*"
        actions = [each for each in actions if each not in WITHOUT_INSTANCE]
    return Statement("DenyOtherClusters", actions, [resource], conditions, effect="Deny")


class Rollout:
    """An SSM document that installs or updates a core node, and a function that orders the nodes' updates."""

    def __init__(
        self,
        scope: Construct,
        cluster: AetherCluster,
        logs: Logs,
        user_data: str,
        instance_type: str,
        *,
        security_group: SecurityGroup,
    ) -> None:
        # A new name replaces the associations, which then run and wait again. That must happen for new settings, and
        # after Terraform has stopped an instance to change its type. A revert reuses the previous name, so the old
        # document must be deleted first.
        digest = Fn.substr(Fn.sha256(user_data), 0, 8)
        self._document = SsmDocument(
            scope,
            "update",
            name=f"aether-{cluster.name}-{instance_type}-{digest}",  # names must not begin with `aws`
            document_type="Command",
            content=_document_content(cluster, user_data),
        )
        self._cluster = cluster
        self._check = _add_check_document(scope, cluster)
        gate = _add_gate(Construct(scope, "rollout"), cluster.name, logs)
        self._order = RolloutOrder(gate, cluster, security_group)

    def add_node(
        self,
        scope: Construct,
        node_id: str,
        instance: Instance,
        *,
        attachment: ITerraformDependable,
        after: Sequence[ITerraformDependable],
    ) -> tuple[LambdaInvocation, LambdaInvocation]:
        """Run the document on an instance. Returns the check before its node stops, and the wait for it to rejoin."""
        tags = {each: {CLUSTER: self._cluster.name, NODE_ID: each} for each in self._cluster.node_ids}
        check = self._order.add_check(
            scope,
            "check",
            node_id=node_id,
            arguments=copy_arguments(instance),
            event={"node": node_id, "tags": tags, "check": self._check.name, "update": self._document.name},
            after=after,
            triggers={"document": self._document.name},
        )
        association = SsmAssociation(
            scope,
            "joined",
            name=self._document.name,
            targets=[SsmAssociationTargets(key="InstanceIds", values=[instance.id])],
            lifecycle=TerraformResourceLifecycle(replace_triggered_by=restart_attributes(instance)),
            depends_on=[attachment],
        )
        event = {"node": node_id, "instance": instance.id, "association": association.association_id}
        return check, self._order.add_wait(
            scope, "gate", node_id=node_id, node=instance, check=check, event=event
        )


def add_worker_document(scope: Construct, cluster: AetherCluster, user_data: str) -> str:
    """Add the document that installs a worker from its full user data, and return the short user data that runs it."""
    # Until the core nodes are updated, new workers launch from the previous template and need the previous document.
    # Both documents therefore exist after a failed update, and a revert needs a third name.
    revision = DataResource(scope, "worker-revision", triggers_replace={"digest": Fn.sha256(user_data)})
    document = SsmDocument(
        scope,
        "worker-install",
        name=f"aether-{cluster.name}-worker-{revision.id}",
        document_type="Command",
        content=_document_content(cluster, user_data),
        lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
    )
    admission = admission_script(cluster, region(scope))
    return encode_base64(worker_user_data(document.name, region(scope), admission))


def _add_check_document(scope: Construct, cluster: AetherCluster) -> SsmDocument:
    """Add the document that reports the state of each core node."""
    script = quorum_check_command()[-1]
    # Each version of the script gets its own document name, because the provider can ignore a return to earlier content
    # (DuplicateDocumentContent). After a downgrade, the newer script would stay, and every plan would show a change.
    digest = sha256(script.encode()).hexdigest()[:8]
    return SsmDocument(
        scope,
        "quorum-check",
        name=f"aether-{cluster.name}-{digest}-node-states",
        document_type="Command",
        content=_shell_document("check", script.splitlines(), CHECK_SECONDS),
    )


def _document_content(cluster: AetherCluster, user_data: str) -> str:
    return _shell_document("update", update_script(cluster, user_data).splitlines(), UPDATE_SECONDS)


def _shell_document(name: str, lines: Sequence[str], timeout_seconds: int) -> str:
    inputs = {"timeoutSeconds": str(timeout_seconds), "runCommand": lines}
    step = {"action": "aws:runShellScript", "name": name, "inputs": inputs}
    return encode_json({"schemaVersion": "2.2", "mainSteps": [step]})


def _add_gate(scope: Construct, name: str, logs: Logs) -> LambdaFunction:
    """Add the function in `instance_gate.py`."""
    role = ServiceRole(scope, "role", name=f"{name}-rollout", service="lambda.amazonaws.com")
    actions = [
        "ec2:DescribeInstances",
        *READ_EXECUTIONS,
        "ssm:DescribeInstanceAssociationsStatus",
        "ssm:GetCommandInvocation",
        "ssm:StartAssociationsOnce",
    ]
    # A command needs permission for both its document and its instance.
    location = f"{region(scope)}:{account_id(scope)}"
    documents = f"arn:{partition(scope)}:ssm:{location}:document/aether-{name}-*"
    instances = f"arn:{partition(scope)}:ec2:{location}:instance/*"
    in_cluster = Condition("StringEquals", f"ssm:resourceTag/{CLUSTER}", [name])
    statements = [
        Statement("Wait", actions, ["*"]),
        Statement("RunDocuments", ["ssm:SendCommand"], [documents]),
        Statement("RunOnNodes", ["ssm:SendCommand"], [instances], [in_cluster]),
        _deny_other_clusters(
            scope,
            name,
            [
                *READ_EXECUTIONS,
                "ssm:DescribeInstanceAssociationsStatus",
                "ssm:SendCommand",
                "ssm:StartAssociationsOnce",
            ],
        ),
    ]
    role.add_policy("wait-for-core-nodes", [*statements, *logs.write_statements])
    return add_function(
        scope,
        "instance_gate",
        name=f"{name}-instance-gate",
        description=f"Waits until a core node of Aether cluster {name} has joined",
        role=role,
        logs=logs,
        depends_on=role.policies,
    )
