"""The runtime manager of a cluster on Fargate or EC2."""

from collections.abc import Mapping, Sequence
from typing import Any, Unpack

from cdktf import ITerraformDependable
from cdktf_cdktf_provider_aws.ecs_cluster import EcsCluster
from cdktf_cdktf_provider_aws.ecs_service import EcsService
from cdktf_cdktf_provider_aws.ecs_task_definition import EcsTaskDefinition
from constructs import Construct

from aether_infra.aws.constructs.account import account_id, partition, region
from aether_infra.aws.constructs.dns import Domain
from aether_infra.aws.constructs.ec2 import Ec2Cluster
from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.fargate import FargateCluster
from aether_infra.aws.constructs.file_system import NFS_PORT, FileSystem
from aether_infra.aws.constructs.identity import (
    Condition,
    ServiceRole,
    Statement,
    configure_roles,
    find_role_problems,
    warn_of_new_roles,
)
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.requirement_record import record_in_team_stack
from aether_infra.aws.constructs.secrets import read_statements
from aether_infra.aws.constructs.security_group import SecurityGroup, find_group_problems
from aether_infra.aws.constructs.task import (
    EXEC_LABEL,
    allow_exec,
    allow_start,
    container,
    log_configuration,
    runtime_platform,
)
from aether_infra.aws.sizes import smallest_task
from aether_infra.cluster.api_keys import API_KEY, API_KEYS
from aether_infra.cluster.machine import manager_environment
from aether_infra.cluster.networks import ANYWHERE
from aether_infra.cluster.node_settings import DATA_PATH, USER_ID
from aether_infra.cluster.tags import CLUSTER
from aether_infra.config.section import Architecture
from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.terraform.argument_checks import find_references, reject
from aether_infra.terraform.manager_construct import ManagerArguments, ManagerConstruct
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import encode_json


