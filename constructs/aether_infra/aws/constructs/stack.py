"""The stack that `[cloud.aws]` describes."""

from collections.abc import Mapping
from typing import Any, Final, cast

from cdktf import Token
from cdktf_cdktf_provider_aws.provider import (
    AwsProvider,
    AwsProviderAssumeRole,
    AwsProviderDefaultTags,
    AwsProviderIgnoreTags,
)
from constructs import Construct

from aether_infra import aws as constructs  # loads only the constructs that are used
from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.cluster import AwsArguments
from aether_infra.aws.constructs.identity import configure_roles
from aether_infra.aws.constructs.requirement_documents import describe_parts
from aether_infra.aws.constructs.requirement_record import record_requirements
from aether_infra.aws.lifecycle import PROVIDER_VERSION
from aether_infra.aws.regions import partition
from aether_infra.config.aether_config import AetherConfig
from aether_infra.terraform.manager_construct import ManagerArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.provider_version import pin_provider_version
from aether_infra.terraform.stack import InfrastructureStack
from aether_infra.terraform.strings import escape_template

PARTS: Final = {
    "execution_role": "nodes/execution-role",
    "task_role": "nodes/task-role",
    "rollout_role": "nodes/rollout-gate/role",
    "manager_execution_role": "manager/execution-role",
    "manager_task_role": "manager/task-role",
    "flow_logs_role": "network/flow-log-role",
    "security_group": "nodes/access/nodes",
    "load_balancer_security_group": "load-balancer/security-group",
    "file_system_security_group": "data/security-group",
    "database_security_group": "database/security-group",
    "manager_security_group": "manager/security-group",
    "manager_file_system_security_group": "manager/journal/security-group",
}
"""For each key that names an existing role or security group, the path of the construct that it configures."""
RESTORE_ROLE: Final = "database/restore/retirement/role"
"""The role of the function that ends a restore. With existing roles, it is `rollout_role`."""


class _SharedArguments(AwsArguments):
    """The arguments that the clusters of all three compute types get."""

    image: str
    secrets: Mapping[str, str]
    spot: bool


