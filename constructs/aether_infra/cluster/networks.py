"""IPv4 CIDR ranges."""

from ipaddress import IPv4Network
from typing import Final

from aether_infra.cluster.tokens import contains_token

ANYWHERE: Final = "0.0.0.0/0"
NOBODY: Final = "192.0.2.0/32"
"""A public range that no client has (RFC 5737). It closes a public load balancer, whereas an empty list of sources
often means everybody."""
PRIVATE_NETWORKS: Final = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10")
"""Ranges that are not routed on the internet. Sources: RFC 1918, RFC 6598."""


def is_private(cidr: str) -> bool:
    """Whether a CIDR range is private. A range that is unknown until apply is treated as public."""
    return not contains_token(cidr) and any(
        IPv4Network(cidr).subnet_of(IPv4Network(private)) for private in PRIVATE_NETWORKS
    )