class Manager(ManagerConstruct):
    """The runtime manager, as an ECS service on Fargate.

    Args:
        nodes: the cluster. Create it with `scaling=None`.
        api_keys: ARN of a secret with the keys that the manager's API accepts; default: the nodes' keys.
        cpu_millicores: minimum CPU of the task, in thousandths of a vCPU.
        memory_mib: minimum memory of the task, in MiB.
        architecture: CPU architecture of the image.
        domain: the cluster's domain, whose records the manager may change.
        execute_command: whether to enable ECS Exec, which the CLI needs for its tunnel to the manager.
        execution_role: ARN of an existing role with which ECS starts the manager; default: a new one.
        task_role: ARN of an existing role for the manager; default: a new one.
        security_group: id of an existing security group for the manager; default: a new one.
        file_system_security_group: id of an existing security group for the file system with the manager's journal;
            default: a new one.
        shared: `image`, `runtime`, `port` and `allowed_cidrs`: see `ManagerConstruct`.
    """

    @validated(extends=ManagerConstruct)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        nodes: FargateCluster | Ec2Cluster,
        api_keys: str | None = None,
        cpu_millicores: int = SHARED_DEFAULTS.cloud.manager.millicores,
        memory_mib: int = SHARED_DEFAULTS.cloud.manager.memory_mib,
        architecture: Architecture = "x86_64",
        domain: Domain | None = None,
        execute_command: bool = False,
        execution_role: str | None = None,
        task_role: str | None = None,
        security_group: str | None = None,
        file_system_security_group: str | None = None,
        **shared: Unpack[ManagerArguments],
    ) -> None:
        reject(
            [
                *find_references(cpu_millicores=cpu_millicores, memory_mib=memory_mib),
                *find_role_problems(execution_role=execution_role, task_role=task_role),
                *find_group_problems(
                    security_group=security_group, file_system_security_group=file_system_security_group
                ),
            ]
        )
        if not (size := smallest_task(cpu_millicores, memory_mib)):
            raise ValueError(
                f"Fargate has no task with {cpu_millicores} cpu_millicores and {memory_mib} memory_mib"
            )
        cpu_units, task_mib = size
        super().__init__(scope, id_, nodes, **shared)
        self._execute_command = execute_command
        cluster = nodes.cluster
        network = nodes.network
        port = self._port
        name = f"{cluster.name}-manager"
        self.url = f"http://manager.{nodes.domain.name}:{port}"
        self.security_group = self._add_security_group(name, nodes, security_group)
        journal = FileSystem(
            self,
            "journal",
            name=name,
            network=network,
            kms_key_arn=nodes.kms_key_arn,
            protect=nodes.protect,
            security_group=file_system_security_group,
        )
        journal.security_group.allow_from(self.security_group, port=NFS_PORT)

        secrets = {variable: nodes.secrets.references[variable] for variable in (API_KEY, API_KEYS)}
        own_keys = {API_KEYS: api_keys} if api_keys else {}
        self._add_roles(nodes, own_keys, execution_role=execution_role, task_role=task_role)
        self.task_role.add_policy("manage-nodes", [journal.mount_statement, *self._statements(nodes, domain)])

        self._allow_service_calls(nodes)
        self.task_definition = EcsTaskDefinition(
            self,
            "task-definition",
            family=name,
            requires_compatibilities=["FARGATE"],
            network_mode="awsvpc",
            cpu=str(cpu_units),
            memory=str(task_mib),
            runtime_platform=runtime_platform(architecture),
            execution_role_arn=self.execution_role.arn,
            task_role_arn=self.task_role.arn,
            container_definitions=encode_json([self._container(nodes.logs, secrets | own_keys)]),
            volume=[journal.add_volume("journal", user_id=USER_ID)],
        )
        self.service = self._add_service(nodes, journal)
        configure_roles(self, permissions_boundary_arn=nodes.permissions_boundary_arn, path=nodes.role_path)
        record_in_team_stack(self)
        self._finish(nodes, domain)

    def _add_security_group(
        self, name: str, nodes: FargateCluster | Ec2Cluster, existing: str | None
    ) -> SecurityGroup:
        """Allow clients to reach the manager, and the manager to reach the nodes and AWS."""
        group = SecurityGroup(
            self, "security-group", name=name, vpc_id=nodes.network.vpc_id, existing=existing
        )
        for cidr in dict.fromkeys(self._allowed_cidrs):
            group.add_ingress_rule(f"from-{cidr}", cidr=cidr, port=self._port)
        group.add_egress_rule("to-https-services", cidr=ANYWHERE, port=443)
        if isinstance(nodes.network, ExistingNetwork):
            group._allow_dns(nodes.network._dns_servers)  # noqa: SLF001
        group.allow_to(nodes.access.security_group, port=nodes.cluster.ports.management)
        group.allow_to(nodes.access.security_group, port=nodes.cluster.ports.health)
        return group

    def _allow_service_calls(self, nodes: FargateCluster | Ec2Cluster) -> None:
        """Add the VPC endpoints that the manager needs, and the permissions for ECS Exec."""
        services = ["ecs"] if isinstance(nodes, FargateCluster) else ["autoscaling", "ec2", "ecs"]
        nodes.network.add_endpoints(*services, "elasticloadbalancing")
        if self._execute_command:
            allow_exec(self.task_role, nodes.logs)
            nodes.network.add_endpoints("ssmmessages")

    def _add_service(self, nodes: FargateCluster | Ec2Cluster, journal: FileSystem) -> EcsService:
        # The service must wait for the log group. A new role's policies already do.
        can_start: Sequence[ITerraformDependable] = self.execution_role.policies or [nodes.logs.log_group]
        if isinstance(nodes, FargateCluster):
            ecs_cluster = nodes.ecs_cluster
            prefix = nodes.service_prefix
        else:
            prefix = ""
            # ECS would adopt a cluster that already has this name. The duplicate log group fails first.
            ecs_cluster = EcsCluster(
                self,
                "ecs-cluster",
                name=f"aether-{nodes.cluster.name}-manager",
                depends_on=can_start,
            )
        return EcsService(
            self,
            "Resource",
            name=f"{prefix}manager",
            enable_execute_command=self._execute_command,
            cluster=ecs_cluster.id,
            launch_type="FARGATE",
            task_definition=self.task_definition.arn,
            desired_count=1,
            # Only one process can write the journal.
            deployment_minimum_healthy_percent=0,
            deployment_maximum_percent=100,
            availability_zone_rebalancing="DISABLED",
            network_configuration={
                "subnets": nodes.network.private_subnet_ids,
                "security_groups": [self.security_group.id],
            },
            service_registries={"registry_arn": nodes.domain.add_host("manager").arn},
            depends_on=[
                *can_start,
                *self.task_role.policies,
                *journal.mount_targets,
                *nodes.network.private_routes,
            ],
        )

    def _add_roles(
        self,
        nodes: FargateCluster | Ec2Cluster,
        api_keys: Mapping[str, str],
        *,
        execution_role: str | None,
        task_role: str | None,
    ) -> None:
        name = f"{nodes.cluster.name}-manager"
        service = "ecs-tasks.amazonaws.com"
        self.execution_role = ServiceRole(
            self, "execution-role", name=f"{name}-execution", service=service, existing=execution_role
        )
        allow_start(
            self.execution_role,
            "start-task",
            [
                *nodes.registry.pull_statements(self._image, self),
                *nodes.logs.write_statements,
                *nodes.secrets.read_statements,
            ],
        )
        self.execution_role.add_policy(
            "read-api-keys", read_statements(api_keys, nodes.kms_key_arn, scope=self)
        )
        self.task_role = ServiceRole(self, "task-role", name=name, service=service, existing=task_role)
        others = [nodes.execution_role, nodes.task_role] if isinstance(nodes, FargateCluster) else []
        warn_of_new_roles(self, others, execution_role=execution_role, task_role=task_role)

    def _container(self, logs: Logs, secrets: Mapping[str, str]) -> dict[str, Any]:
        port = self._port
        environment = {**manager_environment(port), "AETHER_RUNTIME": self._add_runtime_json()}
        is_live = f"import urllib.request as u; u.urlopen('http://127.0.0.1:{port}/health/live', timeout=4)"
        return {
            **container("manager", self._image, environment, secrets),
            **log_configuration(self, logs, "manager"),
            **(EXEC_LABEL if self._execute_command else {}),
            "portMappings": [{"containerPort": port}],
            "mountPoints": [{"sourceVolume": "journal", "containerPath": DATA_PATH}],
            "healthCheck": {"command": ["CMD", "python", "-c", is_live], "startPeriod": 60},
            "stopTimeout": 60,
        }

    def _statements(self, nodes: FargateCluster | Ec2Cluster, domain: Domain | None) -> list[Statement]:
        """The permissions for the calls in `nodes.py`, limited to this cluster."""
        statements = (
            self._task_statements(nodes)
            if isinstance(nodes, FargateCluster)
            else self._instance_statements(nodes)
        )
        if target_groups := nodes.access.worker_targets.values():
            actions = ["elasticloadbalancing:DeregisterTargets", "elasticloadbalancing:RegisterTargets"]
            arns = [target_group.arn for target_group in target_groups]
            statements.append(Statement("ChangeTargets", actions, arns))
        if domain:
            zone = f"arn:{partition(self)}:route53:::hostedzone/{domain.zone_id}"
            names = Condition(
                "ForAllValues:StringLike",
                "route53:ChangeResourceRecordSetsNormalizedRecordNames",
                [domain.name, f"*.{domain.name}"],
            )
            statements.append(
                Statement("ChangeRecords", ["route53:ChangeResourceRecordSets"], [zone], [names])
            )
            statements.append(Statement("ListRecords", ["route53:ListResourceRecordSets"], [zone]))
        return statements

    def _task_statements(self, nodes: FargateCluster) -> list[Statement]:
        """Allow the manager to start and stop only this cluster's tasks, because the ECS cluster can be shared.

        Sources (as of 2027-01):
        https://docs.aws.amazon.com/AmazonECS/latest/developerguide/security_iam_id-based-policy-examples.html and
        https://docs.aws.amazon.com/service-authorization/latest/reference/list_amazonelasticcontainerservice.html
        """
        in_cluster = Condition("ArnEquals", "ecs:cluster", [nodes.ecs_cluster.arn])
        is_node = Condition("StringEquals", f"aws:ResourceTag/{CLUSTER}", [nodes.cluster.name])
        # ecs:TagResource does not support the ecs:cluster condition key.
        tags_at_start = Condition("StringEquals", "ecs:CreateAction", ["RunTask"])
        ecs = f"arn:{partition(self)}:ecs:{region(self)}:{account_id(self)}"
        tasks = f"{ecs}:task/{nodes.ecs_cluster_name}/*"
        statements = [
            Statement("ReadTasks", ["ecs:DescribeTasks", "ecs:ListTasks"], ["*"], [in_cluster]),
            Statement("StopNodes", ["ecs:StopTask"], [tasks], [in_cluster, is_node]),
            Statement("TagTasks", ["ecs:TagResource"], [tasks], [tags_at_start]),
            Statement("PassRoles", ["iam:PassRole"], [nodes.execution_role.arn, nodes.task_role.arn]),
        ]
        if workers := nodes.worker_task_definition:
            revisions = f"{ecs}:task-definition/{workers.family}:*"
            statements.append(Statement("RunWorkers", ["ecs:RunTask"], [revisions], [in_cluster]))
        if nodes.worker_service:
            statements.append(Statement("EndOldWorkers", ["ecs:UpdateService"], [nodes.worker_service.id]))
        return statements

    def _instance_statements(self, nodes: Ec2Cluster) -> list[Statement]:
        if nodes.launch_template is None or nodes.worker_group is None:
            return []
        arn = f"arn:{partition(self)}"
        account = account_id(self)
        region_name = region(self)
        from_template = Condition("ArnEquals", "ec2:LaunchTemplate", [nodes.launch_template.arn])
        at_start = Condition("StringEquals", "ec2:CreateAction", ["RunInstances"])
        in_cluster = Condition("StringEquals", f"aws:ResourceTag/{CLUSTER}", [nodes.cluster.name])
        for_spot = Condition("StringEquals", "iam:AWSServiceName", ["spot.amazonaws.com"])
        spot_role = f"{arn}:iam::{account}:role/aws-service-role/spot.amazonaws.com/*"
        ami_parameter = f"{arn}:ssm:{region_name}::parameter{nodes.newest_ami}"
        statements = [
            Statement("ReadInstances", ["ec2:DescribeInstances", "ec2:DescribeSpotInstanceRequests"], ["*"]),
            Statement("RunWorkers", ["ec2:RunInstances"], ["*"], [from_template]),
            Statement(
                "TagWorkers", ["ec2:CreateTags"], [f"{arn}:ec2:{region_name}:{account}:*/*"], [at_start]
            ),
            Statement("TerminateNodes", ["ec2:TerminateInstances"], ["*"], [in_cluster]),
            Statement("EndOldWorkers", ["autoscaling:SetDesiredCapacity"], [nodes.worker_group.arn]),
            Statement("PassRole", ["iam:PassRole"], [nodes.role.arn]),
            # EC2 creates this role when an account launches its first spot instance.
            Statement("UseSpot", ["iam:CreateServiceLinkedRole"], [spot_role], [for_spot]),
            Statement("FindMachineImage", ["ssm:GetParameters"], [ami_parameter]),
        ]
        if nodes.kms_key_arn:
            actions = ["kms:CreateGrant", "kms:Decrypt", "kms:DescribeKey"]
            actions += ["kms:GenerateDataKeyWithoutPlaintext", "kms:ReEncryptFrom", "kms:ReEncryptTo"]
            statements.append(Statement("EncryptDisks", actions, [nodes.kms_key_arn]))
        return statements