class AwsStack(InfrastructureStack[AwsConfig]):
    """An Aether cluster on AWS."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig) -> None:
        super().__init__(scope, id_, config, AwsConfig)
        aws = self.section
        ignored = list(map(escape_template, aws.ignore_tags))
        provider = AwsProvider(
            self,
            "aws",
            region=aws.region,
            default_tags=[AwsProviderDefaultTags(tags=self.tags)],
            assume_role=[AwsProviderAssumeRole(role_arn=aws.assume_role)] if aws.assume_role else None,
            allowed_account_ids=list(aws.allowed_account_ids) or None,
            ignore_tags=[AwsProviderIgnoreTags(key_prefixes=ignored)] if ignored else None,
        )
        pin_provider_version(provider, "aws", PROVIDER_VERSION)
        self.network = self._add_network()
        self.registry = self._add_registry()
        self.domain = self._add_domain()
        self.load_balancer = self._add_load_balancer() if aws.client_networks else self._add_listener()
        self.database = self._add_database() if aws.has_database else None
        self.nodes = self._add_nodes()
        self._add_egress()
        for grant in aws.grants:
            actions = [escape_template(action) for action in grant["actions"]]
            resources = [escape_template(resource) for resource in grant["resources"]]
            self.nodes.grant(actions, resources)
        self._protect_listener_rule()
        self.alarms = self._add_alarms() if aws.alarms else None
        self._add_outputs(
            application_url=self.nodes.application_url,
            registry_url=self.registry.url,
            network_id=self.network.vpc_id,
        )
        configure_roles(self, permissions_boundary_arn=aws.permissions_boundary_arn, path=aws.role_path)
        if any(map(aws.has_key, PARTS)):
            keys = {path: key for key, path in PARTS.items()} | {RESTORE_ROLE: "rollout_role"}
            record_requirements(
                self, {f"{self.node.path}/{path}": aws.path(key) for path, key in keys.items()}
            )

    @property
    def public(self) -> bool:
        """Whether the load balancer must be reachable from the internet."""
        return self.section.is_internet_facing

    def describe_requirements(self) -> dict[str, Any]:
        """Describe the roles and security groups of a cluster on Fargate, each named by its key in `[cloud.aws]`."""
        aws = self.section
        keys = aws.role_keys | (aws.group_keys if aws.vpc_id else {})
        found: dict[str, Any] = {each.node.path: each for each in self.node.find_all()}
        used = [key for key, is_used in keys.items() if is_used]
        parts = {aws.path(key): found[f"{self.node.path}/{PARTS[key]}"] for key in used}
        if aws.has_database and aws.database.restore_from:
            parts[aws.path("database.restore_from")] = found[f"{self.node.path}/{RESTORE_ROLE}"]
        return describe_parts(self, parts, aws)

    def _add_registry(self) -> constructs.Registry | constructs.ExistingRegistry:
        aws = self.section
        if aws.ecr_repository_arn:
            return constructs.ExistingRegistry(self, "registry", repository_arn=aws.ecr_repository_arn)
        return constructs.Registry(
            self, "registry", name=aws.ecr_repository, kms_key_arn=aws.kms_key_arn, protect=self.protect
        )

    def _add_database(self) -> constructs.Database:
        aws = self.section
        return constructs.Database(
            self,
            "database",
            name=aws.database_name,
            network=self.network,
            instance_class=aws.database.instance_class,
            standby=aws.database.standby,
            version=aws.database.version,
            backups=aws.backups,
            backup_days=aws.database.backup_days,
            restore_from=aws.database.restore_from,
            restore_role=aws.rollout_role,
            protect=self.protect,
            kms_key_arn=aws.kms_key_arn,
            security_group=aws.database_security_group,
        )

    def _add_alarms(self) -> constructs.Alarms:
        return constructs.Alarms(
            self,
            "alarms",
            cluster=self.cluster,
            core_metrics=self.nodes.core_metrics,
            access=self.nodes.access,
            topic_arn=self.section.alarm_topic_arn,
        )

    def _add_domain(self) -> constructs.Domain | None:
        aws = self.section
        provider = None
        if (
            aws.hosted_zone_role_arn
        ):  # Even without a domain, Terraform needs this provider to delete the former records.
            chain = filter(None, (aws.assume_role, aws.hosted_zone_role_arn))
            roles = [AwsProviderAssumeRole(role_arn=each) for each in chain]
            provider = AwsProvider(self, "aws-dns", alias="dns", region=aws.region, assume_role=roles)
        if not aws.host_names:
            return None
        return constructs.Domain(
            self,
            "domain",
            name=aws.host_names[0],
            zone_id=aws.hosted_zone_id,
            private_zone_id=aws.private_hosted_zone_id,
            additional_names=aws.additional_domains,
            additional_zone_ids=aws.additional_hosted_zone_ids,
            keep_validation_records=aws.keeps_validation_records,
            provider=provider,
        )

    @property
    def _managed_domain(self) -> constructs.Domain | None:
        """The domain whose records the runtime manager can change. Its role has no access to another account."""
        return None if self.section.hosted_zone_role_arn else self.domain

    def _add_egress(self) -> None:
        """Allow egress to other networks. The VPC's own range already has a rule, and AWS rejects duplicates."""
        vpc_cidr = self.network.cidr
        group = self.nodes.access.security_group
        for cidr in self.section.egress_cidrs:
            if Token.is_unresolved(vpc_cidr):
                count = Token.as_number(f'${{{vpc_cidr} == "{cidr}" ? 0 : 1}}')
                group.add_egress_rule(f"to-{cidr}", cidr=cidr, count=count)
            elif cidr != vpc_cidr:
                group.add_egress_rule(f"to-{cidr}", cidr=cidr)

    def _describe_cloud(self) -> Mapping[str, object]:
        access = self.nodes.access
        return {
            **self.nodes.manager_settings,
            "subnets": self.network.subnets_by_zone,
            "security_group_ids": [access.security_group.id],
            "target_group_arns": [group.arn for group in access.worker_targets.values()],
            "dns_zone_id": self._managed_domain.zone_id if self._managed_domain else None,
        }

    def _add_manager(self, shared: ManagerArguments) -> Mapping[str, object]:
        settings = self.config.cloud.manager
        manager = constructs.Manager(
            self,
            "manager",
            nodes=cast("constructs.FargateCluster | constructs.Ec2Cluster", self.nodes),
            api_keys=settings.api_keys,
            cpu_millicores=settings.millicores,
            memory_mib=settings.memory_mib,
            architecture=self.section.architecture,
            domain=self._managed_domain,
            execute_command=self.section.execute_command,
            execution_role=self.section.manager_execution_role,
            task_role=self.section.manager_task_role,
            security_group=self.section.manager_security_group,
            file_system_security_group=self.section.manager_file_system_security_group,
            **shared,
        )
        service = manager.service
        return {
            "manager": manager.url,
            "manager_ecs_cluster_arn": service.cluster,
            "manager_service": service.name,
        }

    def _add_network(self) -> constructs.Network | constructs.ExistingNetwork:
        aws = self.section
        name = self.cluster.name
        if aws.vpc_id:
            return constructs.ExistingNetwork(
                self,
                "network",
                vpc_id=aws.vpc_id,
                private_subnet_ids=aws.private_subnet_ids,
                public_subnet_ids=aws.public_subnet_ids if self.public else (),
                dns_servers=aws.dns_servers,
            )
        return constructs.Network(
            self,
            "network",
            name=name,
            cidr=aws.vpc_cidr,
            zones=aws.zones,
            nat_gateways={"per_az": None, "single": 1, "none": 0}[aws.nat],
            internet_gateway=aws.nat != "none" or bool(aws.client_networks),
            flow_logs=self._add_logs("flow-logs", f"/aether/{name}/flow-logs") if aws.flow_logs else None,
            flow_logs_role=aws.flow_logs_role,
        )

    def _add_logs(self, id_: str, name: str) -> constructs.Logs:
        retention_days = self.config.cloud.log_retention_days
        kms_key_arn = self.section.kms_key_arn
        return constructs.Logs(self, id_, name=name, retention_days=retention_days, kms_key_arn=kms_key_arn)

    def _add_load_balancer(self) -> constructs.LoadBalancer:
        aws = self.section
        cloud = self.config.cloud
        return constructs.LoadBalancer(
            self,
            "load-balancer",
            name=self.cluster.name,
            network=self.network,
            public=self.public,
            host_name=self.domain or cloud.domain,
            access_logs=aws.access_logs_bucket or aws.access_logs,
            log_retention_days=cloud.log_retention_days,
            waf_acl_arn=aws.waf_acl_arn,
            security_group=aws.load_balancer_security_group,
            protect=cloud.protect,
            certificate_arn=aws.certificate_arn,
            tls_policy=aws.tls_policy,
            idle_timeout_seconds=aws.idle_timeout_seconds,
        )

    def _add_listener(self) -> constructs.ExistingLoadBalancer | None:
        aws = self.section
        if not (aws.listener_arn and aws.shares_load_balancer):
            return None
        return constructs.ExistingLoadBalancer(
            self, "existing-load-balancer", listener_arn=aws.listener_arn, network=self.network
        )

    def _protect_listener_rule(self) -> None:
        """Protect the rule like a load balancer, because Terraform deletes it before its replacement serves."""
        if self.load_balancer and self.section.shares_load_balancer:
            for rule in self.load_balancer.rules:
                add_protection(rule, protect=self.protect)

    def _add_nodes(self) -> constructs.FargateCluster | constructs.Ec2Cluster | constructs.EksCluster:
        aws = self.section
        cloud = self.config.cloud
        name = self.cluster.name
        shared = _SharedArguments(
            cluster=self.cluster,
            image=aws.image,
            secrets=aws.secrets,
            spot=aws.spot,
            network=self.network,
            registry=self.registry,
            database=self.database,
            load_balancer=self.load_balancer,
            allowed_cidrs=self.allowed_cidrs,
            allowed_prefix_list_ids=aws.allowed_prefix_list_ids if aws.application_clients else (),
            management_cidrs=aws.management_cidrs,
            kms_key_arn=aws.kms_key_arn,
            protect=self.protect,
            alarms=False,  # The stack creates the alarms itself, at its top level.
        )
        if aws.shares_load_balancer:
            shared["allowed_cidrs"] = None  # The load balancer's owner controls access.
            shared["host_name"] = self.domain or cloud.domain
            shared["rule_priority"] = aws.rule_priority
            shared["plain_http"] = aws.plain_http
        if aws.compute == "eks":
            return constructs.EksCluster(
                self,
                "nodes",
                instance_type=aws.instance_type,
                system_instance_type=aws.system_instance_type,
                kubernetes_version=aws.kubernetes_version,
                extended_support=aws.extended_support,
                authorized_cidrs=aws.authorized_cidrs,
                service_cidr=aws.service_cidr,
                namespace=self.config.kubernetes.namespace,
                node_os=aws.node_os,
                autoscaler=aws.can_pull_autoscaler,
                admin_principals=aws.admin_principals,
                zonal_shift=partition(aws.region) == "aws",
                container_insights=aws.container_insights != "disabled",
                log_retention_days=cloud.log_retention_days,
                shutdown=cloud.shutdown,
                **shared,
            )
        logs = self._add_logs("logs", f"/aether/{name}")
        if aws.compute == "ec2":
            return constructs.Ec2Cluster(
                self,
                "nodes",
                instance_type=aws.instance_type,
                ami_id=aws.ami_id,
                data_volume_gib=aws.data_volume_gib,
                logs=logs,
                bundle_bucket=aws.bundle_bucket,
                **self._scaling_arguments(),
                **shared,
            )
        file_system = aws.data == "efs" and constructs.FileSystem(
            self,
            "data",
            name=f"{name}-data",
            network=self.network,
            kms_key_arn=aws.kms_key_arn,
            protect=self.protect,
            backups=aws.backups,
            security_group=aws.file_system_security_group,
        )
        return constructs.FargateCluster(
            self,
            "nodes",
            cpu=aws.cpu,
            memory_mib=aws.memory_mib,
            architecture=aws.architecture,
            container_insights=aws.container_insights,
            execute_command=aws.execute_command,
            logs=logs,
            file_system=file_system,
            bundle_bucket=aws.bundle_bucket,
            relocated_nodes=aws.relocated_nodes,
            execution_role=aws.execution_role,
            task_role=aws.task_role,
            rollout_role=aws.rollout_role,
            security_group=aws.security_group,
            **self._scaling_arguments(),
            **shared,
        )
