"""Load balancers for compute instances. On OKE, Kubernetes creates its own."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, Unpack

from cdktf import ITerraformDependable, Postcondition, TerraformResourceLifecycle
from constructs import Construct

from aether_infra.oracle.bindings.core_public_ip import CorePublicIp
from aether_infra.oracle.bindings.load_balancer_backend import LoadBalancerBackend
from aether_infra.oracle.bindings.load_balancer_backend_set import LoadBalancerBackendSet
from aether_infra.oracle.bindings.load_balancer_listener import LoadBalancerListener
from aether_infra.oracle.bindings.load_balancer_load_balancer import LoadBalancerLoadBalancer
from aether_infra.oracle.bindings.load_balancer_rule_set import LoadBalancerRuleSet
from aether_infra.oracle.config import DEFAULTS
from aether_infra.oracle.constructs.compartment import Compartment
from aether_infra.oracle.constructs.dns import Domain
from aether_infra.oracle.constructs.logs import Logs
from aether_infra.oracle.constructs.network import AnyNetwork
from aether_infra.oracle.constructs.security_group import SecurityGroup
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated

BANDWIDTH_MBPS: Final = (10, 1000)
"""The minimum bandwidth, which is always billed, and the maximum."""
HTTP_PORT: Final = 80


class Address(Component):
    """A reserved public IPv4 address. It is preserved when its load balancer is replaced.

    Args:
        compartment: its compartment.
        name: its display name.
        protect: whether Terraform blocks deleting the address.

    Attributes:
        address: the IP address.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        compartment: Compartment,
        name: str,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.public_ip = CorePublicIp(
            self,
            "Resource",
            compartment_id=compartment.compartment_id,
            lifetime="RESERVED",
            display_name=name,
            # The load balancer assigns the address to itself, which Terraform must not undo.
            lifecycle=TerraformResourceLifecycle(ignore_changes=["private_ip_id"]),
        )
        add_protection(self.public_ip, protect=protect)
        self.address = self.public_ip.ip_address
        self._finish(compartment)


