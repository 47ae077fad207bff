"""The metric math of alarms and scaling policies, when metrics are missing or late."""

import re
from statistics import fmean
from typing import Any

import pytest

from aether_infra import ShutdownConfig

STANDALONE = 'cloud.worker_mode = "standalone"\n[cloud.aws]'


def evaluate(expression: str, values: dict[str, float | None]) -> float | None:
    """Evaluate an expression for one data point, as CloudWatch documents it. None is a missing value.

    Source: https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/using-metric-math.html (as of 2026-12).
    """

    def total(items: list[float | None]) -> float | None:
        known = [each for each in items if each is not None]
        return sum(known) if known else None

    functions = {
        "METRICS": lambda: list(values.values()),
        "SUM": total,
        "AVG": lambda items: (total(items) or 0) / len(items),
        "MAX": lambda items: max(each for each in items if each is not None),
        "IF": lambda condition, then, otherwise: then if condition else otherwise,
        "FILL": lambda value, filler: filler if value is None else value,
        "TIME_SERIES": float,
        "POSITIVE": lambda value: None if value is None else int(value > 0),
        "IF_BELOW": lambda value, limit, less: None if value is None or value >= limit else value - less,
    }
    code = re.sub(r"IF\((\w+|FILL\(\w+,0\))>0,1,0\)", r"POSITIVE(\1)", expression)
    code = re.sub(r"IF\((\w+)<(\d+),\1-(\d+)\)", r"IF_BELOW(\1,\2,\3)", code)
    code = code.replace(" AND ", " and ")
    result: float | None = eval(code, functions, values)  # noqa: S307 - our own expression
    return result


@pytest.mark.parametrize(
    ("values", "running"),
    [((1, 1, 1), 3), ((1, None, 1), 2), ((None, None, None), None)],
    ids=["healthy", "one node is down", "the minute is not reported yet"],
)
def test_alarms_count_running_nodes(synthesize: Any, values: tuple[Any, ...], running: int | None) -> None:
    alarms = synthesize("[cloud.aws]").resources("cloudwatch_metric_alarm").values()
    counting = [alarm for alarm in alarms if "running core nodes" in str(alarm.get("metric_query"))]
    assert len(counting) == 2
    for alarm in counting:
        metrics = dict(zip(("node_1", "node_2", "node_3"), values, strict=True))
        assert evaluate(alarm["metric_query"][-1]["expression"], metrics | {"serving": 3}) == running
    # If no node reports, the quorum alarm fires, and the other one keeps its state.
    treatments = {alarm["alarm_name"].rpartition("-")[2]: alarm["treat_missing_data"] for alarm in counting}
    assert treatments == {"down": "ignore", "lost": "breaching"}


@pytest.mark.parametrize(
    ("values", "fires"),
    [((1, 1, 1, 0), True), ((1, None, None, 5), True), ((1, 1, None, 1), False), ((1, 1, 1, None), False)],
    ids=[
        "tasks run without a quorum",
        "workers do not count",
        "rolling update",
        "the load balancer reports late",
    ],
)
def test_the_quorum_alarm_also_needs_a_healthy_target(
    synthesize: Any, values: tuple[Any, ...], *, fires: bool
) -> None:
    alarms = synthesize("[cloud.aws]").resources("cloudwatch_metric_alarm").values()
    [alarm] = [each for each in alarms if each["alarm_name"].endswith("majority-lost")]
    *inputs, total = alarm["metric_query"]
    assert inputs[-1]["metric"]["metric_name"] == "HealthyHostCount"
    metrics = dict(zip((each["id"] for each in inputs), values, strict=True))
    assert (evaluate(total["expression"], metrics) < alarm["threshold"]) == fires


@pytest.mark.further
@pytest.mark.parametrize(
    ("core", "workers", "demand"),
    [
        pytest.param((80, 90, 100), (), 90, id="busy core nodes add the first worker"),
        pytest.param((20, 20, 20), (20,), 0, id="the last worker goes"),
        pytest.param((20, 20, 20), (20,) * 7, 20, id="the core nodes could not serve the load"),
        pytest.param((2, 2, 2), (95,), 95, id="only the worker serves"),
        pytest.param((2, None, None), (10,), 10, id="core nodes are down"),
    ],
)
def test_workers_scale_from_and_to_zero(
    synthesize: Any, core: tuple[Any, ...], workers: tuple[int, ...], demand: int
) -> None:
    policy = synthesize(STANDALONE).only("appautoscaling_policy")[
        "target_tracking_scaling_policy_configuration"
    ]
    *inputs, result = policy["customized_metric_specification"]["metrics"]
    statistics = {"Average": fmean(workers), "Sum": sum(workers)} if workers else {}
    values = {each["id"]: statistics.get(each["metric_stat"]["stat"]) for each in inputs}
    values |= dict(zip(("node_1", "node_2", "node_3"), core, strict=True))
    assert evaluate(result["expression"], values) == demand


