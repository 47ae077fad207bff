"""Allocates CIDR ranges for VPCs, pods and Services, which must not overlap within an account.

DigitalOcean rejects an overlapping pod range with "This range/size overlaps with another VPC network in your account".
Source: https://github.com/digitalocean-labs/mcp-digitalocean/pull/260 (as of 2026-12).
"""

import zlib
from ipaddress import IPv4Network
from typing import Final

from cdktf import TerraformStack
from constructs import Construct, IConstruct

from aether_infra.cluster.tokens import contains_token
from aether_infra.terraform.component import provider_of
from aether_infra.terraform.moves import original_node
from aether_infra.terraform.tree import once_per_construct

SPARE: Final = tuple(IPv4Network("10.160.0.0/11").subnets(new_prefix=16))
"""Ranges for additional clusters whose default range is taken."""


def claim_range(scope: Construct, argument: str, cidr: str) -> None:
    """Record that a construct uses a range.

    Raises:
        ValueError: it overlaps another range in the same stack and provider.
    """
    if contains_token(cidr):
        return
    network = IPv4Network(cidr)
    for owner, other in _claims(scope.node.root):
        same_stack = TerraformStack.of(owner) is TerraformStack.of(scope)
        if same_stack and provider_of(owner) is provider_of(scope) and network.overlaps(other):
            raise ValueError(
                f"{scope.node.path}: {argument} {cidr} overlaps {other} of {owner.node.path}, which DigitalOcean "
                f"rejects: pass another {argument}="
            )
    _claims(scope.node.root).append((scope, network))


def free_range(scope: Construct, default: str) -> str:
    """Return the default range if the app does not use it yet, or a spare one chosen by the construct's path."""
    wanted = IPv4Network(default)
    start = zlib.crc32(original_node(scope).path.encode()) % len(SPARE)
    spare = [next(each.subnets(new_prefix=wanted.prefixlen)) for each in (*SPARE[start:], *SPARE[:start])]
    taken = [network for _, network in _claims(scope.node.root)]
    return str(next((each for each in (wanted, *spare) if not any(map(each.overlaps, taken))), wanted))


@once_per_construct
def _claims(_app: IConstruct) -> list[tuple[Construct, IPv4Network]]:
    """The ranges that the app's constructs have claimed so far."""
    return []
