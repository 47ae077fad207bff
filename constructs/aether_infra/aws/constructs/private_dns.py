"""Private host names in AWS Cloud Map."""

from cdktf import Precondition, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.service_discovery_instance import ServiceDiscoveryInstance
from cdktf_cdktf_provider_aws.service_discovery_private_dns_namespace import (
    ServiceDiscoveryPrivateDnsNamespace,
)
from cdktf_cdktf_provider_aws.service_discovery_service import (
    ServiceDiscoveryService,
    ServiceDiscoveryServiceDnsConfigDnsRecords,
)
from constructs import Construct

from aether_infra.aws.constructs.account import account_id
from aether_infra.config.shared_tables import SHARED_DEFAULTS


class PrivateDomain(Construct):
    """A private DNS domain for hosts whose address changes.

    Args:
        name: the domain, such as `orders.internal`.
        vpc_id: the VPC that resolves it.
        ttl_seconds: TTL of the records.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        vpc_id: str,
        ttl_seconds: int = SHARED_DEFAULTS.cloud.shutdown.dns_ttl_seconds,
    ) -> None:
        super().__init__(scope, id_)
        self.name = name
        self.ttl_seconds = ttl_seconds
        self.namespace = ServiceDiscoveryPrivateDnsNamespace(self, "Resource", name=name, vpc=vpc_id)

    def require_vpc_owner(self, owner_id: str) -> None:
        """Make the plan fail unless this account owns the VPC, which AWS would only report during the apply.

        Source: https://github.com/aws/copilot-cli/issues/3140 (as of 2026-12).
        """
        is_own = Precondition(
            condition=f"${{{owner_id} == {account_id(self)}}}",
            error_message="Another account owns the VPC, and AWS Cloud Map cannot create the nodes' private DNS zone "
            "in a shared VPC. Use a VPC of this account, deploy from the owner's account, or use EKS.",
        )
        self.namespace.lifecycle = TerraformResourceLifecycle(precondition=[is_own])

    def add_host(self, name: str, *, address: str | None = None) -> ServiceDiscoveryService:
        """Add a host.

        Args:
            name: its DNS label, such as `node-1`.
            address: its IPv4 address; default: an ECS service registers its task's address.
        """
        record = ServiceDiscoveryServiceDnsConfigDnsRecords(type="A", ttl=self.ttl_seconds)
        service = ServiceDiscoveryService(
            self,
            name,
            name=name,
            dns_config={
                "namespace_id": self.namespace.id,
                "dns_records": [record],
                "routing_policy": "MULTIVALUE",
            },
            force_destroy=True,  # otherwise `destroy` fails while an address is still registered
        )
        if address:
            ServiceDiscoveryInstance(
                self,
                f"{name}-address",
                instance_id=name,
                service_id=service.id,
                attributes={"AWS_INSTANCE_IPV4": address},
            )
        return service
