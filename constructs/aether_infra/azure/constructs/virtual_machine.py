"""The virtual machines of core nodes and of the runtime manager."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from attrs import frozen
from cdktf import ITerraformDependable, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_azurerm.linux_virtual_machine import LinuxVirtualMachine
from cdktf_cdktf_provider_azurerm.managed_disk import ManagedDisk
from cdktf_cdktf_provider_azurerm.network_interface import NetworkInterface, NetworkInterfaceIpConfiguration
from cdktf_cdktf_provider_azurerm.network_interface_application_security_group_association import (
    NetworkInterfaceApplicationSecurityGroupAssociation,
)
from cdktf_cdktf_provider_azurerm.network_interface_security_group_association import (
    NetworkInterfaceSecurityGroupAssociation,
)
from cdktf_cdktf_provider_azurerm.virtual_machine_data_disk_attachment import VirtualMachineDataDiskAttachment
from cdktf_cdktf_provider_azurerm.virtual_machine_extension import VirtualMachineExtension
from constructs import Construct

from aether_infra.azure.constructs.identity import Identity
from aether_infra.azure.constructs.logs import AGENT, Logs, agent_settings
from aether_infra.azure.constructs.protection import add_lock, pin_disk_type
from aether_infra.azure.constructs.resource_group import AnyResourceGroup, placement
from aether_infra.azure.constructs.security_group import SecurityGroup
from aether_infra.azure.vm_sizes import DATA_LUN, default_image, disk_type, has_secure_boot, machine_kind
from aether_infra.cluster.scripts import read_script, strip_comments
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.pinning import pin_value
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.strings import escape_template

BOOT_DISK_GIB: Final = 64
IP_CONFIGURATION: Final = "primary"
PLACEHOLDER_KEY: Final = (
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIM1ytBaOHftDexTlBSkMB+ktBPq+Tyt/GZUntKRK2SQt nobody"
)
"""Azure requires an SSH key. This one has no private key: its public key is the SHA-256 of the string
`aether-infra: nobody holds this key (1)`."""


@frozen(kw_only=True)
class MachineSettings:
    """The settings that all VMs of a cluster share. `VmCluster` documents them."""

    vm_size: str
    keep_size: bool
    """Whether `vm_size` is only a default, so that existing VMs keep their size."""
    image: str | None
    identity_id: str
    admin_username: str
    ssh_public_key: str | None
    secure_boot: bool
    host_encryption: bool
    disk_encryption_set_id: str | None

    @property
    def image_reference(self) -> dict[str, str]:
        """The OS image, in the format of Azure's API."""
        image = self.image or default_image(self.vm_size)
        return dict(zip(("publisher", "offer", "sku", "version"), image.split(":"), strict=True))

    @property
    def has_secure_boot(self) -> bool:
        """Whether the VMs have secure boot and a virtual TPM."""
        return self.secure_boot and has_secure_boot(self.vm_size)

    @property
    def arguments(self) -> dict[str, Any]:
        """Arguments that a VM and a scale set have in common."""
        key = {"username": self.admin_username, "publicKey": self.public_key}
        return {
            "admin_username": self.admin_username,
            "admin_ssh_key": [key],
            "disable_password_authentication": True,
            "source_image_reference": self.image_reference,
            "os_disk": {
                "caching": "ReadWrite",
                "storage_account_type": disk_type(self.vm_size),
                "disk_size_gb": BOOT_DISK_GIB,
                "disk_encryption_set_id": self.disk_encryption_set_id,
            },
            "identity": {"type": "UserAssigned", "identity_ids": [self.identity_id]},
            "encryption_at_host_enabled": self.host_encryption,
            "secure_boot_enabled": self.has_secure_boot,
            "vtpm_enabled": self.has_secure_boot,
            "boot_diagnostics": {},  # uses a managed storage account
        }

    @property
    def public_key(self) -> str:
        """SSH public key of the administrator."""
        return escape_template(self.ssh_public_key or PLACEHOLDER_KEY)


