"""Estimates a cluster's load from the CPU utilization of its nodes."""

from collections.abc import Collection, Sequence
from math import inf
from statistics import fmean

from attrs import define, field, frozen

from aether_infra.manager.aether import Health
from aether_infra.manager.cloud_interface import Node
from aether_infra.manager.observer import Observation


@frozen(kw_only=True)
class Load:
    """The load of the nodes that run the applications. Its bounds are in fully busy nodes."""

    average: float
    """The average utilization, from 0 to 1."""
    lower_bound: float
    """Decides whether workers are added."""
    upper_bound: float
    """Decides whether a worker is removed."""
    core_nodes: int
    """How many core nodes share the load."""


@define(eq=False)
class LoadMeter:
    """Measures the load of core nodes and workers.

    A new JVM is busy without any request. The other nodes' values are also up to two minutes old, so for a while they
    include the share of a node that has come, and lack the share of one that has left. The bounds allow for both:

        a node that          lower bound             upper bound
        is warming up        idle                    fully busy
        reports no value     the others' average     fully busy
        has recently left    idle                    its last value
    """

    _serving_since: dict[str, float] = field(factory=dict, init=False)
    """When the current process of each instance was first seen serving."""
    _last_values: dict[str, tuple[float, float]] = field(factory=dict, init=False)
    """The latest utilization of each instance that had traffic, and when it was read."""

    def measure(
        self, observation: Observation, retired: Collection[str], warm_up_seconds: float
    ) -> Load | None:
        """Record an observation, and return the load; None if no warm node reports its utilization.

        Args:
            observation: the latest observation.
            retired: ids of the instances that were drained or are being terminated.
            warm_up_seconds: how long the values are distorted after a node has come or left.
        """
        self._track_processes(observation)
        settled_at = observation.at - warm_up_seconds
        health = observation.health
        nodes = [node for node in observation.nodes if node.id not in retired and _shares_load(node, health)]
        values = _read_utilizations(nodes, health)
        self._last_values = {
            id_: (cpu, at) for id_, (cpu, at) in self._last_values.items() if at > settled_at
        }
        self._last_values |= {id_: (cpu, observation.at) for id_, cpu in values.items()}

        present = {node.id for node in nodes}
        warm = {id_ for id_ in present if self._serving_since.get(id_, inf) <= settled_at}
        known = [cpu for id_, cpu in values.items() if id_ in warm]
        if not known:
            return None
        departed = sum(cpu for id_, (cpu, _) in self._last_values.items() if id_ not in present)
        return Load(
            average=fmean(known),
            lower_bound=fmean(known) * len(warm),
            upper_bound=sum(known) + (len(present) - len(known)) + departed,
            core_nodes=sum(node.role == "core" for node in nodes),
        )

    def _track_processes(self, observation: Observation) -> None:
        """Neither a failed probe nor a short time out of the load balancer repeats a warm-up."""
        health = observation.health
        serving_since = {}
        for node in observation.nodes:
            supervisor = health.supervisors.get(node.node_id)
            if supervisor and supervisor.is_starting:
                continue
            if node.id in self._serving_since or node.node_id in health.serving:
                serving_since[node.id] = self._serving_since.get(node.id, observation.at)
        self._serving_since = serving_since


def _shares_load(node: Node, health: Health) -> bool:
    """Whether a node executes requests, as far as is known."""
    if node.role == "worker" and node.node_id in health.listed:  # A forwarding worker of 0.14.0 runs none.
        return False
    return node.node_id in health.serving or node.node_id in health.unobserved


def _read_utilizations(nodes: Sequence[Node], health: Health) -> dict[str, float]:
    """By instance id. The values in the management API are no substitute, because they freeze while writes hang."""
    states = {node.id: health.supervisors.get(node.node_id) for node in nodes}
    return {id_: state.cpu for id_, state in states.items() if state and state.cpu is not None}
