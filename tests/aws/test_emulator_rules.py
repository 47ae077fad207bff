"""The AWS emulator rejects the requests that AWS rejects."""

from collections.abc import Iterator
from functools import cache, partial
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError

CONTAINER = {"name": "aether", "image": "node:1"}
TASK = {
    "family": "aether",
    "requiresCompatibilities": ["FARGATE"],
    "networkMode": "awsvpc",
    "cpu": "1024",
    "memory": "2048",
    "containerDefinitions": [CONTAINER],
}
GROUP = {"Name": "a", "Protocol": "HTTP", "Port": 80}

pytestmark = pytest.mark.further  # the emulator takes seconds to start


@pytest.fixture(scope="module")
def aws() -> Iterator[Any]:
    """A function that sends a request. The tests share one account, because creating it is slow."""
    # moto takes over a second to import, and every pytest-xdist worker collects this module.
    from fake_aws import associations, rules  # noqa: F401 - importing registers its rules
    from moto import mock_aws
    from moto.core.responses import BaseResponse

    with pytest.MonkeyPatch.context() as monkeypatch, mock_aws():
        monkeypatch.setattr(BaseResponse, "_dispatch", BaseResponse._dispatch)  # noqa: SLF001 - restored afterwards
        monkeypatch.setattr(rules, "SLOW_SECONDS", 0)
        rules.install()
        client = cache(partial(boto3.client, region_name="eu-west-1"))
        yield lambda service, operation, **arguments: getattr(client(service), operation)(**arguments)


