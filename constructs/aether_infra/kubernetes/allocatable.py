"""Estimates the memory and CPU that an Aether pod can request on a Kubernetes node.

The estimates are upper bounds: a pod that exceeds one cannot be scheduled, and add-ons may leave even less.
"""

from collections.abc import Sequence
from math import inf
from typing import Final

MEMORY_TIERS: Final = ((4096, 0.25), (4096, 0.2), (8192, 0.1), (114688, 0.06), (inf, 0.02))
"""Size in MiB and reserved share of each tier of memory on GKE and OKE. Source:
https://cloud.google.com/kubernetes-engine/docs/concepts/plan-node-sizes (as of 2026-11)."""
CPU_TIERS: Final = ((1000, 0.06), (1000, 0.01), (2000, 0.005), (inf, 0.0025))
"""Size in millicores and reserved share of each tier of CPU on GKE, EKS and OKE. Source: as above."""
EVICTION_MIB: Final = 100
"""The kubelet's default hard eviction threshold."""
DAEMON_SET_MIB: Final = 100
DAEMON_SET_MILLICORES: Final = 100
"""Lower bound for the requests of the networking and storage DaemonSets."""


def tiered(amount: int, tiers: Sequence[tuple[float, float]]) -> int:
    """The reserved part of an amount, given the size and the reserved share of each tier."""
    reserved = 0.0
    left = float(amount)
    for size, share in tiers:
        reserved += min(left, size) * share
        left = max(left - size, 0)
    return round(reserved)


def pod_memory_mib(node_mib: int, reserved_mib: int | None = None, *, visible: float = 0.98) -> int:
    """Memory that one pod can request.

    Args:
        node_mib: advertised memory of the node.
        reserved_mib: memory that the kubelet reserves; default: `MEMORY_TIERS`.
        visible: share of the advertised memory that remains after the hypervisor and the kernel.
    """
    reserved = tiered(node_mib, MEMORY_TIERS) if reserved_mib is None else reserved_mib
    return max(int(node_mib * visible) - reserved - EVICTION_MIB - DAEMON_SET_MIB, 0)


def pod_millicores(vcpus: int, tiers: Sequence[tuple[float, float]] = CPU_TIERS) -> int:
    """CPU that one pod can request on a node whose kubelet reserves these tiers."""
    return vcpus * 1000 - tiered(vcpus * 1000, tiers) - DAEMON_SET_MILLICORES
