"""Scales the workers with the load and replaces unhealthy ones. It never changes core nodes."""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from math import ceil, inf
from typing import Final

from attrs import define, evolve, field, frozen

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.saturation import describe_saturation
from aether_infra.errors import AetherInfraError
from aether_infra.manager.cloud_interface import Node
from aether_infra.manager.cluster_load import Load, LoadMeter
from aether_infra.manager.journal import Journal, Operation, Scale
from aether_infra.manager.observer import Observation, Observer, call_cloud
from aether_infra.manager.operations import CONTROLLER, Operations, clamp_workers, find_desired_state
from aether_infra.messages.plural import count

log = logging.getLogger(__name__)

HOUR: Final = 3600.0
MAX_UNREACHABLE_NODES: Final = 3
"""If more nodes than this are unreachable at once, the manager's own network may be at fault."""


@frozen(kw_only=True)
class Scaling:
    """The scaling policy."""

    cpu_target: float = 0.6
    """Target average CPU utilization, from 0 to 1."""
    tolerance: float = 0.1
    """How far utilization may exceed the target, as a fraction of the target."""
    scale_out_seconds: float = 60.0
    """Cooldown between two scale-outs."""
    scale_in_seconds: float = 600.0
    """How long there must be a surplus of workers, and no scale-out, before one is removed."""
    warm_up_seconds: float = 180.0
    """How long a node must have served before its CPU utilization counts. A new JVM is busy for about 40 s, and
    a supervisor's value can reach back more than two minutes."""
    unhealthy_seconds: float = 300.0
    """A worker that has not served for this long is replaced."""
    failure_seconds: float = 300.0
    """Backoff after a new worker's instance terminated before it joined the cluster."""
    interval_seconds: float = 10.0
    """Time between two decisions."""


@frozen(kw_only=True)
class ClusterSnapshot:
    """The inputs of a scaling decision."""

    observation: Observation
    scale: Scale
    unfinished: Sequence[Operation] = ()
    retired: Collection[str] = ()
    """Ids of instances that were drained or are being terminated."""
    unhealthy_seconds: Mapping[str, float] = field(factory=dict)
    """How long each instance has not been serving, by instance id."""
    load: Load | None = None
    """None if it is unknown."""
    surplus_seconds: float = 0.0
    """How long there have been more workers than the load requires."""
    seconds_since_scale_out: float = inf
    seconds_since_launch_failure: float = inf

    @property
    def creating(self) -> set[str]:
        """Node ids of the workers that are being created."""
        return {operation.node_id for operation in self._running("create")}

    @property
    def leaving(self) -> set[str]:
        """Ids of the instances that are to be terminated, but are not stopping yet."""
        terminating = {operation.machine_id for operation in self._running("terminate")}
        return terminating & {node.id for node in self.observation.nodes if node.state != "stopping"}

    @property
    def serving_workers(self) -> int:
        """How many of the manager's own workers are serving, and will stay."""
        own = (
            node for node in self.observation.nodes if node.role == "worker" and node.id not in self.retired
        )
        return sum(node.node_id in self.observation.health.serving for node in own)

    @property
    def unreachable(self) -> list[Node]:
        """The nodes that do not respond, except those that are being created."""
        excused = {*self.observation.health.live, *self.creating}
        return [node for node in self.observation.nodes if node.node_id not in excused]

    @property
    def is_mostly_unreachable(self) -> bool:
        """Whether so many nodes are unreachable that they may be healthy, and cut off only from the manager."""
        return len(self.unreachable) > max(MAX_UNREACHABLE_NODES, len(self.observation.nodes) / 2)

    @property
    def suspects_network(self) -> bool:
        """Like `is_mostly_unreachable`, but still true after one of those workers has been terminated."""
        reaches_no_worker = len(self.unreachable) >= MAX_UNREACHABLE_NODES and not self.serving_workers
        return self.is_mostly_unreachable or reaches_no_worker

    def list_workers(self, *, without: Collection[str]) -> list[Node]:
        """The workers that are not stopping, except the instances with the given ids."""
        workers = (node for node in self.observation.nodes if node.role == "worker")
        return [node for node in workers if node.state != "stopping" and node.id not in without]

    def _running(self, kind: str) -> list[Operation]:
        return [each for each in self.unfinished if each.kind == kind and each.state == "running"]


@frozen(kw_only=True)
class Decision:
    """The next action and its reason."""

    reason: str
    scale: Scale
    """The new desired number of workers."""
    create: int = 0
    """Number of workers to create."""
    terminate: Node | None = None
    """The worker to terminate. Workers are terminated one at a time."""


