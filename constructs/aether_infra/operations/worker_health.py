"""Adds the workers to a health check."""

import time
from collections.abc import Sequence
from typing import Final

from attrs import evolve

from aether_infra.applications.core_reports import CoreReports
from aether_infra.applications.desired import Record, SharedState
from aether_infra.cluster.membership import Membership
from aether_infra.errors import AetherInfraError
from aether_infra.messages.progress import report
from aether_infra.operations.causes import Finding, group_by_cause
from aether_infra.operations.health_result import ClusterHealth, NodeRow
from aether_infra.operations.worker_lag import (
    find_failed_versions,
    find_overdue,
    find_unrecorded,
    find_unreported,
    list_unrecorded,
)
from aether_infra.operations.worker_list import Worker, WorkerReports, WorkerState
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

REPORT_SECONDS: Final = 6
"""How long a worker takes to write a report that it had to postpone."""
READ_SECONDS: Final = 60
KEEP_WORKERS: Final = "workers keep serving, but need the core nodes to start, so do not restart one"


def check_workers(
    health: ClusterHealth,
    core: CoreReports,
    nodes: Membership,
    access: ClusterAccess | None,
    *,
    api: ManagementApi,
    can_write: bool,
    allow_overload: bool,
) -> ClusterHealth:
    """List the workers. An outdated report counts only if it shows that an application is lost."""
    can_report = can_write and _have_all_joined(core, nodes)
    state, workers = _find_workers(api, core.state, nodes, access, can_report=can_report)
    if health.problems and not nodes.has_leader and any(each.may_serve for each in workers):
        health = evolve(health, problems=[*health.problems, KEEP_WORKERS])
    findings = _list_findings(workers, state.record, are_current=can_report and not state.locks)
    generation = state.record.generation if state.is_applied else 0
    return _add_workers(health, workers, findings, generation, allow_overload=allow_overload)


def warn_of_unreported_workers(api: ManagementApi, access: ClusterAccess) -> None:
    """Call it after a change. Only the platform knows a worker whose report had vanished before that."""
    api = api.within(READ_SECONDS)
    try:
        nodes = read_membership(api)
        core = CoreReports.read(api, SharedState.read(api), nodes.connected_core)
        _, workers = _find_workers(api, core.state, nodes, access, can_report=_have_all_joined(core, nodes))
    except AetherInfraError as error:
        report(f"warning: cannot check whether all workers have reported: {error}")
    else:
        for finding in find_unreported(workers):
            report(f"warning: {finding}")


def _have_all_joined(core: CoreReports, nodes: Membership) -> bool:
    return len(core.nodes) == len(nodes.core) and not core.starting


def _find_workers(
    api: ManagementApi,
    state: SharedState,
    nodes: Membership,
    access: ClusterAccess | None,
    *,
    can_report: bool,
) -> tuple[SharedState, list[Worker]]:
    """Return the workers, and the keys that have their reports. A missing report is looked for twice."""
    workers = _list_workers(state, nodes, access, can_report=can_report)
    if any(each.owes_report for each in workers):
        time.sleep(REPORT_SECONDS)
        state = SharedState.read(api.within(READ_SECONDS))
        workers = _list_workers(state, nodes, access, can_report=can_report)
    return state, workers


def _list_workers(
    state: SharedState, nodes: Membership, access: ClusterAccess | None, *, can_report: bool
) -> list[Worker]:
    """Without permission to query the platform, only their reports count."""
    reports = WorkerReports(state.workers, can_report and not state.locks, state.stopped_workers)
    if access and access.cluster.has_workers:
        try:
            return reports.match(access.cluster, access.nodes.find("worker"), nodes.connected)
        except WrongClusterError:
            raise
        except AccessError as error:
            report(f"note: only the workers that have reported are listed: {error.message}")
    return reports.list_workers()


def _add_workers(
    health: ClusterHealth,
    workers: Sequence[Worker],
    findings: Sequence[Finding],
    generation: int,
    *,
    allow_overload: bool,
) -> ClusterHealth:
    """Add a row for each worker, and its problems. `generation` is that of the record that it should run."""
    problems = [each.describe() for each in workers if each.state is WorkerState.FAILED and each.is_current]
    warnings = list(health.warnings)
    for finding in findings:
        if finding.cause.severity.fails(allow_overload=allow_overload) and not finding.is_outdated:
            problems.append(str(finding))
        else:
            warnings.append(finding)
    nodes = [*health.nodes, *(_describe(each, generation) for each in workers)]
    return evolve(health, nodes=nodes, warnings=warnings, workers=workers).lacking_capacity(problems)


def _list_findings(workers: Sequence[Worker], record: Record, *, are_current: bool) -> list[Finding]:
    # A worker's own reason says more than `not-serving`.
    reported = {each.name: {*each.report.problems} - {"not-serving"} for each in workers if each.report}
    outdated = {each.name for each in workers if not each.is_current}
    for each in workers:
        if list_unrecorded(each, record):
            reported[each.name].discard("behind")
    lag = []
    if are_current:
        lag = [*find_unreported(workers), *find_overdue(workers), *find_failed_versions(workers, record)]
    # Core nodes that have lost their applications have just started, so this cannot wait until the reports are current.
    return [*group_by_cause(reported, outdated), *lag, *find_unrecorded(workers, record)]


def _describe(worker: Worker, generation: int) -> NodeRow:
    if worker.report is None:
        return NodeRow(
            worker.name, "worker", worker.state, worker.reason or "its versions are not reported yet"
        )
    status = str(worker.state)
    is_behind = worker.report.generation < generation or "behind" in worker.report.problems
    if worker.state is WorkerState.SERVING and is_behind:
        status += ", behind"
    if not worker.is_current and worker.state is not WorkerState.NOT_READY:
        status += " (last report)"
    details = [", ".join(worker.report.applications), worker.reason]
    return NodeRow(worker.name, "worker", status, "; ".join(filter(None, details)))
