"""The runtime manager of a cluster on Oracle Cloud compute instances."""

from typing import Final, Unpack

from cdktf import TerraformResourceLifecycle
from constructs import Construct

from aether_infra.cluster.tags import MANAGER
from aether_infra.oracle.bindings.core_instance import CoreInstance
from aether_infra.oracle.bindings.core_volume import CoreVolume
from aether_infra.oracle.config import attachment_type, is_arm
from aether_infra.oracle.constructs.compartment import allow, allow_secrets, sort_ids
from aether_infra.oracle.constructs.instance import (
    DATA_DEVICE,
    attach,
    encrypts_in_transit,
    find_machine_image,
    machine_settings,
    shape_config,
)
from aether_infra.oracle.constructs.security_group import SecurityGroup
from aether_infra.oracle.constructs.vm import VmCluster
from aether_infra.terraform.addresses import host_address
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.manager_construct import ManagerArguments, ManagerConstruct, VmManager
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated
from aether_infra.terraform.vm_cluster import add_user_data

PERMISSIONS: Final = {
    "manage instance-configurations": ("INSTANCE_CONFIGURATION_LAUNCH", "INSTANCE_CONFIGURATION_READ"),
    "manage instance-family": (
        "APP_CATALOG_LISTING_READ",
        "INSTANCE_CREATE",
        "INSTANCE_DELETE",
        "INSTANCE_IMAGE_READ",
        "INSTANCE_INSPECT",
        "INSTANCE_READ",
        "INSTANCE_UPDATE",
        "VNIC_ATTACHMENT_READ",
    ),
    "manage instance-pools": ("INSTANCE_POOL_UPDATE",),
    "use load-balancers": ("LOAD_BALANCER_READ", "LOAD_BALANCER_UPDATE"),
    "use network-security-groups": ("NETWORK_SECURITY_GROUP_UPDATE_MEMBERS",),
    "use virtual-network-family": (
        "SUBNET_ATTACH",
        "SUBNET_DETACH",
        "SUBNET_READ",
        "VNIC_ASSOCIATE_NETWORK_SECURITY_GROUP",
        "VNIC_ATTACH",
        "VNIC_CREATE",
        "VNIC_DELETE",
        "VNIC_DETACH",
        "VNIC_DISASSOCIATE_NETWORK_SECURITY_GROUP",
        "VNIC_READ",
    ),
}
"""The permissions for the calls in `nodes.py`. Source:
https://docs.oracle.com/en-us/iaas/Content/Identity/Reference/corepolicyreference.htm (as of 2026-12)."""
DNS_PERMISSIONS: Final = {"use dns-records": "DNS_RECORD_UPDATE", "use dns-zones": "DNS_ZONE_READ"}


