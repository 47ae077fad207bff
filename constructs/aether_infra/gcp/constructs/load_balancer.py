"""Load balancer addresses, certificates and security policies. `backends.py` connects them to VMs."""

from collections.abc import Sequence
from typing import Final, Unpack

from cdktf import TerraformLocal, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_google.compute_address import ComputeAddress
from cdktf_cdktf_provider_google.compute_global_address import ComputeGlobalAddress
from cdktf_cdktf_provider_google.compute_managed_ssl_certificate import ComputeManagedSslCertificate
from cdktf_cdktf_provider_google.compute_security_policy import (
    ComputeSecurityPolicy,
    ComputeSecurityPolicyRule,
)
from cdktf_cdktf_provider_google.compute_ssl_policy import ComputeSslPolicy
from constructs import Construct

from aether_infra.cluster.names import resource_name
from aether_infra.cluster.networks import ANYWHERE, NOBODY
from aether_infra.cluster.tokens import as_reference, is_unknown
from aether_infra.config.checks import network as ipv4_network
from aether_infra.gcp.config import DEFAULTS
from aether_infra.gcp.constructs.dns import Domain
from aether_infra.gcp.constructs.network import AnyNetwork
from aether_infra.terraform.argument_checks import check_items
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.component import Component, MetaArguments, is_own_stack
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.replacement import UNIQUE_SUFFIX
from aether_infra.terraform.signature import validated

PROXY_CIDRS: Final = ("35.191.0.0/16", "130.211.0.0/22")
"""Source ranges of Application Load Balancers and most health checks. Source:
https://cloud.google.com/load-balancing/docs/firewall-rules (as of 2026-11).
"""
HEALTH_CHECK_CIDRS: Final = (*PROXY_CIDRS, "209.85.152.0/22", "209.85.204.0/22")
"""Source ranges of all health checks, from the same page."""
CIDRS_PER_RULE: Final = 10
"""Source: https://cloud.google.com/armor/quotas (as of 2026-11)."""
FIRST_PRIORITY: Final = 1000
LAST_PRIORITY: Final = 2_147_483_647
"""Priority of the default rule, which every security policy must have."""


