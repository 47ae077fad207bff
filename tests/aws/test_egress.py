"""The rules for a VPC's own DNS servers, for a repeated security group, and for a login at the load balancer."""

from collections.abc import Callable
from typing import Any

import jsii
import pytest
from cdktf import Aspects, Fn, IAspect, TerraformVariable, Token
from cdktf_cdktf_provider_aws.lb_listener import LbListener, LbListenerDefaultAction
from cdktf_cdktf_provider_aws.lb_listener_rule import LbListenerRule, LbListenerRuleAction
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.security_group import SecurityGroup
from cdktf_cdktf_provider_aws.vpc_security_group_egress_rule import VpcSecurityGroupEgressRule

from aether_infra import aws

pytestmark = pytest.mark.further
SUBNETS = [f"subnet-0000000{number}" for number in range(3)]
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
LOGIN = [LbListenerDefaultAction(type="authenticate-oidc")]


def add_network(stack: Any, **arguments: Any) -> aws.ExistingNetwork:
    return aws.ExistingNetwork(stack, "network", vpc_id="vpc-1", private_subnet_ids=SUBNETS, **arguments)


@pytest.mark.parametrize("kind", ["none", "address", "reference", "list"])
def test_the_nodes_and_the_manager_may_query_the_dns_servers(kind: str, build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        variable = TerraformVariable(stack, "dns")
        servers = {
            "address": ["10.200.0.10"],
            "reference": [variable.string_value],
            "list": variable.list_value,
        }
        network = add_network(stack, dns_servers=servers.get(kind, ()))
        nodes = aws.FargateCluster(stack, "shop", image=IMAGE, network=network, scaling=None)
        aws.Manager(stack, "manager", nodes=nodes, image="manager:1", runtime={})

    rules = build(add).resources("vpc_security_group_egress_rule")
    found = {name: each for name, each in rules.items() if each.get("to_port") == 53}
    expected = [(owner, protocol) for owner in ("manager", "shop") for protocol in ("tcp", "udp")]
    owners = sorted((name.partition("_")[0], each["ip_protocol"]) for name, each in found.items())
    assert owners == ([] if kind == "none" else expected)
    for each in found.values():
        cidr = {"address": "10.200.0.10/32", "reference": "${var.dns}/32", "list": "${each.value}"}[kind]
        assert each["cidr_ipv4"] == cidr
        assert ('formatlist("%s/32", var.dns)' in each.get("for_each", "")) == (kind == "list")


def test_a_dns_server_must_be_an_address(build: Callable[..., Any]) -> None:
    with pytest.raises(ValueError, match=r"dns_servers\[0] must be an IPv4 address"):
        build(lambda stack: add_network(stack, dns_servers=["10.200.0.0/24"]))


def test_a_repeated_group_needs_the_id_of_an_instance(build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        nodes = aws.FargateCluster(stack, "shop", image=IMAGE, network=add_network(stack))
        groups = SecurityGroup(stack, "databases", count=2)
        with pytest.raises(ValueError, match="pass the id of one of its instances"):
            nodes.allow_to(groups, 5432)
        nodes.allow_to(Token.as_string(Fn.lookup_nested(groups.fqn, [1, "id"])), 5432)

    rules = build(add).resources("vpc_security_group_ingress_rule").values()
    [rule] = (each for each in rules if each.get("to_port") == 5432)
    assert rule["security_group_id"] == "${aws_security_group.databases.1.id}"


def add_listener(stack: Any, **arguments: Any) -> tuple[aws.LoadBalancer, LbListener]:
    balancer = aws.LoadBalancer(stack, "edge", name="edge", network=add_network(stack), **arguments)
    forward = [LbListenerDefaultAction(type="forward")]
    arn = balancer.load_balancer.arn
    return balancer, LbListener(stack, "listener", load_balancer_arn=arn, default_action=forward)


def log_in_by_rule(stack: Any, listener_arn: str) -> None:
    action = [LbListenerRuleAction(type="authenticate-cognito")]
    LbListenerRule(stack, "rule", listener_arn=listener_arn, action=action, condition=[])


LOGINS: dict[str, Callable[[Any, LbListener], object]] = {
    "default action": lambda _, listener: listener.put_default_action(LOGIN),
    "override": lambda _, listener: listener.add_override("default_action", [{"type": "jwt-validation"}]),
    "rule": lambda stack, listener: log_in_by_rule(stack, listener.arn),
    "another load balancer": lambda stack, _: log_in_by_rule(stack, "arn:aws:elasticloadbalancing:other"),
    "none": lambda *_: None,
}


@pytest.mark.parametrize("login", LOGINS)
def test_only_a_load_balancer_with_a_login_reaches_the_internet(
    login: str, build: Callable[..., Any]
) -> None:
    def add(stack: Any) -> None:
        provider = AwsProvider(stack, "edge-provider", alias="edge", region="eu-west-1")
        LOGINS[login](stack, add_listener(stack, provider=provider)[1])

    stack = build(add)
    rules = stack.resources("vpc_security_group_egress_rule").values()
    # Neither half duplicates a rule for 0.0.0.0/0 that the team has added by hand.
    ranges = () if login in {"none", "another load balancer"} else ("0.0.0.0/1", "128.0.0.0/1")
    expected = [(each, 443, "aws.edge") for each in ranges]
    assert [(each["cidr_ipv4"], each["to_port"], each["provider"]) for each in rules] == expected
    assert stack.warnings == []


@pytest.mark.parametrize("is_plain_resource", [False, True])
def test_a_teams_own_rule_gets_no_duplicate(*, is_plain_resource: bool, build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        balancer, listener = add_listener(stack)
        listener.put_default_action(LOGIN)
        group = balancer.security_group
        if is_plain_resource:
            traffic: Any = {"ip_protocol": "tcp", "from_port": 443, "to_port": 443, "cidr_ipv4": "0.0.0.0/0"}
            VpcSecurityGroupEgressRule(stack, "own", security_group_id=group.id, **traffic)
        else:
            group.add_egress_rule("own", cidr="198.51.100.0/24", port=443)

    [name] = build(add).resources("vpc_security_group_egress_rule")
    assert "own" in name


def test_a_rule_for_all_ports_of_the_vpc_does_not_replace_ours(build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        balancer, listener = add_listener(stack)
        listener.put_default_action(LOGIN)
        balancer.security_group.add_egress_rule("to-vpc", cidr="10.0.0.0/16")

    rules = build(add).resources("vpc_security_group_egress_rule").values()
    assert {each["cidr_ipv4"] for each in rules} == {"10.0.0.0/16", "0.0.0.0/1", "128.0.0.0/1"}


def test_the_rule_is_printed_for_an_existing_group(build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        add_listener(stack, security_group="sg-00000001")[1].put_default_action(LOGIN)
        [rule] = aws.describe_requirements(stack)["security_groups"][0]["egress"]
        assert rule["ToPort"] == 443

    assert "to-identity-provider" in str(build(add).document["resource"]["terraform_data"])


def test_a_login_from_an_aspect_gets_a_warning(build: Callable[..., Any]) -> None:
    @jsii.implements(IAspect)
    class AddLogin:
        def visit(self, node: Any) -> None:
            if isinstance(node, LbListener):
                node.put_default_action(LOGIN)

    def add(stack: Any) -> None:
        add_listener(stack)
        Aspects.of(stack).add(AddLogin())

    [warning] = build(add).warnings
    assert "cannot reach the identity provider" in warning
