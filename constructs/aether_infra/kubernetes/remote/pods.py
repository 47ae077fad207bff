"""Lists, restarts and deletes the pods of a cluster."""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final

from attrs import evolve, field, frozen

from aether_infra.cluster.membership import quorum_of
from aether_infra.cluster.tags import CLUSTER, ROLE
from aether_infra.errors import Remedy
from aether_infra.kubernetes.remote.api_server import INSTANCE, KubernetesApi, KubernetesObject, Metadata
from aether_infra.kubernetes.remote.autoscaler import find_autoscaler_warnings
from aether_infra.kubernetes.remote.lost_nodes import Recovery
from aether_infra.kubernetes.shared_names import MANAGER, STATEFUL_SET, core_pod_names
from aether_infra.messages.progress import report
from aether_infra.remote.cli_output import read
from aether_infra.remote.executables import AccessError, ExecutableError
from aether_infra.remote.inventory import (
    MISSING,
    RECOVERY_PAGE,
    TERMINATING,
    Inventory,
    NodeRestart,
    PlatformNode,
    Role,
)
from aether_infra.remote.polling import wait_until
from aether_infra.remote.restarts import JOIN_SECONDS, SCRIPT_SECONDS, Restarter, wait_for_replacement
from aether_infra.remote.teardown import DELETE_SECONDS, ManagerWorkers

FAILURE: Final = re.compile(r"BackOff$|^ErrImage|ContainerError$|ConfigError$|^InvalidImageName$")
"""The reasons for which a container waits after a failure, unlike those of `CREATING`."""
CREATING: Final = {"ContainerCreating", "PodInitializing"}
FINISHED: Final = ("Failed", "Succeeded")
PROGRESS_DEADLINE: Final = timedelta(minutes=10)
"""Source: https://kubernetes.io/docs/concepts/workloads/controllers/deployment/#progress-deadline-seconds"""


@frozen
class _Cause:
    """A condition, a container's state or an event."""

    type: str = ""
    status: str = ""
    reason: str = ""
    message: str = ""
    last_transition_time: str = ""
    exit_code: int = 0
    finished_at: str | None = None

    def describe(self) -> list[str]:
        """The message of a terminated container is the end of its log, of which one line has the cause."""
        lines = self.message.strip().split("\n")
        # Another process of the container can log after the supervisor.
        cause = next((line for line in lines if "the node cannot start: " in line), lines[-1])
        return list(filter(None, [self.reason, cause]))


@frozen
class _ContainerState:
    waiting: _Cause = _Cause()
    terminated: _Cause = _Cause()


@frozen
class _ContainerStatus:
    name: str = ""
    ready: bool = False
    restart_count: int = 0
    state: _ContainerState = _ContainerState()
    last_state: _ContainerState = _ContainerState()


@frozen
class _PodStatus:
    phase: str = "Pending"
    conditions: list[_Cause] = field(factory=list)
    init_container_statuses: list[_ContainerStatus] = field(factory=list)
    container_statuses: list[_ContainerStatus] = field(factory=list)

    def condition(self, type_: str) -> _Cause:
        return next((each for each in self.conditions if each.type == type_), _Cause())

    def list_causes(self) -> list[_Cause]:
        causes = [self.condition("PodScheduled")]
        for container in (*self.init_container_statuses, *self.container_statuses):
            if not container.ready:
                state = container.state
                causes += [
                    state.waiting,
                    state.terminated if state.terminated.reason else container.last_state.terminated,
                ]
        return causes

    @property
    def has_failed(self) -> bool:
        return any(FAILURE.search(each.reason) for each in self.list_causes())

    @property
    def is_stuck(self) -> bool:
        """Whether a container has failed, or the pod has not become ready within a Deployment's deadline."""
        if self.has_failed:
            return True
        since = (
            self.condition("Ready").last_transition_time
            or self.condition("PodScheduled").last_transition_time
        )
        return bool(since) and datetime.now(UTC) - datetime.fromisoformat(since) > PROGRESS_DEADLINE


@frozen
class _PodSpec:
    node_name: str = ""


