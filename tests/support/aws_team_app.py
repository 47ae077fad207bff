"""A team's app with its own VPC, a tagging Aspect, central DNS, values from SSM and a sidecar."""

from pathlib import Path
from typing import Any

import jsii
from cdktf import App, Aspects, Fn, IAspect, TerraformOutput, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.data_aws_ssm_parameter import DataAwsSsmParameter
from cdktf_cdktf_provider_aws.eip import Eip
from cdktf_cdktf_provider_aws.internet_gateway import InternetGateway
from cdktf_cdktf_provider_aws.nat_gateway import NatGateway
from cdktf_cdktf_provider_aws.provider import AwsProvider, AwsProviderAssumeRole
from cdktf_cdktf_provider_aws.route import Route
from cdktf_cdktf_provider_aws.route_table import RouteTable
from cdktf_cdktf_provider_aws.route_table_association import RouteTableAssociation
from cdktf_cdktf_provider_aws.subnet import Subnet
from cdktf_cdktf_provider_aws.vpc import Vpc
from constructs import Construct

from aether_infra import aws, move_construct

REGION = "us-west-2"
DNS_ROLE = "arn:aws:iam::210987654321:role/dns"


@jsii.implements(IAspect)
class AddOwner:
    def __init__(self, owner: str) -> None:
        self.owner = owner

    def visit(self, node: Any) -> None:
        if hasattr(node, "tags_input"):
            node.tags = {"owner": self.owner, **(node.tags_input or {})}


class TeamVpc(Construct):
    """Three private subnets behind one NAT gateway."""

    def __init__(self, scope: Construct, id_: str) -> None:
        super().__init__(scope, id_)
        self.id = Vpc(self, "Resource", cidr_block="10.0.0.0/16", enable_dns_hostnames=True).id
        self.routes: list[Any] = []
        gateway = InternetGateway(self, "gateway", vpc_id=self.id)
        [public] = self._add_subnets("public", {"a": 9}, gateway_id=gateway.id)
        address = Eip(self, "address", domain="vpc")
        nat = NatGateway(self, "nat", subnet_id=public, allocation_id=address.id, depends_on=self.routes)
        self.subnet_ids = self._add_subnets("private", {"a": 0, "b": 1, "c": 2}, nat_gateway_id=nat.id)

    def _add_subnets(self, id_: str, numbers: dict[str, int], **target: str) -> list[str]:
        table = RouteTable(self, id_, vpc_id=self.id)
        self.routes.append(
            Route(table, "default", route_table_id=table.id, destination_cidr_block="0.0.0.0/0", **target)
        )
        ids = []
        for zone, number in numbers.items():
            subnet = Subnet(
                table, zone, vpc_id=self.id, cidr_block=f"10.0.{number}.0/24", availability_zone=REGION + zone
            )
            self.routes.append(
                RouteTableAssociation(subnet, "routes", subnet_id=subnet.id, route_table_id=table.id)
            )
            ids.append(subnet.id)
        return ids


def synthesize(
    outdir: Path, class_name: str, *, owner: str, wrapped: bool = False, protect: bool = True
) -> Path:
    """Return the stack's directory."""
    app = App(outdir=str(outdir))
    stack = TerraformStack(app, "shop")
    Aspects.of(stack).add(AddOwner(owner))
    region = TerraformVariable(stack, "aws-region", default=REGION).string_value
    AwsProvider(stack, "aws", region=region)
    dns = AwsProvider(
        stack, "dns", alias="dns", region="us-east-1", assume_role=[AwsProviderAssumeRole(role_arn=DNS_ROLE)]
    )
    vpc = TeamVpc(stack, "vpc")

    def read(name: str) -> str:
        return DataAwsSsmParameter(stack, name, name=f"/shop/{name}").value

    if wrapped:
        move_construct(stack, "orders", to="services/aether")
    nodes = getattr(aws, class_name)(
        Construct(stack, "services") if wrapped else stack,
        "aether" if wrapped else "orders",
        image=f"{read('repository')}:1.0.0-alpha",
        network=aws.ExistingNetwork(stack, "network", vpc_id=vpc.id, private_subnet_ids=vpc.subnet_ids),
        host_name=aws.Domain(stack, "domain", name="orders.example.com", provider=dns),
        allowed_cidrs=Fn.split(",", read("offices")),
        secrets={"DB_PASSWORD": read("password-reference")},
        protect=protect,
        depends_on=vpc.routes,
    )
    if class_name == "FargateCluster":
        nodes.add_sidecar("otel", image="otel/opentelemetry-collector:0.111.0", memory_mib=256)
        nodes.add_sidecar(
            "router", image="fluent/fluent-bit:3", firelens="fluentbit", health_check=["CMD", "true"]
        )
        nodes.configure_logging("awsfirelens", options={"Name": "kinesis_firehose", "region": region})
        nodes.add_container_dependency("aether", on="router", condition="HEALTHY")
        nodes.add_shared_volume("traces", mounts={"aether": "/traces", "otel": "/in"})
    TerraformOutput(stack, "url", value=nodes.application_url)
    app.synth()
    return outdir / "stacks/shop"
