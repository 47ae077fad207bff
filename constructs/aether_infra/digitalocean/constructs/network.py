"""New and existing VPCs."""

from typing import Unpack

from cdktf import Postcondition, TerraformResourceLifecycle
from cdktf_cdktf_provider_digitalocean.data_digitalocean_vpc import DataDigitaloceanVpc
from cdktf_cdktf_provider_digitalocean.vpc import Vpc
from constructs import Construct

from aether_infra.cluster.tokens import contains_unknown
from aether_infra.config.keys import check_of
from aether_infra.digitalocean.config import DEFAULTS, DigitaloceanConfig
from aether_infra.digitalocean.constructs.ranges import claim_range, free_range
from aether_infra.terraform.argument_checks import check_argument, to_operand
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.moves import original_node
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated


class Network(Component):
    """A new VPC. Droplets also have public addresses, so protect them with a `Firewall`.

    The first VPC in a region becomes its default, which DigitalOcean never deletes. The API has no option to prevent
    that (https://github.com/digitalocean/godo/issues/337), so create another VPC first:
    `doctl vpcs create --name default-fra1 --region fra1`.

    Args:
        name: a name that is unique in the account. Default: the construct's path.
        region: the region, such as `fra1`.
        cidr: a CIDR range from /16 to /24 that is unique in the account. Default: `10.100.0.0/20`, or a free
            range if the app already uses that.
        protect: whether Terraform blocks deleting the VPC.

    Attributes:
        vpc: the VPC.
        network_id: ID of the VPC.

    Raises:
        ValueError: `cidr` is invalid.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str | None = None,
        region: str = DEFAULTS.region,
        cidr: str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        if cidr is not None:
            check_argument("cidr", cidr, check_of(DigitaloceanConfig, "vpc_cidr"))
        super().__init__(scope, id_, **meta)
        self.region = region
        self._is_range_given = cidr is not None
        self.cidr = cidr = cidr or free_range(self, DEFAULTS.vpc_cidr)
        name = name or original_node(self).path.replace("/", "-")
        self.claim_name("VPC", name)
        claim_range(self, "cidr", cidr)
        self.vpc = Vpc(
            self,
            "Resource",
            name=name,
            region=region,
            ip_range=cidr,
            # Deleted Droplets and load balancers remain members of the VPC for several minutes. Source:
            # https://github.com/digitalocean/terraform-provider-digitalocean/issues/488 (as of 2026-11)
            timeouts={"delete": "20m"},
            # A change to the app can select a different free range, which must not replace the VPC.
            lifecycle=None
            if self._is_range_given
            else TerraformResourceLifecycle(ignore_changes=["ip_range"]),
        )
        add_protection(self.vpc, protect=protect)
        self.network_id = self.vpc.id

    @property
    def ip_range(self) -> str:
        """The VPC's actual range. It is unknown until apply unless you passed `cidr`."""
        return self.cidr if self._is_range_given else self.vpc.ip_range


class ExistingNetwork(Component):
    """An existing VPC.

    Args:
        vpc_id: ID of the VPC.
        region: its region. The plan fails if the VPC is in a different one.

    Attributes:
        vpc: the VPC's data source.
        network_id: ID of the VPC.
        cidr: its CIDR range.
    """

    @validated(extends=Component)
    def __init__(
        self, scope: Construct, id_: str, *, vpc_id: str, region: str, **meta: Unpack[MetaArguments]
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.region = region
        self.vpc = DataDigitaloceanVpc(self, "Resource", id=vpc_id)
        # A condition defers a lookup to the apply whenever a referenced resource changes, so nothing may read that one.
        checked = (
            DataDigitaloceanVpc(self, "check", id=vpc_id) if contains_unknown(vpc_id, region) else self.vpc
        )
        in_region = Postcondition(
            condition=f"${{self.region == {to_operand(self, 'region', region)}}}",
            error_message=f"The VPC is not in {region}. Set region to the VPC's region.",
        )
        checked.lifecycle = TerraformResourceLifecycle(postcondition=[in_region])
        self.network_id = self.vpc.id
        self.cidr = self.ip_range = self.vpc.ip_range


type AnyNetwork = Network | ExistingNetwork