def decide(cluster: AetherCluster, scaling: Scaling, now: ClusterSnapshot) -> Decision:
    """Choose the next action. If several are due, later decisions take care of the rest."""
    if problem := _find_reason_to_pause(cluster, scaling, now):
        return Decision(reason=f"Paused: {problem}.", scale=now.scale)
    scale, reason = _scale_for_load(cluster, scaling, now)
    retired = now.retired if scale.workers else ()  # Scaling to zero also terminates drained workers.
    workers = now.list_workers(without={*now.leaving, *retired})
    changing = {operation.node_id for operation in now.unfinished}  # A second request would be rejected.
    settled = [node for node in workers if node.node_id not in changing]

    if replacement := _find_replacement(settled, scale, scaling, now):
        node, problem = replacement
        return Decision(reason=f"Replacing {node.node_id}: {problem}.", scale=scale, terminate=node)
    existing = len({node.node_id for node in workers} | now.creating)
    decision = Decision(reason=reason, scale=scale)
    if existing < scale.workers:
        return _create_missing(decision, scale.workers - existing, scaling, now)
    return _remove_surplus(decision, settled, now) if existing > scale.workers else decision


def _find_replacement(
    settled: Sequence[Node], scale: Scale, scaling: Scaling, now: ClusterSnapshot
) -> tuple[Node, str] | None:
    """Find the worker to replace, and the reason. An outdated one waits until all workers are serving."""
    is_incomplete = bool(now.unfinished) or len(settled) < scale.workers
    # A successor that serves proves that the manager can reach workers. Until then, the other workers stay.
    if is_incomplete and now.suspects_network:
        return None
    for node in settled if not now.leaving else ():
        if problem := _find_problem(node, scaling, now):
            return node, problem
    # If workers with the new settings cannot start, the remaining old ones must stay.
    if is_incomplete:
        return None
    health = now.observation.health
    # An outdated worker whose health port does not respond must not block its own replacement.
    awaited = [node for node in settled if not (node.outdated and node.node_id in health.unobserved)]
    if any(node.node_id not in health.serving for node in awaited):
        return None
    return next(((node, "the worker settings have changed") for node in settled if node.outdated), None)


def _create_missing(decision: Decision, missing: int, scaling: Scaling, now: ClusterSnapshot) -> Decision:
    if now.seconds_since_launch_failure < scaling.failure_seconds:
        pause = scaling.failure_seconds - now.seconds_since_launch_failure
        reason = f"{_workers(missing)} missing. The last launch failed; retrying in {pause:.0f} s."
        return evolve(decision, reason=reason)
    return evolve(decision, reason=f"{_workers(missing)} missing. {decision.reason}", create=missing)


def _remove_surplus(decision: Decision, settled: Sequence[Node], now: ClusterSnapshot) -> Decision:
    # A worker that is still being created may never serve, so it is no substitute.
    if len(settled) <= decision.scale.workers or now.leaving:
        return decision
    node = _least_needed(settled, now)
    return evolve(decision, reason=f"{node.node_id} is no longer needed. {decision.reason}", terminate=node)


def _find_reason_to_pause(cluster: AetherCluster, scaling: Scaling, now: ClusterSnapshot) -> str:
    """Explain why the observation cannot be trusted; empty if it can."""
    observation = now.observation
    health = observation.health
    if health.unrecognized:
        names = ", ".join(sorted(health.unrecognized))
        return f"the management API of {names} is not recognized. Check the image's Aether version"
    if not _has_quorum(cluster, observation):
        return "the core nodes have no quorum or no leader"
    waited = max((now.unhealthy_seconds.get(node.id, 0.0) for node in now.unreachable), default=0.0)
    if now.is_mostly_unreachable and waited < scaling.unhealthy_seconds:
        share = f"{len(now.unreachable)} of {len(observation.nodes)}"
        return f"{share} nodes are unreachable, which suggests a network problem"
    return ""


def _has_quorum(cluster: AetherCluster, observation: Observation) -> bool:
    """An overload can block the management API. A core node passes its health check only as part of a quorum."""
    health = observation.health
    core = {node.node_id for node in observation.nodes if node.role == "core"}
    return health.has_quorum(cluster.quorum) or len(core & health.passing) >= cluster.quorum


def workers_for_load(cluster: AetherCluster, scaling: Scaling, load: Load | None) -> tuple[int, int]:
    """The fewest and the most workers that it may take to bring utilization to the target."""
    if load is None:
        return cluster.min_workers, cluster.max_workers

    def workers_for(busy_nodes: float) -> int:
        nodes = ceil(round(busy_nodes / scaling.cpu_target, 6))
        return clamp_workers(cluster, nodes - load.core_nodes)

    return workers_for(load.lower_bound), workers_for(load.upper_bound)