@frozen
class _Pod:
    metadata: Metadata
    spec: _PodSpec = _PodSpec()
    status: _PodStatus = field(factory=_PodStatus)

    def has_role(self, role: Role) -> bool:
        if self.metadata.labels.get("app.kubernetes.io/name") == MANAGER:
            return role == "manager"
        return self.metadata.labels.get(ROLE) == role

    def find_remedy(self, recovery: Recovery) -> Remedy | None:
        status = self.status
        # For a host that does not respond, the node controller changes only the condition `Ready`.
        looks_abandoned = (
            status.condition("ContainersReady").status == "True" != status.condition("Ready").status
        )
        host = self.spec.node_name
        if host and (remedy := recovery.free_pod(self.metadata.name, host, looks_abandoned=looks_abandoned)):
            return remedy
        if status.phase == "Pending" and not status.has_failed:
            return recovery.place_pod(self.metadata, status.condition("PodScheduled").message)
        return None

    def list_restarts(self) -> Iterator[tuple[str, NodeRestart]]:
        for container in self.status.container_statuses:
            last = container.last_state.terminated
            if last.finished_at:
                time = datetime.fromisoformat(last.finished_at)
                reason = f"{last.reason}, exit code {last.exit_code} of the container {container.name}"
                yield container.name, NodeRestart(time, self.metadata.name, reason, container.restart_count)

    def describe(self, role: Role) -> PlatformNode:
        node = PlatformNode(role, self.metadata.name, self.metadata.uid)
        if self.metadata.deletion_timestamp:
            return node.down(TERMINATING)
        if self.status.condition("Ready").status == "True":
            return node
        details = [text for each in self.status.list_causes() for text in each.describe()]
        reason = ": ".join([self.status.phase.replace("Running", "Running, but not ready"), *details])
        if self.status.has_failed:
            return node.failed(reason)
        if details and CREATING.issuperset(details) and not self.status.is_stuck:
            return node.starting(reason)
        return evolve(node.down(reason), is_running=self.status.phase == "Running")


@frozen
class Pods(Inventory):
    """The pods of a cluster. A pod is ready once it has passed the rollout gate."""

    api: KubernetesApi

    def find(self, *roles: Role) -> list[PlatformNode]:
        """List the pods, and the core nodes that have none."""
        cluster = self.api.cluster
        names = core_pod_names(cluster.core_nodes) if "core" in roles else []
        nodes = {name: PlatformNode("core", name, "").down(MISSING) for name in names}
        pods = self.api.find(list[_Pod], "pods", f"{INSTANCE}={cluster.name}")
        nodes |= {
            pod.metadata.name: pod.describe(role) for role in roles for pod in pods if pod.has_role(role)
        }
        return sorted(nodes.values())

    def inspect(self, *roles: Role) -> list[PlatformNode]:
        """Add the reason why the StatefulSet cannot create a pod, such as a quota. Only its events have it."""
        nodes = self.find(*roles)
        if all(node.target for node in nodes):
            return nodes
        command = f"get events --field-selector=involvedObject.name={STATEFUL_SET},type=Warning"
        with suppress(ExecutableError):
            if events := read(self.api.kubectl, list[_Cause], command, at="items"):
                return [node if node.target else node.down(events[-1].message) for node in nodes]
        return nodes

    def find_remedies(self, down: Sequence[PlatformNode]) -> list[Remedy]:
        """Name a lost host, zone or volume. Only a minority can give up its volumes without losing applications."""
        cluster = self.api.cluster
        recovery = Recovery(self.api)
        pods = self.api.find(list[_Pod], "pods", f"{INSTANCE}={cluster.name}")
        found = {
            pod.metadata.name: pod for pod in pods if any(node.target == pod.metadata.uid for node in down)
        }
        remedies = list(filter(None, (found[name].find_remedy(recovery) for name in sorted(found))))
        if len(remedies) >= quorum_of(cluster.core_nodes):
            return [
                Remedy(
                    "Most core nodes lack their host or volume. Delete no volume before you read",
                    [RECOVERY_PAGE],
                )
            ]
        return remedies

    def find_stuck_workers(self) -> list[str]:
        """Report each worker pod that fails to start. A rolling update stops at the first one."""
        pods = self.api.find(list[_Pod], "pods", f"{INSTANCE}={self.api.cluster.name},{ROLE}=worker")
        # A pod that has failed for good, such as an evicted one, stays listed after its replacement has started.
        live = (
            pod for pod in pods if not pod.metadata.deletion_timestamp and pod.status.phase not in FINISHED
        )
        nodes = (pod.describe("worker") for pod in live if pod.status.is_stuck)
        return [f"the worker {node.name} does not start: {node.reason}" for node in nodes if not node.ready]

    def find_scaling_warnings(self) -> list[str]:
        """Report the conditions of the HorizontalPodAutoscaler."""
        return find_autoscaler_warnings(self.api)

    def find_restarts(self) -> list[NodeRestart]:
        """List the last restart of each container. Kubernetes forgets it when the pod is replaced."""
        return [restart for _, restart in self.find_previous_containers()]

    def find_previous_containers(self) -> list[tuple[str, NodeRestart]]:
        """List the name and the last restart of each container that has restarted in its pod."""
        pods = self.api.find(list[_Pod], "pods", f"{INSTANCE}={self.api.cluster.name}")
        return [each for pod in pods for each in pod.list_restarts()]

    def delete(self, nodes: Sequence[PlatformNode]) -> None:
        """Delete pods, and wait until they are gone.

        kubectl's own wait can hang if a StatefulSet has already created a new pod of the same name. Source:
        https://github.com/kubernetes/kubernetes/issues/135562
        """
        names = (node.name for node in nodes)
        self.api.kubectl.run("delete pod --ignore-not-found --wait=false", *names, timeout=SCRIPT_SECONDS)
        wait_until(partial(self._describe_remaining, nodes), SCRIPT_SECONDS)

    def _describe_remaining(self, deleted: Sequence[PlatformNode]) -> str:
        pods = self.api.find(list[KubernetesObject], "pods", f"{INSTANCE}={self.api.cluster.name}")
        uids = {pod.metadata.uid for pod in pods}
        return next((f"{node.name} has not stopped" for node in deleted if node.target in uids), "")


