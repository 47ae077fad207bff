"""The load balancers of a cluster."""

from collections.abc import Sequence
from typing import Any, Final

from cdktf_cdktf_provider_digitalocean.loadbalancer import LoadbalancerHealthcheck
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.markers import MANAGEMENT
from aether_infra.cluster.networks import ANYWHERE
from aether_infra.config.checks import network as ipv4_network
from aether_infra.digitalocean.config import DEFAULTS
from aether_infra.digitalocean.constructs.dns import Domain
from aether_infra.digitalocean.constructs.load_balancer import LoadBalancer
from aether_infra.digitalocean.constructs.network import AnyNetwork
from aether_infra.digitalocean.constructs.owned_tag import add_owned_tag
from aether_infra.terraform.addresses import Port
from aether_infra.terraform.argument_checks import check_items
from aether_infra.terraform.roles import assign_role

MIN_CHECK_SECONDS: Final = 3
"""The minimum interval and timeout of a health check. Source:
https://registry.terraform.io/providers/digitalocean/digitalocean/2.71.0/docs/resources/loadbalancer (as of 2026-11).
"""


def port_tag(port: Port, cluster: str) -> str:
    """The tag by which the load balancer of a port selects a cluster's Droplets."""
    return f"aether-{port}:{cluster}"


class NodeAccess(Construct):
    """The load balancers for the applications and the management API. They select Droplets by tag.

    Each port needs its own load balancer, because a load balancer has only one list of allowed CIDR ranges.

    Args:
        cluster: the Aether cluster.
        network: the nodes' network.
        public: whether `allowed_cidrs` defaults to all addresses instead of the VPC.
        allowed_cidrs: CIDR ranges that can reach the applications.
        management_cidrs: CIDR ranges that can reach the management API.
        host_name: host name of the applications. A `Domain` also gets a DNS record and a certificate.
        certificate_name: an existing certificate for the applications.
        load_balancer_size: number of nodes of each load balancer.
        idle_timeout_seconds: how long to keep an idle HTTP connection open, or wait for a response.
        protect: whether Terraform blocks deleting the applications' load balancer.
        application_port: the Droplets' port for the applications. Default: the cluster's application port.
        management_port: the Droplets' port for the management API. Default: the cluster's management port.

    Attributes:
        load_balancers: the load balancer of each exposed port, `application` or `management`.
        tags: the Droplet tag that each load balancer selects.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        cluster: AetherCluster,
        network: AnyNetwork,
        public: bool = False,
        allowed_cidrs: Sequence[str] | None = None,
        management_cidrs: Sequence[str] = (),
        host_name: Domain | str | None = None,
        certificate_name: str | None = None,
        load_balancer_size: int = DEFAULTS.load_balancer_nodes,
        idle_timeout_seconds: int = DEFAULTS.idle_timeout_seconds,
        protect: bool = True,
        application_port: int | None = None,
        management_port: int | None = None,
    ) -> None:
        check_items("allowed_cidrs", allowed_cidrs, ipv4_network())
        check_items("management_cidrs", management_cidrs, ipv4_network())
        super().__init__(scope, id_)
        self.cluster = cluster
        self.settings: dict[str, Any] = {
            "network": network,
            "size": load_balancer_size,
            "idle_timeout_seconds": idle_timeout_seconds,
            "protect": protect,
        }
        self.tags: dict[str, str] = {}
        self.load_balancers: dict[Port, LoadBalancer] = {}
        if allowed_cidrs is None and public:
            allowed_cidrs = [ANYWHERE]
        if allowed_cidrs is None or allowed_cidrs:
            # A node port accepts connections until its pod has stopped.
            path = cluster.release.node_port_path if application_port else ""
            self._add(
                "application",
                target_port=application_port or cluster.ports.application,
                health_check={"protocol": "http", "path": path} if path else {"protocol": "tcp"},
                allowed_cidrs=allowed_cidrs,
                host_name=host_name,
                certificate_name=certificate_name,
            )
        if management_cidrs:
            self._add(
                "management",
                target_port=management_port or cluster.ports.management,
                health_check={"protocol": "http", "path": cluster.release.readiness_path},
                allowed_cidrs=management_cidrs,
                port=cluster.ports.management,
                protect=False,  # removing `management_cidrs` must close the port
            )
            assign_role(self.load_balancers["management"], MANAGEMENT)

    @property
    def application_url(self) -> str:
        """URL of the deployed applications, or an empty string if they are not exposed."""
        return self.load_balancers["application"].url if "application" in self.load_balancers else ""

    def _add(self, name: Port, *, target_port: int, health_check: dict[str, str], **arguments: Any) -> None:
        """Add a load balancer and the tag that it selects."""
        cluster = self.cluster
        health = self.cluster.health
        self.tags[name] = add_owned_tag(self, f"{name}-tag", port_tag(name, cluster.name))
        self.load_balancers[name] = LoadBalancer(
            self,
            name,
            name=f"{cluster.name}-{name}",
            tag=self.tags[name],
            target_port=target_port,
            health_check=LoadbalancerHealthcheck(
                port=target_port,
                check_interval_seconds=max(MIN_CHECK_SECONDS, health.interval_seconds),
                response_timeout_seconds=max(MIN_CHECK_SECONDS, health.timeout_seconds),
                healthy_threshold=health.healthy_threshold,
                unhealthy_threshold=health.unhealthy_threshold,
                **health_check,
            ),
            **self.settings | arguments,
        )
