"""IPv4 CIDR ranges."""

from collections.abc import Iterable
from contextlib import suppress
from ipaddress import IPv4Network, collapse_addresses
from typing import Final

from aether_infra.cluster.tokens import contains_token

ANYWHERE: Final = "0.0.0.0/0"
NOBODY: Final = "192.0.2.0/32"
"""A public range that no client has (RFC 5737). It closes a public load balancer, whereas an empty list of sources
often means everybody."""
PRIVATE_NETWORKS: Final = ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10")
"""Ranges that are not routed on the internet. Sources: RFC 1918, RFC 6598."""
SPECIAL_NETWORKS: Final = (
    *("0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24"),
    *("198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "224.0.0.0/3"),
)
"""The other ranges in which no client on the internet has its address. Sources: RFC 6890, RFC 5771."""


def is_private(cidr: str) -> bool:
    """Whether a CIDR range is private. A range that is unknown until apply is treated as public."""
    return not contains_token(cidr) and any(
        IPv4Network(cidr).subnet_of(IPv4Network(private)) for private in PRIVATE_NETWORKS
    )


def covers_internet(cidrs: Iterable[str]) -> bool:
    """Whether CIDR ranges together contain every public address, as `0.0.0.0/0` or its two halves do."""
    networks = list(map(IPv4Network, (*PRIVATE_NETWORKS, *SPECIAL_NETWORKS)))
    for cidr in cidrs:
        with suppress(ValueError):  # A range that is invalid, or unknown until apply, adds nothing.
            networks.append(IPv4Network(cidr))
    return list(collapse_addresses(networks)) == [IPv4Network(ANYWHERE)]