@frozen
class PodRestarter(Restarter):
    """Replaces pods. Unlike `kubectl rollout restart`, that leaves nothing for Terraform to undo."""

    api: KubernetesApi
    pods: Pods

    def restart(self, node: PlatformNode) -> None:
        """Evict the pod, so that a concurrent node drain and this restart share one disruption budget."""
        if not node.ready:  # The budget already counts it as down, and could keep it from being repaired.
            self.force_restart(node)
            return
        before = self.pods.find(node.role)
        wait_until(partial(self._try_eviction, node), JOIN_SECONDS)
        wait_for_replacement(self.pods, node, before)

    def force_restart(self, node: PlatformNode) -> None:
        """Delete the pod. Without a quorum, the disruption budget allows no eviction."""
        if node.role == "core" and not node.ready and (remedies := self.pods.find_remedies([node])):
            raise AccessError(
                "a restart cannot bring back a pod without its host or volume", remedies=remedies
            )
        before = self.pods.find(node.role)
        self.pods.delete([node])
        wait_for_replacement(self.pods, node, before)

    def _try_eviction(self, node: PlatformNode) -> str:
        """Request the eviction, and return why it must be repeated.

        Source: https://kubernetes.io/docs/concepts/scheduling-eviction/api-eviction/
        """
        path = f"/api/v1/namespaces/{self.api.cluster.namespace}/pods/{node.name}/eviction"
        eviction = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": node.name},
            "deleteOptions": {"preconditions": {"uid": node.target}},
        }
        try:
            self.api.kubectl.run(f"create --raw={path} --filename=-", stdin=json.dumps(eviction))
        except ExecutableError as error:
            if "(TooManyRequests)" in error.output:
                return f"the disruption budget does not allow evicting {node.name}"
            if error.is_denied:
                report("warning: you may not create pods/eviction, so the disruption budget is not checked")
                self.pods.delete([node])
            elif not re.search(r"\((?:NotFound|Conflict)\)", error.output):  # otherwise it was replaced
                raise
        return ""


@frozen
class ManagerPods(ManagerWorkers):
    """The worker pods that belong to the Deployment itself. A ReplicaSet would replace its own."""

    api: KubernetesApi
    pods: Pods

    def stop_manager(self) -> None:
        """Scale the manager to zero."""
        if self.api.get(KubernetesObject, "deployment", MANAGER):
            self.api.kubectl.run(f"scale deployment/{MANAGER} --replicas=0")
            wait_until(
                lambda: "the manager has not stopped" if self.pods.find("manager") else "", DELETE_SECONDS
            )

    def find(self) -> list[PlatformNode]:
        """List the pods by their owner."""
        pods = self.api.find(
            list[KubernetesObject], "pods", f"{CLUSTER}={self.api.cluster.name},{ROLE}=worker"
        )
        return [
            PlatformNode("worker", each.name, each.uid, ready=not each.deletion_timestamp)
            for each in (pod.metadata for pod in pods)
            if any(owner.kind == "Deployment" for owner in each.owner_references)
        ]

    def terminate(self, workers: Sequence[PlatformNode]) -> None:
        """Delete pods."""
        self.pods.delete(workers)
