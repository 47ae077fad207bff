"""Installs nodes on EC2 and updates the core nodes one at a time, through Systems Manager."""

from __future__ import annotations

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
from aether_infra.aws.user_data import MAX_DOCUMENT_BYTES, read_document, worker_user_data
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import (
    files_config,
    list_programs,
    program_digest,
    quorum_check_command,
    update_script,
)
from aether_infra.cluster.scripts import render_template
from aether_infra.cluster.start_command import vm_start_command
from aether_infra.cluster.tags import CLUSTER, NODE_ID, Role
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.scripts import add_lines
from aether_infra.terraform.stack import ClusterStack
from aether_infra.terraform.strings import encode_base64, encode_json
from aether_infra.terraform.tree import stack_of
from aether_infra.terraform.user_data import split_program

UPDATE_SECONDS: Final = 1200
"""Time allowed for a core node to start and join its cluster."""
CHECK_SECONDS: Final = 120
"""Time allowed for a core node to probe the others."""
PART_BYTES: Final = MAX_DOCUMENT_BYTES - 1024
"""How much of the programs one document holds."""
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
"""Those of its actions that apply to a document, an association or an instance."""
WITHOUT_INSTANCE: Final = ("ssm:DescribeDocument", "ssm:GetDocument", "ssm:StartAssociationsOnce")
"""Actions that never apply to an instance."""


def manage_own_instance(scope: Construct, name: str, instance_type: str) -> list[Statement]:
    """`MANAGE_INSTANCE` without access to other clusters. The documents of AWS and of the team stay readable.

    It matches the documents with settings by name, because tagging them in a team's stack would need more permissions.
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
    """Patterns for the documents of `Rollout` and of `add_worker_document`, which end with a digest and a UUID."""
    prefix = f"arn:{partition(scope)}:ssm:*:*:document/aether-{name}"
    return [f"{prefix}-{instance_type}-????????", f"{prefix}-worker-????????-????-????-????-????????????"]


def _deny_other_clusters(scope: Construct, name: str, actions: Sequence[str]) -> Statement:
    """Deny actions on what is tagged for another cluster. `manage_own_instance` names the sources."""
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
    """An SSM document that installs or updates a core node, and a function that orders the nodes' updates.

    `programs` is the result of `add_program_documents`, or empty if the user data contains the programs.
    """

    def __init__(
        self,
        scope: Construct,
        cluster: AetherCluster,
        logs: Logs,
        user_data: str,
        instance_type: str,
        *,
        security_group: SecurityGroup,
        programs: Sequence[str],
    ) -> None:
        # A new name replaces the associations, which then run and wait again. That must happen for new settings, and
        # after Terraform has stopped an instance to change its type. A revert reuses the previous name, so the old
        # document must be deleted first.
        digest = Fn.substr(_digest(user_data, programs), 0, 8)
        self._document = SsmDocument(
            scope,
            "update",
            name=f"aether-{cluster.name}-{instance_type}-{digest}",  # names must not begin with `aws`
            document_type="Command",
            content=_document_content(scope, cluster, "core", user_data, programs),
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
        """Run the document on an instance. Returns the check that its node may stop, and the wait until it is back."""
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
            wait_for_success_timeout_seconds=UPDATE_SECONDS,
            lifecycle=TerraformResourceLifecycle(replace_triggered_by=restart_attributes(instance)),
            depends_on=[attachment],
        )
        event = {"node": node_id, "instance": instance.id, "association": association.association_id}
        return check, self._order.add_wait(
            scope, "gate", node_id=node_id, node=instance, check=check, event=event
        )


def add_program_documents(scope: Construct, cluster: AetherCluster, role: Role) -> list[str]:
    """Add documents that only store the programs for the other documents, and return their names."""
    config = _programs_config(cluster, role)
    # They must live as long as the workers' document that reads them: see `add_worker_document`.
    digest = sha256(config.encode()).hexdigest()
    revision = DataResource(scope, "programs-revision", triggers_replace={"digest": digest})
    names = []
    for number, part in enumerate(split_program(scope, "programs-config", config, PART_BYTES), 1):
        suffix = "" if number == 1 else f"-{number}"
        document = SsmDocument(
            scope,
            f"programs{suffix}",
            name=f"aether-{cluster.name}-programs-{revision.id}{suffix}",
            document_type="Command",
            content=_shell_document("programs", [f"# {part}"], CHECK_SECONDS),
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        names.append(document.name)
    return names


def _programs_config(cluster: AetherCluster, role: Role) -> str:
    return files_config(list_programs(vm_start_command(cluster, role)))


def add_worker_document(
    scope: Construct, cluster: AetherCluster, user_data: str, programs: Sequence[str]
) -> str:
    """Add the document that installs a worker from its full user data, and return the short user data that runs it."""
    # Until the core nodes are updated, new workers launch from the previous template and need the previous document.
    # Both documents therefore exist after a failed update, and a revert needs a name that is neither's.
    revision = DataResource(
        scope, "worker-revision", triggers_replace={"digest": _digest(user_data, programs)}
    )
    document = SsmDocument(
        scope,
        "worker-install",
        name=f"aether-{cluster.name}-worker-{revision.id}",
        document_type="Command",
        content=_document_content(scope, cluster, "worker", user_data, programs),
        lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
    )
    admission = admission_script(cluster, region(scope))
    return encode_base64(worker_user_data(document.name, region(scope), admission))


def _add_check_document(scope: Construct, cluster: AetherCluster) -> SsmDocument:
    """Add the document that reports the state of each core node."""
    script = quorum_check_command()[-1]
    # Each script has its own name, because the provider can ignore a return to a document's earlier content
    # (DuplicateDocumentContent). After a downgrade, the newer script would stay, and every plan would show a change.
    digest = sha256(script.encode()).hexdigest()[:8]
    return SsmDocument(
        scope,
        "quorum-check",
        name=f"aether-{cluster.name}-{digest}-node-states",
        document_type="Command",
        content=_shell_document("check", script.splitlines(), CHECK_SECONDS),
    )


def _digest(user_data: str, programs: Sequence[str]) -> str:
    return Fn.sha256(Fn.join("", [user_data, *programs]) if programs else user_data)


def _document_content(
    scope: Construct, cluster: AetherCluster, role: Role, user_data: str, programs: Sequence[str]
) -> str:
    read = ""
    if programs:
        read = render_template(
            "aws/deployed/read-programs.sh.in",
            read_documents=" && ".join(read_document(name, region(scope)) for name in programs),
            digest=program_digest(_programs_config(cluster, role)),
        )
    lines = update_script(cluster, user_data, read_omitted=read).splitlines()
    return _shell_document("update", add_lines(scope, f"{role}-update", lines), UPDATE_SECONDS)


def _shell_document(name: str, lines: Sequence[str] | str, timeout_seconds: int) -> str:
    inputs = {"timeoutSeconds": str(timeout_seconds), "runCommand": lines}
    step = {"action": "aws:runShellScript", "name": name, "inputs": inputs}
    return encode_json({"schemaVersion": "2.2", "mainSteps": [step]})


def _add_gate(scope: Construct, name: str, logs: Logs) -> LambdaFunction:
    """Add the function in `instance_gate.py`."""
    role = ServiceRole(scope, "role", name=f"{name}-rollout", service="lambda.amazonaws.com")
    actions = [
        "ec2:DescribeInstances",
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
            ["ssm:DescribeInstanceAssociationsStatus", "ssm:SendCommand", "ssm:StartAssociationsOnce"],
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
