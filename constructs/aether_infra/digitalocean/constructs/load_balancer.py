"""Regional load balancers."""

from collections.abc import Sequence
from functools import partial
from typing import Unpack

from cdktf import Fn, Token
from cdktf_cdktf_provider_digitalocean.loadbalancer import (
    Loadbalancer,
    LoadbalancerForwardingRule,
    LoadbalancerHealthcheck,
)
from constructs import Construct

from aether_infra.digitalocean.config import DEFAULTS
from aether_infra.digitalocean.constructs.dns import Domain
from aether_infra.digitalocean.constructs.network import AnyNetwork
from aether_infra.terraform.addresses import are_private
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated


class LoadBalancer(Component):
    """A load balancer for all Droplets with a tag. It is internal unless `allowed_cidrs` includes a public range.

    Args:
        name: name of the load balancer.
        network: the Droplets' network.
        allowed_cidrs: CIDR ranges that can send requests. Default: the VPC's range.
        tag: an existing tag that selects the Droplets.
        target_port: port on the Droplets.
        health_check: the Droplets' health check.
        port: a TCP port to forward unchanged. Default: HTTP on port 80, and HTTPS on port 443 with a certificate.
        host_name: its host name. A `Domain` also gets a DNS record and a certificate.
        certificate_name: an existing certificate.
        idle_timeout_seconds: how long to keep an idle HTTP connection open, or wait for a response.
        size: number of load balancer nodes. Each handles 10,000 requests per second.
        protect: whether Terraform blocks deleting the load balancer.

    Attributes:
        load_balancer: the load balancer.
        url: its URL.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        network: AnyNetwork,
        allowed_cidrs: Sequence[str] | None = None,
        tag: str,
        target_port: int,
        health_check: LoadbalancerHealthcheck,
        port: int | None = None,
        host_name: Domain | str | None = None,
        certificate_name: str | None = None,
        idle_timeout_seconds: int = DEFAULTS.idle_timeout_seconds,
        size: int = DEFAULTS.load_balancer_nodes,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        public = allowed_cidrs is not None and not are_private(allowed_cidrs)
        if isinstance(host_name, Domain) and not certificate_name:
            certificate_name = host_name.add_certificate(scope=self)
        self.load_balancer = Loadbalancer(
            self,
            "Resource",
            name=name,
            type="REGIONAL",
            network="EXTERNAL" if public else "INTERNAL",
            region=network.region,
            vpc_uuid=network.network_id,
            size_unit=size,
            http_idle_timeout_seconds=idle_timeout_seconds,
            droplet_tag=tag,
            forwarding_rule=_forwarding_rules(port, target_port, certificate_name),
            redirect_http_to_https=bool(certificate_name),
            tls_cipher_policy="STRONG" if certificate_name else None,
            disable_lets_encrypt_dns_records=True,  # `Domain` manages the record
            healthcheck=health_check,
            # An empty list would allow all addresses.
            firewall={"allow": _firewall_entries(list(allowed_cidrs or [network.ip_range]))},
        )
        add_protection(self.load_balancer, protect=protect)
        if isinstance(host_name, Domain):
            host_name.point_to(self.load_balancer.ip, scope=self)
        host = host_name.name if isinstance(host_name, Domain) else host_name
        scheme = "https" if certificate_name else "http"
        self.url = f"{scheme}://{host or self.load_balancer.ip}"
        self._finish(host_name, network=network)


def _forwarding_rules(
    port: int | None, target_port: int, certificate_name: str | None
) -> list[LoadbalancerForwardingRule]:
    rule = partial(LoadbalancerForwardingRule, target_port=target_port)
    protocol = "tcp" if port else "http"
    rules = [rule(entry_protocol=protocol, entry_port=port or 80, target_protocol=protocol)]
    if certificate_name:
        rules.append(
            rule(
                entry_protocol="https",
                entry_port=443,
                target_protocol="http",
                certificate_name=certificate_name,
            )
        )
    return rules


def _firewall_entries(cidrs: list[str]) -> list[str]:
    if Token.is_unresolved(cidrs):
        return Token.as_list(Fn.formatlist("cidr:%s", [cidrs]))
    return [f"cidr:{cidr}" for cidr in cidrs]