@pytest.mark.further
@pytest.mark.parametrize(
    ("compute", "metric", "updating", "lost"),
    [("fargate", "UnHealthyHostCount", [1], [3]), ("eks", "pod_status_ready", [1, 1, 0], [0, 0, None])],
)
def test_workers_do_not_hide_a_lost_quorum(
    synthesize: Any, compute: str, metric: str, updating: list[Any], lost: list[Any]
) -> None:
    alarms = synthesize(f'{STANDALONE}\ncompute = "{compute}"').resources("cloudwatch_metric_alarm").values()
    [alarm] = [each for each in alarms if each["alarm_name"].endswith("nodes-unhealthy")]
    *inputs, total = alarm["metric_query"]
    assert {each["metric"]["metric_name"] for each in inputs} == {metric}
    assert alarm["comparison_operator"] == "GreaterThanOrEqualToThreshold"
    for values, fires in ((updating, False), (lost, True)):
        metrics = dict(zip((each["id"] for each in inputs), values, strict=True))
        assert (evaluate(total["expression"], metrics) >= alarm["threshold"]) == fires


@pytest.mark.further
@pytest.mark.parametrize(
    ("compute", "metric"),
    [
        ("fargate", "CPUUtilization"),
        ("ec2", "CPUUtilization"),
        ("eks", "container_cpu_utilization_over_container_limit"),
    ],
)
def test_saturated_core_nodes_raise_an_alarm(synthesize: Any, compute: str, metric: str) -> None:
    alarms = synthesize(f'[cloud.aws]\ncompute = "{compute}"').resources("cloudwatch_metric_alarm").values()
    [alarm] = [each for each in alarms if each["alarm_name"].endswith("core-nodes-saturated")]
    *nodes, average = alarm["metric_query"]
    assert {(each["metric"]["metric_name"], each["metric"]["stat"]) for each in nodes} == {
        (metric, "Average")
    }
    containers = {each["metric"]["dimensions"].get("ContainerName") for each in nodes}
    assert containers == {"node" if compute == "eks" else None}
    assert "set worker_mode" in alarm["alarm_description"]
    assert alarm["comparison_operator"] == "GreaterThanThreshold"
    for percents, fires in (((90, 85, 95), True), ((90, None, 95), True), ((100, 20, 20), False)):
        values = dict(zip((each["id"] for each in nodes), percents, strict=True))
        assert (evaluate(average["expression"], values) > alarm["threshold"]) == fires


def find_alarms(stack: Any) -> dict[str, Any]:
    alarms = stack.resources("cloudwatch_metric_alarm").values()
    return {each["alarm_name"].removeprefix("aether-"): each for each in alarms}


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("config", "last"),
    [
        ("[cloud.aws]", "node-3"),
        ('[cloud.aws]\ncompute = "ec2"', "node-3"),
        ("cluster.nodes = 5\n[cloud.aws]", "node-5"),
    ],
)
def test_alarms_that_a_cluster_without_nodes_would_raise_wait_for_the_last_node(
    synthesize: Any, config: str, last: str
) -> None:
    stack = synthesize(config)
    alarms = find_alarms(stack)
    waiting = {name for name, each in alarms.items() if each["treat_missing_data"] == "breaching"}
    assert "majority-lost" in waiting
    for name in (*waiting, "load-balancer-errors"):
        [address] = alarms[name]["depends_on"]
        type_, _, id_ = address.partition(".")
        assert type_ == "aws_lambda_invocation"
        assert last in id_
        assert "replace_triggered_by" in stack.resources("lambda_invocation")[id_]["lifecycle"]  # the wait
    assert "depends_on" not in alarms["node-errors"]


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(("config", "nodes"), [("[cloud.aws]", 3), ("cluster.nodes = 5\n[cloud.aws]", 5)])
def test_only_the_alarms_on_single_nodes_outlast_a_rolling_update(
    synthesize: Any, config: str, nodes: int
) -> None:
    minutes = {name: each["evaluation_periods"] for name, each in find_alarms(synthesize(config)).items()}
    # The slowest healthy node drains, stops, and then takes all the time that ECS allows it to join.
    shutdown = ShutdownConfig()
    seconds = shutdown.deregistration_delay_seconds + shutdown.stop_timeout_seconds + 400
    assert minutes["core-node-down"] * 60 > seconds
    assert minutes["few-healthy-nodes"] * 60 > nodes * seconds
    assert {minutes[name] for name in ("majority-lost", "node-errors", "load-balancer-errors")} == {3}


@pytest.mark.further
def test_an_outage_is_noticed_without_container_insights(synthesize: Any) -> None:
    stack = synthesize('[cloud.aws]\ncompute = "eks"\ncontainer_insights = "disabled"')
    alarm = find_alarms(stack)["majority-lost"]
    assert (alarm["metric_name"], alarm["threshold"], alarm["evaluation_periods"]) == (
        "HealthyHostCount",
        1,
        3,
    )
    assert alarm["treat_missing_data"] == "breaching"
