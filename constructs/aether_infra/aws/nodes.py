"""The runtime manager's node provider for AWS: EC2 instances, Fargate tasks or EKS pods."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final

import boto3  # type: ignore[import-untyped]
from attrs import field, frozen
from botocore import exceptions as botocore_errors  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]

from aether_infra.cluster import tags
from aether_infra.manager.cloud_interface import (
    CloudError,
    DnsRecord,
    Node,
    NodeProvider,
    NodeSpec,
    NodeState,
    read_settings,
)
from aether_infra.manager.node_provider import BaseProvider, ProviderSettings, api_error, require_dns_zone


@frozen(kw_only=True)
class AwsSettings(ProviderSettings):
    """The keys in the Terraform output `runtime` that EC2 and Fargate share."""

    region: str
    subnets: Mapping[str, str]
    """The nodes' subnet in each zone."""
    security_group_ids: Sequence[str]
    target_group_arns: Sequence[str] = ()
    dns_zone_id: str = ""
    tags: Mapping[str, str] = field(factory=dict)
    """Additional tags for new nodes."""


@frozen(kw_only=True)
class Ec2Settings(AwsSettings):
    """The EC2 provider's keys."""

    launch_template_id: str
    """The workers' launch template. Its instances read `NODE_ID` from the `aether-node-id` tag."""
    launch_template_version: int


@frozen(kw_only=True)
class FargateSettings(AwsSettings):
    """The Fargate provider's keys."""

    ecs_cluster_arn: str
    worker_task_definition_arn: str
    """Includes the revision. The manager overrides `NODE_ID` in the `aether` container."""
    worker_capacity_provider: str = "FARGATE"
    """`FARGATE` or `FARGATE_SPOT`."""


NO_CAPACITY: Final = frozenset({
    "CapacityUnavailableException",
    "InsufficientCapacity",
    "InsufficientFreeAddressesInSubnet",
    "InsufficientHostCapacity",
    "InsufficientInstanceCapacity",
    "MaxSpotInstanceCountExceeded",
    "SpotMaxPriceTooLow",
    "UnfulfillableCapacity",
    "Unsupported",  # The zone does not offer this instance type.
})  # fmt: skip
"""Error codes after which another zone may have capacity:
https://docs.aws.amazon.com/ec2/latest/devguide/errors-overview.html (as of 2026-11)."""
TEMPORARY: Final = frozenset({
    "ConcurrentModification",
    "EC2ThrottledException",
    "IncorrectInstanceState",
    "PriorRequestNotComplete",
    "RequestLimitExceeded",
    "RequestThrottled",
    "RequestThrottledException",
    "SlowDown",
    "ThrottledException",
    "Throttling",
    "ThrottlingException",
    "TooManyRequestsException",
})  # fmt: skip
"""Error codes that are worth retrying, in addition to 429 and 5xx statuses."""
CONNECTION_ERRORS: Final = (botocore_errors.ConnectionError, botocore_errors.HTTPClientError)


def connect(runtime_output: Mapping[str, Any]) -> NodeProvider:
    """Create the node provider, using the SDK's default credentials.

    Raises:
        SettingsError: `runtime` lacks a required key.
        CloudError: the SDK's configuration is invalid.
    """
    if runtime_output["compute"] == "ec2":
        return Ec2Nodes(read_settings(Ec2Settings, runtime_output))
    if runtime_output["compute"] == "fargate":
        return FargateNodes(read_settings(FargateSettings, runtime_output))
    from aether_infra.kubernetes.nodes import KubernetesNodes, KubernetesSettings  # noqa: PLC0415 - optional dependency

    dns = Route53Zone(runtime_output["region"], runtime_output.get("dns_zone_id") or "")
    return KubernetesNodes(read_settings(KubernetesSettings, runtime_output), dns.update_dns_record)


@contextmanager
def translate_errors(action: str, ignore: Collection[str] = ()) -> Iterator[None]:
    """Translate SDK errors to `CloudError`, except the codes in `ignore`. `action` completes "cannot …"."""
    try:
        yield
    except botocore_errors.ClientError as error:
        code = error.response["Error"]["Code"]
        text = error.response["Error"].get("Message", "")
        if code in ignore:
            return
        status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
        text = text.partition("Encoded authorization failure message")[0]
        raise api_error(
            action, f"{text} ({code})", status, temporary=code in TEMPORARY, no_capacity=code in NO_CAPACITY
        ) from error
    except botocore_errors.BotoCoreError as error:
        raise api_error(action, error, temporary=isinstance(error, CONNECTION_ERRORS)) from error


def _client(service: str, region: str) -> Any:
    config = Config(
        connect_timeout=5, read_timeout=20, retries={"total_max_attempts": 1}, max_pool_connections=32
    )
    with translate_errors("connect to AWS"):
        return boto3.client(service, region_name=region, config=config)


