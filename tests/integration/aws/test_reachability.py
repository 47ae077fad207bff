"""The real provider and the AWS CLI on the emulator: egress, and prefix lists."""

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from cdktf import App, TerraformStack
from cdktf_cdktf_provider_aws.provider import AwsProvider
from emulators import run_emulator
from real_terraform import assert_unchanged, terraform, write_for_emulator

from aether_infra import AetherCluster, aws
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.remote.route_checks import check_prefix_lists, check_subnets
from aether_infra.clouds import load_config_text
from aether_infra.remote.deployment import DeployedCluster

pytestmark = [pytest.mark.timeout(1800), pytest.mark.parametrize("cli", ["newest"])]
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
REGION = "us-east-2"
APPLY = ("apply", "-input=false", "-auto-approve")


@pytest.fixture
def url(cli: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    del cli  # `connect` reads it.
    if not shutil.which("aws"):
        pytest.skip("needs the AWS CLI")
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as address:
        monkeypatch.setenv("AWS_ENDPOINT_URL", address)
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "test")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "test")
        (tmp_path / "stack").mkdir()
        yield address


def create_client(service: str, url: str) -> Any:
    return boto3.Session("test", "test", region_name=REGION).client(service, endpoint_url=url)


def test_the_default_vpc_gets_warnings_until_it_has_nat(
    url: str, connect: Callable[[str], str], tmp_path: Path
) -> None:
    ec2 = create_client("ec2", url)
    [vpc] = [each["VpcId"] for each in ec2.describe_vpcs()["Vpcs"]]
    *subnets, edge = [each["SubnetId"] for each in ec2.describe_subnets()["Subnets"]]
    [main] = [each["RouteTableId"] for each in ec2.describe_route_tables()["RouteTables"]]
    gateway = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    ec2.attach_internet_gateway(InternetGatewayId=gateway, VpcId=vpc)
    ec2.create_route(RouteTableId=main, DestinationCidrBlock="0.0.0.0/0", GatewayId=gateway)
    offices = ec2.create_managed_prefix_list(
        PrefixListName="offices", AddressFamily="IPv4", MaxEntries=1, Entries=[{"Cidr": "10.8.0.0/16"}]
    )["PrefixList"]["PrefixListId"]
    directory, mirror = tmp_path / "stack", connect(url)

    def write_stack() -> None:
        app = App(outdir=str(tmp_path / "out"))
        stack = TerraformStack(app, "shop")
        AwsProvider(stack, "aws", region=REGION)
        network = aws.ExistingNetwork(stack, "network", vpc_id=vpc, private_subnet_ids=subnets)
        balancer = aws.LoadBalancer(stack, "edge", name="shop", network=network)
        cluster = AetherCluster(name="shop")
        aws.NodeAccess(
            stack,
            "access",
            cluster=cluster,
            network=network,
            load_balancer=balancer,
            allowed_prefix_list_ids=[offices],
        )
        app.synth()
        write_for_emulator(tmp_path / "out/stacks/shop", directory, url=url, mirror=mirror)

    def ask_doctor() -> list[str]:
        section = load_config_text(
            f'[cloud.aws]\nregion = "{REGION}"\nvpc_id = "{vpc}"\nprivate_subnet_ids = {subnets}\n'
            f'allowed_cidrs = ["172.31.0.0/16"]\nallowed_prefix_list_ids = ["{offices}"]'
        ).section("aws")
        cli = AwsCli(DeployedCluster.of(section))
        return [
            each.name
            for check in (check_subnets, check_prefix_lists)
            for each in check(cli, section)
            if each.fix
        ]

    write_stack()
    terraform(directory, "init", "-input=false", f"-plugin-dir={mirror}")
    output = " ".join(terraform(directory, "plan", "-input=false").split())
    assert f"a default VPC do: {' '.join(subnets)}" in output
    assert ask_doctor() == ["egress of private_subnet_ids"]

    address = ec2.allocate_address(Domain="vpc")["AllocationId"]
    nat = ec2.create_nat_gateway(SubnetId=edge, AllocationId=address)["NatGateway"]["NatGatewayId"]
    table = ec2.create_route_table(VpcId=vpc)["RouteTable"]["RouteTableId"]
    ec2.create_route(RouteTableId=table, DestinationCidrBlock="0.0.0.0/0", NatGatewayId=nat)
    for subnet in subnets:
        ec2.associate_route_table(RouteTableId=table, SubnetId=subnet)
        ec2.modify_subnet_attribute(SubnetId=subnet, MapPublicIpOnLaunch={"Value": False})
    assert ask_doctor() == []
    output = terraform(directory, *APPLY)
    assert "Check block" not in output
    [balancer] = create_client("elbv2", url).describe_load_balancers()["LoadBalancers"]
    rules = ec2.describe_security_group_rules(
        Filters=[{"Name": "group-id", "Values": balancer["SecurityGroups"]}]
    )
    ingress = [each for each in rules["SecurityGroupRules"] if not each["IsEgress"]]
    assert [(each.get("PrefixListId"), each["FromPort"]) for each in ingress] == [(offices, 80)]
    assert_unchanged(directory)
