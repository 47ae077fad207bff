"""When the core nodes are saturated, and what to do about it. `alerts.yml` has the same rule for Prometheus."""

import re
from collections.abc import Collection, Mapping
from statistics import fmean
from typing import Final

from aether_infra.cluster.cluster import CORE_NODES
from aether_infra.cluster.dialects import ALPHA, Dialect
from aether_infra.cluster.protocol import Key
from aether_infra.messages.wording import Phrase, Text

SATURATED_PERCENT: Final = 80
"""The core nodes are saturated while their average CPU utilization is higher."""
SATURATED_MINUTES: Final = 10
"""How long an alarm waits, so that it ignores a burst or a starting JVM."""
LARGER_NODES: Final = "give each node more vCPUs: see `aether-infra docs scale`"
PROBE_KEY: Final = f"{Key.PROBE.full_name}."
"""Precedes a core node's id in the cluster's dynamic configuration."""


def parse_utilizations(overrides: Mapping[str, object]) -> dict[str, float]:
    """The CPU utilization of each core node's container, from 0 to 1. A stopped node keeps its last one.

    Aether's own `cpu.usage` is no substitute, because it is the load average of the host.
    """
    return {
        key.removeprefix(PROBE_KEY): min(int(report[1]) / 100, 1.0)
        for key, value in overrides.items()
        if key.startswith(PROBE_KEY) and (report := re.fullmatch(r"\d+ (\d{1,9})", str(value)))
    }


def describe_saturation(
    utilizations: Collection[float],
    core_nodes: int,
    *,
    has_workers: bool = False,
    dialect: Dialect | None = ALPHA,
) -> str:
    """Say that the core nodes are saturated, and what to do; empty if they are not.

    Args:
        utilizations: the CPU utilization, from 0 to 1, of each core node that reports one.
        core_nodes: the configured number of core nodes.
        has_workers: whether the cluster can have workers.
        dialect: the dialect of the nodes' version of Aether.
    """
    percent = round(100 * fmean(utilizations or [0]))
    if percent <= SATURATED_PERCENT:
        return ""
    advice = advise_scaling(core_nodes, dialect, has_workers=has_workers)
    return f"The core nodes are saturated: they use {percent}% of their CPU. To add capacity, {advice}."


def advise_scaling(core_nodes: int, dialect: Dialect | None, *, has_workers: bool = False) -> str:
    """The configuration change that adds capacity, as the end of a sentence.

    More core nodes slow down consensus, so they are advised only for a version of Aether without workers.
    """
    if has_workers:
        return f"raise max_nodes if the cluster has reached it, or {LARGER_NODES}"
    if dialect == ALPHA:
        edit = Phrase(
            file='set worker_mode = "standalone" in [cloud]', construct='pass worker_mode="standalone"'
        )
    elif larger := [nodes for nodes in CORE_NODES if nodes > core_nodes]:
        edit = Phrase(file=f"set nodes = {larger[0]} in [cluster]", construct=f"pass core_nodes={larger[0]}")
    else:
        return LARGER_NODES
    return Text(edit, f", or {LARGER_NODES}")
