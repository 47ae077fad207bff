"""The rollout gate, which makes Terraform update one core node at a time."""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from cdktf import Fn, ITerraformDependable, TerraformLocal
from cdktf_cdktf_provider_aws.cloudwatch_event_rule import CloudwatchEventRule
from cdktf_cdktf_provider_aws.cloudwatch_event_target import CloudwatchEventTarget
from cdktf_cdktf_provider_aws.data_aws_ecs_cluster import DataAwsEcsCluster
from cdktf_cdktf_provider_aws.ecs_cluster import EcsCluster
from cdktf_cdktf_provider_aws.ecs_service import EcsService
from cdktf_cdktf_provider_aws.lambda_invocation import LambdaInvocation
from cdktf_cdktf_provider_aws.lambda_permission import LambdaPermission
from cdktf_cdktf_provider_aws.network_interface import NetworkInterface
from constructs import Construct

from aether_infra.aws.constructs.account import account_id, partition, region
from aether_infra.aws.constructs.identity import Condition, ServiceRole, Statement
from aether_infra.aws.constructs.lambda_function import add_function
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.rollout_order import RolloutOrder, copy_arguments
from aether_infra.aws.constructs.security_group import SecurityGroup
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.terraform.override import allows_destructive
from aether_infra.terraform.strings import encode_json, to_token

ACTIONS: Final = ("ecs:DescribeServices", "ecs:DescribeTasks", "ecs:ListTasks")
"""The actions that the function calls anywhere in its ECS cluster."""
SERVICE_ACTIONS: Final = ("ecs:UpdateService",)
"""The actions that the function calls only for the core nodes' services. Source (as of 2027-01):
https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonelasticcontainerservice.html"""
UNSCOPED_ACTIONS: Final = ("ecs:DescribeTaskDefinition", "elasticloadbalancing:DescribeTargetHealth")
"""The actions that IAM cannot restrict to an ECS cluster."""


