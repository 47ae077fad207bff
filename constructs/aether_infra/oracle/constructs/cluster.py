"""The base class of the clusters on OKE and compute instances."""

from collections.abc import Iterator, Mapping, Sequence

from cdktf import TerraformDataSource, TerraformResource
from constructs import Construct

from aether_infra.config.checks import network
from aether_infra.config.node_tables import PORT
from aether_infra.oracle.bindings.core_network_security_group_security_rule import (
    CoreNetworkSecurityGroupSecurityRule,
)
from aether_infra.oracle.bindings.data_oci_objectstorage_namespace import DataOciObjectstorageNamespace
from aether_infra.oracle.config import DEFAULTS, OracleConfig, ocid
from aether_infra.oracle.constructs.compartment import Compartment, allow
from aether_infra.oracle.constructs.network import AnyNetwork, ExistingNetwork
from aether_infra.oracle.constructs.protection import pin_compartment
from aether_infra.oracle.constructs.registry import Registry
from aether_infra.oracle.constructs.security_group import PROTOCOLS, SecurityGroup
from aether_infra.oracle.constructs.tags import add_tags
from aether_infra.terraform.argument_checks import check_argument, check_single
from aether_infra.terraform.cloud_cluster import CloudCluster
from aether_infra.terraform.component import shared_data_source
from aether_infra.terraform.pinning import pin_account, pin_network
from aether_infra.terraform.signature import validated
from aether_infra.terraform.stable_id import stable_id


class OracleCluster(CloudCluster):
    """The base of `OkeCluster` and `VmCluster`."""

    _REFERENCE_PREFIX = "ocid1."

    compartment: Compartment
    network: AnyNetwork
    protect: bool
    _node_group: SecurityGroup
    _principal: tuple[str, Sequence[str]]
    """The subject and conditions that identify the nodes in a policy statement."""
    _SUBNETS: tuple[str, ...] = ("nodes",)

    @validated()
    def allow_to(self, target: TerraformResource | TerraformDataSource | str, port: int) -> None:
        """Allow the nodes to reach a database.

        Args:
            target: a network security group or its OCID, which gets an ingress rule for the nodes. Or a CIDR range
                outside the VCN, for which the nodes get an egress rule. A reference is treated as an OCID.
            port: the TCP port.

        Raises:
            ValueError: the target or the port is invalid.
        """
        check_argument("port", port, PORT)
        check_single("target", target)
        group = self._node_group
        id_ = stable_id(self, "target", target, port)
        if self.node.try_find_child(id_):
            return
        if not isinstance(target, str):
            if getattr(target, "terraform_resource_type", "") != "oci_core_network_security_group":
                raise ValueError(f"target must be a CoreNetworkSecurityGroup; got {target.node.path}")
            target = target.get_string_attribute("id")
        if network().accepts(target):
            Construct(self, id_)  # records the call
            group.add_rule("EGRESS", target, target, ports=port)
            return
        check_argument("target", target, ocid("networksecuritygroup"))
        group.add_rule("EGRESS", id_, target, "NETWORK_SECURITY_GROUP", ports=port)
        CoreNetworkSecurityGroupSecurityRule(
            self,
            id_,
            network_security_group_id=target,
            direction="INGRESS",
            description=f"from {group.name} tcp {port}",
            protocol=PROTOCOLS["tcp"],
            source=group.id,
            source_type="NETWORK_SECURITY_GROUP",
            tcp_options={"destination_port_range": {"min": port, "max": port}},
        )

    @validated()
    def grant(self, role: str, resource: str, *, compartment_id: str | None = None) -> None:
        """Add a policy for the nodes: `grant("manage objects", "target.bucket.name = 'invoices'")`.

        Args:
            role: verb and resource type of a policy statement.
            resource: the condition that selects the resource.
            compartment_id: compartment of the resource; default: the cluster's.

        Raises:
            ValueError: `resource` is not a condition.
        """
        if "=" not in resource:
            raise ValueError(
                f"resource must be a condition such as target.bucket.name = 'NAME'; got {resource!r}"
            )
        subject, conditions = self._principal
        statement = allow(
            subject, role, compartment_id or self.compartment.compartment_id, [*conditions, resource]
        )
        id_ = stable_id(self, "grant", role, resource, compartment_id or "")
        if not self.node.try_find_child(id_):
            self.compartment.add_policy(self, id_, name=f"{self.cluster.name}-{id_}", statements=[statement])

    def _add_registry(self) -> Registry:
        name = f"{self.cluster.name}-node"
        return Registry(self, "registry", compartment=self.compartment, name=name, protect=self.protect)

    def _record_keys(self, zones: int, ocpus: int, memory_gib: int, **keys: object) -> None:
        """Record the arguments that the rules of a file apply to, under the names of their keys."""
        self._file_rules.record_section(
            OracleConfig,
            compute=self._COMPUTE_TYPE.name,
            region=self.compartment.region,
            availability_zones=zones,
            vpc_cidr=self.network.cidr,
            nat="single" if self.network.nat else "none",
            # A shape of fixed size rejects these keys, but not their defaults.
            ocpus=None if ocpus == DEFAULTS.ocpus else ocpus,
            memory_gib=None if memory_gib == DEFAULTS.memory_gib else memory_gib,
            **keys,
        )

    def _add_tags(self, tags: Mapping[str, str]) -> None:
        add_tags(self, tags)

    def _pin_account(self) -> None:
        # Without a compartment, this is the name of the caller's own tenancy, and needs no permission. Source:
        # https://docs.oracle.com/iaas/Content/Object/Tasks/understandingnamespaces.htm (as of 2026-12).
        caller = shared_data_source(self, "aether-oracle-tenancy", DataOciObjectstorageNamespace)
        pin_account(self, "Oracle Cloud tenancy", caller.namespace)

    def _pin_settings(self) -> None:
        compartment = self.compartment
        network_ids = list[str | None]()
        if isinstance(self.network, ExistingNetwork):
            network_ids = [self.network.network_id, *map(self.network.subnet_ids.get, ("machines", "nodes"))]
        pin_network(self, compartment.tenancy_id, *network_ids)
        pin_compartment(self, compartment.compartment_id, compartment.region)

    def _find_missing_subnets(self, network: AnyNetwork | None) -> Iterator[str]:
        for subnet in self._SUBNETS:
            if network and subnet not in network.subnets:
                yield f"network has no subnet {subnet!r}: create it with kubernetes=True, or add it to subnet_ids"
