"""Properties of Compute Engine machine types, derived from their names."""

import re
from typing import Final

from aether_infra.kubernetes.allocatable import DAEMON_SET_MILLICORES, pod_memory_mib, pod_millicores

ARM_FAMILIES: Final = ("c4a", "n4a", "t2a")
"""Machine families with Arm CPUs. Source: https://cloud.google.com/compute/docs/instances/arm-on-compute
(as of 2026-11)."""
HYPERDISK_GENERATION: Final = 4
"""Machine families from this generation on use Hyperdisk only. Source:
https://cloud.google.com/compute/docs/disks/persistent-disks#pd-machine-series (as of 2026-11)."""
GIB_PER_VCPU: Final = {
    "standard": {"n1": 3.75, "c4": 3.75, "c4d": 3.875, "": 4},
    "highmem": {"n1": 6.5, "c4": 7.75, "c4d": 7.875, "": 8},
    "highcpu": {"n1": 0.9, "e2": 1, "n2": 1, "n2d": 1, "c4d": 1.875, "": 2},
}
"""Memory by machine class and family, where `""` stands for all other families. Source:
https://cloud.google.com/compute/docs/general-purpose-machines (as of 2026-11).
"""
SHARED_CORE_MIB: Final = {"e2-micro": 1024, "e2-small": 2048, "e2-medium": 4096}
SHARED_CORE_MILLICORES: Final = 940
"""Allocatable CPU of the shared-core types on GKE. Source:
https://cloud.google.com/kubernetes-engine/docs/concepts/plan-node-sizes (as of 2026-12).
"""


def is_arm(machine_type: str) -> bool:
    """Whether a machine type has Arm CPUs."""
    return machine_type.partition("-")[0] in ARM_FAMILIES


def supports_shielded_vm(machine_type: str) -> bool:
    """Whether a machine type supports Shielded VM."""
    return not machine_type.startswith("t2a-")  # same source as ARM_FAMILIES


def disk_type(machine_type: str) -> str:
    """The balanced disk type that a machine type supports."""
    generation = re.match(r"[a-z]+(\d+)", machine_type)
    needs_hyperdisk = generation and int(generation[1]) >= HYPERDISK_GENERATION
    return "hyperdisk-balanced" if needs_hyperdisk else "pd-balanced"


def vcpus(machine_type: str) -> int | None:
    """Number of vCPUs of a VM, or None for a shared-core or unknown machine type."""
    found = re.match(r"\w+-[a-z]+-(\d+)(?:-|$)", machine_type)
    return int(found[1]) if found else None


def memory_mib(machine_type: str) -> int | None:
    """Memory of a VM, or None for an unknown machine type."""
    family, kind = [*machine_type.split("-"), ""][:2]
    sizes = GIB_PER_VCPU.get(kind)
    count = vcpus(machine_type)
    if not sizes or not count:
        return None
    gib = sizes.get(family, sizes[""]) * count
    return int(gib) * 1024 if family.startswith("c4") else int(gib * 1024)  # c4-standard-2 has 7 GiB


def allocatable_memory_mib(machine_type: str) -> int | None:
    """Memory available to an Aether pod on a GKE node, or None for an unknown machine type."""
    total = SHARED_CORE_MIB.get(machine_type) or memory_mib(machine_type)
    return pod_memory_mib(total) if total else None


def allocatable_millicores(machine_type: str) -> int | None:
    """CPU available to an Aether pod on a GKE node, or None for an unknown machine type."""
    if machine_type in SHARED_CORE_MIB:
        return SHARED_CORE_MILLICORES - DAEMON_SET_MILLICORES
    count = vcpus(machine_type)
    return count and pod_millicores(count)
