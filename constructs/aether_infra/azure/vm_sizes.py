"""Derives the hardware of an Azure VM from the name of its size."""

import re
from typing import Final

BIOS_SIZES: Final = r"Standard_(?:A\d+m?(?:_v2)?|DS?\d+|D\d+_v[23]|E\d+i?_v3|F\d+s?)(?:_Promo)?"
"""VM sizes that support only generation 1 images. Source:
https://learn.microsoft.com/en-us/azure/virtual-machines/generation-2 (as of 2026-11)."""
FIRST_NVME_VERSION: Final = 6
LAST_VERSION_WITH_LOCAL_DISK: Final = {"B": 1, "D": 3, "DC": 2, "E": 3, "EC": 0, "F": 2, "M": 2}
"""For each VM family, the last version in which all sizes have a local disk. Later versions mark it with a `d`.
Source: https://learn.microsoft.com/en-us/azure/virtual-machines/vm-naming-conventions (as of 2026-11)."""
GIB_PER_VCPU: Final = {"D": 4, "E": 8, "F": 2}
"""Memory per vCPU by VM family, except for the low-memory (`l`) sizes. Source: same as above."""
DATA_LUN: Final = 10
"""Logical unit number of the data disk."""


def is_arm(vm_size: str) -> bool:
    """Whether a VM size has an Arm CPU."""
    return re.match(r"Standard_[A-Z]+\d+(?:-\d+)?[a-z]*p", vm_size) is not None


def memory_mib(vm_size: str) -> int | None:
    """Memory of a VM; None for an unknown VM size."""
    size = re.fullmatch(r"Standard_([DEF])(\d+)[a-km-z]*(?:_v\d+)?", vm_size)
    return GIB_PER_VCPU[size[1]] * int(size[2]) * 1024 if size else None


def has_secure_boot(vm_size: str) -> bool:
    """Whether a VM size supports Secure Boot and a virtual TPM.

    Source: https://learn.microsoft.com/en-us/azure/virtual-machines/trusted-launch (as of 2026-11).
    """
    return not is_arm(vm_size) and re.fullmatch(BIOS_SIZES, vm_size) is None


def default_image(vm_size: str) -> str:
    """The Ubuntu 24.04 image for a VM size."""
    bios = "-gen1" if re.fullmatch(BIOS_SIZES, vm_size) else ""
    return f"Canonical:ubuntu-24_04-lts:server{'-arm64' if is_arm(vm_size) else bios}:latest"


def disk_type(vm_size: str) -> str:
    """The disk type for a VM size. Only sizes with an `s` in their name support Premium SSD."""
    has_premium = re.match(r"Standard_(?:[A-Z]+S\d|[A-Z]+\d+(?:-\d+)?[a-z]*s)", vm_size)
    return "Premium_LRS" if has_premium else "StandardSSD_LRS"


def data_device(vm_size: str) -> str:
    """The device path of the data disk. VM sizes of version 6 and later use NVMe.

    Source: https://learn.microsoft.com/en-us/azure/virtual-machines/linux/azure-virtual-machine-utilities
    (as of 2026-11).
    """
    version = re.search(r"_v(\d+)$", vm_size)
    nvme = version is not None and int(version[1]) >= FIRST_NVME_VERSION
    return f"/dev/disk/azure/{'data/by-lun/' if nvme else 'scsi1/lun'}{DATA_LUN}"


def machine_kind(vm_size: str) -> str:
    """The hardware properties that a resize cannot change. Azure rejects such a resize and leaves the VM stopped.

    Sources: https://learn.microsoft.com/en-us/azure/virtual-machines/azure-vms-no-temp-disk#can-i-resize,
    https://learn.microsoft.com/en-us/azure/virtual-machines/nvme-overview (as of 2026-11).
    """
    size = re.fullmatch(r"Standard_([A-Z]+?)S?\d+(?:-\d+)?([a-z]*)(?:_.*?)??(?:_v(\d+))?(?:_Promo)?", vm_size)
    family, features, version = size.groups() if size else ("", "d", None)
    local_disk = "d" in features or int(version or 1) <= LAST_VERSION_WITH_LOCAL_DISK.get(family, 99)
    # Running clusters have these strings pinned in their state, so rewording one would block their plans.
    parts = [
        "Arm processors" if is_arm(vm_size) else "x86 processors",
        "generation 1" if re.fullmatch(BIOS_SIZES, vm_size) else "generation 2",
        "NVMe disks" if int(version or 1) >= FIRST_NVME_VERSION else "SCSI disks",
        "a local disk" if local_disk else "no local disk",
    ]
    return ", ".join(parts)
