"""The cause of a failed start, from a worker's events through its report to the CLI."""

import json
import random

import pytest
from application_api import TRACE

from aether_infra.applications.responses import MAX_CAUSE_LENGTH, root_cause
from aether_infra.cluster.jvm_report import JvmReport, Repairs, format_repaired
from aether_infra.cluster.protocol import BUILD_DIGITS, BUILD_MARK
from aether_infra.cluster.worker_report import WorkerReport

WORKER = """
    mkdir -p "$WORKER/g:app" "$TMP/health"; cd "$WORKER/g:app"
    echo 'g:app:2 g:web:2 0 a1' >wanted; touch "$TMP/health/serving"; record='7;'
    log() { :; }; upload_version() { :; }; download_version() { :; }; stop_version() { :; }; read_own_slices() { :; }
    start_version() { false; }; query_application() { echo runs; }
    get() { cat "$TMP/events"; }
    cat >"$TMP/events"
"""
PREFIX = "g:app:2 does not start"


@pytest.fixture
def report_after(shell):
    """A function that returns the report of a worker on which `g:app:2` fails for a reason."""

    def run(reason, commands="try_to_follow"):
        events = [{"type": "DEPLOYMENT_FAILED", "details": {"reason": reason}}] if reason else []
        script = f'{WORKER}{commands}; compose_report; printf %s "$worker_report"'
        text = shell(
            script,
            json.dumps(events, ensure_ascii=False),
            variant="worker",
            follow_delay=2,
            round_at=0,
        )
        assert json.dumps(text) == f'"{text}"', "the worker writes it into JSON, and compares it with JSON"
        return WorkerReport.parse(text)

    return run


CAUSES = {
    "a stack trace": TRACE.format("demo.Hello"),
    "several lines": "Composite:\n  one\n  one\n\tat a.B.c(B.java:1)\n  two\n  three",
    "quotes": 'user "shop" can\'t open C:\\new\\u0022',
    "shell": "$(touch x) `id` ${HOME} * %s %41 ; a",
    "other scripts": "Schlüssel fehlt: 設定",
    "the end of a report": "x][repairs=applied heap=1]",
    "another failure": "[generation 9: g:other:1 does not start",
    "long": "x" * 20 * MAX_CAUSE_LENGTH,
}


@pytest.mark.parametrize("reason", CAUSES.values(), ids=CAUSES)
def test_a_worker_quotes_the_same_cause_as_a_core_node(report_after, reason):
    report = report_after(reason)
    assert report.reason == f"{PREFIX}: {root_cause(reason)}"
    assert (report.state, report.failed_generation, report.jvm) == (
        "serving",
        7,
        JvmReport(Repairs.OFF, used_mib=0),
    )


@pytest.mark.parametrize("seed", range(3))
def test_no_text_breaks_a_report(report_after, seed):
    characters = [*map(chr, range(0x180)), *'\\"%[];' * 20, "\U0001f600"]
    report = report_after("a" + "".join(random.Random(seed).choices(characters, k=700)))  # noqa: S311
    assert report.reason.startswith(f"{PREFIX}: a")
    assert report.failed_generation == 7


FAILED = "try_to_follow; record='8;'"
ADD_OTHER = "mkdir ../g:other; echo g:other:1 g:api:1 0 b1 >../g:other/wanted"
FAILURES = {
    "a new record that it has not tried": (FAILED, 7, f"{PREFIX}: broken"),
    "a new record with the same version": (f"{FAILED}; try_to_follow", 8, f"{PREFIX}: broken"),
    "the next version starts": (f"{FAILED}; start_version() {{ :; }}; try_to_follow", None, ""),
    "the next version cannot be downloaded": (
        f"{FAILED}; echo g:app:3 >wanted; download_version() {{ false; }}; try_to_follow",
        None,
        "",
    ),
    "the next version fails before its start": (
        f"{FAILED}; echo g:app:3 >wanted; upload_version() {{ false; }}; try_to_follow",
        None,
        "",
    ),
    "the events cannot be read": ("get() { false; }; try_to_follow", 7, PREFIX),
    "it fails on the core nodes too": ("query_application() { echo fails; }; try_to_follow", None, ""),
    "another application fails too": (
        f"{FAILED}; {ADD_OTHER}; try_to_follow",
        8,
        f"{PREFIX}: broken; g:other:1 does not start: broken",
    ),
    "another application is still being downloaded": (
        f'{FAILED}; {ADD_OTHER}; download_version() {{ [ "${{1%% *}}" = g:app:2 ]; }}; try_to_follow',
        None,
        "",
    ),
    "another application awaits its turn": (
        f"{FAILED}; {ADD_OTHER}; start_function=start_alone; choose_start() {{ [ ${{1##*:}} = app ]; }}; try_to_follow",
        None,
        "",
    ),
}


@pytest.mark.parametrize(("commands", "generation", "reason"), FAILURES.values(), ids=FAILURES)
def test_which_failure_a_worker_reports(report_after, commands, generation, reason):
    report = report_after("broken", commands)
    assert (report.failed_generation, report.reason) == (generation, reason)


def test_a_report_shows_the_versions_of_the_user():
    id_ = f"g:app:2{BUILD_MARK}{'a' * BUILD_DIGITS}"
    report = WorkerReport.parse(f"10.0.0.1 serving 3;{id_};;[generation 4: {id_} does not start]")
    assert (report.applications, report.reason) == (("g:app:2",), PREFIX)


def test_the_report_of_an_earlier_release_names_no_failure():
    report = WorkerReport.parse("10.0.0.1 failed 3;;behind;it cannot start g:app" + format_repaired(256))
    assert (report.failed_generation, report.reason) == (None, "it cannot start g:app")
