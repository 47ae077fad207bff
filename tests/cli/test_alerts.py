"""The alert rules and the scrape configurations, checked by Prometheus's own `promtool`."""

import shutil
import subprocess
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from doc_pages import ROOT, blocks

from aether_infra.cli.main import run
from aether_infra.cluster.saturation import SATURATED_MINUTES, SATURATED_PERCENT
from aether_infra.operations.causes import CAUSES

CONFIGURATIONS = [
    each for each in blocks(ROOT / "docs/how-to/monitor.md", "yaml") if "apiVersion" not in each
]
LOST, AT_RISK = "AetherQuorumLost", "AetherQuorumAtRisk"
MISSING, UNWRITABLE = "AetherApplicationMissing", "AetherStorageUnwritable"
NO_WRITES = "AetherWritesFailing"
SUPERVISOR = "AetherSupervisorFailing"
ALERT_OF_CAUSE = {
    "overloaded": "AetherOverloaded",
    "shedding": "AetherSheddingLoad",
    "application-port": "AetherApplicationPortBlocked",
    "management-port": "AetherManagementPortBlocked",
    "dns": "AetherDnsFailing",
    "data-hung": "AetherStorageHung",
    "lost-state": "AetherStateLost",
    "tmp-full": "AetherTmpFull",
    "supervisor": SUPERVISOR,
    "not-serving": "AetherNodeNotServing",
    "metrics-agent": "AetherMetricsAgentFailing",
    "heap": "AetherHeapNearlyFull",
    "open-port": "AetherClusterPortOpen",
    "behind": "AetherWorkerBehind",
    "no-record": "AetherWorkerCutOff",
    "standalone-agent": "AetherWorkerAgentFailing",
}
STALE: dict[str, Any] = {"last_update_timestamp_seconds": 600}
"""A supervisor that has not written its metrics since the cluster was last healthy."""
RUNNING = 'application_running{application="com.example:demo"}'
DOWN: dict[str, Any] = {"up": 0}
GONE: dict[str, Any] = {"up": None}
"""A node that service discovery no longer lists."""
SITE_LABELS = ("namespace", "cluster", "environment", "region", "project_id")
"""Labels that tell clusters of the same name apart."""
MINUTES = 10
"""Each scenario has a healthy cluster for this long, and then the failure."""


def seeing(nodes: int, **values: Any) -> dict[str, Any]:
    return {"core_nodes_seen": nodes, **values}


def problem(cause: str) -> str:
    return f'problem{{cause="{cause}"}}'


SCENARIOS: dict[str, tuple[list[dict[str, Any]], list[str]]] = {
    "healthy": ([{}] * 3, []),
    "one of three is down": ([seeing(2), seeing(2), DOWN], [AT_RISK]),
    "one of five is down": ([*[seeing(4)] * 4, GONE], []),
    "two of five are down": ([*[seeing(3)] * 3, GONE, DOWN], [AT_RISK]),
    "one responds but has not joined": ([{}, {}, {"joined": 0, RUNNING: 0}], [AT_RISK]),
    "one waits to rejoin": ([seeing(2), seeing(2), seeing(2, joined=0, **{RUNNING: 0})], [AT_RISK]),
    "only Prometheus cannot reach one": ([{}, {}, DOWN], []),
    "two of three are down": ([seeing(1, joined=0, **{RUNNING: 0}), DOWN, GONE], [LOST]),
    "the last node still names a leader": ([seeing(1), DOWN, DOWN], [LOST]),
    "there is no leader": ([{"joined": 0}] * 3, [LOST]),
    "all are down": ([DOWN] * 3, [LOST]),
    "all are gone": ([GONE] * 3, [LOST]),
    "a hanging supervisor hides nothing": ([STALE, DOWN, DOWN], [LOST, SUPERVISOR]),
    "one supervisor hangs": ([STALE, {}, {}], [SUPERVISOR]),
    "all supervisors hang": ([STALE] * 3, [SUPERVISOR]),
    "a working supervisor misses the other nodes": ([STALE, STALE, seeing(1)], [LOST, SUPERVISOR]),
    "the application is missing": ([{RUNNING: 0}] * 3, [MISSING]),
    "one node has not seen the application yet": ([{RUNNING: 0}, {}, {}], []),
    "writes hang": ([{"writes_failing": 1}] * 3, [NO_WRITES]),
    "a volume is full": ([{"storage_writable": 0}, {}, {}], [UNWRITABLE]),
}


