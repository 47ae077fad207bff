"""Finds the logins that a team adds to a load balancer, which then calls the identity provider on port 443.

Source: https://repost.aws/knowledge-center/elb-configure-authentication-alb (as of 2027-01).
"""

import json
import re
from collections.abc import Iterator
from typing import Any, Final

from cdktf import TerraformResource

from aether_infra.aws.constructs.security_group import SecurityGroup
from aether_infra.cluster.networks import ANYWHERE, is_private
from aether_infra.terraform.builtin import read_block
from aether_infra.terraform.strings import resolve
from aether_infra.terraform.tree import scopes_of, type_of

HTTPS_PORT: Final = 443
LOGIN: Final = re.compile(r'"(?:authenticate-cognito|authenticate-oidc|jwt-validation)"')
"""Matches the type of an action that logs users in or checks their tokens."""
LISTENERS: Final = ("aws_lb_listener", "aws_alb_listener")
LISTENER_RULES: Final = ("aws_lb_listener_rule", "aws_alb_listener_rule")
EGRESS_RULES: Final = ("aws_vpc_security_group_egress_rule", "aws_security_group_rule")


def lacks_egress_for_login(balancer: TerraformResource, group: SecurityGroup) -> bool:
    """Whether one of the load balancer's listeners or rules has a login, and no egress rule allows its calls yet."""
    resources = [
        each for each in scopes_of(balancer)[0].node.find_all() if isinstance(each, TerraformResource)
    ]
    logins = list(filter(_has_login, _select(resources, *LISTENERS, *LISTENER_RULES)))
    if not logins:
        return False
    listeners = [each for each in _select(resources, *LISTENERS) if _refers_to(each, balancer)]
    is_own = any(each in listeners or _refers_to(each, *listeners) for each in logins)
    return is_own and not _has_egress(group, resources)


def allow_identity_provider(group: SecurityGroup) -> None:
    """Let a load balancer reach any address on port 443."""
    if group.is_existing:
        group.add_egress_rule("to-identity-provider", cidr=ANYWHERE, port=HTTPS_PORT)
        return
    # Use two halves: a team may have added a rule for 0.0.0.0/0 outside this app, and AWS rejects a duplicate.
    for half, cidr in (("lower", "0.0.0.0/1"), ("upper", "128.0.0.0/1")):
        group.add_egress_rule(f"to-identity-provider-{half}", cidr=cidr, port=HTTPS_PORT)


def _select(resources: list[TerraformResource], *types: str) -> Iterator[TerraformResource]:
    return (each for each in resources if type_of(each) in types)


def _has_login(resource: TerraformResource) -> bool:
    """Whether an action is a login. This avoids `read_block`, which would keep Aspects from renaming the resource."""
    actions = [getattr(resource, f"{name}_input", None) for name in ("default_action", "action")]
    settings = resolve(resource, [*filter(None, actions), resource._raw_overrides])  # noqa: SLF001
    return bool(LOGIN.search(json.dumps(settings, default=str)))


def _refers_to(resource: TerraformResource, *parents: TerraformResource) -> bool:
    """Whether a resource refers to a parent. Across stacks, a reference can be an output whose name lacks the dots."""
    block = read_block(resource)
    names = ("load_balancer_arn", "listener_arn", "security_group_id")
    references = "".join(str(block.get(name, "")) for name in names)
    patterns = (rf"{each.terraform_resource_type}\.?{re.escape(each.friendly_unique_id)}" for each in parents)
    return any(re.search(rf"{each}\.?(?:arn|id)", references) for each in patterns)


def _has_egress(group: SecurityGroup, resources: list[TerraformResource]) -> bool:
    """Whether a rule already allows logins. A second rule would be a duplicate, or wider than the team wants."""
    rules = group._needs  # noqa: SLF001
    if any(each.direction == "egress" and _is_for_login(each.peer.cidr, each.port) for each in rules):
        return True
    return not group.is_existing and any(
        _allows_https(read_block(each)) and _refers_to(each, group.security_group)
        for each in _select(resources, *EGRESS_RULES)
    )


def _is_for_login(cidr: str | None, port: float | None) -> bool:
    """Whether an egress rule can serve a login. A rule that opens all ports of a private range has another purpose."""
    if not cidr:
        return False
    may_be_public = "${" in cidr or not is_private(cidr)
    return port == HTTPS_PORT or (port is None and may_be_public)


def _allows_https(rule: dict[str, Any]) -> bool:
    if rule.get("type") == "ingress":
        return False
    is_any_port = str(rule.get("ip_protocol") or rule.get("protocol")) in {"-1", "all"}
    port = None if is_any_port else rule.get("to_port")
    blocks = rule.get("cidr_blocks") or []
    ranges = [rule.get("cidr_ipv4"), *(blocks if isinstance(blocks, list) else [blocks])]
    if rule.get("prefix_list_id") or rule.get("prefix_list_ids"):
        ranges.append(ANYWHERE)  # The prefix list's entries are unknown.
    return any(_is_for_login(each, port) for each in ranges)
