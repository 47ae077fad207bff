"""Connects instance groups to load balancers."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from attrs import field, frozen
from cdktf import Fn, ITerraformDependable, TerraformResourceLifecycle, TerraformStack, Token
from cdktf_cdktf_provider_google.compute_backend_service import (
    ComputeBackendService,
    ComputeBackendServiceBackend,
)
from cdktf_cdktf_provider_google.compute_forwarding_rule import ComputeForwardingRule
from cdktf_cdktf_provider_google.compute_global_forwarding_rule import ComputeGlobalForwardingRule
from cdktf_cdktf_provider_google.compute_health_check import ComputeHealthCheck
from cdktf_cdktf_provider_google.compute_region_backend_service import (
    ComputeRegionBackendService,
    ComputeRegionBackendServiceBackend,
)
from cdktf_cdktf_provider_google.compute_region_health_check import ComputeRegionHealthCheck
from cdktf_cdktf_provider_google.compute_target_http_proxy import ComputeTargetHttpProxy
from cdktf_cdktf_provider_google.compute_target_https_proxy import ComputeTargetHttpsProxy
from cdktf_cdktf_provider_google.compute_url_map import ComputeUrlMap
from constructs import Construct

from aether_infra.cluster.ports import HealthCheck
from aether_infra.gcp.constructs.load_balancer import AnyLoadBalancer, LoadBalancer, PassthroughLoadBalancer

REQUESTS_PER_SECOND: Final = 1000
"""Target capacity of a VM. Above this rate, the load balancer prefers other VMs."""


@frozen(kw_only=True)
class Backends:
    """Instance groups and their health check."""

    groups: Mapping[str, str] = field(factory=dict)
    """Maps a description of each instance group to its self link."""
    health_check: HealthCheck
    """Intervals and thresholds."""
    health_port: int
    health_path: str
    deregistration_delay_seconds: int
    """How long in-flight requests may take to finish when a VM is removed."""
    machines: Sequence[ITerraformDependable] = ()
    """VMs to update before the health check changes. If no VM passes it, the load balancer serves no traffic."""

    def health_settings(self, unhealthy_threshold: int | None = None) -> dict[str, Any]:
        """Build the arguments of a health check resource, optionally with a different `unhealthy_threshold`."""
        health = self.health_check
        return {
            "check_interval_sec": health.interval_seconds,
            "timeout_sec": health.timeout_seconds,
            "healthy_threshold": health.healthy_threshold,
            "unhealthy_threshold": unhealthy_threshold or health.unhealthy_threshold,
            "http_health_check": {"port": self.health_port, "request_path": self.health_path},
        }


def add_backends(scope: Construct, load_balancer: AnyLoadBalancer, backends: Backends) -> None:
    """Route a load balancer's requests to instance groups.

    If the load balancer is in another stack, the resources are created in `scope` to avoid a cycle. An Application
    Load Balancer uses the groups' named port `application`.
    """
    is_local = TerraformStack.of(scope) is TerraformStack.of(load_balancer)
    scope = load_balancer if is_local else Construct(scope, "load-balancer")
    if isinstance(load_balancer, LoadBalancer):
        _add_application_backends(scope, load_balancer, backends)
    else:
        _add_passthrough_backends(scope, load_balancer, backends)


def _add_application_backends(scope: Construct, load_balancer: LoadBalancer, backends: Backends) -> None:
    name = load_balancer.name
    security_policy = load_balancer.security_policy
    health_check = ComputeHealthCheck(
        scope,
        "health-check",
        name=f"{name}-load-balancer",
        depends_on=list(backends.machines),
        **backends.health_settings(),
    )
    service = ComputeBackendService(
        scope,
        "backends",
        name=name,
        protocol="HTTP",
        port_name="application",
        load_balancing_scheme="EXTERNAL_MANAGED",
        health_checks=[health_check.id],
        timeout_sec=load_balancer.idle_timeout_seconds,
        connection_draining_timeout_sec=backends.deregistration_delay_seconds,
        security_policy=security_policy.id if security_policy else None,
        log_config={"enable": True, "sample_rate": 1},
        # UTILIZATION mode would prevent a passthrough load balancer from sharing the groups.
        backend=[
            ComputeBackendServiceBackend(
                group=group, description=id_, balancing_mode="RATE", max_rate_per_instance=REQUESTS_PER_SECOND
            )
            for id_, group in backends.groups.items()
        ],
    )
    if not load_balancer._is_closed:  # noqa: SLF001
        _add_frontends(scope, load_balancer, service)


def _add_frontends(scope: Construct, load_balancer: LoadBalancer, service: ComputeBackendService) -> None:
    name = load_balancer.name
    url_map = ComputeUrlMap(scope, "url-map", name=name, default_service=service.id)
    http_url_map = url_map.id
    https: list[ITerraformDependable] = []
    if ssl_policy := load_balancer.ssl_policy:
        names = Fn.split(",", load_balancer.served_certificates)
        certificates = Fn.formatlist(
            "projects/%s/global/sslCertificates/%s", [load_balancer.address.project, names]
        )
        https_proxy = ComputeTargetHttpsProxy(
            scope,
            "https-proxy",
            name=name,
            url_map=url_map.id,
            ssl_certificates=Token.as_list(certificates),
            ssl_policy=ssl_policy.id,
        )
        https = [_add_port(scope, load_balancer, 443, https_proxy.id)]
        redirect = ComputeUrlMap(
            scope,
            "redirect",
            name=f"{name}-redirect",
            default_url_redirect={"https_redirect": True, "strip_query": False},
            # This makes Terraform update the proxy before it deletes the URL map.
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        http_url_map = redirect.id
    http_proxy = ComputeTargetHttpProxy(
        scope,
        "http-proxy",
        name=name,
        url_map=http_url_map,
        depends_on=https,  # port 443 must work before port 80 redirects to it
    )
    _add_port(scope, load_balancer, 80, http_proxy.id)


def _add_port(
    scope: Construct, load_balancer: LoadBalancer, port: int, proxy: str
) -> ComputeGlobalForwardingRule:
    return ComputeGlobalForwardingRule(
        scope,
        f"port-{port}",
        name=f"{load_balancer.name}-{port}",
        target=proxy,
        ip_address=load_balancer.address.id,
        port_range=str(port),
        load_balancing_scheme="EXTERNAL_MANAGED",
    )


def _add_passthrough_backends(
    scope: Construct, load_balancer: PassthroughLoadBalancer, backends: Backends
) -> None:
    name = load_balancer.name
    network = load_balancer.network
    public = load_balancer.public
    scheme = "EXTERNAL" if public else "INTERNAL"
    health_check = ComputeRegionHealthCheck(
        scope, "health-check", name=name, depends_on=list(backends.machines), **backends.health_settings()
    )
    service = ComputeRegionBackendService(
        scope,
        "backends",
        name=name,
        protocol="TCP",
        load_balancing_scheme=scheme,
        health_checks=[health_check.id],
        connection_draining_timeout_sec=backends.deregistration_delay_seconds,
        backend=[
            ComputeRegionBackendServiceBackend(group=group, description=id_, balancing_mode="CONNECTION")
            for id_, group in backends.groups.items()
        ],
    )
    ComputeForwardingRule(
        scope,
        "forwarding-rule",
        name=name,
        load_balancing_scheme=scheme,
        backend_service=service.id,
        ip_address=load_balancer.address.id,
        ip_protocol="TCP",
        ports=[str(load_balancer.port)],
        allow_global_access=None if public else True,  # a VPN may terminate in another region
        network=None if public else network.network_id,
        subnetwork=None if public else network.subnetwork_id,
    )
