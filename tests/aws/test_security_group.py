"""The sources and destinations of security group rules."""

from collections.abc import Callable
from typing import Any

from aether_infra import aws


def add_group(stack: Any) -> aws.SecurityGroup:
    return aws.SecurityGroup(stack, "group", name="group", vpc_id="vpc-0123456789abcdef0")


def test_an_ipv6_range_uses_the_providers_argument_for_it(build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        group = add_group(stack)
        group.add_ingress_rule("everyone", cidr="::/0", port=443)
        group.add_egress_rule("office", cidr="2001:db8::/32")

    stack = build(add)
    for direction, cidr in (("ingress", "::/0"), ("egress", "2001:db8::/32")):
        rule = stack.only(f"vpc_security_group_{direction}_rule")
        assert rule["cidr_ipv6"] == cidr
        assert "cidr_ipv4" not in rule


def test_a_prefix_list_counts_as_its_maximum_of_entries(build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        group = add_group(stack)
        for port in (80, 443):
            group.add_ingress_rule(f"edge-{port}", prefix_list_id="pl-82a045eb", max_entries=55, port=port)

    stack = build(add)
    rules = stack.resources("vpc_security_group_ingress_rule").values()
    assert [rule["prefix_list_id"] for rule in rules] == ["pl-82a045eb"] * 2
    [warning] = stack.warnings
    assert "needs 110 security group rules, but the default quota is 60" in warning
