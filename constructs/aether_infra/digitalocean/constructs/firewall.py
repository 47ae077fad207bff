"""Cloud firewalls for Droplets."""

from collections.abc import Iterator, Sequence
from typing import Final, Unpack

from cdktf_cdktf_provider_digitalocean.firewall import Firewall as FirewallResource
from cdktf_cdktf_provider_digitalocean.firewall import FirewallInboundRule, FirewallOutboundRule
from constructs import Construct

from aether_infra.terraform.argument_checks import reject
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.signature import validated

ALL_PORTS: Final = "1-65535"
EVERYWHERE: Final = ("0.0.0.0/0", "::/0")
PROTOCOLS: Final = ("icmp", "tcp", "udp")
MAX_INBOUND_RULES: Final = 50 - len(PROTOCOLS)
MAX_SOURCES: Final = 1000
"""Hard limits of a firewall, besides its outbound rules, and of each rule. Source:
https://docs.digitalocean.com/products/networking/firewalls/details/limits/ (as of 2026-12)."""


class Firewall(Component):
    """A firewall for all Droplets with a tag, including those created later.

    Inbound traffic is blocked unless a rule in any of a Droplet's firewalls allows it. Outbound traffic is allowed.

    Args:
        name: name of the firewall.
        tag: an existing tag that selects the Droplets.
        rules: the inbound rules.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        tag: str,
        rules: Sequence[FirewallInboundRule],
        **meta: Unpack[MetaArguments],
    ) -> None:
        rules = list(rules)
        reject(_find_size_problems(name, rules))
        super().__init__(scope, id_, **meta)
        self.firewall = FirewallResource(
            self,
            "Resource",
            name=name,
            tags=[tag],
            inbound_rule=rules,
            outbound_rule=[
                FirewallOutboundRule(
                    protocol=protocol,
                    port_range=None if protocol == "icmp" else ALL_PORTS,
                    destination_addresses=list(EVERYWHERE),
                )
                for protocol in PROTOCOLS
            ],
        )


def _find_size_problems(name: str, rules: Sequence[FirewallInboundRule]) -> Iterator[str]:
    if len(rules) > MAX_INBOUND_RULES:
        yield f"rules must have at most {MAX_INBOUND_RULES} items; got {len(rules)}. Add another Firewall for the tag"
    for rule in rules:
        sources = getattr(rule, "source_addresses", None)  # cdktf also accepts a dict as a rule
        if isinstance(sources, Sequence) and len(sources) > MAX_SOURCES:
            yield (
                f"port {rule.port_range} of the firewall {name} has {len(sources)} CIDR ranges, but DigitalOcean "
                f"allows {MAX_SOURCES}: pass fewer, larger ranges"
            )
