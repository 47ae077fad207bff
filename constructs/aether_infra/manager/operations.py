"""Executes operations: creating, draining and terminating nodes, and changing DNS records.

A request is first written to the journal. `converge` then compares the journal with the observed state and takes the
next step. Because no plan is stored, failed steps, crashes and external changes need no special recovery: the next
iteration sees what is missing. The same loop rolls back operations that failed or were cancelled.
"""

import asyncio
import logging
import secrets
from collections.abc import Callable, Coroutine, Mapping, Sequence
from functools import partial
from math import inf
from typing import Any, Final

from attrs import define, evolve, field, frozen

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.evidence import judge_nodes
from aether_infra.cluster.quorum import UNKNOWN, blocking_nodes
from aether_infra.errors import AetherInfraError
from aether_infra.manager.aether import ACTIVE_STATES, AetherClient, AetherError
from aether_infra.manager.cloud_interface import CloudError, DnsRecord, Node, NodeProvider, NodeSpec
from aether_infra.manager.journal import (
    DESIRED_STATES,
    DesiredState,
    Journal,
    JournalError,
    Kind,
    Operation,
    Scale,
)
from aether_infra.manager.node_provider import describe_permanent_loss
from aether_infra.manager.observer import Observation, Observer, call_cloud
from aether_infra.messages.plural import count

log = logging.getLogger(__name__)

CONTROLLER: Final = "controller"
"""The actor of the operations that the controller submits."""
GOALS: Final[Mapping[Kind, str]] = {
    "activate": "serve",
    "create": "join the cluster",
    "dns": "change",
    "drain": "drain",
    "terminate": "terminate",
}
MAX_AGE_SECONDS: Final = 5.0
"""Maximum age of the observation in which a request looks up its node."""
MISSING_SECONDS: Final = 60.0
"""An instance that has not been listed for this long is gone. Listings are eventually consistent."""
REFRESH_SECONDS: Final = 600.0
"""Interval at which workers are registered with the load balancer again, to undo external changes."""
type Step = Callable[[], Coroutine[Any, Any, None]]


class RejectedError(AetherInfraError):
    """The request is not allowed in the current state. Nothing was changed."""


class NotFoundError(AetherInfraError):
    """The node or operation does not exist."""


class InstanceLostError(AetherInfraError):
    """A new worker's instance terminated before its node joined the cluster."""

    def __init__(self, node_id: str) -> None:
        super().__init__(f"the instance of {node_id} terminated before it joined the cluster")


@frozen(kw_only=True)
class Timeouts:
    """Timeouts of an operation's steps."""

    poll_seconds: float = 3.0
    """Polling interval while an operation is in progress."""
    request_seconds: float = 600.0
    """How long a failing operation is retried."""
    join_seconds: float = 900.0
    """How long a new worker may take to join the cluster."""
    drain_seconds: float = 30.0
    """How long in-flight requests may take after a node is removed from the load balancer."""


@define(kw_only=True)
class StepProgress:
    """The in-memory state of an operation."""

    seconds: float = 0.0
    """Elapsed time, excluding periods in which the cluster's health was unknown."""
    listed_at: float = inf
    """When the cloud last listed the instance."""
    requested: bool = False
    """Whether the cloud has accepted the request to create or terminate the instance."""
    problem: str = ""
    """The error of the latest step."""


