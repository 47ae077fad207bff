"""The size of a scale-out, for autoscalers that take fixed steps instead of tracking a target."""

from math import ceil
from typing import Final

from aether_infra.cluster.cluster import AetherCluster

MAX_GROWTH_PERCENT: Final = 75
"""These autoscalers scale in below half of the target, so they would undo a step that doubles the nodes."""


def growth_percent(target_percent: int) -> int:
    """By how much nodes that use all their CPU must grow to meet the target."""
    return min(ceil(100 * (100 - target_percent) / target_percent), MAX_GROWTH_PERCENT)


def growth_step(cluster: AetherCluster, target_percent: int) -> int:
    """The same as a number of workers, for the cluster at its smallest."""
    needed = cluster.min_nodes * growth_percent(target_percent) // 100
    return max(1, min(needed, cluster.max_workers - cluster.min_workers))
