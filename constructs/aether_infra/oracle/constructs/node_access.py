"""The load balancers and health checks of a cluster on compute instances."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from cdktf import Fn, Op, Token
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.markers import MANAGEMENT
from aether_infra.oracle.bindings.core_instance import CoreInstance
from aether_infra.oracle.constructs.dns import Domain
from aether_infra.oracle.constructs.load_balancer import LoadBalancer
from aether_infra.oracle.constructs.security_group import SecurityGroup
from aether_infra.terraform.addresses import Port, find_internal_port
from aether_infra.terraform.pinning import pin_address_type
from aether_infra.terraform.roles import assign_role

CHECK_KEY: Final = "aether-traffic-check"
"""Instance metadata key: the port and path of the traffic check that the instance's supervisor serves."""


def add_load_balancers(
    scope: Construct,
    cluster: AetherCluster,
    callers: Mapping[Port, Sequence[str]],
    nodes: SecurityGroup,
    *,
    public: bool,
    host_name: Domain | str | None,
    protect: bool,
    **arguments: Any,
) -> dict[Port, LoadBalancer]:
    """Add one load balancer for both ports, or two if one port is public and the other is private.

    `callers` has the allowed CIDR ranges of each port, and `arguments` are further arguments of `LoadBalancer`.
    """
    internal = find_internal_port(callers) if public else None
    targets = {
        "application": [cluster.ports.application, cluster.traffic_check.port],
        "management": [cluster.ports.management],
    }

    def add(port: Port) -> LoadBalancer:
        if port != internal:
            host = None if internal and port == "management" else host_name
            return LoadBalancer(
                scope,
                "load-balancer",
                name=cluster.name,
                public=public,
                host_name=host,
                protect=protect,
                **arguments,
            )
        is_application = port == "application"
        load_balancer = LoadBalancer(
            scope,
            "internal-load-balancer",
            name=f"{cluster.name}-internal",
            public=False,
            host_name=host_name if is_application else None,
            # Removing `management_cidrs` must be able to delete a load balancer that only serves them.
            protect=protect and is_application,
            **arguments,
        )
        if not is_application:
            assign_role(load_balancer, MANAGEMENT)
        return load_balancer

    load_balancers: dict[Port, LoadBalancer] = {}
    for port in filter(callers.get, callers):
        if port == "application":
            kind = "public" if public and port != internal else "private"
            pin_address_type(scope, port, f"a {kind} address", protect=protect)
        shared = None if internal else load_balancers.get("application")
        load_balancers[port] = shared or add(port)
        for target in targets[port]:
            nodes.allow_from(load_balancers[port].security_group, "tcp", target)
    return load_balancers


def open_port(
    load_balancer: LoadBalancer,
    port: Port,
    cidrs: Sequence[str],
    cluster: AetherCluster,
    core_nodes: Iterable[CoreInstance],
) -> None:
    """Add the backend set of a port, which has the port's name."""
    ports = cluster.ports
    health = cluster.health
    if port == "application":
        check = _application_check(cluster, core_nodes)
    else:
        check = {"protocol": "HTTP", "port": ports.management, "url_path": cluster.release.readiness_path}
    load_balancer.add_backend_set(
        port,
        target_port=ports.application if port == "application" else ports.management,
        health_checker={
            **check,
            "interval_ms": health.interval_seconds * 1000,
            "timeout_in_millis": health.timeout_seconds * 1000,
            "retries": health.unhealthy_threshold,
        },
        allowed_cidrs=cidrs,
        port=None if port == "application" else ports.management,
    )


def check_metadata(cluster: AetherCluster) -> dict[str, str]:
    """Metadata that marks an instance as serving the load balancer's traffic check."""
    return {CHECK_KEY: f"{cluster.traffic_check.port}{cluster.traffic_check.path}"}


def _application_check(cluster: AetherCluster, core_nodes: Iterable[CoreInstance]) -> dict[str, Any]:
    """The load balancer's health check: TCP until every core node serves the HTTP traffic check.

    Instances keep the supervisor that they were created with, and the load balancer returns 502 if all of them fail the
    check. Source: https://docs.oracle.com/en-us/iaas/Content/Balance/Reference/troubleshooting_health.htm (as of
    2026-11).
    """
    check = cluster.traffic_check
    expected = check_metadata(cluster)[CHECK_KEY]
    all_serve = Fn.alltrue(
        [Op.eq(Fn.lookup(each.metadata, CHECK_KEY, "none"), expected) for each in core_nodes]
    )
    return {
        "protocol": Token.as_string(Fn.conditional(all_serve, "HTTP", "TCP")),
        "port": Token.as_number(Fn.conditional(all_serve, check.port, cluster.ports.application)),
        "url_path": Token.as_string(Fn.conditional(all_serve, check.path, Token.null_value())),
    }
