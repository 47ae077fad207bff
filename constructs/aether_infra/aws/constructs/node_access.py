"""Network access to the nodes of a cluster."""

from collections.abc import Sequence
from typing import Any, Literal

from cdktf import ITerraformDependable, TerraformResource
from cdktf_cdktf_provider_aws.lb_target_group import LbTargetGroup, LbTargetGroupHealthCheck
from constructs import Construct

from aether_infra.aws.constructs.dns import Domain
from aether_infra.aws.constructs.existing_load_balancer import ExistingLoadBalancer
from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.load_balancer import LoadBalancer, find_prefix_list_problems
from aether_infra.aws.constructs.load_balancer_zones import check_zones
from aether_infra.aws.constructs.network import AnyNetwork, Network
from aether_infra.aws.constructs.security_group import SecurityGroup
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.networks import ANYWHERE
from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.terraform.argument_checks import reject

type AnyLoadBalancer = LoadBalancer | ExistingLoadBalancer


class NodeAccess(Construct):
    """The nodes' security group, and the load balancer that forwards requests to them.

    Nodes accept all traffic from each other, requests from the load balancer, and scrapes from the VPC. Egress is
    allowed to the VPC, and to port 443 anywhere. `AwsCluster` describes the arguments that are not listed here.

    Args:
        deregistration_delay_seconds: how long in-flight requests can take to finish when a node is deregistered.
        protect: whether Terraform blocks a change of VPC, and the deletion of a load balancer created here.
        target_type: `ip` for ECS tasks, `instance` for EC2 instances.
        application_port: application port on a target; default: the nodes' own.
        management_port: management API port on a target; default: the nodes' own.
        security_group: id of an existing security group for the nodes; default: a new one.

    Attributes:
        security_group: the nodes' security group.
        load_balancer: the load balancer, if any.
        worker_targets: the workers' target groups by port: the application target group, if applications are exposed.
        core_targets: the core nodes' target groups by port: `worker_targets`, plus the one for the management API.
        application_url: URL of the deployed applications; empty if they are not exposed.
        management_url: URL of the management API; empty without `management_cidrs`.
        default_alarms: the alarms that the cluster created by default, if any.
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
        allowed_prefix_list_ids: Sequence[str] = (),
        management_cidrs: Sequence[str] = (),
        load_balancer: AnyLoadBalancer | None = None,
        host_name: Domain | str | None = None,
        listener_port: int | None = None,
        rule_paths: Sequence[str] = (),
        rule_priority: float | None = None,
        deregistration_delay_seconds: int = SHARED_DEFAULTS.cloud.shutdown.deregistration_delay_seconds,
        protect: bool = True,
        target_type: Literal["ip", "instance"] = "ip",
        application_port: int | None = None,
        management_port: int | None = None,
        security_group: str | None = None,
    ) -> None:
        reject(find_prefix_list_problems(allowed_prefix_list_ids))
        super().__init__(scope, id_)
        self.security_group = self._add_security_group(
            f"{cluster.name}-nodes", network, security_group, protect=protect
        )
        self.security_group.add_ingress_rule("from-scrapers", cidr=network.cidr, port=cluster.ports.health)
        if allowed_cidrs is None:
            allowed_cidrs = [] if allowed_prefix_list_ids else [ANYWHERE if public else network.cidr]
        self._allowed_cidrs = allowed_cidrs
        self._prefix_list_ids = allowed_prefix_list_ids
        self._joined: Sequence[ITerraformDependable] = ()
        """The resources that complete when the core nodes have joined. The cluster sets them, and its alarms wait."""
        self._database: tuple[str, int] | None = None
        """The identifier of the nodes' database, and about how many connections it accepts."""
        if load_balancer is None and (allowed_cidrs or allowed_prefix_list_ids or management_cidrs):
            load_balancer = LoadBalancer(
                self,
                "load-balancer",
                name=cluster.name,
                network=network,
                public=public,
                host_name=host_name,
                access_logs=True,
                protect=protect,
            )
            host_name = None  # all requests are for this cluster
        self.load_balancer = load_balancer
        self.default_alarms: Construct | None = None
        self.application_url = self.management_url = ""
        self.worker_targets: dict[int, LbTargetGroup] = {}
        self.core_targets: dict[int, LbTargetGroup] = {}
        if load_balancer is None:
            return
        self._cluster = cluster
        self._host_name = host_name
        self._target_type = target_type
        self._deregistration_delay_seconds = deregistration_delay_seconds
        self._listener_port = listener_port
        self._rule: dict[str, Any] = {"rule_paths": rule_paths, "rule_priority": rule_priority}
        self._point_host(load_balancer)
        if isinstance(load_balancer, ExistingLoadBalancer) or load_balancer.network is not network:
            check_zones(self, load_balancer.load_balancer.subnets, network)
        if allowed_cidrs or allowed_prefix_list_ids:
            self._expose_applications(load_balancer, allowed_cidrs, application_port)
        if management_cidrs:
            self._expose_management(load_balancer, management_cidrs, management_port)

    @property
    def _host(self) -> str | None:
        """The host name that tells this cluster's requests apart on a shared load balancer."""
        return self._host_name.name if isinstance(self._host_name, Domain) else self._host_name

    def _point_host(self, balancer: AnyLoadBalancer) -> None:
        if isinstance(self._host_name, Domain) and self._host != getattr(balancer, "host_name", None):
            self._host_name.point_to(balancer.load_balancer.dns_name, balancer.load_balancer.zone_id, self)

    def _expose_applications(
        self, balancer: AnyLoadBalancer, cidrs: Sequence[str], node_port: int | None
    ) -> None:
        cluster = self._cluster
        port = node_port or cluster.ports.application
        # A Kubernetes node port is closed while the instance has no ready pod, so any status below 500 is healthy.
        if node_port:
            path = cluster.release.node_port_path or cluster.release.traffic_path
            check = _health_check(cluster, path=path, codes="200-499")
        else:
            check = _health_check(cluster, path=cluster.traffic_check.path, port=cluster.traffic_check.port)
            self.security_group.allow_from(balancer.security_group, port=cluster.traffic_check.port)
        self.worker_targets[port] = self.core_targets[port] = self._forward(
            balancer,
            "application",
            cidrs,
            from_port=self._listener_port,
            to_port=port,
            check=check,
            prefix_list_ids=self._prefix_list_ids,
            **self._rule,
        )
        self.application_url = balancer.url_for(self._host, self._listener_port)

    def _expose_management(
        self, balancer: AnyLoadBalancer, cidrs: Sequence[str], node_port: int | None
    ) -> None:
        cluster = self._cluster
        port = node_port or cluster.ports.management
        check = _health_check(cluster, path=cluster.release.readiness_path)
        self.core_targets[port] = self._forward(
            balancer, "management", cidrs, from_port=cluster.ports.management, to_port=port, check=check
        )
        self.management_url = balancer.url_for(self._host, cluster.ports.management)

    def _forward(
        self,
        balancer: AnyLoadBalancer,
        id_: str,
        cidrs: Sequence[str],
        *,
        from_port: int | None,
        to_port: int,
        check: LbTargetGroupHealthCheck,
        prefix_list_ids: Sequence[str] = (),
        **rule: Any,
    ) -> LbTargetGroup:
        """Allow the load balancer to reach a port of the nodes, and forward requests to it."""
        self.security_group.allow_from(balancer.security_group, port=to_port)
        # The id must not depend on the order in which clusters join a load balancer.
        if self._host or self._listener_port:
            id_ = f"{self._cluster.name}-{id_}"
        delay = self._deregistration_delay_seconds
        targets: dict[str, Any] = {
            "port": to_port,
            "target_type": self._target_type,
            "health_check": check,
            **rule,
        }
        if isinstance(balancer, ExistingLoadBalancer):
            if isinstance(self._host_name, Domain):
                targets["additional_names"] = self._host_name.additional_names
            return balancer.add_host(self, id_, str(self._host), deregistration_delay=str(delay), **targets)
        return balancer.add_target_group(
            id_,
            allowed_cidrs=cidrs,
            allowed_prefix_list_ids=prefix_list_ids,
            listener_port=from_port,
            deregistration_delay_seconds=delay,
            host_name=self._host_name,
            scope=self,
            **targets,
        )

    def _add_security_group(
        self, name: str, network: AnyNetwork, existing: str | None, *, protect: bool
    ) -> SecurityGroup:
        group = SecurityGroup(self, "nodes", name=name, vpc_id=network.vpc_id, existing=existing)
        if isinstance(network, Network):
            network.add_protection(protect=protect)
        if existing or not isinstance(network, Network):
            group.add_protection(protect=protect)
        group.allow_from(group)
        group.add_egress_rule("to-network", cidr=network.cidr)
        group.add_egress_rule("to-https-services", cidr=ANYWHERE, port=443)
        if isinstance(network, ExistingNetwork):
            group._allow_dns(network._dns_servers)  # noqa: SLF001
        return group

    @property
    def listeners(self) -> list[TerraformResource]:
        """The load balancer's listeners and their rules. ECS services must depend on them."""
        balancer = self.load_balancer
        return [*balancer.listeners.values(), *balancer.rules] if balancer else []


def _health_check(
    cluster: AetherCluster, *, path: str, port: int | None = None, codes: str = "200"
) -> LbTargetGroupHealthCheck:
    health = cluster.health
    return LbTargetGroupHealthCheck(
        path=path,
        port=str(port) if port else None,
        matcher=codes,
        interval=health.interval_seconds,
        timeout=health.timeout_seconds,
        healthy_threshold=health.healthy_threshold,
        unhealthy_threshold=health.unhealthy_threshold,
    )