@pytest.fixture
def network(aws: Any) -> dict[str, str]:
    """A VPC with two subnets and no internet access."""
    vpc = aws("ec2", "create_vpc", CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    subnets = {
        zone: aws("ec2", "create_subnet", VpcId=vpc, CidrBlock=cidr, AvailabilityZone=f"eu-west-1{zone}")
        for zone, cidr in (("a", "10.0.0.0/24"), ("b", "10.0.1.0/24"))
    }
    group = aws("ec2", "create_security_group", GroupName="nodes", Description="a", VpcId=vpc)["GroupId"]
    return {"vpc": vpc, "group": group} | {
        zone: response["Subnet"]["SubnetId"] for zone, response in subnets.items()
    }


def rejection(aws: Any, service: str, operation: str, **arguments: Any) -> str:
    """The error message for a request that must be rejected."""
    with pytest.raises(ClientError) as error:
        aws(service, operation, **arguments)
    return str(error.value)


@pytest.mark.parametrize(
    ("service", "operation", "arguments", "message"),
    [
        ("ecs", "register_task_definition", TASK | {"memory": "1024"}, "No Fargate configuration"),
        (
            "ecs",
            "register_task_definition",
            TASK | {"containerDefinitions": [CONTAINER | {"logConfiguration": {"logDriver": "awslogs"}}]},
            "execution role",
        ),
        (
            "ecs",
            "register_task_definition",
            TASK | {"containerDefinitions": [CONTAINER | {"stopTimeout": 121}]},
            "at most 120 seconds",
        ),
        (
            "elbv2",
            "create_target_group",
            GROUP | {"HealthCheckIntervalSeconds": 5, "HealthCheckTimeoutSeconds": 5},
            "greater than the timeout",
        ),
        ("logs", "create_log_group", {"logGroupName": "a b"}, "must match"),
        ("ssm", "create_document", {"Name": "amzn-update", "Content": "{}"}, "reserved prefix"),
        ("ssm", "create_document", {"Name": "update", "Content": " " * 70_000}, "64 KB"),
        ("ssm", "create_association", {"Name": "absent"}, "InvalidDocument"),
        ("ecs", "register_task_definition", TASK | {"containerDefinitions": [CONTAINER] * 2000}, "65536"),
        ("ec2", "run_instances", {"MinCount": 1, "MaxCount": 1, "UserData": "a" * 16385}, "16384 bytes"),
        (
            "iam",
            "create_role",
            {
                "RoleName": "a",
                "AssumeRolePolicyDocument": "{}",
                "Tags": [{"Key": "Team", "Value": "a"}, {"Key": "team", "Value": "a"}],
            },
            "case insensitive",
        ),
    ],
)
def test_an_invalid_request_is_rejected(
    aws: Any, service: str, operation: str, arguments: dict[str, Any], message: str
) -> None:
    assert message in rejection(aws, service, operation, **arguments)


def test_a_public_address_needs_an_internet_gateway(aws: Any, network: dict[str, str]) -> None:
    balancer = {"Name": "shop", "Subnets": [network["a"], network["b"]]}
    assert "has no internet gateway" in rejection(aws, "elbv2", "create_load_balancer", **balancer)
    assert "Gateway.NotAttached" in rejection(aws, "ec2", "create_nat_gateway", SubnetId=network["a"])
    gateway = aws("ec2", "create_internet_gateway")["InternetGateway"]["InternetGatewayId"]
    aws("ec2", "attach_internet_gateway", InternetGatewayId=gateway, VpcId=network["vpc"])
    assert aws("elbv2", "create_load_balancer", **balancer)["LoadBalancers"]


def test_a_protected_load_balancer_cannot_be_deleted(aws: Any, network: dict[str, str]) -> None:
    balancer = {"Name": "protected", "Scheme": "internal", "Subnets": [network["a"], network["b"]]}
    arn = aws("elbv2", "create_load_balancer", **balancer)["LoadBalancers"][0]["LoadBalancerArn"]
    attributes = [{"Key": "deletion_protection.enabled", "Value": "true"}]
    aws("elbv2", "modify_load_balancer_attributes", LoadBalancerArn=arn, Attributes=attributes)
    assert "deletion protection" in rejection(aws, "elbv2", "delete_load_balancer", LoadBalancerArn=arn)


def test_a_service_needs_a_listener_egress_and_a_mount_target(aws: Any, network: dict[str, str]) -> None:
    file_system = aws("efs", "create_file_system", CreationToken="a")["FileSystemId"]
    volume = {"name": "data", "efsVolumeConfiguration": {"fileSystemId": file_system}}
    aws("ecs", "register_task_definition", **TASK, volumes=[volume])
    aws("ecs", "create_cluster", clusterName="aether")
    group = aws("elbv2", "create_target_group", **GROUP, VpcId=network["vpc"])["TargetGroups"][0][
        "TargetGroupArn"
    ]
    target = {"targetGroupArn": group, "containerName": "aether", "containerPort": 80}
    service = {
        "cluster": "aether",
        "serviceName": "node-1",
        "taskDefinition": "aether",
        "desiredCount": 1,
        "networkConfiguration": {
            "awsvpcConfiguration": {"subnets": [network["a"]], "securityGroups": [network["group"]]}
        },
    }
    assert "associated load balancer" in rejection(
        aws, "ecs", "create_service", **service, loadBalancers=[target]
    )
    assert "would reach neither" in rejection(aws, "ecs", "create_service", **service)
    endpoint = {"VpcId": network["vpc"], "ServiceName": "com.amazonaws.eu-west-1.ecr.dkr"}
    aws("ec2", "create_vpc_endpoint", **endpoint, VpcEndpointType="Interface", SubnetIds=[network["a"]])
    assert "no mount target" in rejection(aws, "ecs", "create_service", **service)
    aws("efs", "create_mount_target", FileSystemId=file_system, SubnetId=network["a"])
    assert aws("ecs", "create_service", **service)["service"]["serviceName"] == "node-1"
    assert "not idempotent" in rejection(aws, "ecs", "create_service", **service)


def test_the_group_of_guardduty_blocks_the_deletion_of_its_vpc(aws: Any) -> None:
    vpc_id = aws("ec2", "create_vpc", CidrBlock="10.9.0.0/16")["Vpc"]["VpcId"]
    name = f"GuardDutyManagedSecurityGroup-{vpc_id}"
    group = aws("ec2", "create_security_group", VpcId=vpc_id, GroupName=name, Description=name)
    with pytest.raises(ClientError, match="DependencyViolation"):
        aws("ec2", "delete_vpc", VpcId=vpc_id)
    aws("ec2", "delete_security_group", GroupId=group["GroupId"])
    aws("ec2", "delete_vpc", VpcId=vpc_id)
