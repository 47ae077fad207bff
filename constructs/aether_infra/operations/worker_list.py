"""Lists workers, which Aether does not know, from their reports and the platform's inventory."""

from collections.abc import Collection, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from enum import StrEnum
from typing import Final

from attrs import field, frozen

from aether_infra.cluster.worker_report import WorkerReport
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.inventory import TERMINATING, PlatformNode

BOOT_DEADLINE: Final = timedelta(minutes=10)
"""From the start of a VM to its first report, which a worker writes before Java has started."""


class WorkerState(StrEnum):
    """What is known about a worker, in the words of `status`."""

    SERVING = "serving"
    STARTING = "starting"
    SWITCHING = "switching"
    FAILED = "failed"
    UNREPORTED = "no report"
    NOT_READY = "not ready"
    STOPPED = "out of service"


@frozen
class Worker:
    """A worker."""

    name: str
    """Its name on the platform, if that is known, because `restart` and `logs` take that one."""
    state: WorkerState
    reason: str = ""
    report: WorkerReport | None = None
    is_current: bool = True
    """False if it may have changed or vanished without being able to report that."""
    owes_report: bool = False
    """Whether it has no report, although it has had the time to write one."""

    @property
    def may_serve(self) -> bool:
        """Whether it serves or is only away for its turn, or nothing current says otherwise."""
        if self.state in {WorkerState.NOT_READY, WorkerState.STOPPED}:
            return False
        return self.state in {WorkerState.SERVING, WorkerState.SWITCHING} or not self.is_current

    def describe(self) -> str:
        """Say why it does not serve."""
        return f"the worker {self.name} does not serve: {self.reason or self.state}"


@frozen
class WorkerReports:
    """The reports that the core nodes have."""

    by_id: Mapping[str, WorkerReport]
    are_current: bool
    """Workers write nothing during a deployment, while a core node starts, or without a quorum."""
    stopped: Mapping[str, str] = field(factory=dict)
    """The addresses of the workers that have just stopped on purpose, by id. The platform may still list them."""

    def list_workers(self) -> list[Worker]:
        """List the workers without the platform."""
        return [
            _from_report(id_, each, is_current=self.are_current) for id_, each in sorted(self.by_id.items())
        ]

    def match(
        self, cluster: DeployedCluster, nodes: Sequence[PlatformNode], forwarding: Collection[str] = ()
    ) -> list[Worker]:
        """List the platform's workers with their reports, except the `forwarding` ones, which Aether lists."""
        workers = [self._combine(cluster, node) for node in nodes if node.name not in forwarding]
        if cluster.is_on_vms:  # Not every inventory has the manager's VMs.
            for id_ in self.by_id.keys() - {self.find_id(node) for node in nodes}:
                if self.by_id[id_].state in {"serving", "switching"}:
                    workers.append(_from_report(id_, self.by_id[id_], is_current=False))
                else:
                    workers.append(Worker(id_, WorkerState.NOT_READY, self.by_id[id_].reason))
        return sorted(workers, key=lambda worker: worker.name)

    def find_id(self, node: PlatformNode) -> str:
        """Return the id under which a worker reports; empty if it has no report."""
        for id_, report in self.by_id.items():
            if _is_same_worker(node, id_, report.address):
                return id_
        return ""

    def _combine(self, cluster: DeployedCluster, node: PlatformNode) -> Worker:
        report = self.by_id.get(self.find_id(node))
        if not node.ready:
            if cluster.is_on_vms or node.reason == TERMINATING:
                return Worker(node.name, WorkerState.STOPPED, node.reason)
            if report is None or report.is_serving or not self.are_current:
                return Worker(node.name, WorkerState.NOT_READY, node.reason, report, is_current=False)
        elif report is None:
            return self._without_report(cluster, node)
        elif cluster.namespace and report.state in {"starting", "failed"}:  # A ready pod serves.
            return Worker(node.name, WorkerState.SERVING, owes_report=self.are_current and report.is_overdue)
        return _from_report(node.name, report, is_current=self.are_current)

    def _without_report(self, cluster: DeployedCluster, node: PlatformNode) -> Worker:
        has_stopped = any(_is_same_worker(node, id_, address) for id_, address in self.stopped.items())
        could_report = self.are_current and not has_stopped
        if not cluster.is_on_vms:  # A pod or a task is ready only after its start.
            return Worker(node.name, WorkerState.SERVING, owes_report=could_report)
        return Worker(
            node.name,
            WorkerState.UNREPORTED,
            "its VM runs, but it has not reported to the core nodes",
            is_current=self.are_current,
            owes_report=could_report and not _is_booting(node),
        )


def _is_same_worker(node: PlatformNode, id_: str, address: str) -> bool:
    return id_.lower() == node.name.lower() or address == node.address


def _is_booting(node: PlatformNode) -> bool:
    """A VM of unknown age is not excused."""
    try:
        started_at = datetime.fromisoformat(node.started_at).astimezone(UTC)
    except ValueError:
        return False
    return datetime.now(UTC) - started_at < BOOT_DEADLINE


def _from_report(name: str, report: WorkerReport, *, is_current: bool) -> Worker:
    states = {
        "serving": WorkerState.SERVING,
        "switching": WorkerState.SWITCHING,
        "failed": WorkerState.FAILED,
    }
    return Worker(name, states.get(report.state, WorkerState.STARTING), report.reason, report, is_current)