class Route53Zone:
    """The cluster's hosted zone."""

    def __init__(self, region: str, zone_id: str) -> None:
        self._dns = _client("route53", region)
        self._zone_id = zone_id

    def update_dns_record(self, record: DnsRecord) -> None:
        """Create, replace or delete a record."""
        values = [{"Value": f'"{value}"' if record.type == "TXT" else value} for value in record.values]
        changed = {
            "Name": record.name,
            "Type": record.type,
            "TTL": record.ttl_seconds,
            "ResourceRecords": values,
        }
        action = "UPSERT"
        zone = require_dns_zone(self._zone_id)
        with translate_errors(f"update the DNS record {record.name}"):
            if not values:  # A deletion must repeat the existing record.
                # Route 53 stores names in lower case, and a wildcard as an octal escape:
                # https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/DomainNameFormat.html
                name = record.name.lower().replace("*", r"\052")
                found = self._dns.list_resource_record_sets(
                    HostedZoneId=zone, StartRecordName=name, StartRecordType=record.type, MaxItems="1"
                )["ResourceRecordSets"]
                if not found or (found[0]["Name"].rstrip("."), found[0]["Type"]) != (name, record.type):
                    return
                action = "DELETE"
                changed = found[0]
            change = {"Action": action, "ResourceRecordSet": changed}
            self._dns.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": [change]})


class AwsNodes[Settings: AwsSettings](BaseProvider[Settings]):
    """Load balancer and DNS operations, which EC2 and Fargate share."""

    def __init__(self, settings: Settings, template: str) -> None:
        super().__init__(settings, list(settings.subnets), template)
        self._balancer = _client("elbv2", settings.region)
        self._zone = Route53Zone(settings.region, settings.dns_zone_id)

    def register_target(self, node: Node) -> None:
        """Add a node to the target groups."""
        for arn in self._settings.target_group_arns:
            with translate_errors(f"add {node.node_id} to the load balancer"):
                self._balancer.register_targets(TargetGroupArn=arn, Targets=[{"Id": self._target_id(node)}])

    def deregister_target(self, node: Node) -> None:
        """Remove a node from the target groups."""
        for arn in self._settings.target_group_arns:
            with translate_errors(f"remove {node.node_id} from the load balancer", ignore=["InvalidTarget"]):
                self._balancer.deregister_targets(TargetGroupArn=arn, Targets=[{"Id": self._target_id(node)}])

    def update_dns_record(self, record: DnsRecord) -> None:
        """Create, replace or delete a record."""
        self._zone.update_dns_record(record)

    def _target_id(self, node: Node) -> str:
        return node.id


class Ec2Nodes(AwsNodes[Ec2Settings]):
    """Nodes as EC2 instances."""

    def __init__(self, settings: Ec2Settings) -> None:
        super().__init__(settings, str(settings.launch_template_version))
        self._ec2 = _client("ec2", settings.region)
        self._autoscaling = _client("autoscaling", settings.region)

    def _create(self, spec: NodeSpec, zone: str) -> None:
        settings = self._settings
        labels = {**settings.tags, **self._worker_tags(spec), "Name": self._instance_name(spec)}
        pairs = [{"Key": key, "Value": value} for key, value in labels.items()]
        network = {
            "DeviceIndex": 0,
            "SubnetId": settings.subnets[zone],
            "Groups": list(settings.security_group_ids),
            "AssociatePublicIpAddress": False,
            "DeleteOnTermination": True,
        }
        with translate_errors(f"create {spec.node_id} in {zone}"):
            self._ec2.run_instances(
                LaunchTemplate={"LaunchTemplateId": settings.launch_template_id, "Version": self._template},
                ClientToken=f"{spec.node_id}-{zone}"[-64:],  # The token makes the call idempotent.
                # The template defines a network interface, so the subnet must be set there.
                NetworkInterfaces=[network],
                TagSpecifications=[{"ResourceType": kind, "Tags": pairs} for kind in ("instance", "volume")],
                MinCount=1,
                MaxCount=1,
                **({"InstanceType": spec.machine_type} if spec.machine_type else {}),
            )

    def _empty_group(self, group: str, _member: Node) -> None:
        with translate_errors(f"empty the group {group}"):
            self._autoscaling.set_desired_capacity(AutoScalingGroupName=group, DesiredCapacity=0)

    def _terminate(self, node: Node) -> None:
        with translate_errors(f"terminate {node.id}", ignore=["InvalidInstanceID.NotFound"]):
            self._ec2.terminate_instances(InstanceIds=[node.id])

    def list_nodes(self) -> list[Node]:
        """List the cluster's instances."""
        filters = [
            {"Name": f"tag:{tags.CLUSTER}", "Values": [self._settings.cluster_name]},
            {"Name": "tag-key", "Values": [tags.ROLE]},
            {"Name": "instance-state-name", "Values": list(INSTANCE_STATES)},
        ]
        with translate_errors("list instances"):
            pages = self._ec2.get_paginator("describe_instances").paginate(Filters=filters)
            instances = [
                each for page in pages for group in page["Reservations"] for each in group["Instances"]
            ]
            has_spot = any("InstanceLifecycle" in each for each in instances)
            interrupted = self._list_interrupted() if has_spot else set()
        return [
            self._node(
                {tag["Key"]: tag["Value"] for tag in each["Tags"]},
                each["InstanceId"],
                id=each["InstanceId"],
                state=INSTANCE_STATES[each["State"]["Name"]],
                address=each.get("PrivateIpAddress", ""),
                zone=each["Placement"]["AvailabilityZone"],
                machine_type=each["InstanceType"],
                created_at=each["LaunchTime"],
                interrupted=each["InstanceId"] in interrupted,
            )
            for each in instances
        ]

    def _list_interrupted(self) -> set[str]:
        """List the spot instances that have received an interruption notice."""
        codes = ["marked-for-stop", "marked-for-termination"]
        response = self._ec2.describe_spot_instance_requests(
            Filters=[{"Name": "status-code", "Values": codes}]
        )
        return {request.get("InstanceId", "") for request in response["SpotInstanceRequests"]}


