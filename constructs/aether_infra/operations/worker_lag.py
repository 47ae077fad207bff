"""Finds the workers that may serve the wrong code."""

from collections.abc import Iterator, Sequence
from typing import Final

from aether_infra.applications.desired import Record
from aether_infra.applications.jars import base_of
from aether_infra.operations.causes import Cause, Finding, Severity
from aether_infra.operations.worker_list import Worker, WorkerState

CHECK_ROUTE: Final = (
    "Read `aether-infra logs --node NAME`, and check the route to the core nodes. "
    "If you have changed a key or the secret, restart the worker"
)
UNREPORTED: Final = Cause(
    "the worker runs, but has no current report, so it may serve old versions", CHECK_ROUTE, Severity.LAG
)
OVERDUE: Final = Cause("the last deployment has not been confirmed for minutes", CHECK_ROUTE, Severity.LAG)
FAILED_VERSION: Final = Cause(
    "the deployed version of an application does not start",
    "The worker keeps trying. Fix the cause, or roll back the application",
    Severity.LAG,
)
UNRECORDED_ADVICE: Final = (
    "If the core nodes have lost it, run `aether-infra app restore BACKUP`, or deploy it again. Until then, restart no "
    "worker. If you have deleted it, run `aether-infra restart NAME`"
)


def find_unreported(workers: Sequence[Worker]) -> Iterator[Finding]:
    """Name the workers that owe a report."""
    if names := [each.name for each in workers if each.owes_report]:
        yield Finding(UNREPORTED, names)


def find_failed_versions(workers: Sequence[Worker], record: Record) -> Iterator[Finding]:
    """Name the serving workers that cannot start the record. After a minute, they report `behind` instead."""
    reports = {
        each.name: each.report for each in workers if each.report and each.state is WorkerState.SERVING
    }
    failing = [name for name, each in reports.items() if each.failed_generation == record.generation]
    if names := [name for name in failing if "behind" not in reports[name].problems]:
        yield Finding(FAILED_VERSION, names)


def list_unrecorded(worker: Worker, record: Record) -> list[str]:
    """The applications that a worker keeps running, although the record lacks them.

    A deletion leaves a record, so core nodes without one have lost them. Otherwise the worker may just be slow, until
    it has followed the record and still reports `behind`.
    """
    report = worker.report
    if not report:
        return []
    if record.generation and ("behind" not in report.problems or report.generation != record.generation):
        return []
    return [id_ for id_ in report.applications if base_of(id_) not in record.current]


def find_unrecorded(workers: Sequence[Worker], record: Record) -> Iterator[Finding]:
    """Name each application that workers have kept, because the core nodes may have lost it."""
    for id_ in sorted({id_ for each in workers for id_ in list_unrecorded(each, record)}):
        cause = Cause(f"{id_} still runs, although it is not deployed", UNRECORDED_ADVICE, Severity.LAG)
        yield Finding(cause, [each.name for each in workers if id_ in list_unrecorded(each, record)])


def find_overdue(workers: Sequence[Worker]) -> Iterator[Finding]:
    """Name the workers that only the leader calls behind."""
    if names := [each.name for each in workers if _is_silently_overdue(each)]:
        yield Finding(OVERDUE, names)


def _is_silently_overdue(worker: Worker) -> bool:
    if not worker.report or worker.state in {WorkerState.NOT_READY, WorkerState.FAILED}:
        return False
    return worker.report.is_overdue and not (worker.is_current and "behind" in worker.report.problems)
