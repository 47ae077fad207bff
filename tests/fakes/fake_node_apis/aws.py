"""Fake EC2 and Fargate, based on moto."""

import atexit
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from types import SimpleNamespace
from typing import Any, ClassVar

import boto3
import httpx
import pytest
from botocore.client import BaseClient
from botocore.exceptions import ReadTimeoutError
from servers import reserve_port, run_server

from aether_infra.aws.nodes import connect
from aether_infra.cluster.tags import node_tags
from fake_node_apis.server import EXECUTED_FAILURES, STATUS_OF_FAILURE, FakeCloud

REGION = "us-west-2"


@cache
def moto_url() -> str:
    """Start moto once per process."""
    executable = Path(sys.executable).with_name("moto_server")
    port, processes = reserve_port(), ExitStack()
    atexit.register(processes.close)
    command = [str(executable), "-p", str(port)]
    processes.enter_context(run_server(command, port, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    return f"http://127.0.0.1:{port}"


CHARACTER_CLASSES = {"L": r"\w", "N": r"\d", "Z": r"\s"}
"""Python equivalents of the Java character classes in botocore's models."""


def check_shape(value: Any, shape: Any, path: str) -> None:
    """Enforce the lengths, ranges, patterns and enums of botocore's service model, which moto ignores."""
    if shape.type_name == "structure":
        for name, item in value.items():
            check_shape(item, shape.members[name], f"{path}.{name}")
    elif shape.type_name == "list":
        for item in value:
            check_shape(item, shape.member, path)
    elif shape.type_name != "map":
        size = value if shape.type_name in {"integer", "long"} else len(str(value))
        rules = shape.metadata
        assert rules.get("min", size) <= size <= rules.get("max", size), f"{path}: {value!r}"
        assert value in rules.get("enum", [value]), f"{path}: {value!r}"
        pattern = re.sub(r"\\p\{(\w)\}", lambda match: CHARACTER_CLASSES[match[1]], rules.get("pattern", ""))
        pattern = pattern.replace(r"\uD800\uDC00-\uDBFF\uDFFF", r"\U00010000-\U0010FFFF")
        assert re.search(pattern, str(value)), f"{path}: {value!r}"


def _error_response(status: int, code: str) -> tuple[Any, Any]:
    """Build an error response as botocore's parser would return it."""
    metadata = {"HTTPStatusCode": status}
    parsed = {"Error": {"Code": code, "Message": code}, "ResponseMetadata": metadata}
    return SimpleNamespace(status_code=status), parsed


def _token(params: Any) -> str:
    """The idempotency key of a request; empty if it has none. moto would execute a repeated request again.

    https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-idempotency.html
    https://docs.aws.amazon.com/AmazonECS/latest/APIReference/ECS_Idempotency.html
    https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_TerminateInstances.html
    https://docs.aws.amazon.com/AmazonECS/latest/APIReference/API_StopTask.html
    """
    names = ("ClientToken", "clientToken", "InstanceIds", "task")
    return str(next((params[name] for name in names if name in params), ""))


CONFIG = """
[cloud]
domain = "shop.example.com"
[cloud.manager]
enabled = true
image = "123456789012.dkr.ecr.us-west-2.amazonaws.com/aether-node:manager-1.0.0"
[cloud.aws]
region = "us-west-2"
max_nodes = 6
compute = "{}"
"""


class AwsDeployment:
    zones: ClassVar = [f"{REGION}a", f"{REGION}b", f"{REGION}c"]

    def __init__(self) -> None:
        self.ec2, self.ecs, self.elbv2, self.route53 = (
            boto3.client(service, region_name=REGION) for service in ("ec2", "ecs", "elbv2", "route53")
        )
        subnets = self.ec2.describe_subnets()["Subnets"]
        group = self.ec2.describe_security_groups()["SecurityGroups"][0]["GroupId"]
        zone = self.route53.create_hosted_zone(Name="example.com", CallerReference=self.target_type)[
            "HostedZone"
        ]["Id"]
        self.target_group = self.elbv2.create_target_group(
            Name=f"orders-{self.target_type}",
            Protocol="HTTP",
            Port=8070,
            VpcId=subnets[0]["VpcId"],
            TargetType=self.target_type,
        )["TargetGroups"][0]["TargetGroupArn"]
        self.runtime: dict[str, Any] = {
            "provider": "aws",
            "region": REGION,
            "cluster_name": "orders",
            "subnets": {
                each["AvailabilityZone"]: each["SubnetId"]
                for each in subnets
                if each["AvailabilityZone"] in self.zones
            },
            "security_group_ids": [group],
            "target_group_arns": [self.target_group],
            "dns_zone_id": zone.rpartition("/")[2],
        }
        self.calls: list[tuple[str, Any]] = []
        self.cloud = FakeCloud()
        """Holds only injected failures and capacity. The resources are in moto."""
        self._responses: dict[str, Any] = {}
        """Responses to idempotent requests, by `_token`."""

    target_type = "instance"

    def connect(self) -> None:
        """Connect the provider, and record the IAM action and arguments of each call."""
        self.nodes = connect(self.runtime)

        def record(params: Any, model: Any, context: dict[str, Any], **_: Any) -> None:
            check_shape(params, model.input_shape, model.name)
            self.calls.append((f"{model.service_model.signing_name}:{model.name}", params))
            context["params"] = params

        attributes = [*vars(self.nodes).values(), *vars(self.nodes._zone).values()]  # noqa: SLF001
        for events in [each.meta.events for each in attributes if isinstance(each, BaseClient)]:
            events.register("provide-client-params.*.*", record)
            events.register("before-call.*.*", self._respond)
            events.register("after-call.*.*", self._remember)

    def _respond(self, context: dict[str, Any], **_: Any) -> tuple[Any, Any] | None:
        """Inject failures, and respond in moto's place where it differs from AWS."""
        params = context["params"]
        context["failure"] = failure = self.cloud.outage.next_failure()
        if failure and failure not in EXECUTED_FAILURES:
            return _error_response(STATUS_OF_FAILURE[failure], failure)
        subnet = ""
        if "LaunchTemplate" in params:
            subnet = params["NetworkInterfaces"][0]["SubnetId"]
        elif "taskDefinition" in params:
            subnet = params["networkConfiguration"]["awsvpcConfiguration"]["subnets"][0]
        if subnet in {self.runtime["subnets"].get(zone) for zone in self.cloud.full_zones}:
            if "LaunchTemplate" in params:
                return _error_response(500, "InsufficientInstanceCapacity")
            failures = [{"reason": "Capacity is unavailable at this time."}]
            return SimpleNamespace(status_code=200), {"tasks": [], "failures": failures}
        return self._responses.get(_token(params))

    def _remember(self, http_response: Any, parsed: Any, context: dict[str, Any], **_: Any) -> None:
        """Store the response for each idempotency key, and drop or corrupt it if such a failure is injected."""
        token = _token(context["params"])
        if token and http_response.status_code == 200 and not parsed.get("failures"):
            self._responses[token] = http_response, dict(parsed)
        if "task" in parsed:  # StopTask
            self._responses[token] = _error_response(400, "InvalidParameterException")
        if context["failure"] == "lost response":
            raise ReadTimeoutError(endpoint_url="https://aws")
        if context["failure"] == "malformed response":
            parsed.clear()

    def targets(self) -> set[str]:
        health = self.elbv2.describe_target_health(TargetGroupArn=self.target_group)[
            "TargetHealthDescriptions"
        ]
        return {each["Target"]["Id"] for each in health}

    def records(self) -> dict[str, list[str]]:
        found = self.route53.list_resource_record_sets(HostedZoneId=self.runtime["dns_zone_id"])[
            "ResourceRecordSets"
        ]
        return {
            each["Name"].rstrip("."): [value["Value"] for value in each["ResourceRecords"]]
            for each in found
            if each["Type"] == "A"
        }

    def exhaust(self, zones: list[str]) -> None:
        self.cloud.full_zones = set(zones)


class Ec2Deployment(AwsDeployment):
    config = CONFIG.format("ec2")

    def __init__(self) -> None:
        super().__init__()
        image = "ami-12c6146b"
        data = {"ImageId": image, "InstanceType": "m6i.large", "NetworkInterfaces": [{"DeviceIndex": 0}]}
        template = self.ec2.create_launch_template(LaunchTemplateName="worker", LaunchTemplateData=data)
        self.runtime |= {
            "compute": "ec2",
            "launch_template_id": template["LaunchTemplate"]["LaunchTemplateId"],
            "launch_template_version": 1,
        }
        for name, number in (("orders", 1), ("orders", 2), ("orders", 3), ("other", 1)):
            tags = node_tags(name, "core", node_id=f"node-{number}")
            pairs = [{"Key": key, "Value": value} for key, value in tags.items()]
            self.ec2.run_instances(
                ImageId=image,
                MinCount=1,
                MaxCount=1,
                TagSpecifications=[{"ResourceType": "instance", "Tags": pairs}],
            )
        self.connect()

    def update_template(self) -> None:
        version = self.ec2.create_launch_template_version(
            LaunchTemplateId=self.runtime["launch_template_id"],
            SourceVersion=str(self.runtime["launch_template_version"]),
            LaunchTemplateData={"InstanceType": "m6i.xlarge"},
        )["LaunchTemplateVersion"]
        self.runtime["launch_template_version"] = version["VersionNumber"]
        self.connect()


class FargateDeployment(AwsDeployment):
    config = CONFIG.format("fargate")
    target_type = "ip"

    def __init__(self) -> None:
        super().__init__()
        cluster = self.ecs.create_cluster(clusterName="orders")["cluster"]["clusterArn"]
        self.runtime |= {
            "compute": "fargate",
            "ecs_cluster_arn": cluster,
            "worker_task_definition_arn": self.register_template(),
        }
        network = {
            "subnets": [*self.runtime["subnets"].values()][:1],
            "securityGroups": self.runtime["security_group_ids"],
        }
        for name, number in (("orders", 1), ("orders", 2), ("orders", 3), ("other", 1)):
            tags = node_tags(name, "core", node_id=f"node-{number}")
            self.ecs.run_task(
                cluster=cluster,
                taskDefinition="worker",
                launchType="FARGATE",
                networkConfiguration={"awsvpcConfiguration": network},
                tags=[{"key": key, "value": value} for key, value in tags.items()],
            )
        self.connect()

    def register_template(self) -> str:
        """Register a new revision of the worker task definition."""
        container = {"name": "aether", "image": "aether", "memory": 512}
        definition = self.ecs.register_task_definition(
            family="worker", networkMode="awsvpc", cpu="256", memory="512", containerDefinitions=[container]
        )["taskDefinition"]
        return str(definition["taskDefinitionArn"])

    def update_template(self) -> None:
        self.runtime["worker_task_definition_arn"] = self.register_template()
        self.connect()


@contextmanager
def _open(deployment: type[AwsDeployment]) -> Iterator[AwsDeployment]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(boto3, "DEFAULT_SESSION", None)  # It caches credentials.
        patch.setenv("AWS_ENDPOINT_URL", moto_url())
        patch.setenv("AWS_ACCESS_KEY_ID", "test")
        patch.setenv("AWS_SECRET_ACCESS_KEY", "test")
        # pytest may reopen a deployment between tests of other deployments.
        httpx.post(f"{moto_url()}/moto-api/reset", timeout=60).raise_for_status()
        # Otherwise moto stops a task after it has been described a few times.
        transition = {"model_name": "ecs::task", "transition": {"progression": "manual", "times": 10**9}}
        url = f"{moto_url()}/moto-api/state-manager/set-transition"
        httpx.post(url, json=transition, timeout=60).raise_for_status()
        yield deployment()


DEPLOYMENTS = {"ec2": lambda: _open(Ec2Deployment), "fargate": lambda: _open(FargateDeployment)}
