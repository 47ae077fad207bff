"""Firewall rules and the default load balancer of a cluster."""

from collections.abc import Sequence
from typing import Any, Final

from cdktf import Fn, TerraformResourceLifecycle
from cdktf_cdktf_provider_google.compute_firewall import ComputeFirewall, ComputeFirewallAllow
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.networks import ANYWHERE
from aether_infra.gcp.constructs.load_balancer import (
    PROXY_CIDRS,
    AnyLoadBalancer,
    LoadBalancer,
    PassthroughLoadBalancer,
)
from aether_infra.gcp.constructs.network import AnyNetwork, ExistingNetwork
from aether_infra.gcp.constructs.registry import is_shared

MAX_NAME_LENGTH: Final = 63
"""Source: https://cloud.google.com/compute/docs/reference/rest/v1/firewalls (as of 2026-12)."""
DIGEST_LENGTH: Final = 6
MAX_SOURCE_RANGES: Final = 5000
"""A hard limit of each rule. Source: https://cloud.google.com/firewall/docs/quotas (as of 2026-12)."""


class NodeAccess(Construct):
    """The firewall rules for the nodes' VMs, and the load balancer for the applications.

    `port` is the port of a new internal load balancer. `VmCluster` documents the other arguments.

    Attributes:
        allowed_cidrs: CIDR ranges that can reach the applications.
        load_balancer: the load balancer, if any.
        rules: the firewall rules. VMs must depend on them.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        cluster: AetherCluster,
        network: AnyNetwork,
        service_account: str,
        port: int,
        public: bool,
        allowed_cidrs: Sequence[str] | None,
        load_balancer: AnyLoadBalancer | None,
        protect: bool,
    ) -> None:
        super().__init__(scope, id_)
        self.name = cluster.name
        self.network = network
        self.service_account = service_account
        self.rules: list[ComputeFirewall] = []
        if allowed_cidrs is None:
            allowed_cidrs = [ANYWHERE if public else network.cidr]
        self.allowed_cidrs = list(allowed_cidrs)
        if allowed_cidrs and not load_balancer:
            load_balancer = (
                LoadBalancer(self, "public", name=self.name, allowed_cidrs=allowed_cidrs, protect=protect)
                if public
                else PassthroughLoadBalancer(
                    self, "load-balancer", name=self.name, network=network, port=port, protect=protect
                )
            )
        self.load_balancer = load_balancer
        if isinstance(load_balancer, LoadBalancer):
            self.allow("load-balancer", cidrs=PROXY_CIDRS, tcp=[cluster.ports.application])

    @property
    def application_url(self) -> str:
        """URL of the deployed applications, or an empty string if they are not exposed."""
        return self.load_balancer.url if self.load_balancer else ""

    def allow(
        self,
        source: str,
        *,
        cidrs: Sequence[str] | None = None,
        service_account: str | None = None,
        tcp: Sequence[int] = (),
        udp: Sequence[int] = (),
        target: str | None = None,
    ) -> None:
        """Add an ingress rule. Traffic that no rule allows is dropped.

        Args:
            source: a name for the source, used in the rule's construct id and name.
            cidrs: source CIDR ranges. Pass either this or `service_account`.
            service_account: service account of the source VMs.
            tcp: TCP ports.
            udp: UDP ports.
            target: service account of the target VMs. Default: that of the nodes.
        """
        if cidrs and len(cidrs) > MAX_SOURCE_RANGES:
            raise ValueError(
                f"{self.node.path}: the firewall rule for {source} has {len(cidrs)} CIDR ranges, but Google Cloud "
                f"allows {MAX_SOURCE_RANGES}: pass fewer, larger ranges"
            )
        ports = {"tcp": tcp, "udp": udp}
        rule = self.add_rule(
            self,
            source,
            name=f"from-{source}",
            source_ranges=sorted(cidrs) if cidrs else None,
            source_service_accounts=[service_account] if service_account else None,
            target_service_accounts=[target or self.service_account],
            allow=[
                ComputeFirewallAllow(protocol=protocol, ports=list(map(str, numbers)))
                for protocol, numbers in ports.items()
                if numbers
            ],
        )
        self.rules.append(rule)

    def add_rule(self, scope: Construct, id_: str, *, name: str, **arguments: Any) -> ComputeFirewall:
        """Add a rule to the network, with a name that is unique in the network's project.

        In a Shared VPC, clusters in several service projects can have the same name. Their service accounts differ.

        Args:
            scope: the scope of the rule.
            id_: its construct id.
            name: the part of its name that follows the cluster's name.
            arguments: further arguments of `ComputeFirewall`.
        """
        network = self.network
        name = f"{self.name}-{name}"
        lifecycle = None
        if isinstance(network, ExistingNetwork) or is_shared(network, self):
            digest = Fn.sha256(Fn.join(" ", [name, network.network_id, self.service_account]))
            name = f"{name[: MAX_NAME_LENGTH - DIGEST_LENGTH - 1]}-{Fn.substr(digest, 0, DIGEST_LENGTH)}"
            # A new name would delete an existing rule before creating its replacement, and so drop traffic.
            lifecycle = TerraformResourceLifecycle(ignore_changes=["name"])
        return ComputeFirewall(
            scope,
            id_,
            project=network.project,
            name=name,
            network=network.network_id,
            lifecycle=lifecycle,
            **arguments,
        )
