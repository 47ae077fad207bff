"""Prepares the emulator's account with the resources that an example expects to exist."""

import json
import re

import boto3


def create_prerequisites(config: str, url: str) -> str:
    """Create the resources that a configuration references, and return the configuration with their real ids."""
    region = re.findall('region = "(.+)"', config)[-1]
    options = {"aws_access_key_id": "test", "aws_secret_access_key": "test", "region_name": region}
    ec2, acm, route53, wafv2, iam = (
        boto3.client(service, endpoint_url=url, **options)
        for service in ("ec2", "acm", "route53", "wafv2", "iam")
    )
    if vpc := re.search(r"vpc-\w+", config):
        vpc_id = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
        ec2.modify_vpc_attribute(VpcId=vpc_id, EnableDnsHostnames={"Value": True})
        config = config.replace(vpc[0], vpc_id)
        gateway = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
        ec2.attach_internet_gateway(InternetGatewayId=gateway, VpcId=vpc_id)
        routes = ec2.create_route_table(VpcId=vpc_id)["RouteTable"]["RouteTableId"]
        ec2.create_route(RouteTableId=routes, DestinationCidrBlock="0.0.0.0/0", GatewayId=gateway)
        for number, subnet in enumerate(re.findall(r"subnet-\w+", config)):
            placement = {
                "AvailabilityZone": f"{region}{'abc'[number % 3]}",
                "CidrBlock": f"10.0.{number}.0/24",
            }
            subnet_id = ec2.create_subnet(VpcId=vpc_id, **placement)["Subnet"]["SubnetId"]
            ec2.associate_route_table(RouteTableId=routes, SubnetId=subnet_id)
            config = config.replace(subnet, subnet_id)
    if certificate := re.search(r"arn:aws:acm:[^\"]+", config):
        created = acm.request_certificate(DomainName="example.com")["CertificateArn"]
        waiting = {"Delay": 1, "MaxAttempts": 60}
        acm.get_waiter("certificate_validated").wait(CertificateArn=created, WaiterConfig=waiting)
        config = config.replace(certificate[0], created)
    if zone := re.search(r"Z0123\w+", config):
        created = route53.create_hosted_zone(Name="example.com", CallerReference="1")["HostedZone"]["Id"]
        config = config.replace(zone[0], created.rpartition("/")[2])
    if acl := re.search(r"arn:aws:wafv2:[^\"]+", config):
        settings = {"SampledRequestsEnabled": False, "CloudWatchMetricsEnabled": False, "MetricName": "any"}
        created = wafv2.create_web_acl(
            Name="any", Scope="REGIONAL", DefaultAction={"Allow": {}}, VisibilityConfig=settings
        )
        config = config.replace(acl[0], created["Summary"]["ARN"])
    if "platform-boundary" in config:
        statement = {"Effect": "Allow", "Action": "*", "Resource": "*"}
        document = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
        iam.create_policy(PolicyName="platform-boundary", PolicyDocument=document)
    return config
