"""IPv4 addresses and CIDR ranges, which may be unknown until apply."""

from collections.abc import Iterable, Mapping, Sequence
from ipaddress import IPv4Network
from typing import Literal

from cdktf import Fn, Token

from aether_infra.cluster.networks import is_private

type Port = Literal["application", "management"]
"""The purpose of a load balancer port: the applications or the management API."""


def host_address(cidr: str, number: int) -> str:
    """The nth address of a CIDR range. A negative number counts from the end."""
    if Token.is_unresolved(cidr):
        return Token.as_string(Fn.cidrhost(cidr, number))
    return str(IPv4Network(cidr)[number])


def find_internal_port(callers: Mapping[Port, Sequence[str]]) -> Port | None:
    """The port that needs an internal load balancer, given the allowed CIDR ranges of each port.

    That is the case if one port only allows private ranges while the other allows public ones. Private clients could
    not use a public load balancer, because their traffic would arrive from a NAT address.
    """
    private = [port for port, cidrs in callers.items() if cidrs and are_private(cidrs)]
    return private[0] if len(private) == 1 and all(callers.values()) else None


def are_private(cidrs: Iterable[str]) -> bool:
    """Whether all CIDR ranges are private. An unknown range counts as public."""
    return all(not Token.is_unresolved(cidr) and is_private(cidr) for cidr in cidrs)