class LoadBalancer(Component):
    """A global external Application Load Balancer.

    On GKE, an Ingress that references these resources creates the backends and forwarding rules.

    Args:
        name: prefix of the resource names.
        allowed_cidrs: CIDR ranges that can send requests. Cloud Armor rejects all others with status 403. Without a
            certificate, the cluster rejects a public range, unless it has `plain_http=True`.
        host_name: host name of the applications. A `Domain` also gets a DNS record. Default: the IP address.
        certificate: name of an existing SSL certificate. Default: a new one for a `Domain`, otherwise none.
        idle_timeout_seconds: how long to wait for a response.
        protect: whether Terraform blocks deleting the address.

    Attributes:
        address: the public IPv4 address.
        public: always True.
        allowed_cidrs: CIDR ranges that can send requests.
        certificate: name of the SSL certificate, or an empty string for plain HTTP.
        served_certificates: comma-separated certificate names. Includes the previous one until the new one is active.
        redirects: whether port 80 only redirects to HTTPS. It does so even while Google issues a new certificate.
        ssl_policy: the TLS versions and ciphers, if there is a certificate.
        security_policy: the Cloud Armor policy, unless all addresses are allowed.
    """

    _cluster_path = ""  # there are no routing rules, so only one cluster can use it

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        allowed_cidrs: Sequence[str] = (ANYWHERE,),
        host_name: Domain | str | None = None,
        certificate: str | None = None,
        idle_timeout_seconds: int = DEFAULTS.idle_timeout_seconds,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        check_items("allowed_cidrs", allowed_cidrs, ipv4_network())
        super().__init__(scope, id_, **meta)
        self.claim_name("load balancer", name)
        self.name = name
        self.idle_timeout_seconds = idle_timeout_seconds
        self.allowed_cidrs = list(allowed_cidrs)
        self.public = True
        self.address = ComputeGlobalAddress(self, "Resource", name=name)
        add_protection(self.address, protect=protect)
        self.host_name = host_name.name if isinstance(host_name, Domain) else host_name
        self.certificate = self.served_certificates = certificate or ""
        if isinstance(host_name, Domain):
            host_name.point_to(self.address.address, scope=self)
            # Remember the user's last certificate for this domain, to serve it until a managed one is active.
            given = DataResource(
                self,
                "given-certificate",
                input={"name": self.certificate},
                triggers_replace={"domain": host_name.name},
                lifecycle=None if certificate else TerraformResourceLifecycle(ignore_changes=["input"]),
            )
            if not certificate:
                self._add_certificate(host_name.name, previous=f"{given.fqn}.input.name")
        self.redirects = bool(self.certificate)
        self.ssl_policy: ComputeSslPolicy | None = None
        if self.certificate:
            self.ssl_policy = ComputeSslPolicy(
                self, "ssl-policy", name=name, profile="MODERN", min_tls_version="TLS_1_2"
            )
        # Many new projects have no quota for Cloud Armor. A team's own Ingress, however, relies on the policy.
        self._is_closed = self.allowed_cidrs == [NOBODY] and is_own_stack(self._stack)
        """Whether it admits nobody, because nothing listens on its address."""
        needs_policy = not (self._is_closed or ANYWHERE in allowed_cidrs)
        self.security_policy = self._add_security_policy(allowed_cidrs) if needs_policy else None
        self._finish(host_name)

    @property
    def url(self) -> str:
        """URL of the load balancer."""
        return f"{'https' if self.certificate else 'http'}://{self.host_name or self.address.address}"

    def _add_certificate(self, domain: str, *, previous: str) -> None:
        """Add a Google-managed certificate. It is active within an hour after the domain resolves to the address."""
        certificate = ComputeManagedSslCertificate(
            self,
            "certificate",
            name=f"{self.name}-{UNIQUE_SUFFIX}",
            managed={"domains": [domain]},
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True, ignore_changes=["name"]),
        )
        # Only an active certificate has an expiry time. Source:
        # https://cloud.google.com/compute/docs/reference/rest/v1/sslCertificates (as of 2026-11)
        active = f'coalesce({certificate.fqn}.expire_time, "-") != "-"'
        self.certificate = certificate.name
        served = f'${{join(",", compact([{active} ? "" : {previous}, {certificate.fqn}.name]))}}'
        self.served_certificates = TerraformLocal(self, "served-certificates", served).as_string

    def _retain_security_policy(self) -> None:
        """Keep the policy, unused and unchanged, in a cluster that has ever had one.

        Google does not delete a policy that is in use, and on GKE, a stack that is deployed later detaches it.
        """
        # Up to version 0.15.0, every cluster had a policy, and its address had no description.
        self.address.description = "Public address of an Aether cluster"
        self.address.add_override("lifecycle.ignore_changes", ["description"])
        is_older = f'${{coalesce({self.address.fqn}.description, "-") == "-"}}'
        history = DataResource(self, "security-policy-history", input={"was_created": True})
        if not self.security_policy:
            history.input = {"was_created": is_older}
            history.lifecycle = TerraformResourceLifecycle(ignore_changes=["input"])
            policy = self._add_security_policy(())
            policy.count = Token.as_number(f"${{{history.fqn}.input.was_created ? 1 : 0}}")
            policy.lifecycle = TerraformResourceLifecycle(create_before_destroy=True, ignore_changes=["rule"])

    def _add_security_policy(self, allowed_cidrs: Sequence[str]) -> ComputeSecurityPolicy:
        unknown = is_unknown(allowed_cidrs)
        starts = range(0, 0 if unknown else len(allowed_cidrs), CIDRS_PER_RULE)
        rules = [
            ("allow", FIRST_PRIORITY + index, allowed_cidrs[start : start + CIDRS_PER_RULE])
            for index, start in enumerate(starts)
        ]
        policy = ComputeSecurityPolicy(
            self,
            "security-policy",
            name=self.name,
            type="CLOUD_ARMOR",
            rule=[
                ComputeSecurityPolicyRule(
                    action=action,
                    priority=priority,
                    match={"versioned_expr": "SRC_IPS_V1", "config": {"src_ip_ranges": list(cidrs)}},
                )
                for action, priority, cidrs in [*rules, ("deny(403)", LAST_PRIORITY, ["*"])]
            ],
            # This makes Terraform update the backends before it deletes the policy.
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        if unknown:
            match = {"versioned_expr": "SRC_IPS_V1", "config": {"src_ip_ranges": "${rule.value}"}}
            rule = {"action": "allow", "priority": f"${{{FIRST_PRIORITY} + rule.key}}", "match": match}
            chunks = f"${{chunklist({as_reference(allowed_cidrs)}, {CIDRS_PER_RULE})}}"
            policy.add_override("dynamic.rule", {"for_each": chunks, "content": rule})
        return policy


class PassthroughLoadBalancer(Component):
    """A regional passthrough Network Load Balancer.

    It preserves client IP addresses, so firewall rules control who can reach the nodes. On GKE, a Service that
    references the address creates the backends and the forwarding rule.

    Args:
        name: prefix of the resource names.
        network: the nodes' network.
        port: the port, both on the load balancer and on the VMs.
        public: whether it has a public address. By default, only hosts in or connected to the network can reach it.
        host_name: host name of the applications. A `Domain` also gets a DNS record. Default: the IP address.
        protect: whether Terraform blocks deleting the address.

    Attributes:
        address: the IPv4 address.
    """

    _cluster_path = ""  # there are no routing rules, so only one cluster can use it

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        network: AnyNetwork,
        port: int,
        public: bool = False,
        host_name: Domain | str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.network = network
        self.port = port
        self.public = public
        # With a DNS record, both addresses coexist during a switch between internal and external.
        self.name = resource_name(name, "external" if public else "internal")
        self.claim_name("load balancer", self.name)
        self.address = ComputeAddress(
            self,
            "Resource",
            name=self.name,
            address_type="EXTERNAL" if public else "INTERNAL",
            purpose=None if public else "GCE_ENDPOINT",
            subnetwork=None if public else network.subnetwork_id,
        )
        add_protection(self.address, protect=protect)
        self.host_name = host_name.name if isinstance(host_name, Domain) else host_name
        if isinstance(host_name, Domain):
            host_name.point_to(self.address.address, scope=self)
        self._finish(host_name, network=network)

    @property
    def url(self) -> str:
        """URL of the load balancer."""
        port = "" if self.port == 80 else f":{self.port}"  # noqa: PLR2004 - HTTP
        return f"http://{self.host_name or self.address.address}{port}"


type AnyLoadBalancer = LoadBalancer | PassthroughLoadBalancer