class Interface(Construct):
    """A network interface with a stable private address.

    Attributes:
        interface: the network interface.
        associations: its security group memberships, which a VM must depend on.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        subnet_id: str,
        security_group: SecurityGroup,
        tags: Mapping[str, str] | None = None,
    ) -> None:
        super().__init__(scope, id_)
        self.interface = NetworkInterface(
            self,
            "Resource",
            name=name,
            ip_configuration=[
                NetworkInterfaceIpConfiguration(
                    name=IP_CONFIGURATION, subnet_id=subnet_id, private_ip_address_allocation="Dynamic"
                )
            ],
            tags=tags,
            **placement(security_group.resource_group),
        )
        self.associations: list[ITerraformDependable] = [
            NetworkInterfaceSecurityGroupAssociation(
                self,
                "security-group",
                network_interface_id=self.interface.id,
                network_security_group_id=security_group.group.id,
            ),
            NetworkInterfaceApplicationSecurityGroupAssociation(
                self,
                "members",
                network_interface_id=self.interface.id,
                application_security_group_id=security_group.members.id,
            ),
        ]


class VirtualMachine(Construct):
    """A virtual machine whose data disk and network interface survive its replacement.

    Args:
        user_data: its cloud-config, in base64.
        zone: its availability zone, which is fixed at creation; None in a location without zones.
        like: a VM whose size and hardware it gets instead of those of `settings.vm_size`.
        ignore_changes: arguments that only apply to a new VM.
        protect: whether Terraform and Azure block deleting the data disk.

    Attributes:
        machine: the virtual machine.
        kind: the `machine_kind` that it was created with.
        disk: the data disk.
        attachment: the attachment of the disk to the VM.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        resource_group: AnyResourceGroup,
        settings: MachineSettings,
        user_data: str,
        interface: Interface,
        data_gib: int,
        zone: str | None,
        logs: Logs,
        like: VirtualMachine | None = None,
        tags: Mapping[str, str] | None = None,
        ignore_changes: Sequence[str] = (),
        protect: bool,
        dependencies: Sequence[ITerraformDependable],
        availability_set_id: str | None = None,
    ) -> None:
        super().__init__(scope, id_)
        kind = self._pin_hardware(settings, like.kind if like else machine_kind(settings.vm_size))
        self.kind: str = Token.as_string(kind.interpolation_for_attribute("output.value"))
        ignored = ["zone", *ignore_changes]
        if settings.keep_size:
            ignored.append("size")
        self.machine: LinuxVirtualMachine = LinuxVirtualMachine(
            self,
            "Resource",
            name=name,
            size=like.machine.size if like else settings.vm_size,
            zone=zone,
            availability_set_id=availability_set_id,
            network_interface_ids=[interface.interface.id],
            custom_data=user_data,
            lifecycle=TerraformResourceLifecycle(
                ignore_changes=ignored,
                replace_triggered_by=[f"terraform_data.{kind.friendly_unique_id}"],
            ),
            depends_on=[*dependencies, *interface.associations],
            tags=tags,
            **placement(resource_group),
            **settings.arguments,
        )
        self.disk = ManagedDisk(
            self,
            "data",
            name=f"{name}-data",
            zone=zone,
            storage_account_type=disk_type(settings.vm_size),
            create_option="Empty",
            disk_size_gb=data_gib,
            disk_encryption_set_id=settings.disk_encryption_set_id,
            network_access_policy="DenyAll",
            public_network_access_enabled=False,
            lifecycle=TerraformResourceLifecycle(ignore_changes=["storage_account_type", "zone"]),
            depends_on=list(dependencies),  # Azure stops the VM for some disk changes
            tags=tags,
            **placement(resource_group),
        )
        add_protection(self.disk, protect=protect)
        if protect:
            add_lock(self.disk)
        self.attachment = self._attach_disk()
        self._install_agent(settings.identity_id)
        logs.collect_from(self.machine)

    def _attach_disk(self) -> VirtualMachineDataDiskAttachment:
        return VirtualMachineDataDiskAttachment(
            self,
            "data-attachment",
            managed_disk_id=self.disk.id,
            virtual_machine_id=self.machine.id,
            lun=DATA_LUN,
            caching="None",
        )

    def _install_agent(self, identity_id: str) -> None:
        VirtualMachineExtension(
            self,
            "agent",
            virtual_machine_id=self.machine.id,
            settings=agent_settings(identity_id),
            **AGENT,
        )

    def _pin_hardware(self, settings: MachineSettings, kind: str) -> DataResource:
        """Reject a size that Azure cannot resize the VM to, before the provider stops the VM.

        Replacing the returned resource also replaces the VM.
        """
        vm_size = settings.vm_size
        message = (
            f"{self.node.id} has ${{self.output.value}}. Azure cannot resize it to {vm_size}, which has {kind}. "
            "Choose a compatible VM size, or replace the VMs one at a time: see `aether-infra docs clouds/azure`."
        )
        pinned = pin_value(self, "kind", kind, message)
        if settings.keep_size:  # `pin_disk_settings` checks that the VM can keep its size
            pinned.lifecycle = TerraformResourceLifecycle(ignore_changes=["input"])
        return pinned


def pin_disk_settings(scope: Construct, settings: MachineSettings) -> None:
    """Reject settings that are incompatible with the existing disks, before the provider stops a VM."""
    pin_disk_type(scope, settings.vm_size)
    # Without `vm_size`, VMs keep their size but get the image and device paths of the default.
    hardware = machine_kind(settings.vm_size).rpartition(", ")[0]
    message = "The VMs have ${self.output.value}, unlike the default size. Set vm_size to their current size."
    pinned = pin_value(scope, "hardware", hardware, message)
    if not settings.keep_size:
        pinned.lifecycle = None
    message = (
        "Disks cannot return to platform-managed keys. Keep disk_encryption_set_id, set it to another disk encryption "
        "set, or create a new cluster."
    )
    key = pin_value(scope, "disk-key", "customer" if settings.disk_encryption_set_id else "platform", message)
    if settings.disk_encryption_set_id:
        key.lifecycle = None


def shell_functions(identity: Identity) -> str:
    """The shell functions with which a VM reads secrets and logs in to the registry."""
    text = strip_comments(read_script("identity.sh", "aether_infra.azure.deployed"))
    return f"CLIENT_ID={identity.identity.client_id}\n{text}"