class LoadBalancer(Component):
    """A load balancer with its own security group.

    Args:
        compartment: its compartment.
        name: its display name.
        network: the backends' network.
        public: whether it has a public address.
        host_name: its host name. A `Domain` also gets a DNS record.
        certificate_id: the certificate for all of its ports. Default: plain HTTP.
        idle_timeout_seconds: how long a request may be idle, at most 7200.
        dependencies: the policies that let the load balancer read the certificate.
        logs: log group for the access and error logs. Default: no logging.
        protect: whether Terraform blocks deleting it, or closing port 443 while port 80 redirects there.

    Attributes:
        load_balancer: the load balancer.
        security_group: its security group.
        backend_sets: the backend sets by name.
        target_ports: the backend port of each backend set.
        url: its URL.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        compartment: Compartment,
        name: str,
        network: AnyNetwork,
        public: bool = False,
        host_name: Domain | str | None = None,
        certificate_id: str | None = None,
        idle_timeout_seconds: int = DEFAULTS.idle_timeout_seconds,
        dependencies: Sequence[ITerraformDependable] = (),
        logs: Logs | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.dependencies = list(dependencies)
        self.protect = protect
        self.certificate_id = certificate_id
        self.idle_timeout_seconds = idle_timeout_seconds
        self.security_group = SecurityGroup(
            self, "security-group", compartment=compartment, name=f"{name}-load-balancer", network=network
        )
        address = (
            Address(self, "address", compartment=compartment, name=name, protect=protect) if public else None
        )
        minimum, maximum = BANDWIDTH_MBPS
        self.load_balancer = LoadBalancerLoadBalancer(
            self,
            "Resource",
            compartment_id=compartment.compartment_id,
            display_name=name,
            shape="flexible",
            shape_details={"minimum_bandwidth_in_mbps": minimum, "maximum_bandwidth_in_mbps": maximum},
            subnet_ids=[network.subnet_id("load-balancer")],
            network_security_group_ids=[self.security_group.id],
            reserved_ips=[{"id": address.public_ip.id}] if address else None,
            is_private=not public,
        )
        add_protection(self.load_balancer, protect=protect)
        if logs:
            for log in ("access", "error"):
                logs.add(
                    f"{id_}-{log}",
                    service="loadbalancer",
                    category=log,
                    resource_id=self.load_balancer.id,
                    owner=self,
                )
        ip = address.address if address else self.load_balancer.ip_address_details.get(0).ip_address
        if isinstance(host_name, Domain):
            host_name.point_to(ip, scope=self)
        host = host_name.name if isinstance(host_name, Domain) else host_name
        self.url = f"{'https' if certificate_id else 'http'}://{host or ip}"
        self.backend_sets: dict[str, LoadBalancerBackendSet] = {}
        self.target_ports: dict[str, int] = {}
        self._finish(compartment, host_name, logs, network=network)

    def add_backend_set(
        self,
        name: str,
        *,
        target_port: int,
        health_checker: Mapping[str, Any],
        allowed_cidrs: Sequence[str],
        port: int | None = None,
    ) -> None:
        """Add a backend set with its listeners and ingress rules.

        Args:
            name: name of the backend set.
            target_port: port on the backends.
            health_checker: the backends' health check.
            allowed_cidrs: CIDR ranges that can send requests.
            port: port on the load balancer. Default: 80, which redirects to 443 if there is a certificate.
        """
        self.target_ports[name] = target_port
        self.backend_sets[name] = LoadBalancerBackendSet(
            self,
            f"{name}-backends",
            load_balancer_id=self.load_balancer.id,
            name=name,
            policy="LEAST_CONNECTIONS",
            health_checker=health_checker,
        )
        ports = [port] if port else [443, HTTP_PORT] if self.certificate_id else [HTTP_PORT]
        dependencies = self.dependencies
        for number in ports:
            listener = self._add_listener(name, number, dependencies, redirect=number != ports[0])
            for cidr in dict.fromkeys(allowed_cidrs):
                self.security_group.add_ingress_rule(cidr, number)
            dependencies = [listener, *self.security_group.rules]  # port 80 redirects once HTTPS works
        if self.protect and not port:
            # Terraform deletes port 443 before it updates port 80. `create_before_destroy` would reverse that order,
            # but it propagates to the core nodes, whose addresses and volumes cannot have two instances.
            message = (
                "Port 443 would close while port 80 still redirects to it. Remove the redirect first: apply with "
                "-replace={0} -target={0}. Then deploy again."
            )
            https = bool(self.certificate_id)
            scheme = pin_scheme(self, https=https, message=None if https else message)
            scheme.depends_on = [f"{listener.terraform_resource_type}.{listener.friendly_unique_id}"]

    def add_target(self, scope: Construct, address: str, backend_sets: Sequence[str]) -> None:
        """Add an IPv4 address to the named backend sets. The backends are created in `scope`."""
        for name in backend_sets:
            LoadBalancerBackend(
                scope,
                f"{name}-target",
                load_balancer_id=self.load_balancer.id,
                backendset_name=self.backend_sets[name].name,
                ip_address=address,
                port=self.target_ports[name],
            )

    def _add_listener(
        self, name: str, port: int, dependencies: list[ITerraformDependable], *, redirect: bool
    ) -> LoadBalancerListener:
        """Add a listener that forwards to a backend set, or redirects to HTTPS."""
        certificate = {
            "certificate_ids": [self.certificate_id],
            "protocols": ["TLSv1.2"],
            # https://docs.oracle.com/en-us/iaas/Content/Balance/Tasks/managingciphersuites_topic-Predefined_Cipher_Suites.htm
            "cipher_suite_name": "oci-modern-ssl-cipher-suite-v1",
            "server_order_preference": "ENABLED",
            "verify_peer_certificate": False,
        }
        rule_sets = []
        if port == HTTP_PORT:
            every_path = {
                "attribute_name": "PATH",
                "attribute_value": "/",
                "operator": "FORCE_LONGEST_PREFIX_MATCH",
            }
            rule = {
                "action": "REDIRECT",
                "conditions": [every_path],
                "redirect_uri": {"protocol": "HTTPS", "port": 443},
                "response_code": 301,
            }
            # The rule set exists even without a redirect, because Oracle cannot delete one that a listener uses.
            rule_set = LoadBalancerRuleSet(
                self, "redirect", load_balancer_id=self.load_balancer.id, name="redirect", items=[rule]
            )
            rule_sets = [rule_set.name] if redirect else []
        return LoadBalancerListener(
            self,
            f"listener-{port}",
            load_balancer_id=self.load_balancer.id,
            name=f"port-{port}",
            default_backend_set_name=self.backend_sets[name].name,
            port=port,
            protocol="HTTP",
            connection_configuration={"idle_timeout_in_seconds": str(self.idle_timeout_seconds)},
            ssl_configuration=certificate if self.certificate_id and not redirect else None,
            rule_set_names=rule_sets,  # omitting it would keep the old value
            depends_on=dependencies,
        )


def pin_scheme(scope: Construct, *, https: bool, message: str | None) -> DataResource:
    """Block switching between HTTP and HTTPS until the operator replaces the returned resource.

    Args:
        scope: the construct that serves the applications.
        https: whether they use HTTPS now.
        message: the error message if the scheme changed, with `{0}` for the resource address. None allows the change.
    """
    scheme = "https" if https else "http"
    kept = DataResource(scope, "scheme", input={"value": scheme})
    if message:
        same = Postcondition(
            condition=f'${{self.output.value == "{scheme}"}}',
            error_message=message.format(f"terraform_data.{kept.friendly_unique_id}"),
        )
        kept.lifecycle = TerraformResourceLifecycle(ignore_changes=["input"], postcondition=[same])
    return kept