def series(
    cluster: str, nodes: list[dict[str, Any]], target: str = "", prefix: str = "node"
) -> Iterator[dict[str, str]]:
    """The samples of a cluster's core nodes, one a minute. Each node's dictionary has the values that change.

    `target` has more labels, each followed by a comma. `prefix` starts the label `instance`.
    """
    healthy = {"core_nodes": len(nodes), "core_nodes_seen": len(nodes), "quorum": len(nodes) // 2 + 1}
    healthy |= dict.fromkeys(("up", "core_node", "joined", "storage_writable", RUNNING), 1)
    healthy |= dict.fromkeys(("writes_failing", *map(problem, CAUSES)), 0)
    for number, changes in enumerate(nodes):
        for metric, before in (healthy | {"last_update_timestamp_seconds": 10**6}).items():
            after = changes.get(metric, before) if metric == "up" or "up" not in changes else None
            name, _, label = metric.rstrip("}").partition("{")
            labels = (
                f'aether_cluster="{cluster}", instance="{prefix}-{number}", zone="{number}", {target}{label}'
            )
            later = "stale" if after is None else f"{after}x{MINUTES}"
            name = name if name == "up" else f"aether_infra_{name}"
            yield {"series": f"{name}{{{labels}}}", "values": f"{before}x{MINUTES} {later}"}


def worker_series(changes: dict[str, Any]) -> Iterator[dict[str, str]]:
    """The samples of a busy standalone worker, which has started while the cluster had seven core nodes."""
    metrics = {"core_node": 0, "core_nodes": 7, "core_nodes_seen": 3, "quorum": 4, "worker_generation": 0}
    metrics |= {"joined": 1, "serving": 1, "cpu_utilization": 1, "last_update_timestamp_seconds": 10**6}
    for metric, value in (metrics | changes).items():
        name, _, label = metric.rstrip("}").partition("{")
        yield {
            "series": f'aether_infra_{name}{{aether_cluster="shop", instance="worker", {label}}}',
            "values": value if isinstance(value, str) else f"{value}x{2 * MINUTES}",
        }


def promtool(*arguments: str | Path) -> None:
    if not (executable := shutil.which("promtool")):
        pytest.skip("no promtool: install Prometheus")
    done = subprocess.run([executable, *arguments], capture_output=True, text=True, timeout=300, check=False)
    if "field kubernetes_sd_configs not found" in done.stderr:
        pytest.skip("this promtool was built without Kubernetes discovery, as Debian's is")
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture
def rules(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Path:
    assert run(["alerts"]) == 0
    (tmp_path / "aether-rules.yml").write_text(capsys.readouterr().out, "utf-8")
    return tmp_path / "aether-rules.yml"


def expect(alerts: list[str], minute: int, labels: str = "") -> dict[str, Any]:
    """A test of `promtool`: exactly these alerts fire, for the cluster `shop`. `labels` are their other labels."""
    names = ", ".join(["alertname", "aether_cluster", *SITE_LABELS])
    samples = [
        {"labels": f'{{alertname="{each}", aether_cluster="shop", {labels}}}', "value": 1} for each in alerts
    ]
    firing = f'group by ({names}) (ALERTS{{alertstate="firing"}})'
    return {"expr": firing, "eval_time": f"{minute}m", "exp_samples": samples}


def case(name: str, samples: Iterable[dict[str, str]], *expectations: dict[str, Any]) -> dict[str, Any]:
    return {"name": name, "interval": "1m", "input_series": [*samples], "promql_expr_test": [*expectations]}


def check(rules: Path, cases: Iterable[dict[str, Any]]) -> None:
    file = rules.with_name("test.yml")
    file.write_text(yaml.safe_dump({"rule_files": [rules.name], "tests": [*cases]}), "utf-8")
    promtool("test", "rules", file)


@pytest.mark.emulated
def test_each_failure_fires_only_its_own_alert(rules: Path) -> None:
    cases = [
        case(
            name,
            [*series("shop", nodes), *series("other", [{}] * 3)],
            expect([], MINUTES + 2),  # such as a restart
            expect(alerts, 2 * MINUTES),
        )
        for name, (nodes, alerts) in SCENARIOS.items()
    ]
    check(rules, cases)


@pytest.mark.emulated
def test_each_reported_cause_fires_its_alert_after_a_minute(rules: Path) -> None:
    cases = []
    for cause in CAUSES:
        node = {problem(cause): 1, "storage_writable": int(cause != "data-hung")}
        firing = [expect([ALERT_OF_CAUSE[cause]], minute) for minute in (MINUTES + 2, 2 * MINUTES)]
        cases.append(case(cause, series("shop", [node, {}, {}]), expect([], MINUTES + 1), *firing))
    stale = series("shop", [STALE | {problem("dns"): 1}, {}, {}])
    check(rules, [*cases, case("an old report", stale, expect([SUPERVISOR], MINUTES + 3))])


@pytest.mark.emulated
def test_a_standalone_worker_changes_no_alert_about_the_core_nodes(rules: Path) -> None:
    cases = []
    for name in ("healthy", "one responds but has not joined", "all are gone", "all supervisors hang"):
        nodes, alerts = SCENARIOS[name]
        worker = worker_series({problem("no-record"): int(LOST in alerts)})
        cases.append(case(name, [*series("shop", nodes), *worker], expect(alerts, 2 * MINUTES)))
    check(rules, cases)


@pytest.mark.emulated
def test_each_failure_of_a_standalone_worker_fires_one_alert(rules: Path) -> None:
    new = {"joined": 0, "serving": 0}
    failures: dict[str, tuple[dict[str, Any], list[str]]] = {
        "it serves an old version": ({problem("behind"): 1}, ["AetherWorkerBehind"]),
        "it is overloaded": ({problem("overloaded"): 1}, ["AetherOverloaded"]),
        "it has no route": (new | {problem("no-record"): 1}, ["AetherWorkerCutOff"]),
        "it has another release": (new | {problem("standalone-agent"): 1}, ["AetherWorkerAgentFailing"]),
        "its container keeps ending": (
            new | {"joined": "0 0 stale _ _ " * 4 + "0"},
            ["AetherWorkerNotStarting"],
        ),
        "it starts slowly": (new | {"joined": "_x16 0x4", problem("behind"): 1}, []),
        "it was removed while it started": (new | {"joined": "_x10 0 0 stale"}, []),
    }
    cases = [
        case(name, [*series("shop", [{}] * 3), *worker_series(changes)], expect(alerts, 2 * MINUTES))
        for name, (changes, alerts) in failures.items()
    ]
    check(rules, cases)


@pytest.mark.emulated
def test_a_healthy_cluster_of_the_same_name_hides_no_failure(rules: Path) -> None:
    cases = []
    for label in SITE_LABELS:
        failing, healthy = f'{label}="production",', f'{label}="staging",'
        for name, (nodes, alerts) in SCENARIOS.items():
            if alerts:
                samples = [*series("shop", nodes, failing), *series("shop", [{}] * 3, healthy)]
                cases.append(case(f"{label}: {name}", samples, expect(alerts, 2 * MINUTES, failing)))
    check(rules, cases)


@pytest.mark.emulated
def test_a_node_that_is_scraped_several_times_counts_once(rules: Path) -> None:
    nodes, alerts = SCENARIOS["one responds but has not joined"]
    samples = [
        *series("shop", nodes, 'job="one", replica="a",'),
        *series("shop", nodes, 'job="one", replica="b",'),
        *series("shop", nodes, 'job="two",', prefix="address"),
    ]
    check(rules, [case("three copies", samples, expect(alerts, 2 * MINUTES))])


@pytest.mark.emulated
def test_a_slow_rolling_update_is_no_risk_until_it_stops(rules: Path) -> None:
    """One node is always down, each for four minutes. The last one does not return."""
    joined = {"node-0": "1x9 0x3 1x20", "node-1": "1x13 0x3 1x20", "node-2": "1x17 0x20"}
    samples = list(series("shop", [{}] * 3))
    for sample in samples:
        node = next(node for node in joined if node in sample["series"])
        is_joined = sample["series"].startswith("aether_infra_joined")
        sample["values"] = joined[node] if is_joined else f"{sample['values'].partition('x')[0]}x30"
        if sample["series"].startswith("aether_infra_problem"):
            sample["values"] = f"0x{12 + 4 * int(node[-1])} 1 0x20"  # for a moment, while the node starts
    quiet = [expect([], minute) for minute in range(MINUTES, 23)]
    check(rules, [case("rolling update", samples, *quiet, expect([AT_RISK], 25))])


@pytest.mark.emulated
def test_saturation_has_the_threshold_and_the_delay_of_the_other_alarms(rules: Path) -> None:
    cases = []
    for percent, alerts in (
        (SATURATED_PERCENT - 1, []),
        (SATURATED_PERCENT + 1, ["AetherCoreNodesSaturated"]),
    ):
        samples = list(series("shop", [{}] * 3))
        for number, value in enumerate([*[percent / 100] * 3, 0]):  # The last one is an idle worker.
            labels = f'aether_cluster="shop", instance="node-{number}", zone="{number}"'
            samples.append({"series": f"aether_infra_cpu_utilization{{{labels}}}", "values": f"{value}x20"})
        cases.append(
            case(f"{percent}%", samples, expect([], SATURATED_MINUTES - 1), expect(alerts, SATURATED_MINUTES))
        )
    check(rules, cases)


@pytest.mark.parametrize("block", CONFIGURATIONS, ids=range(len(CONFIGURATIONS)))
def test_the_configurations_of_the_manual_are_valid(block: str, rules: Path) -> None:
    rules.with_name("prometheus.yml").write_text(block, "utf-8")
    promtool("check", "config", rules.with_name("prometheus.yml"))


def test_the_operator_gets_the_same_rules(rules: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["alerts", "--operator"]) == 0
    manifest = yaml.safe_load(capsys.readouterr().out)
    assert (manifest["kind"], manifest["spec"]) == (
        "PrometheusRule",
        yaml.safe_load(rules.read_text("utf-8")),
    )