@define(kw_only=True, eq=False)
class Operations:
    """Executes the operations of one cluster."""

    _cluster: AetherCluster
    _cloud: NodeProvider
    _aether: AetherClient
    _journal: Journal
    _observer: Observer
    timeouts: Timeouts
    _default_state: DesiredState | None
    """Desired state of a worker that is not in the journal; None if the manager does not own such workers."""
    changed: asyncio.Event = field(factory=asyncio.Event, init=False)
    """Wakes the control loop."""
    creation_failed_at: float = field(default=-inf, init=False)
    """When a launch last failed, on the event loop's clock. It is reset when a worker joins."""
    _progress: dict[str, StepProgress] = field(factory=dict, init=False)
    _tasks: dict[str, asyncio.Task[None]] = field(factory=dict, init=False)
    """Running steps, by operation id or instance id."""
    _registered: dict[str, tuple[bool, float]] = field(factory=dict, init=False)
    """Whether each instance was last registered or deregistered with the load balancer, and when."""
    _deregistered_at: dict[str, float] = field(factory=dict, init=False)
    _converged_at: float = field(default=inf, init=False)

    async def submit(
        self, request: Operation, *, keep_scale: bool = False, dry_run: bool = False
    ) -> Operation:
        """Validate a request, record it and start it.

        Args:
            request: a new operation. For an existing node, `machine_id` is its instance id or node id.
            keep_scale: leave the desired number of workers unchanged, so that a terminated worker is replaced.
            dry_run: only validate the request.

        Returns:
            The new operation, or the earlier one with the same idempotency key.

        Raises:
            RejectedError: the request is not allowed in the current state.
            NotFoundError: the node does not exist.
            CloudError: the nodes cannot be listed.
            JournalError: the journal cannot be written.
        """
        if earlier := self._find_earlier(request):
            return earlier
        if request.machine_id:
            request = await self._check_node(request)
        # There is no `await` below, so no concurrent request can slip in after the checks.
        if earlier := self._find_earlier(request):
            return earlier
        operation = evolve(request, id=f"op-{secrets.token_hex(8)}")
        if request.kind == "create":
            operation = evolve(operation, node_id=f"worker-{secrets.token_hex(5)}")
        self._check_conflicts(operation)
        if dry_run:
            return operation
        operation = self._journal.add(operation, scale=None if keep_scale else self._scale_after(operation))
        self.changed.set()
        return operation

    def cancel(self, operation_id: str, actor: str, *, dry_run: bool = False) -> Operation:
        """Cancel an operation and roll it back. With `dry_run`, only check that this is possible.

        Raises:
            NotFoundError: the operation does not exist.
            RejectedError: it has finished or is being rolled back, or its instance is already terminating.
        """
        operation = self._journal.operation(operation_id)
        if operation is None:
            raise NotFoundError(f"there is no operation {operation_id}")
        if operation.state != "running":
            raise RejectedError(f"{operation_id} is {operation.state}")
        if operation.kind == "terminate" and self._progress.get(operation_id, StepProgress()).requested:
            raise RejectedError(f"{operation.node_id} is already terminating")
        if dry_run:
            return operation
        operation = self._journal.update(operation, "undoing", error=f"cancelled by {actor}")
        self.changed.set()
        return operation

    # Validation

    def _find_earlier(self, request: Operation) -> Operation | None:
        """Find the operation that has the same idempotency key."""
        earlier = self._journal.operation_of_key(request.idempotency_key)
        if earlier and (
            (earlier.kind, earlier.options) != (request.kind, request.options)
            or request.machine_id not in (earlier.machine_id, earlier.node_id, "")
        ):
            raise RejectedError(f"the idempotency key belongs to another request: {earlier.id}")
        return earlier

    async def _check_node(self, request: Operation) -> Operation:
        """Resolve a request's node, and check that it may be taken out of service."""
        node = (await self._observer.observe(MAX_AGE_SECONDS)).node(request.machine_id)
        if node is None:
            raise NotFoundError(f"{self._cluster.name} has no node {request.machine_id}")
        if request.kind == "terminate" and node.irreplaceable:
            raise RejectedError(describe_permanent_loss(node.node_id))
        if node.role == "core" and request.kind != "activate":
            if not request.options.get("core"):
                raise RejectedError(
                    f"{node.node_id} is a core node. To confirm, pass --core or set `core` to true"
                )
            await self._check_quorum(node)
        return evolve(request, machine_id=node.id, node_id=node.node_id, role=node.role)

    def _check_conflicts(self, request: Operation) -> None:
        """Reject a request that conflicts with an unfinished operation or would exceed `max_nodes`."""
        unfinished = self._journal.unfinished()
        for other in unfinished:
            if request.node_id and request.node_id == other.node_id:
                raise RejectedError(f"{other.id} ({other.kind}) for {other.node_id} is not finished")
            if request.role == other.role == "core":
                raise RejectedError(
                    f"{other.id} for {other.node_id} is not finished. Core nodes change one at a time"
                )
        if request.kind == "create":
            self._check_max_workers(unfinished)

    def _check_max_workers(self, unfinished: Sequence[Operation]) -> None:
        nodes = (self._observer.latest or Observation()).nodes
        states = self._journal.desired_states()
        workers = {
            node.node_id
            for node in nodes
            if node.role == "worker"
            and node.state != "stopping"
            and find_desired_state(states, node) in {"serve", None}
        }
        workers |= {
            other.node_id for other in unfinished if (other.kind, other.state) == ("create", "running")
        }
        if len(workers) >= self._cluster.max_workers:
            raise RejectedError(
                f"the cluster has {count(len(workers), 'worker')}, and max_nodes allows {self._cluster.max_workers}"
            )

    def _scale_after(self, operation: Operation) -> Scale | None:
        """The desired number of workers after an operation; None if it does not change."""
        change = {"create": 1, "terminate": -1}.get(operation.kind, 0)
        scale = self._journal.scale()
        if not change or not scale or operation.role == "core" or scale.workers + change < 0:
            return None
        return evolve(scale, workers=clamp_workers(self._cluster, scale.workers + change))

    async def _check_quorum(self, node: Node) -> None:
        """Reject the removal of a core node unless it may stop, and a quorum of the others is not drained.

        Each core node is probed directly, because membership lists and the leader stay stale for up to a minute
        after a node dies.
        """
        observation = await self._observer.observe()
        health = observation.health
        ready = health.ready & await self._aether.find_ready(observation.nodes)
        remaining = sorted(ready - health.drained - {node.node_id})
        quorum = self._cluster.quorum
        if len(remaining) < quorum:
            raise RejectedError(
                f"cannot remove {node.node_id}: without it, {len(remaining)} of {self._cluster.core_nodes} core nodes "
                f"are ready ({', '.join(remaining) or 'none'}), and the quorum needs {quorum}"
            )
        if health.leader not in ready:
            raise RejectedError(f"cannot remove {node.node_id}: the core nodes are electing a leader")
        core = [each.node_id for each in observation.nodes if each.role == "core"]
        states = judge_nodes([node.node_id, *core], health.views, ready)
        if len(states) < self._cluster.core_nodes:
            states["the missing core nodes"] = UNKNOWN
        if blocking := blocking_nodes(node.node_id, states):
            raise RejectedError(
                f"cannot remove {node.node_id}: first repair or terminate {', '.join(blocking)}"
            )

    # Execution

    @property
    def busy(self) -> bool:
        """Whether any operation is making progress."""
        return any(not progress.problem for progress in self._progress.values())

    def awaits_registration(self, node: Node, desired: DesiredState | None) -> bool:
        """Whether a worker should be serving but is not yet registered with the load balancer."""
        registered, _ = self._registered.get(node.id, (False, 0))
        return node.role == "worker" and (desired or self._default_state) == "serve" and not registered

    async def stop(self) -> None:
        """Cancel the running steps. The next process resumes them from the journal."""
        tasks = list(self._tasks.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def converge(self, observation: Observation) -> None:
        """Take one step toward the desired state. A slow step keeps running during later iterations."""
        states = self._journal.desired_states()
        operations = self._journal.unfinished()
        self._track_progress(operations, observation)
        steps: dict[str, Step] = {
            each.id: partial(self._advance, each, observation, states) for each in operations
        }
        steps |= self._plan_worker_steps(operations, observation, states)
        self._forget_missing({node.id for node in observation.nodes})
        for key, step in steps.items():
            if key not in self._tasks:
                task = asyncio.create_task(step(), name=key)
                self._tasks[key] = task
                task.add_done_callback(lambda done: self._tasks.pop(done.get_name()))
        if self._tasks:
            await asyncio.wait(self._tasks.values(), timeout=self.timeouts.poll_seconds)

    def _track_progress(self, operations: Sequence[Operation], observation: Observation) -> None:
        now = asyncio.get_running_loop().time()
        elapsed = max(0.0, min(now - self._converged_at, 10 * self.timeouts.poll_seconds))
        self._converged_at = now
        self._progress = {
            each.id: self._progress.get(each.id)
            or StepProgress(listed_at=inf if each.kind == "create" else now)  # Not listed until it exists.
            for each in operations
        }
        # Time in which the cluster's health was unknown does not count toward a timeout.
        if observation.health.is_conclusive(self._cluster.quorum):
            for progress in self._progress.values():
                progress.seconds += elapsed

    def _plan_worker_steps(
        self, operations: Sequence[Operation], observation: Observation, states: dict[str, DesiredState]
    ) -> dict[str, Step]:
        """The next step for each worker that no operation is changing, and for each one that has disappeared."""
        steps: dict[str, Step] = {}
        changing = {operation.machine_id or operation.node_id for operation in operations}
        listed = {node.id: node for node in observation.nodes}
        for node in listed.values():
            desired = find_desired_state(states, node) or self._default_state
            if node.role == "worker" and desired and not {node.id, node.node_id} & changing:
                steps[node.id] = partial(self._reconcile_worker, node, desired, observation)
        for machine_id, values in self._journal.registered().items():
            if machine_id not in listed:
                steps[machine_id] = partial(self._deregister_missing, machine_id, values)
        return steps

    def _forget_missing(self, listed: set[str]) -> None:
        self._registered = {key: value for key, value in self._registered.items() if key in listed}
        self._deregistered_at = {key: value for key, value in self._deregistered_at.items() if key in listed}

    async def _reconcile_worker(self, node: Node, desired: DesiredState, observation: Observation) -> None:
        """Reconcile a worker that no operation is changing."""
        try:
            await self._reconcile_node(node, desired, observation, StepProgress(requested=True))
        except AetherInfraError as error:
            log.warning("%s: %s", node.node_id, error)

    async def _deregister_missing(self, machine_id: str, values: dict[str, Any]) -> None:
        """Deregister a worker whose instance no longer exists."""
        try:
            node = Node(id=machine_id, role="worker", state="stopping", **values)
            await call_cloud(self._cloud.deregister_target, node)
            left = self._journal.registered()
            self._journal.set_registered({key: left[key] for key in left if key != machine_id})
        except AetherInfraError as error:
            log.warning("%s: %s", values["node_id"], error)

    async def _advance(
        self, operation: Operation, observation: Observation, states: dict[str, DesiredState]
    ) -> None:
        """Take the next step of an operation or of its rollback, and record the result."""
        progress = self._progress[operation.id]
        reached = False
        problem: Exception | None = None
        try:
            reached = await self._do_step(operation, observation, states, progress)
        except AetherInfraError as error:
            problem = error
        except Exception as error:  # A bug must not stop the other operations.
            log.exception("%s failed", operation.id)
            problem = error
        try:
            current = self._journal.operation(operation.id)
            if current and current.state == operation.state:  # Otherwise it was cancelled in the meantime.
                self._write_result(operation, progress, problem, reached=reached)
        except JournalError as error:
            log.error("%s is blocked by the journal: %s", operation.id, error)  # noqa: TRY400 - no traceback needed

    def _write_result(
        self, operation: Operation, progress: StepProgress, problem: Exception | None, *, reached: bool
    ) -> None:
        running = operation.state == "running"
        if reached:
            self._complete(operation)
            return
        error = (str(problem) or type(problem).__name__) if problem else ""
        timeout = self._describe_timeout(operation, progress)
        if running and (timeout or (problem and _is_final(problem, operation))):
            if isinstance(problem, InstanceLostError):
                self.creation_failed_at = asyncio.get_running_loop().time()
            self._journal.update(operation, "undoing", error=": ".join(filter(None, [timeout, error])))
            self.changed.set()
        elif error and error != progress.problem:
            self._journal.note(f"retrying: {error}", operation)
        progress.problem = error

    def _complete(self, operation: Operation) -> None:
        """Record that an operation has succeeded, or that its rollback is complete."""
        running = operation.state == "running"
        if operation.kind == "create" and running:
            self.creation_failed_at = -inf
        operation = self._journal.update(operation, "succeeded" if running else "failed")
        self._progress.pop(operation.id, None)
        self.changed.set()
        details = operation.id, operation.kind, operation.node_id, operation.state, operation.error
        log.info("%s %s %s: %s %s", *details)

    def _describe_timeout(self, operation: Operation, progress: StepProgress) -> str:
        """The timeout message if an operation is overdue; otherwise empty."""
        timeouts = self.timeouts
        seconds = timeouts.request_seconds + timeouts.drain_seconds
        if operation.kind == "create":
            seconds = timeouts.join_seconds
        if progress.seconds < seconds:
            return ""
        message = f"{operation.node_id} did not {GOALS[operation.kind]} within {seconds:.0f} s"
        cause = (self._observer.latest or Observation()).health.explain_worker(operation.node_id)
        return f"{message}: {cause}" if cause else message

    async def _do_step(
        self,
        operation: Operation,
        observation: Observation,
        states: dict[str, DesiredState],
        progress: StepProgress,
    ) -> bool:
        """Take the next step of an operation or of its rollback. Returns whether it is complete."""
        running = operation.state == "running"
        if operation.kind == "dns":
            if running:
                await call_cloud(self._cloud.update_dns_record, DnsRecord(**operation.options))
            return True
        node = observation.node(operation.machine_id or operation.node_id)
        if node is None:
            if running:
                return await self._do_step_without_instance(operation, progress)
            # Nothing else reactivates a core node, so wait until it or its replacement is listed.
            is_core = operation.node_id in self._cluster.node_ids
            return not is_core or observation.node(operation.node_id) is not None
        progress.listed_at = asyncio.get_running_loop().time()
        desired = _desired_during(operation, node, states)
        reached = await self._do_step_with_instance(operation, node, desired, observation, progress)
        # A rollback need not wait for an unhealthy worker, which is registered once it recovers.
        return reached or (not running and desired == "serve" and node.role == "worker")

    async def _do_step_with_instance(
        self,
        operation: Operation,
        node: Node,
        desired: DesiredState,
        observation: Observation,
        progress: StepProgress,
    ) -> bool:
        """Take the next step of an operation whose instance is listed."""
        if (operation.kind, operation.state, node.state) == ("create", "running", "stopping"):
            raise InstanceLostError(node.node_id)
        requested = progress.requested
        reached = await self._reconcile_node(node, desired, observation, progress)
        if operation.kind == "terminate" and progress.requested and not requested:
            self._journal.note("the instance is terminating", operation)
        return reached

    async def _do_step_without_instance(self, operation: Operation, progress: StepProgress) -> bool:
        """Take the next step of an operation whose instance is not listed."""
        missing = asyncio.get_running_loop().time() - progress.listed_at > MISSING_SECONDS
        if operation.kind == "terminate":
            # If a worker reappears, it is terminated again.
            return operation.role == "worker" or progress.requested or missing
        if operation.kind == "create" and not progress.requested:
            spec = NodeSpec(node_id=operation.node_id, **operation.options)
            await call_cloud(self._cloud.create_node, spec)
            progress.requested = True
            self._journal.note("the instance was requested", operation)
        elif missing and operation.kind == "create":
            raise InstanceLostError(operation.node_id)
        elif missing:
            raise NotFoundError(f"{operation.node_id} no longer exists")
        return False

    async def _reconcile_node(
        self, node: Node, desired: DesiredState, observation: Observation, progress: StepProgress
    ) -> bool:
        """Take the next step toward a node's desired state. Returns whether it has been reached."""
        if desired == "serve":
            return await self._activate(node, observation)
        is_stopping = node.state == "stopping"
        # An older manager may have accepted the request.
        if desired != "drain" and not is_stopping and node.irreplaceable:
            raise RejectedError(describe_permanent_loss(node.node_id))
        if not is_stopping and not await self._drain(node, desired, observation):
            return False
        if desired == "drain":
            return True
        await self._terminate(node, progress)
        return False

    async def _terminate(self, node: Node, progress: StepProgress) -> None:
        """Request the termination of a core node once, and that of a worker until it stops."""
        is_stopping = node.state == "stopping"
        if node.role == "core" and not is_stopping and not progress.requested:
            await self._check_quorum(node)  # Other core nodes may have failed since the first check.
        if not progress.requested or (node.role == "worker" and not is_stopping):
            await call_cloud(self._cloud.terminate_node, node)
            progress.requested = True

    async def _activate(self, node: Node, observation: Observation) -> bool:
        """Take the next step toward putting a node in service."""
        if node.state == "stopping":
            return True
        if node.role == "worker" and node.node_id not in observation.health.serving:
            return False
        # If the state is unknown, the node may still be drained.
        state = observation.health.lifecycle.get(node.node_id)
        if _can_drain(node, observation) and state not in ACTIVE_STATES:
            await self._aether.change("activate", node, observation.ready_nodes)
        self._deregistered_at.pop(node.id, None)
        await self._register(node, serves=True)
        return True

    async def _drain(self, node: Node, desired: DesiredState, observation: Observation) -> bool:
        """Take the next step toward taking a node out of service."""
        health = observation.health
        # Aether cannot drain a node that has left the cluster.
        has_left = health.is_conclusive(self._cluster.quorum) and node.node_id not in health.listed
        needs_drain = _can_drain(node, observation) and not has_left
        if needs_drain and node.node_id not in health.drained:
            await self._check_quorum(node)
            await self._aether.change("drain", node, observation.ready_nodes)
            return False
        if needs_drain and node.node_id not in health.idle:
            return False
        if node.drains_itself and desired != "drain":
            return True
        await self._register(node, serves=False)
        now = asyncio.get_running_loop().time()
        deregistered_at = self._deregistered_at.setdefault(node.id, now)
        return now - deregistered_at >= self.timeouts.drain_seconds or node.node_id not in health.live

    async def _register(self, node: Node, *, serves: bool) -> None:
        """Register or deregister a node with the load balancer, unless that was done recently."""
        now = asyncio.get_running_loop().time()
        registered, updated_at = self._registered.get(node.id, (None, -inf))
        if registered is serves and now - updated_at < REFRESH_SECONDS:
            return
        known = self._journal.registered()
        if serves and node.role == "worker" and node.id not in known:
            values = {"node_id": node.node_id, "address": node.address, "zone": node.zone}
            self._journal.set_registered({**known, node.id: values})
        if registered is not None:  # A request that fails may still have taken effect.
            self._registered[node.id] = registered, -inf
        await call_cloud(self._cloud.register_target if serves else self._cloud.deregister_target, node)
        self._registered[node.id] = serves, now


def clamp_workers(cluster: AetherCluster, workers: int) -> int:
    """Clamp a number of workers to the cluster's limits."""
    return max(cluster.min_workers, min(cluster.max_workers, workers))


def find_desired_state(states: Mapping[str, DesiredState], node: Node) -> DesiredState | None:
    """The desired state of a node; None if no request has ever named it."""
    return states.get(node.id) or states.get(node.node_id)


def _can_drain(node: Node, observation: Observation) -> bool:
    return node.role == "core" and observation.health.supports_draining


def _desired_during(operation: Operation, node: Node, states: dict[str, DesiredState]) -> DesiredState:
    """The state that an operation, or its rollback, brings its node to."""
    if operation.role == "core":  # The replacement may reuse the instance id, so ignore earlier requests.
        return DESIRED_STATES[operation.kind] if operation.state == "running" else "serve"
    return find_desired_state(states, node) or "serve"


def _is_final(problem: Exception, operation: Operation) -> bool:
    """Whether an error is not worth retrying."""
    if isinstance(problem, NotFoundError | InstanceLostError | RejectedError):
        return True
    is_temporary = isinstance(problem, CloudError) and problem.temporary
    if is_temporary or isinstance(problem, AetherError | JournalError):
        return False
    return operation.actor != CONTROLLER  # The controller would only submit the same request again.