def _scale_for_load(  # noqa: PLR0911 - one return per rule
    cluster: AetherCluster, scaling: Scaling, now: ClusterSnapshot
) -> tuple[Scale, str]:
    """Compute the desired number of workers, and the reason for it."""
    scale = now.scale
    if not scale.workers and not scale.automatic:
        return scale, "The number of workers is set manually to 0."
    workers = clamp_workers(cluster, scale.workers)
    if workers != scale.workers:
        reason = f"The cluster must have {cluster.min_workers} to {_workers(cluster.max_workers)}."
        return evolve(scale, workers=workers), reason
    if not scale.automatic:
        return scale, f"The number of workers is set manually to {workers}."
    needed, enough = workers_for_load(cluster, scaling, now.load)
    load, is_high = _assess_load(cluster, scaling, now)
    if is_high and needed > workers:
        if now.seconds_since_scale_out < scaling.scale_out_seconds:
            return scale, f"{load}. It needs {_workers(needed)}, but the scale-out cooldown has not expired."
        return evolve(scale, workers=needed), f"{load}, so the cluster needs {_workers(needed)}."
    is_due = min(now.surplus_seconds, now.seconds_since_scale_out) >= scaling.scale_in_seconds
    if enough < workers and is_due and not now.suspects_network:
        workers -= 1
        return evolve(scale, workers=workers), f"{load}, so the cluster needs only {_workers(workers)}."
    return scale, f"{load}, so the cluster keeps {_workers(workers)}."


def _assess_load(cluster: AetherCluster, scaling: Scaling, now: ClusterSnapshot) -> tuple[str, bool]:
    """The start of a decision's reason, and whether the load calls for more workers."""
    if not cluster.has_workers:
        return "All of max_nodes are core nodes", False
    if now.load is None:
        return _explain_unknown_load(cluster, now.observation), False
    average = now.load.average
    is_high = average > scaling.cpu_target * (1 + scaling.tolerance)
    return f"The average load is {average:.0%} (target {scaling.cpu_target:.0%})", is_high


def _explain_unknown_load(cluster: AetherCluster, observation: Observation) -> str:
    if observation.health.supervisors:
        return "The load is unknown until the warm-up ends"
    return f"The load is unknown because the manager cannot reach port {cluster.ports.health} of any node"


def _find_problem(node: Node, scaling: Scaling, now: ClusterSnapshot) -> str:
    """Explain why a worker must be replaced; empty if it is healthy."""
    if node.interrupted:
        return "the spot instance is being reclaimed"
    if any(other.node_id == node.node_id and other.id < node.id for other in now.observation.nodes):
        return "another instance has the same node id"
    unhealthy_seconds = now.unhealthy_seconds.get(node.id, 0.0)
    if unhealthy_seconds >= scaling.unhealthy_seconds:
        problem = f"it has not served for {unhealthy_seconds:.0f} s"
        cause = now.observation.health.explain_worker(node.node_id)
        return f"{problem} ({cause})" if cause else problem
    return ""


def _least_needed(workers: Sequence[Node], now: ClusterSnapshot) -> Node:
    """Choose the worker to remove: one that is not serving, or else the newest in the fullest zone."""
    zones = Counter(node.zone for node in workers)
    return max(
        workers,
        key=lambda node: (
            node.node_id not in now.observation.health.serving,
            zones[node.zone],
            str(node.created_at),
            node.id,
        ),
    )


def _workers(number: int) -> str:
    return count(number, "worker")


