"""When the core nodes are saturated, and what to do about it. `alerts.yml` has the same rule for Prometheus."""

import re
from collections.abc import Collection, Mapping
from statistics import fmean
from typing import Final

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


def describe_saturation(utilizations: Collection[float], *, has_workers: bool = False) -> str:
    """Say that the core nodes are saturated, and what to do; empty if they are not.

    Args:
        utilizations: the CPU utilization, from 0 to 1, of each core node that reports one.
        has_workers: whether the cluster can have workers.
    """
    percent = round(100 * fmean(utilizations or [0]))
    if percent <= SATURATED_PERCENT:
        return ""
    advice = advise_scaling(has_workers=has_workers)
    return f"The core nodes are saturated: they use {percent}% of their CPU. To add capacity, {advice}."


def advise_scaling(*, has_workers: bool = False) -> str:
    """The change that adds capacity, as the end of a sentence. More core nodes would slow down consensus."""
    if has_workers:
        return f"raise max_nodes if the cluster has reached it, or {LARGER_NODES}"
    edit = Phrase(file='set worker_mode = "standalone" in [cloud]', construct='pass worker_mode="standalone"')
    return Text(edit, f", or {LARGER_NODES}")