INSTANCE_STATES: Final[Mapping[str, NodeState]] = {
    "pending": "starting",
    "running": "running",
    "shutting-down": "stopping",
    "stopping": "stopping",
    "stopped": "running",  # It would linger, so the manager must treat it as an unhealthy worker.
}


class FargateNodes(AwsNodes[FargateSettings]):
    """Nodes as Fargate tasks. Each core node has an ECS service; workers are standalone tasks."""

    def __init__(self, settings: FargateSettings) -> None:
        super().__init__(settings, settings.worker_task_definition_arn.rpartition("/")[2])
        self._ecs = _client("ecs", settings.region)

    def _target_id(self, node: Node) -> str:
        return node.address

    def _create(self, spec: NodeSpec, zone: str) -> None:
        if spec.machine_type:
            raise CloudError("Fargate tasks have no machine type")
        settings = self._settings
        labels = {**settings.tags, **self._worker_tags(spec)}
        network = {"subnets": [settings.subnets[zone]], "securityGroups": list(settings.security_group_ids)}
        environment = [{"name": "NODE_ID", "value": spec.node_id}]
        capacity: dict[str, Any] = {"launchType": "FARGATE"}
        if settings.worker_capacity_provider != "FARGATE":
            capacity = {"capacityProviderStrategy": [{"capacityProvider": settings.worker_capacity_provider}]}
        with translate_errors(f"create {spec.node_id} in {zone}"):
            response = self._ecs.run_task(
                cluster=settings.ecs_cluster_arn,
                taskDefinition=settings.worker_task_definition_arn,
                clientToken=f"{spec.node_id}-{zone}"[-64:],  # The token makes the call idempotent.
                **capacity,
                networkConfiguration={"awsvpcConfiguration": network},
                overrides={"containerOverrides": [{"name": "aether", "environment": environment}]},
                tags=[{"key": key, "value": value} for key, value in labels.items()],
            )
        for failure in response["failures"]:
            raise api_error(f"create {spec.node_id} in {zone}", failure.get("reason"), no_capacity=True)

    def _empty_group(self, group: str, _member: Node) -> None:
        with translate_errors(f"empty the service {group}"):
            self._ecs.update_service(cluster=self._settings.ecs_cluster_arn, service=group, desiredCount=0)

    def _terminate(self, node: Node) -> None:
        # ECS reports a task that no longer exists as an invalid parameter.
        with translate_errors(f"stop the task {node.id}", ignore=["InvalidParameterException"]):
            cluster = self._settings.ecs_cluster_arn
            self._ecs.stop_task(cluster=cluster, task=node.id, reason="Terminated by the runtime manager")

    def list_nodes(self) -> list[Node]:
        """List the cluster's tasks."""
        alive = [task for task in self._describe_tasks() if task["lastStatus"] != "STOPPED"]
        tagged = [(task, {tag["key"]: tag["value"] for tag in task.get("tags", ())}) for task in alive]
        return [self._task_node(task, labels) for task, labels in tagged if self._is_member(labels)]

    def _describe_tasks(self) -> list[Any]:
        tasks: dict[str, Any] = {}  # by ARN, because a task can move from one listing to the other
        cluster = self._settings.ecs_cluster_arn
        paginator = self._ecs.get_paginator("list_tasks")
        with translate_errors("list tasks"):
            for status in ("RUNNING", "STOPPED"):
                for page in paginator.paginate(cluster=cluster, desiredStatus=status):
                    if arns := page["taskArns"]:
                        found = self._ecs.describe_tasks(cluster=cluster, tasks=arns, include=["TAGS"])
                        tasks |= {each["taskArn"]: each for each in found["tasks"]}
        return list(tasks.values())

    def _task_node(self, task: Mapping[str, Any], labels: Mapping[str, str]) -> Node:
        zones = {subnet: zone for zone, subnet in self._settings.subnets.items()}
        details = {
            each["name"]: each["value"] for part in task.get("attachments", ()) for each in part["details"]
        }
        state = "running" if task["lastStatus"] == "RUNNING" else "starting"
        return self._node(
            labels,
            "",
            id=task["taskArn"].rpartition("/")[2],
            state="stopping" if task["desiredStatus"] == "STOPPED" else state,
            address=details.get("privateIPv4Address", ""),
            zone=zones.get(details.get("subnetId", ""), ""),
            created_at=task.get("createdAt"),
        )
