"""The image, disks and hardware that follow from an Azure VM size."""

import pytest

from aether_infra.azure.vm_sizes import data_device, default_image, disk_type, has_secure_boot, machine_kind


@pytest.mark.parametrize(
    ("vm_size", "image", "disk", "device", "secure_boot"),
    [
        ("Standard_D4s_v3", "server", "Premium_LRS", "scsi1/lun10", True),
        ("Standard_D4_v3", "server-gen1", "StandardSSD_LRS", "scsi1/lun10", False),
        ("Standard_D8ps_v6", "server-arm64", "Premium_LRS", "data/by-lun/10", False),
        ("Standard_DS2_v2", "server", "Premium_LRS", "scsi1/lun10", True),
    ],
)
def test_image_and_disks_follow_the_vm_size(
    vm_size: str,
    image: str,
    disk: str,
    device: str,
    secure_boot: bool,  # noqa: FBT001
) -> None:
    assert default_image(vm_size).split(":")[2] == image
    assert disk_type(vm_size) == disk
    assert data_device(vm_size) == f"/dev/disk/azure/{device}"
    assert has_secure_boot(vm_size) is secure_boot


@pytest.mark.parametrize(
    ("vm_size", "kind"),
    [
        ("Standard_D4s_v3", "x86 processors, generation 2, SCSI disks, a local disk"),
        ("Standard_D4ds_v5", "x86 processors, generation 2, SCSI disks, a local disk"),
        ("Standard_D4s_v5", "x86 processors, generation 2, SCSI disks, no local disk"),
        ("Standard_D4ps_v6", "Arm processors, generation 2, NVMe disks, no local disk"),
        ("Standard_E8-4s_v3", "x86 processors, generation 2, SCSI disks, a local disk"),
        ("Standard_B2ms", "x86 processors, generation 2, SCSI disks, a local disk"),
        ("Standard_NC4as_T4_v3", "x86 processors, generation 2, SCSI disks, a local disk"),
        ("Standard_D2_v2", "x86 processors, generation 1, SCSI disks, a local disk"),
    ],
)
def test_the_hardware_of_a_vm_size(vm_size: str, kind: str) -> None:
    assert machine_kind(vm_size) == kind