class Manager(VmManager):
    """The runtime manager, on its own instance. A new image or setting replaces it but keeps its address and journal.

    Args:
        nodes: the cluster. Create it with `scaling=None`.
        api_keys: OCID of a secret with the keys that the manager's API accepts; default: the nodes' keys.
        shape: a flexible shape; default: a small one with the nodes' CPU architecture.
        dns_zone_id: a DNS zone that the manager may change; default: none.
        shared: `image`, `runtime`, `port` and `allowed_cidrs`: see `ManagerConstruct`.
    """

    @validated(extends=ManagerConstruct)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        nodes: VmCluster,
        api_keys: str | None = None,
        shape: str | None = None,
        dns_zone_id: str | None = None,
        **shared: Unpack[ManagerArguments],
    ) -> None:
        super().__init__(scope, id_, nodes, **shared)
        cluster = nodes.cluster
        compartment = nodes.compartment
        network = nodes.network
        port = self._port
        name = f"{cluster.name}-manager"
        compartment_id = compartment.compartment_id
        shape = shape or ("VM.Standard.A1.Flex" if is_arm(nodes.shape) else "VM.Standard.E5.Flex")
        group = self._add_security_group(name, nodes)
        secrets_script = "\n".join(self._key_commands(nodes.secrets.script, api_keys))
        machine = self._describe_machine(
            environment={"OCI_CLI_AUTH": "instance_principal"},
            data_device=DATA_DEVICE,
            **machine_settings(self._image, secrets_script),
        )
        address = host_address(network.subnet_cidr("nodes"), nodes.first_address - 1)
        self.url = f"http://{address}:{port}"
        volume = self._add_volume(name, nodes)
        # An instance can only change to a shape that its image supports. Source: `UpdateInstanceDetails` in the SDK.
        kind = DataResource(
            self, "kind", triggers_replace={"arm": is_arm(shape), "volumes": attachment_type(shape)}
        )
        self.instance = CoreInstance(
            self,
            "Resource",
            compartment_id=compartment_id,
            availability_domain=volume.availability_domain,
            display_name=name,
            shape=shape,
            shape_config=shape_config(shape, ocpus=1, memory_gib=4),
            source_details={
                "source_type": "image",
                "source_id": find_machine_image(self, compartment, shape),
                "kms_key_id": nodes.kms_key_id,
            },
            create_vnic_details={
                "subnet_id": network.subnet_id("nodes"),
                "assign_public_ip": "false",
                "nsg_ids": [group.id],
                "private_ip": address,
            },
            launch_volume_attachments=[attach(volume, shape)],
            instance_options={"are_legacy_imds_endpoints_disabled": True},
            availability_config={"recovery_action": "RESTORE_INSTANCE"},
            is_pv_encryption_in_transit_enabled=encrypts_in_transit(shape),
            metadata={"user_data": add_user_data(self, "user-data", machine), **nodes.ssh_key},
            lifecycle=TerraformResourceLifecycle(
                ignore_changes=["defined_tags", "launch_volume_attachments", "source_details"],
                replace_triggered_by=[f"terraform_data.{kind.friendly_unique_id}"],
            ),
            depends_on=[*nodes.policies, *group.rules],
            freeform_tags={MANAGER: cluster.name},
        )
        # As a member, it can read the nodes' keys before IAM has applied its own group.
        nodes._members.add(self.instance)  # noqa: SLF001
        self._add_policy(nodes, api_keys, dns_zone_id)
        nodes._check_manager(self._image, self._allowed_cidrs)  # noqa: SLF001
        self._finish(nodes)

    def _add_security_group(self, name: str, nodes: VmCluster) -> SecurityGroup:
        """Allow clients to reach the manager, and the manager to reach the nodes."""
        network = nodes.network
        group = SecurityGroup(
            self, "security-group", compartment=nodes.compartment, name=name, network=network
        )
        nodes.security_group.allow_from(group, "tcp", nodes.cluster.ports.management)
        group.allow_services(network, nodes.services)
        # Tunnels come from a Bastion, which has an address in the nodes' subnet.
        for cidr in dict.fromkeys([*self._allowed_cidrs, network.subnet_cidr("nodes")]):
            group.add_ingress_rule(cidr, self._port)
        return group

    def _add_volume(self, name: str, nodes: VmCluster) -> CoreVolume:
        volume = CoreVolume(
            self,
            "data",
            compartment_id=nodes.compartment.compartment_id,
            availability_domain=nodes.zones[0],
            display_name=f"{name}-data",
            size_in_gbs="50",  # the minimum
            kms_key_id=nodes.kms_key_id,
            depends_on=nodes.policies if nodes.kms_key_id else None,
        )
        add_protection(volume, protect=nodes.protect)
        return volume

    def _add_policy(self, nodes: VmCluster, api_keys: str | None, dns_zone_id: str | None) -> None:
        """Add the policy. It names the instance, so it is created afterwards, and the manager retries until then."""
        compartment = nodes.compartment
        network = nodes.network
        name = f"{nodes.cluster.name}-manager"
        compartment_id = compartment.compartment_id
        subject = compartment.add_instance_group(
            self, "instance-group", name=name, instance_id=self.instance.id
        )
        statements = [
            *nodes.secrets.allow(subject),
            *(allow_secrets(subject, [api_keys]) if api_keys else []),
            *nodes.registry.allow_pull(subject, self._image),
            nodes._members.allow_tagging(subject),  # noqa: SLF001
        ]
        if nodes.kms_key_id:  # for the workers' boot volumes
            statements.append(
                allow(subject, "use key-delegate", conditions=[f"target.key.id = '{nodes.kms_key_id}'"])
            )
        for access, permissions in PERMISSIONS.items():
            any_of = ", ".join(f"request.permission = '{permission}'" for permission in permissions)
            ids = [compartment_id, network.compartment_id] if "network-family" in access else [compartment_id]
            statements += [f"{allow(subject, access, each)} where ANY {{{any_of}}}" for each in sort_ids(ids)]
        for access, permission in DNS_PERMISSIONS.items() if dns_zone_id else ():
            conditions = [f"request.permission = '{permission}'", f"target.dns-zone.id = '{dns_zone_id}'"]
            statements.append(allow(subject, access, conditions=conditions))
        compartment.add_policy(self, "policy", name=name, statements=statements)
