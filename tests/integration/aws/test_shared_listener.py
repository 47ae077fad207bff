"""Another team's load balancer has a catch-all rule and lacks a zone. Both are reported, and both remedies work."""

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from attrs import evolve
from cdktf import App, TerraformStack
from cdktf_cdktf_provider_aws.provider import AwsProvider
from emulators import run_emulator
from real_terraform import assert_unchanged, terraform, write_for_emulator

from aether_infra import AetherCluster, aws
from aether_infra.aws.remote.access import create_access
from aether_infra.clouds import load_config_text
from aether_infra.remote.deployment import DeployedCluster

pytestmark = pytest.mark.timeout(1800)
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
REGION = "us-west-2"
REJECT = [
    {"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "503", "ContentType": "text/plain"}}
]


class Platform:
    """The other team's VPC in three zones, and its load balancer in two."""

    def __init__(self, url: str) -> None:
        self.url = url
        session = boto3.Session("test", "test", region_name=REGION)
        ec2, self.elb = (session.client(name, endpoint_url=url) for name in ("ec2", "elbv2"))
        self.vpc = ec2.create_vpc(CidrBlock="10.4.0.0/16")["Vpc"]["VpcId"]
        ec2.modify_vpc_attribute(VpcId=self.vpc, EnableDnsHostnames={"Value": True})
        subnets = [
            ec2.create_subnet(VpcId=self.vpc, CidrBlock=f"10.4.{index}.0/24", AvailabilityZone=REGION + zone)
            for index, zone in enumerate("abcabc")
        ]
        self.private = [each["Subnet"]["SubnetId"] for each in subnets[:3]]
        self.edge = [each["Subnet"]["SubnetId"] for each in subnets[3:]]
        group = ec2.create_security_group(GroupName="edge", Description="edge", VpcId=self.vpc)["GroupId"]
        created = self.elb.create_load_balancer(
            Name="edge", Scheme="internal", Subnets=self.edge[:2], SecurityGroups=[group]
        )
        self.balancer = created["LoadBalancers"][0]["LoadBalancerArn"]
        created = self.elb.create_listener(
            LoadBalancerArn=self.balancer, Protocol="HTTP", Port=80, DefaultActions=REJECT
        )
        self.listener = created["Listeners"][0]["ListenerArn"]
        everything = [{"Field": "path-pattern", "Values": ["/*"]}]
        self.elb.create_rule(ListenerArn=self.listener, Priority=100, Conditions=everything, Actions=REJECT)

    def write_stack(self, directory: Path, mirror: str, **rule: Any) -> None:
        app = App(outdir=str(directory.with_name("out")))
        stack = TerraformStack(app, "shop")
        AwsProvider(stack, "aws", region=REGION)
        network = aws.ExistingNetwork(stack, "network", vpc_id=self.vpc, private_subnet_ids=self.private)
        edge = aws.ExistingLoadBalancer(stack, "edge", listener_arn=self.listener, network=network)
        rule |= {"host_name": "shop.example.com", "rule_paths": ["/orders/*"]}
        aws.NodeAccess(
            stack, "orders", cluster=AetherCluster(name="orders"), network=network, load_balancer=edge, **rule
        )
        app.synth()
        write_for_emulator(Path(app.outdir, "stacks/shop"), directory, url=self.url, mirror=mirror)

    def find_problems(self) -> list[str]:
        rules = self.elb.describe_rules(ListenerArn=self.listener)["Rules"]
        [arn] = [each["RuleArn"] for each in rules if each["Actions"][0]["Type"] == "forward"]
        cluster = DeployedCluster.of(load_config_text("[cloud.aws]").section("aws"))
        resources = [("aws_lb_listener_rule", {"arn": arn, "listener_arn": self.listener})]
        report = create_access(evolve(cluster, resources=resources)).routing.check()
        assert not report.warnings
        return report.problems


@pytest.fixture
def platform(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Platform]:
    if not shutil.which("aws"):
        pytest.skip("needs the AWS CLI")
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        monkeypatch.setenv("AWS_ENDPOINT_URL", url)
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "test")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "test")
        yield Platform(url)


@pytest.mark.parametrize("cli", ["newest", pytest.param("opentofu", marks=pytest.mark.weekly)])
def test_the_remedies_work(
    cli: str, platform: Platform, connect: Callable[[str], str], tmp_path: Path
) -> None:
    del cli  # `connect` reads it.
    directory = tmp_path / "stack"
    directory.mkdir()
    mirror = connect(platform.url)
    platform.write_stack(directory, mirror)
    terraform(directory, "init", "-input=false", f"-plugin-dir={mirror}")
    output = " ".join(terraform(directory, "apply", "-input=false", "-auto-approve").split())
    assert f"load balancer's zones: {REGION}c" in output
    [problem] = platform.find_problems()
    assert "whose rule has priority 101. Pass rule_priority=99" in problem

    platform.elb.set_subnets(LoadBalancerArn=platform.balancer, Subnets=platform.edge)
    platform.write_stack(directory, mirror, rule_priority=99)
    output = terraform(directory, "apply", "-input=false", "-auto-approve")
    assert "0 added, 1 changed, 0 destroyed" in output
    assert "Check block" not in output
    assert not platform.find_problems()

    platform.write_stack(directory, mirror)  # A deployed rule keeps its priority.
    assert_unchanged(directory)
