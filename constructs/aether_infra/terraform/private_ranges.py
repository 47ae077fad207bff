"""Terraform's check that a list has only private ranges. `export` uses it too, so it must not import cdktf."""

import json

from aether_infra.cluster.networks import NOBODY, PRIVATE_NETWORKS
from aether_infra.config.cluster_facts import RangesKey


def are_private(cidrs: str) -> str:
    """An expression for whether a list has no range that admits a client from the internet."""
    address, length = (f'split("/", %s)[{index}]' for index in (0, 1))
    is_inside = (
        f"tonumber({length % 'cidr'}) >= tonumber({length % 'net'}) && "
        f'cidrsubnet(join("/", [{address % "cidr"}, {length % "net"}]), 0, 0) == net'
    )
    networks = json.dumps([*PRIVATE_NETWORKS, NOBODY])
    return f"alltrue([for cidr in {cidrs} : anytrue([for net in {networks} : {is_inside}])])"


def explain_public_range(key: RangesKey) -> str:
    """Terraform's error if `are_private` is false."""
    problem = f"{key} has a public range, but the port has no TLS, so API keys could be intercepted."
    if key == "allowed_cidrs":
        return f"{problem} Add a certificate, list only private ranges, or set plain_http to true to accept that."
    return f"{problem} List only private ranges, or none, so that the CLI uses a tunnel."
