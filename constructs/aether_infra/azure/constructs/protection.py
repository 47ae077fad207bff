"""Azure-specific protection: management locks and the disk type."""

from cdktf import TerraformResource
from cdktf_cdktf_provider_azurerm.management_lock import ManagementLock
from constructs import Construct

from aether_infra.azure.vm_sizes import disk_type
from aether_infra.terraform.pinning import pin_value


def add_lock(resource: TerraformResource) -> None:
    """Add a management lock, which also blocks deleting the resource in the portal.

    A lock covers all child resources. VMs and AKS clusters therefore get none, because their extensions and node pools
    must remain deletable.
    """
    ManagementLock(
        resource,
        "lock",
        name="aether-protect",
        scope=resource.get_string_attribute("id"),
        lock_level="CanNotDelete",
        notes="Belongs to an Aether cluster. Remove the lock with protect = false.",
    )


def pin_disk_type(scope: Construct, vm_size: str) -> None:
    """Block a VM size that cannot use the existing disks."""
    message = (
        f"The VMs have premium disks, which {vm_size} does not support. Use a VM size with an s in its name, "
        "or create a new cluster."
    )
    type_ = pin_value(scope, "disk-type", disk_type(vm_size), message)
    if disk_type(vm_size) == "Premium_LRS":
        type_.lifecycle = None  # these sizes support both disk types
