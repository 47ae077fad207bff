"""What the supervisor of a standalone worker reports: see `report-worker.sh`.

    ADDRESS STATE GENERATION;APPLICATION ...;PROBLEM ...;REASON[FAILURE][JVM]

A worker serves its report on its health port. Whenever the report changes, the worker also writes it to the core nodes'
key `aether-infra.worker.ID`, except during a deployment or the start of a core node. A worker that stops on purpose
writes `ADDRESS stopped TIME` instead, which the leader removes some minutes later.

The key also names the versions that the worker cannot start:

    [generation GENERATION: APPLICATION does not start: PERCENT-ENCODED CAUSE; ...]

The leader's key `aether-infra.overdue` has `ID:GENERATION` for each report that has been behind for too long.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Final, Self
from urllib.parse import unquote

from attrs import evolve, field, frozen

from aether_infra.cluster.jvm_report import JvmReport
from aether_infra.cluster.protocol import Key, strip_builds

WORKER_KEY: Final = f"{Key.WORKER.full_name}."
HEALTH_PATH: Final = "/{}.txt"
"""The path on the health port, with the worker's node id."""
FAILURE: Final = re.compile(r"\[generation (?P<generation>[0-9]{1,18}): (?P<text>[^][]*)]\Z")


@frozen(kw_only=True)
class WorkerReport:
    """The state of one standalone worker."""

    address: str
    state: str
    """`starting`, `serving`, `failed`, or `switching` during its turn to leave the load balancer."""
    generation: int
    """That of the last record that the worker has run completely."""
    applications: tuple[str, ...] = ()
    """The ids of the blueprints that it runs, which include the user's own versions."""
    problems: tuple[str, ...] = ()
    """Words that `operations/causes.py` explains."""
    reason: str = ""
    """Why it does not serve, and why a version does not start. It can quote an application."""
    failed_generation: int | None = None
    """That of the last record that the worker has tried, if a version of that record does not start."""
    jvm: JvmReport = field(factory=JvmReport)
    """See `jvm_report.py`."""
    is_overdue: bool = False
    """Whether the leader has seen it behind the record for too long."""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a report. Raises a ValueError if it is malformed."""
        headline, applications, problems, reason = strip_builds(text).strip().split(";", 3)
        address, state, generation = headline.split()
        reason, jvm = JvmReport.split(reason)
        failed_generation = None
        if failure := FAILURE.search(reason):
            failed_generation = int(failure["generation"])
            reason = "; ".join(filter(None, [reason[: failure.start()], unquote(failure["text"])]))
        return cls(
            address=address,
            state=state,
            generation=int(generation),
            applications=tuple(applications.split()),
            problems=tuple(problems.split()),
            reason=reason,
            failed_generation=failed_generation,
            jvm=jvm,
        )

    @property
    def is_serving(self) -> bool:
        """Whether it passes the load balancer's health check."""
        return self.state == "serving"


def parse_worker_reports(overrides: Mapping[str, object]) -> dict[str, WorkerReport]:
    """The reports in a core node's dynamic configuration, by node id. A malformed one blocks no command."""
    reports = {}
    overdue = str(overrides.get(Key.OVERDUE.full_name, "")).split()
    for key, value in overrides.items():
        if key.startswith(WORKER_KEY):
            with suppress(ValueError):
                id_ = key.removeprefix(WORKER_KEY)
                report = WorkerReport.parse(str(value))
                reports[id_] = evolve(report, is_overdue=f"{id_}:{report.generation}" in overdue)
    return reports


def parse_stopped_workers(overrides: Mapping[str, object]) -> dict[str, str]:
    """The addresses of the workers that have recently stopped on purpose, by node id."""
    stopped = {}
    for key, value in overrides.items():
        match str(value).split():
            case [address, "stopped", _] if key.startswith(WORKER_KEY):
                stopped[key.removeprefix(WORKER_KEY)] = address
    return stopped
