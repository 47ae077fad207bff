"""The AWS constructs report what `[cloud.aws]` rejects. Each test breaks several rules, to build few clusters."""

import inspect
import re
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.provider import AwsProvider, AwsProviderDefaultTags, AwsProviderIgnoreTags
from team_stacks import IMAGE

from aether_infra import AetherCluster, aws
from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.stack import AwsStack
from aether_infra.config.keys import keys_of, rules_of
from aether_infra.terraform.strings import resolve

ELSEWHERE = "us-east-1:123456789012"
SECRET = f"arn:aws:secretsmanager:{ELSEWHERE}:secret:shop-AbCdEf"
ECR = "123456789012.dkr.ecr.eu-west-1.amazonaws.com"
NOT_MARKED = {
    "_check_account": "the provider checks its own account",
    "_check_architecture": "constructs derive it from the instance type",
    "_check_backups": "a Database rejects the same arguments",
    "_check_database": "shares aws/database_settings.py",
    "_check_existing_roles": "a construct does not know its account",
    "_check_fargate": "shares aws/sizes.py",
    "_check_host_names": "shares aws/host_names.py",
    "_check_known_region": "a Network looks its zones up",
    "_check_limits": "shares aws/limits.py",
    "_check_listener": "a cluster rejects the same arguments",
    "_check_manager_size": "shares aws/sizes.py",
    "_check_prefix_lists": "a cluster rejects the same arguments",
    "_check_relocation": "shares aws/relocation.py",
    "_check_subnets": "shares aws/limits.py, and the plan compares the zones",
    "_check_task_definition": "shares aws/limits.py",
    "_check_user_data": "shares aws/user_data.py",
    "_check_without_nat": "its keys have no arguments",
    "_warn_of_existing_groups": "a SecurityGroup warns of its own rules",
    "_warn_of_new_roles": "`warn_of_new_roles` names the arguments instead",
    "_warn_of_host_names": "a Domain always has records, and a LoadBalancer counts its certificates",
    "_warn_of_quotas": "shares aws/limits.py",
    "_warn_of_relocation": "shares aws/relocation.py",
}


def create_stack(**provider: Any) -> TerraformStack:
    stack = TerraformStack(App(), "shop")
    AwsProvider(stack, "aws", **{"region": "eu-west-1", **provider})
    return stack


def assert_warnings(cluster: Any, *starts: str) -> None:
    warnings = sorted(each.data for each in cluster.node.metadata if each.type == "@cdktf/warn")
    assert len(warnings) == len(starts), "\n".join(warnings)
    assert tuple(text[: len(start)] for text, start in zip(warnings, starts, strict=True)) == starts


def test_every_rule_applies_to_constructs_or_has_a_reason() -> None:
    rules = [
        each
        for place in (AwsConfig, *AwsConfig.rule_modules)
        for kind in ("problem", "warning")
        for each in rules_of(place, kind)
    ]
    unmarked = {each.__name__ for each in rules if not hasattr(each, "for_constructs")}
    assert unmarked == NOT_MARKED.keys()


def test_the_keys_of_the_load_balancer_say_so() -> None:
    passed = re.findall(r"\baws\.(\w+)", inspect.getsource(AwsStack._add_load_balancer))  # noqa: SLF001
    declared = {name for name, key in keys_of(AwsConfig).items() if key.configures == "a load balancer"}
    assert declared == set(passed)


@pytest.mark.further
def test_fargate_without_nat() -> None:
    stack = create_stack()
    network = aws.Network(stack, "network", nat_gateways=0)
    secrets = {"TOKEN": SECRET, "OTHER": TerraformVariable(stack, "secret").string_value}
    nodes = aws.FargateCluster(stack, "orders", image=IMAGE, network=network, secrets=secrets)
    nodes.add_sidecar("otel", image="otel/collector:1")
    assert_warnings(
        nodes,
        "image: cannot be pulled with nat_gateways=0",
        "secrets.TOKEN: must be in eu-west-1 with nat_gateways=0",
        "sidecar otel: cannot be pulled with nat_gateways=0",
    )
    nodes = aws.FargateCluster(
        stack, "billing", image=f"{ECR}/node:1", cluster=AetherCluster(name="billing"), network=network
    )
    nodes.add_sidecar("otel", image=f"{ECR}/collector:1")
    nodes.add_sidecar("own", image=f"{nodes.registry.url}:1")
    assert_warnings(nodes)


@pytest.mark.further
def test_an_unknown_region_stops_only_the_rules_that_need_it() -> None:
    stack = create_stack(region=None)
    network = aws.Network(stack, "network", nat_gateways=0)
    balancer = aws.LoadBalancer(
        stack,
        "front",
        name="front",
        network=network,
        idle_timeout_seconds=4001,
        tls_policy="ELBSecurityPolicy-TLS13-1-3-2021-06",
        waf_acl_arn=f"arn:aws:wafv2:{ELSEWHERE}:regional/webacl/shop/1",
    )
    assert_warnings(
        aws.FargateCluster(
            stack, "orders", image=IMAGE, load_balancer=balancer, management_cidrs=["10.1.0.0/24"]
        ),
        "image: cannot be pulled",
        "load_balancer.idle_timeout_seconds: must be an integer from 1 to 4000",
        "load_balancer.tls_policy: has no effect without HTTPS (pass certificate_arn=",
        "load_balancer.waf_acl_arn: also filters the management API",
    )


@pytest.mark.further
def test_ec2_and_its_provider() -> None:
    stack = create_stack(
        default_tags=[AwsProviderDefaultTags(tags={"cost center": "1"})],
        ignore_tags=[AwsProviderIgnoreTags(key_prefixes=["aether"])],
    )
    network = aws.Network(stack, "network", zones=["eu-west-1a", "eu-west-1b", "us-east-1c"], nat_gateways=1)
    arguments: Any = {"kms_key_arn": "alias/shop", "alarm_topic_arn": f"arn:aws:sns:{ELSEWHERE}:alarms"}
    assert_warnings(
        aws.Ec2Cluster(stack, "orders", image=IMAGE, network=network, **arguments),
        "alarm_topic_arn: must be in eu-west-1",
        "kms_key_arn: must be an ARN",
        'provider.default_tags."cost center": contains a space',
        'provider.ignore_tags: "aether" matches',
        "zones[2]: is not in eu-west-1",
    )


@pytest.mark.further
def test_eks() -> None:
    stack = create_stack()
    network = aws.Network(stack, "network", cidr="172.20.0.0/23")
    assert_warnings(
        aws.EksCluster(stack, "orders", image=IMAGE, network=network, secrets={"TOKEN": SECRET}),
        "network.cidr: has addresses for only 2 nodes",
        "secrets.TOKEN: must be in eu-west-1 with EKS",
        "service_cidr: overlaps network.cidr",
    )


@pytest.mark.further
def test_metrics_name_an_ecs_cluster_that_is_given_by_its_arn() -> None:
    stack = create_stack()
    arn = "arn:aws:ecs:eu-west-1:123456789012:cluster/platform"
    nodes = aws.FargateCluster(stack, "orders", image=IMAGE, ecs_cluster=arn, allowed_cidrs=[])
    name = resolve(stack, nodes.core_metrics["node-1"].dimensions["ClusterName"])
    assert re.fullmatch(r"\$\{basename\(data\.aws_ecs_cluster\.[\w-]+\.cluster_name\)}", name)
