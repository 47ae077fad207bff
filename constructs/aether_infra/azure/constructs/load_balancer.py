"""Load balancers and their addresses."""

from collections.abc import Sequence
from math import ceil
from typing import Literal, Unpack

from cdktf import Fn, ITerraformDependable, Op, Token
from cdktf_cdktf_provider_azurerm.lb import Lb, LbFrontendIpConfiguration
from cdktf_cdktf_provider_azurerm.lb_backend_address_pool import LbBackendAddressPool
from cdktf_cdktf_provider_azurerm.lb_probe import LbProbe
from cdktf_cdktf_provider_azurerm.lb_rule import LbRule
from cdktf_cdktf_provider_azurerm.public_ip import PublicIp
from constructs import Construct

from aether_infra.azure.constructs.dns import Domain
from aether_infra.azure.constructs.network import AnyNetwork, Network
from aether_infra.azure.constructs.resource_group import AnyResourceGroup, placement
from aether_infra.cluster.markers import MANAGEMENT
from aether_infra.cluster.ports import HealthCheck
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.roles import assign_role
from aether_infra.terraform.signature import validated
from aether_infra.terraform.subnet_positions import claim_position


class Address(Component):
    """The address of a load balancer. It is preserved when the load balancer is replaced.

    Args:
        name: name of a public address.
        resource_group: its resource group.
        network: the nodes' network.
        public: whether the address is public. By default, only hosts in or connected to the network can reach it.
        private_ip: a free address in the nodes' subnet, if not `public`. Default: the highest one that no earlier
            `Address` in the app uses.
        host_name: host name for clients. A `Domain` also gets a DNS record. Default: the IP address.
        protect: whether Terraform blocks deleting a public address.

    Attributes:
        ip: the IP address.
        public_ip: the public IP resource, if any.
        url: URL of the load balancer. It uses HTTP, because Azure Load Balancer does not terminate TLS.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        resource_group: AnyResourceGroup,
        network: AnyNetwork,
        public: bool = False,
        private_ip: str | None = None,
        host_name: Domain | str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.network = network
        self.public_ip: PublicIp | None = None
        if public:
            self.claim_name("public IP address", name, resource_group)
            self.public_ip = PublicIp(
                self,
                "Resource",
                name=name,
                allocation_method="Static",
                sku="Standard",
                zones=network.zones,
                **placement(resource_group),
            )
            add_protection(self.public_ip, protect=protect)
            self.ip = self.public_ip.ip_address
        elif private_ip:
            self.ip = private_ip
        else:
            subnet = network if isinstance(network, Network) else network.subnet_id
            position = claim_position(self, subnet, argument="private_ip")
            # The last address of a subnet is the broadcast address.
            self.ip = Token.as_string(Fn.cidrhost(network.subnet_cidr, -2 - position))
        if isinstance(host_name, Domain):
            if self.public_ip:
                host_name.point_to(public_ip_id=self.public_ip.id, scope=self)
            else:
                host_name.point_to(address=self.ip, scope=self)
        host = host_name.name if isinstance(host_name, Domain) else host_name
        self.url = f"http://{host or self.ip}"
        self._finish(resource_group, host_name, network=network)


class LoadBalancer(Construct):
    """A load balancer for virtual machines. It preserves client IP addresses.

    Attributes:
        load_balancer: the load balancer.
        pool: its backend address pool.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        resource_group: AnyResourceGroup,
        address: Address,
        health: HealthCheck,
        idle_timeout_seconds: int,
        protect: bool,
    ) -> None:
        super().__init__(scope, id_)
        self.health = health
        self.idle_minutes = (
            Fn.ceil(Token.as_number(Op.div(idle_timeout_seconds, 60)))
            if Token.is_unresolved(idle_timeout_seconds)
            else ceil(idle_timeout_seconds / 60)
        )
        private = {
            "subnet_id": address.network.subnet_id,
            "private_ip_address": address.ip,
            "private_ip_address_allocation": "Static",
            "zones": address.network.zones,
        }
        public_ip = address.public_ip
        self.load_balancer = Lb(
            self,
            "Resource",
            name=name,
            sku="Standard",
            frontend_ip_configuration=[
                LbFrontendIpConfiguration(
                    name="address", **({"public_ip_address_id": public_ip.id} if public_ip else private)
                )
            ],
            **placement(resource_group),
        )
        add_protection(self.load_balancer, protect=protect)
        self.pool = LbBackendAddressPool(self, "nodes", name="nodes", loadbalancer_id=self.load_balancer.id)

    def add_port(
        self,
        name: Literal["application", "management"],
        port: int,
        *,
        target_port: int,
        check: tuple[int, str],
        dependencies: Sequence[ITerraformDependable] = (),
    ) -> None:
        """Forward `port` to `target_port` on the VMs.

        `check` is the port and path of the HTTP health probe, which changes only after `dependencies`.
        """
        check_port, path = check
        probe = LbProbe(
            self,
            f"{name}-check",
            name=name,
            loadbalancer_id=self.load_balancer.id,
            protocol="Http",
            port=check_port,
            request_path=path,
            interval_in_seconds=self.health.interval_seconds,
            # Azure uses one threshold for both healthy and unhealthy.
            number_of_probes=self.health.unhealthy_threshold,
            probe_threshold=self.health.unhealthy_threshold,
            depends_on=list(dependencies),
        )
        rule = LbRule(
            self,
            name,
            name=name,
            loadbalancer_id=self.load_balancer.id,
            frontend_ip_configuration_name="address",
            protocol="Tcp",
            frontend_port=port,
            backend_port=target_port,
            backend_address_pool_ids=[self.pool.id],
            probe_id=probe.id,
            disable_outbound_snat=True,  # egress goes through the NAT gateway
            tcp_reset_enabled=True,
            idle_timeout_in_minutes=self.idle_minutes,
        )
        if name == "management":
            assign_role(rule, MANAGEMENT)
