"""When the core nodes are saturated, and what to do about it. `alerts.yml` has the same rule for Prometheus."""

from __future__ import annotations

from collections.abc import Collection
from statistics import fmean
from typing import Final

from aether_infra.cluster.cluster import CORE_NODES

SATURATED_PERCENT: Final = 80
"""The core nodes are saturated while their average CPU utilization is higher."""
SATURATED_MINUTES: Final = 10
"""How long an alarm waits, so that it ignores a burst or a starting JVM."""


def describe_saturation(utilizations: Collection[float], core_nodes: int) -> str:
    """Say that the core nodes are saturated, and what to do; empty if they are not.

    Args:
        utilizations: the CPU utilization, from 0 to 1, of each core node that reports one.
        core_nodes: the configured number of core nodes.
    """
    percent = round(100 * fmean(utilizations or [0]))
    if percent <= SATURATED_PERCENT:
        return ""
    advice = advise_scaling(core_nodes)
    return f"The core nodes are saturated: they use {percent}% of their CPU. To add capacity, {advice}."


def advise_scaling(core_nodes: int) -> str:
    """The configuration change that adds capacity, as the end of a sentence."""
    advice = "give each node more vCPUs: see `aether-infra docs scale`"
    larger = [nodes for nodes in CORE_NODES if nodes > core_nodes]
    return f"set nodes = {larger[0]} in [cluster], or {advice}" if larger else advice
