"""An Aether cluster on EC2 instances."""

from collections.abc import Mapping
from typing import Any, Final, Unpack

from attrs import evolve
from cdktf import Fn, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.autoscaling_group import AutoscalingGroup
from cdktf_cdktf_provider_aws.autoscaling_policy import AutoscalingPolicy
from cdktf_cdktf_provider_aws.data_aws_ssm_parameter import DataAwsSsmParameter
from cdktf_cdktf_provider_aws.ebs_volume import EbsVolume
from cdktf_cdktf_provider_aws.iam_instance_profile import IamInstanceProfile
from cdktf_cdktf_provider_aws.instance import Instance
from cdktf_cdktf_provider_aws.launch_template import LaunchTemplate
from cdktf_cdktf_provider_aws.lb_target_group_attachment import LbTargetGroupAttachment
from cdktf_cdktf_provider_aws.volume_attachment import VolumeAttachment
from constructs import Construct

from aether_infra.aws.constructs.bundle import StoredBundle, find_bucket_problems
from aether_infra.aws.constructs.cluster import AwsArguments, AwsCluster
from aether_infra.aws.constructs.ec2_admission import admission_statement, refresh_preferences
from aether_infra.aws.constructs.ec2_machine import CORE_NODE_ID, describe_machine
from aether_infra.aws.constructs.ec2_rollout import (
    READ_SETTINGS,
    Rollout,
    add_worker_document,
    manage_own_instance,
)
from aether_infra.aws.constructs.identity import ServiceRole, Statement
from aether_infra.aws.constructs.launch_template import add_launch_template, default_tags
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.lost_tags import warn_of_lost_tags
from aether_infra.aws.constructs.monitoring import Metric, scaling_metric
from aether_infra.aws.constructs.network import subnet_in_zone
from aether_infra.aws.sizes import instance_memory_mib, is_arm
from aether_infra.aws.table import DEFAULTS
from aether_infra.aws.user_data import describe_oversized_settings
from aether_infra.cluster.cluster import configured_variables
from aether_infra.cluster.tags import CLUSTER
from aether_infra.config.cloud import ScalingConfig, ShutdownConfig
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.cluster_construct import ComputeType
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated
from aether_infra.terraform.user_data import for_role
from aether_infra.terraform.vm_cluster import (
    CoreNode,
    Dependencies,
    VmClusterConstruct,
    add_user_data,
    find_volume_problems,
)

DATA_DEVICE: Final = "/dev/sdf"
ROOT_GIB: Final = 20
START_SECONDS: Final = 180
"""Time from the launch of an instance until its node responds."""