class RolloutGate(Construct):
    """A Lambda function that Terraform invokes before and after it changes a core node: see `rollout_gate.py`.

    Args:
        name: the cluster's name, which prefixes the function's name.
        ecs_cluster: the ECS cluster of the services.
        service_names: the services of all core nodes, in rollout order.
        logs: log group of the function.
        role: ARN of an existing role for the function; default: a new one.

    Attributes:
        function: the Lambda function.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        ecs_cluster: EcsCluster | DataAwsEcsCluster,
        service_names: Sequence[str],
        logs: Logs,
        role: str | None = None,
    ) -> None:
        super().__init__(scope, id_)
        self.ecs_cluster = ecs_cluster
        self.service_names = list(service_names)
        self._logs = logs
        self._function_name = f"{name}-rollout-gate"
        self.role = ServiceRole(
            self, "role", name=f"{name}-rollout", service="lambda.amazonaws.com", existing=role
        )
        in_cluster = Condition("ArnEquals", "ecs:cluster", [ecs_cluster.arn])
        read = Statement("ReadCoreNodes", ACTIONS, ["*"], [in_cluster])
        # The node's number is a wildcard, so that resizing the cluster does not have to wait for IAM.
        patterns = sorted({re.sub(r"\d$", "?", each) for each in service_names})
        services = f"arn:{partition(self)}:ecs:{region(self)}:{account_id(self)}:service"
        update = Statement(
            "UpdateCoreNodes", SERVICE_ACTIONS, [f"{services}/*/{each}" for each in patterns], [in_cluster]
        )
        describe = Statement("DescribeCoreNodes", UNSCOPED_ACTIONS, ["*"])
        read_logs = Statement("ReadNodeLogs", ["logs:GetLogEvents"], [f"{logs.log_group.arn}:*"])
        self.role.add_policy("read-core-nodes", [read, update, describe, read_logs, *logs.write_statements])
        self.function = add_function(
            self,
            "rollout_gate",
            name=self._function_name,
            description=f"Waits until an updated core node of Aether cluster {name} is back",
            role=self.role,
            logs=logs,
            # A new role's policy waits for the log group, and the invocations wait for that policy.
            depends_on=[logs.log_group] if role else None,
        )

    def allow_updates(self, roles: Sequence[ServiceRole]) -> None:
        """Allow the function to update a core node that is down to a new task definition that uses these roles."""
        to_ecs = Condition("StringEquals", "iam:PassedToService", ["ecs-tasks.amazonaws.com"])
        pass_roles = Statement("PassTaskRoles", ["iam:PassRole"], [role.arn for role in roles], [to_ecs])
        self.role.add_policy("update-core-nodes", [pass_roles])

    def replace_retired_tasks(self) -> None:
        """Replace the core nodes' tasks before AWS retires them, and when ECS has stopped launching them."""
        nodes = {"cluster": self.ecs_cluster.arn, "core_services": self.service_names}
        self.function.put_environment(variables={"CLUSTER": encode_json(nodes)})
        retirement = {
            "source": ["aws.health"],
            # A region also receives the events of the regions for which it is the backup.
            "detail": {"eventTypeCode": ["AWS_ECS_TASK_PATCHING_RETIREMENT"], "eventRegion": [region(self)]},
        }
        services = TerraformLocal(
            self, "services", Fn.replace(self.ecs_cluster.arn, ":cluster/", ":service/")
        )
        failure = {
            "source": ["aws.ecs"],
            "resources": [{"prefix": f"{services.as_string}/"}],
            "detail": {"eventName": ["SERVICE_DEPLOYMENT_FAILED"]},
        }
        pattern = {"$or": [retirement, failure]}
        name = self.function.function_name
        arn = self.function.arn
        # A reference to the function would show the policy as changing in every plan that updates the function.
        own_arn = (
            f"arn:{partition(self)}:lambda:{region(self)}:{account_id(self)}:function:{self._function_name}"
        )
        invoke = Statement("InvokeItself", ["lambda:InvokeFunction"], [own_arn])
        self.role.add_policy("continue", [invoke, *self._logs.describe_statements])
        rule = CloudwatchEventRule(
            self, "retirement", name=name, event_pattern=encode_json(pattern), depends_on=self.role.policies
        )
        CloudwatchEventTarget(self, "retirement-target", rule=rule.name, arn=arn)
        LambdaPermission(
            self,
            "retirement-permission",
            action="lambda:InvokeFunction",
            function_name=name,
            principal="events.amazonaws.com",
            source_arn=rule.arn,
        )

    def order_updates(
        self,
        services: Mapping[str, EcsService],
        *,
        cluster: AetherCluster,
        security_group: SecurityGroup,
        subnet_id: str,
        after: Sequence[ITerraformDependable],
    ) -> list[LambdaInvocation]:
        """Make Terraform change one service at a time, and return the function's invocations in order.

        Args:
            services: the services of the core nodes, by node id.
            cluster: their cluster.
            security_group: the security group of the nodes.
            subnet_id: one of their subnets.
            after: the resources that a task needs in order to start.
        """
        order = RolloutOrder(self.function, cluster, self._choose_tagged(security_group, subnet_id))
        names = dict(zip(services, self.service_names, strict=True))
        arguments = {names[node_id]: copy_arguments(service) for node_id, service in services.items()}
        # Read the arguments, because after a rollback by ECS the service's attribute has the previous definition.
        definitions = {
            name: to_token(f"{each.reference}.task_definition") for name, each in arguments.items()
        }
        nodes = {
            "cluster": self.ecs_cluster.arn,
            "core_services": self.service_names,
            "task_definitions": definitions,
        }
        invocations: list[LambdaInvocation] = []
        for node_id, service in services.items():
            name = names[node_id]
            check = order.add_check(
                self,
                f"before-{node_id}" if invocations else "before-rollout",
                node_id=node_id,
                arguments=arguments[name],
                event={**nodes, "next_service": name, "may_skip": to_token(allows_destructive(self))},
                after=invocations[-1:] or [*after, *self.role.policies],
            )
            event = {
                "cluster": nodes["cluster"],
                "service": name,
                "task_definition": definitions[name],
                "check_result": check.result,
            }
            wait = order.add_wait(self, name, node_id=node_id, node=service, check=check, event=event)
            invocations += [check, wait]
        return invocations

    def _choose_tagged(self, group: SecurityGroup, subnet_id: str) -> SecurityGroup | NetworkInterface:
        """Return the resource whose tags record each node's last update. An existing group must not be changed.

        A network interface is used instead: it is free, and a principal that can create a mount target can create it.
        If it is deleted, the next apply creates another and repeats the checks, but restarts no node.
        """
        if not group.is_existing:
            return group
        return NetworkInterface(
            self,
            "progress",
            description=f"Never attached. Its tags record the updates that {self._function_name} has finished",
            subnet_id=subnet_id,
            security_groups=[group.id],
            tags={"Name": self._function_name},
        )