@define(eq=False)
class Controller:
    """The control loop: observes the cluster at regular intervals and applies `decide`."""

    _cluster: AetherCluster
    _scaling: Scaling | None
    """None if something else scales the workers. The controller then only executes requests."""
    _journal: Journal
    _observer: Observer
    _operations: Operations
    _retire_worker_group: Callable[[Node], None] | None = None
    """Empties the autoscaler's worker group, given one of its members; None if the group stays."""
    reason: str = field(default="No decision has been made yet.", init=False)
    """The reason for the latest decision."""
    _unhealthy_since: dict[str, float] = field(factory=dict, init=False)
    _observed_at: float = field(default=0.0, init=False)
    _meter: LoadMeter = field(factory=LoadMeter, init=False)
    _surplus_since: float = field(default=inf, init=False)
    _scaled_out_at: float = field(default=-inf, init=False)

    async def run(self) -> None:
        """Run forever. A request wakes the loop immediately, and it polls faster while operations are in progress."""
        scaling = self._scaling or Scaling()
        while True:
            self._operations.changed.clear()
            try:
                await self.step()
            except AetherInfraError as error:
                self.reason = f"Paused: {error}"
                log.warning("%s", error)
            except Exception:
                log.exception("the control loop failed")
            seconds = scaling.interval_seconds
            if self._operations.busy:
                seconds = min(seconds, self._operations.timeouts.poll_seconds)
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._operations.changed.wait()

    async def step(self) -> None:
        """Run one iteration: observe, decide and reconcile."""
        self._journal.prune()
        observation = await self._observer.observe()
        try:
            if self._scaling is None:
                self._explain("The manager does not scale this cluster's workers.", observation)
            else:
                await self._scale(self._scaling, observation)
        finally:  # Earlier operations must progress even if a new one cannot be submitted.
            await self._operations.converge(observation)

    def _explain(self, reason: str, observation: Observation) -> None:
        """Publish the reason for a decision, followed by advice if the core nodes are saturated."""
        saturation = describe_saturation(
            observation.health.core_cpu.values(),
            has_workers=self._cluster.has_workers,
        )
        reason = f"{reason} {saturation}".strip()
        if reason != self.reason:
            log.log(logging.WARNING if saturation else logging.INFO, "%s", reason)
            self.reason = reason

    async def _scale(self, scaling: Scaling, observation: Observation) -> None:
        """Update the desired number of workers, and submit the operations that reach it."""
        snapshot = self._take_snapshot(scaling, observation)
        decision = decide(self._cluster, scaling, snapshot)
        self._explain(decision.reason, observation)
        if decision.scale != snapshot.scale:
            if decision.scale.workers > snapshot.scale.workers:
                self._scaled_out_at = observation.at
            self._surplus_since = inf
            self._journal.set_scale(decision.scale, actor=CONTROLLER, reason=decision.reason)
        request = Operation(id="", kind="create", actor=CONTROLLER, reason=decision.reason)
        for _ in range(decision.create):
            await self._operations.submit(request, keep_scale=True)
        if decision.terminate:
            request = evolve(request, kind="terminate", machine_id=decision.terminate.id)
            await self._operations.submit(request, keep_scale=True)
        await self._take_over(snapshot, decision.scale)

    async def _take_over(self, now: ClusterSnapshot, scale: Scale) -> None:
        """Terminate the workers that predate the manager, once enough of its own are serving."""
        health = now.observation.health
        old = [node for node in now.observation.autoscaled if node.state != "stopping"]
        enough = now.serving_workers >= scale.workers and not now.unfinished
        if old and self._retire_worker_group and enough and health.is_conclusive(self._cluster.quorum):
            log.info("Terminating the %s of the cloud's autoscaler.", _workers(len(old)))
            await call_cloud(self._retire_worker_group, old[0])

    def _track_unhealthy(self, observation: Observation) -> None:
        """Record since when each instance has not been serving. Time without a quorum does not count."""
        now = observation.at
        if not _has_quorum(self._cluster, observation):
            elapsed = now - self._observed_at
            self._unhealthy_since = {id_: since + elapsed for id_, since in self._unhealthy_since.items()}
        self._observed_at = now
        listed = {node.id: node for node in observation.nodes}
        presumed_healthy = observation.health.serving | observation.health.unobserved
        for machine_id, node in listed.items():
            if node.node_id in presumed_healthy:
                self._unhealthy_since.pop(machine_id, None)
            else:
                self._unhealthy_since.setdefault(machine_id, now)
        # Listings are eventually consistent, so remember a missing instance for a while.
        self._unhealthy_since = {
            id_: since for id_, since in self._unhealthy_since.items() if id_ in listed or now - since < HOUR
        }

    def _adopt_workers(self, observation: Observation) -> Scale:
        """With a new journal, keep the existing workers."""
        workers = sum(node.role == "worker" for node in (*observation.nodes, *observation.autoscaled))
        scale = Scale(workers=clamp_workers(self._cluster, workers))
        self._journal.set_scale(
            scale, actor=CONTROLLER, reason=f"The cluster starts with {_workers(scale.workers)}."
        )
        self._scaled_out_at = observation.at
        return scale

    def _take_snapshot(self, scaling: Scaling, observation: Observation) -> ClusterSnapshot:
        """Combine an observation with the journal and with earlier observations."""
        now = observation.at
        self._track_unhealthy(observation)
        scale = self._journal.scale() or self._adopt_workers(observation)
        states = self._journal.desired_states()
        workers = (node for node in observation.nodes if node.role == "worker")
        retired = {node.id for node in workers if find_desired_state(states, node) in {"drain", "terminate"}}
        load = self._meter.measure(observation, retired, scaling.warm_up_seconds)
        _, enough = workers_for_load(self._cluster, scaling, load)
        has_surplus = enough < scale.workers
        self._surplus_since = min(self._surplus_since, now) if has_surplus else inf
        return ClusterSnapshot(
            observation=observation,
            scale=scale,
            unfinished=self._journal.unfinished(),
            retired=retired,
            load=load,
            unhealthy_seconds={id_: now - since for id_, since in self._unhealthy_since.items()},
            surplus_seconds=max(now - self._surplus_since, 0.0),
            seconds_since_scale_out=now - self._scaled_out_at,
            seconds_since_launch_failure=now - self._operations.creation_failed_at,
        )