class Ec2Cluster(AwsCluster, VmClusterConstruct[Instance, AutoscalingGroup]):
    """An Aether cluster on EC2 instances.

    Each core node is an instance with its own data volume and host name. Terraform creates and updates them one at a
    time, and waits for each node to join the cluster. Systems Manager installs the node on the running instance,
    and restarts it for a new image or setting. Workers run in an Auto Scaling group.

    Instances have no public address and no SSH key. Use Session Manager to log in.

    Args:
        image: container image of the nodes.
        heap_mib: maximum Java heap of a node, in MiB; default: up to three quarters of the VM's memory.
        secrets: secret environment variables of the nodes, as in `FargateCluster`.
        instance_type: instance type. It must attach EBS volumes as NVMe devices.
        ami_id: an AMI with the tools of Amazon Linux 2023; default: the latest one when an instance is created.
        data_volume_gib: size of a core node's data volume.
        spot: whether workers use spot capacity. Core nodes never do.
        scaling: settings of the Auto Scaling policy; None leaves scaling to the runtime manager.
        shutdown: shutdown timeouts.
        logs: the log group of the nodes; default: a new one.
        bundle_bucket: an existing bucket for the nodes' bundle, as in `FargateCluster`.
        shared: additional arguments, such as `network` and `core_nodes`: see `AwsCluster` and `ClusterConstruct`.

    Attributes:
        core_instances: the instances of the core nodes, by node id.
        worker_group: the Auto Scaling group of the workers; None if there can be no workers.
        launch_template: the launch template of the workers.
        role: the IAM role of the instances. `grant` adds permissions to it.
    """

    _COMPUTE_TYPE = ComputeType("aws", "ec2", on_kubernetes=False)

    @validated(extends=AwsCluster)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        image: str,
        heap_mib: int | None = None,
        secrets: Mapping[str, str] | None = None,
        instance_type: str = DEFAULTS.instance_type,
        ami_id: str | None = None,
        data_volume_gib: int = DEFAULTS.data_volume_gib,
        spot: bool = DEFAULTS.spot,
        scaling: ScalingConfig | None = ScalingConfig(),  # noqa: B008 - frozen
        shutdown: ShutdownConfig = ShutdownConfig(),  # noqa: B008 - frozen
        logs: Logs | None = None,
        bundle_bucket: str | None = None,
        **shared: Unpack[AwsArguments],
    ) -> None:
        problems = [*find_volume_problems(data_volume_gib), *find_bucket_problems(bundle_bucket)]
        super().__init__(scope, id_, image, heap_mib=heap_mib, secrets=secrets, problems=problems, **shared)
        self._check_vm_memory(instance_memory_mib(instance_type), "instance_type")
        self._check_settings_size(secrets)
        self._scaling = scaling
        self._shutdown = shutdown
        self._ami_id = ami_id
        self._data_volume_gib = data_volume_gib
        self._spot = spot
        self.instance_type = instance_type
        self.architecture = "arm64" if is_arm(instance_type) else "x86_64"
        self.newest_ami = (
            f"/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-{self.architecture}"
        )
        self.logs, self.secrets = self._add_logs_and_secrets(logs)
        self._add_access(shutdown.deregistration_delay_seconds, "instance")
        self.network.add_endpoints("ecr.api", "ecr.dkr", "logs", "secretsmanager", "ssm", "ssmmessages")
        self.domain = self._add_private_domain(shutdown.dns_ttl_seconds)
        self.peers = self._list_peers(self.domain)
        retained = self._add_role()
        self._bundle = StoredBundle(
            self, "bundle", cluster=self.cluster, bucket=bundle_bucket, reader=self.role
        )
        retained.append(self._bundle.read_statement)
        self._prepare_core_nodes()
        joined = self._add_nodes()
        self.access._joined = joined  # noqa: SLF001
        self.role.retain(retained, until=[self.worker_group] if self.worker_group else joined)
        self._record_keys(shutdown, instance_type=instance_type, data_volume_gib=data_volume_gib)
        self._finish(logs)

    def _check_settings_size(self, secrets: Mapping[str, str] | None) -> None:
        cluster = self.cluster
        settings = (cluster.settings, configured_variables(cluster), cluster.java_options, secrets)
        if message := describe_oversized_settings(*settings):
            raise ValueError(f"{message}: move long values to secrets= or into the image")

    def _add_role(self) -> list[Statement]:
        """Add the instances' role and profile. Returns the permissions that a change of the settings can revoke."""
        self.role = self._application_role = ServiceRole(
            self, "role", name=f"{self.cluster.name}-instance", service="ec2.amazonaws.com"
        )
        pull = self.registry.pull_statements(self.image, self)
        read = self.secrets.read_statements
        manage = manage_own_instance(self, self.cluster.name, self.instance_type)
        self.role.add_policy("run-nodes", [*manage, *pull, *self.logs.write_statements, *read])
        self.instance_profile = IamInstanceProfile(self, "instance-profile", role=self.role.role.name)
        if self.cluster.has_workers and self._scaling:
            self.role._add_optional_policy(  # noqa: SLF001
                "report-health",
                admission_statement(self, self.cluster.name),
                warning="has no room for the statement with which a new worker reports that it does not serve, so "
                "such a worker powers off instead: use fewer secrets or grants",
            )
        read_settings = [each for each in manage if each.sid == READ_SETTINGS]
        return [*pull, *read, *read_settings]

    def _prepare_core_nodes(self) -> None:
        """Add the user data, the AMI and the rollout that all core nodes share."""
        self._machine = describe_machine(
            self,
            self.cluster,
            image=self.image,
            peers=self.peers,
            secrets=self.secrets,
            bundle=self._bundle,
            logs=self.logs,
            shutdown=self._shutdown,
        )
        core = for_role(self._machine, self.cluster, "core")
        core = evolve(core, data_device=DATA_DEVICE, host_script=CORE_NODE_ID)
        user_data = add_user_data(self, "core-user-data", core)
        self._core_ami_id = (
            self._ami_id or DataAwsSsmParameter(self, "ami", name=self.newest_ami).insecure_value
        )
        self._rollout = Rollout(
            self,
            self.cluster,
            self.logs,
            user_data,
            self.instance_type,
            security_group=self.access.security_group,
        )
        # An instance cannot change its CPU architecture: it would stay stopped.
        self._architecture_trigger = DataResource(
            self, "architecture", triggers_replace={"architecture": self.architecture}
        )

    def _add_nodes(self) -> Dependencies:
        """Add the core nodes and the workers. Returns the resources that complete when the core nodes have joined."""
        self.volumes: dict[str, EbsVolume] = {}
        self.launch_template: LaunchTemplate | None = None
        prerequisites = [
            *self.role.policies,
            *self._bundle.prerequisites,
            *self.network.private_routes,
            *self.access.security_group.rules,
        ]
        joined = self._add_core_nodes(list(self.network.subnets_by_zone), prerequisites)
        self._add_workers(joined)
        self._first_nodes.append(self.core_instances[self.cluster.node_ids[0]])
        return joined

    @property
    def core_metrics(self) -> dict[str, Metric]:
        """A metric of each core node, for alarms."""
        return {
            node_id: Metric(namespace="AWS/EC2", dimensions={"InstanceId": instance.id})
            for node_id, instance in self.core_instances.items()
        }

    def _describe_workers(self) -> dict[str, Any]:
        template = self.launch_template
        return {
            "launch_template_id": template.id if template else None,
            "launch_template_version": template.latest_version if template else None,
        }

    def _add_core_node(self, node: CoreNode, after: Dependencies) -> Dependencies:
        scope = Construct(self, node.id)
        tags = {**node.tags, "Name": node.name}
        volume = EbsVolume(
            scope,
            "data",
            availability_zone=node.zone,
            size=self._data_volume_gib,
            type="gp3",
            encrypted=True,
            kms_key_id=self.kms_key_arn,
            # The volume, and so its instance, stays in its zone if the network's zones change.
            lifecycle=TerraformResourceLifecycle(ignore_changes=["availability_zone"]),
            tags=tags,
        )
        instance = Instance(
            scope,
            "Resource",
            ami=self._core_ami_id,
            instance_type=self.instance_type,
            subnet_id=subnet_in_zone(self.network, volume.availability_zone),
            vpc_security_group_ids=[self.access.security_group.id],
            associate_public_ip_address=False,
            iam_instance_profile=self.instance_profile.name,
            metadata_options={
                "http_tokens": "required",
                "http_put_response_hop_limit": 1,
                "instance_metadata_tags": "enabled",
            },
            root_block_device={
                "encrypted": True,
                "kms_key_id": self.kms_key_arn,
                "volume_type": "gp3",
                "volume_size": ROOT_GIB,
            },
            disable_api_termination=node.protect,
            monitoring=True,
            lifecycle=TerraformResourceLifecycle(
                # A change of these would replace or stop the instance. Only an upgraded instance has user data.
                ignore_changes=["ami", "user_data", "user_data_base64"],
                replace_triggered_by=[resource_address(self._architecture_trigger)],
            ),
            depends_on=after,
            tags=tags,
        )
        if node.index == 0:  # One warning is enough for all nodes.
            warn_of_lost_tags(instance, "root_block_device", "the root volumes of the core nodes")
        add_protection(instance, protect=node.protect)
        add_protection(volume, protect=node.protect)
        attachment = VolumeAttachment(
            scope,
            "data-attachment",
            device_name=DATA_DEVICE,
            volume_id=volume.id,
            instance_id=instance.id,
            stop_instance_before_detaching=True,
        )
        self.domain.add_host(node.id, address=instance.private_ip)
        for port, target_group in self.access.core_targets.items():
            LbTargetGroupAttachment(
                scope, f"target-{port}", target_group_arn=target_group.arn, target_id=instance.id
            )
        self.core_instances[node.id] = instance
        self.volumes[node.id] = volume
        check, wait = self._rollout.add_node(scope, node.id, instance, attachment=attachment, after=after)
        if node.index == 0:
            self._first_nodes.append(check)
        return [wait]

    def _add_worker_group(self, after: Dependencies) -> AutoscalingGroup:
        cluster = self.cluster
        user_data = add_user_data(self, "worker-user-data", for_role(self._machine, cluster, "worker"))
        self.launch_template = launch_template = add_launch_template(
            self,
            name=f"{cluster.name}-worker",
            instance_type=self.instance_type,
            security_group_id=self.access.security_group.id,
            disks_gib={"/dev/xvda": ROOT_GIB},
            kms_key_arn=self.kms_key_arn,
            tags=self._node_tags(),
            metadata_tags="enabled",
            image_id=self._ami_id or f"resolve:ssm:{self.newest_ami}",
            iam_instance_profile={"arn": self.instance_profile.arn},
            user_data=add_worker_document(self, cluster, user_data),
            instance_market_options={"market_type": "spot"} if self._spot else None,
        )
        group = AutoscalingGroup(
            self,
            "workers",
            name_prefix=f"{cluster.name}-workers-",
            min_size=self._min_workers,
            max_size=cluster.max_workers,
            vpc_zone_identifier=self.network.private_subnet_ids,
            launch_template={
                "id": launch_template.id,
                "version": Token.as_string(launch_template.latest_version),
            },
            target_group_arns=[target_group.arn for target_group in self.access.worker_targets.values()],
            # Load balancer checks would replace every worker while the cluster has no quorum.
            health_check_type="EC2",
            default_instance_warmup=START_SECONDS,
            instance_refresh={"strategy": "Rolling", "preferences": refresh_preferences()},
            wait_for_capacity_timeout="0",
            # The number of workers changes at run time, and Terraform must not reset it.
            lifecycle=TerraformResourceLifecycle(ignore_changes=["desired_capacity"]),
            depends_on=after,
        )
        # The provider's default tags do not apply to Auto Scaling groups.
        tags = Fn.merge([default_tags(self), {CLUSTER: cluster.name}])
        tag = {
            "key": "${tag.key}",
            "value": "${tag.value}",
            "propagate_at_launch": f'${{tag.key == "{CLUSTER}"}}',
        }
        group.add_override("dynamic.tag", {"for_each": tags, "content": tag})
        return group

    def _add_autoscaler(self, group: AutoscalingGroup, scaling: ScalingConfig) -> None:
        metric = Metric(namespace="AWS/EC2", dimensions={"AutoScalingGroupName": group.name})
        AutoscalingPolicy(
            self,
            "scaling-policy",
            name="cpu",
            autoscaling_group_name=group.name,
            policy_type="TargetTrackingScaling",
            target_tracking_configuration={
                "target_value": scaling.cpu_target_percent,
                "customized_metric_specification": scaling_metric(
                    self.core_metrics, metric, scaling.cpu_target_percent
                ),
            },
        )
