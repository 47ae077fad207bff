"""Metrics and alarms of a cluster."""

from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Final, Unpack

from attrs import evolve, frozen
from cdktf import TerraformStack, Token
from cdktf_cdktf_provider_aws.cloudwatch_metric_alarm import (
    CloudwatchMetricAlarm,
    CloudwatchMetricAlarmMetricQuery,
)
from constructs import Construct

from aether_infra.aws.constructs.load_balancer import LoadBalancer
from aether_infra.aws.constructs.node_access import NodeAccess
from aether_infra.aws.database_settings import BYTES_PER_CONNECTION
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.saturation import SATURATED_MINUTES, SATURATED_PERCENT, advise_scaling
from aether_infra.kubernetes.shared_names import NODE_CONTAINER
from aether_infra.terraform.component import Component, MetaArguments, provider_of
from aether_infra.terraform.optional_dependencies import depend_unless_cyclic
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import defer

PERIOD_SECONDS: Final = 60
RESTART_MINUTES: Final = 10
"""How long a core node may be down in a healthy rolling update: it drains, stops, pulls its image, and joins."""
SHARE_OF_LIMIT: Final = {
    "CPUUtilization": "CPUUtilization",
    "pod_cpu_utilization": "pod_cpu_utilization_over_pod_limit",
}
"""Maps each CPU metric to its variant that is relative to a node's own vCPUs, rather than to those of a shared host."""


@frozen(kw_only=True)
class Metric:
    """A CloudWatch metric of one core node. It has no data while the node is down."""

    namespace: str
    """The namespace, such as `AWS/ECS`."""
    dimensions: Mapping[str, str]
    """The dimensions that identify the node."""
    name: str = "CPUUtilization"
    """Name of the metric."""


class Alarms(Component):
    """Alarms for lost or saturated core nodes, failed requests, and the cluster's `Database`.

    A cluster creates these by default. If you create them yourself, yours replace the cluster's.

    Args:
        cluster: the cluster.
        core_metrics: a metric for each core node; empty if the platform has none.
        access: the cluster's `NodeAccess`, which has its load balancer.
        topic_arn: SNS topic for ALARM and OK notifications; default: alarms are visible only in CloudWatch.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        alarms: the alarms by name.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        cluster: AetherCluster,
        core_metrics: Mapping[str, Metric],
        access: NodeAccess,
        topic_arn: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        # Remove the cluster's default alarms, because they have the same names as the new ones.
        if default := access.default_alarms:
            default.node.scopes[-2].node.try_remove_child(default.node.id)
            access.default_alarms = None
        if TerraformStack.of(access) is TerraformStack.of(scope):
            meta.setdefault("provider", provider_of(access))
        super().__init__(scope, id_, **meta)
        self.cluster = cluster
        self.topics = [topic_arn] if topic_arn else None
        self.alarms: dict[str, CloudwatchMetricAlarm] = {}
        # Alarms in another stack need no dependency, because that stack is applied after the cluster's.
        self._after_start = list(access._joined) if TerraformStack.of(access) is self._stack else []  # noqa: SLF001
        if core_metrics:
            core = cluster.core_nodes
            quorum = cluster.quorum
            add = partial(self._add, metric_query=_count_running(core_metrics))
            message = f"fewer than {core} core nodes are running"
            add("core-node-down", message, core, RESTART_MINUTES, treat_missing_data="ignore")
            if quorum + 1 < core:
                message = f"only {quorum} of {core} core nodes are running: one more failure loses the quorum"
                add("majority-at-risk", message, quorum + 1, 3)
            self._add_quorum_alarm(core_metrics, _healthy_targets(access))
            if cluster.has_workers:
                self._add_unhealthy_alarm(core_metrics, _healthy_targets(access))
        if core_metrics and all(metric.name in SHARE_OF_LIMIT for metric in core_metrics.values()):
            self._add_saturation_alarm(core_metrics)
        if access.load_balancer:
            self._add_target_alarm(access)
            self._add_error_alarms(access, access.load_balancer.load_balancer.arn_suffix)
        if access._database:  # noqa: SLF001
            self._add_database_alarms(*access._database)  # noqa: SLF001
        self._finish(access)

    def _add_database_alarms(self, identifier: str, connections: int) -> None:
        """Source: https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/rds-metrics.html (as of 2027-01)."""
        low = partial(
            self._add,
            namespace="AWS/RDS",
            dimensions={"DBInstanceIdentifier": identifier},
            statistic="Average",
            period=PERIOD_SECONDS,
            treat_missing_data="notBreaching",
        )
        high = partial(low, comparison_operator="GreaterThanThreshold")
        # RDS adds storage below 10 % of at least 20 GiB, so less than this means that it cannot keep up.
        message = (
            "the database has less than 1 GiB of free storage. Delete data, or wait for RDS to add storage"
        )
        low("database-storage", message, 2**30, 5, metric_name="FreeStorageSpace")
        advice = "Choose a larger instance_class"
        message = f"the database uses over 80% of about {connections} connections. {advice}, or smaller pools"
        high("database-connections", message, connections * 80 // 100, 5, metric_name="DatabaseConnections")
        high(
            "database-cpu",
            f"the database uses over 90% of its CPU. {advice}",
            90,
            15,
            metric_name="CPUUtilization",
        )
        reserve = connections * BYTES_PER_CONNECTION // 20
        message = f"the database has less than {reserve // 2**20} MiB of free memory. {advice}"
        low("database-memory", message, reserve, 15, metric_name="FreeableMemory")

    def _add_quorum_alarm(self, core_metrics: Mapping[str, Metric], targets: Metric | None) -> None:
        quorum = self.cluster.quorum
        message = f"fewer than {quorum} of {self.cluster.core_nodes} core nodes are running"
        if targets:
            message += ", or no node serves requests"
        message += ": the cluster has lost its quorum"
        self._add("majority-lost", message, quorum, 3, metric_query=_count_running(core_metrics, targets))

    def _add_unhealthy_alarm(self, core_metrics: Mapping[str, Metric], targets: Metric | None) -> None:
        """Add an alarm for core nodes that run without a quorum. Healthy workers hide that from the other alarms."""
        quorum = self.cluster.quorum
        # On EKS, the targets are instances, and each one without a node is unhealthy.
        if all("FullPodName" in each.dimensions for each in core_metrics.values()):
            pods = {name: evolve(each, name="pod_status_ready") for name, each in core_metrics.items()}
            queries = _query_nodes(pods, "Maximum")
            expression = f"{len(pods)}-{_count_reporting(pods)}"
        elif targets:
            queries = _query_nodes({"targets": evolve(targets, name="UnHealthyHostCount")}, "Minimum")
            expression = "SUM([targets])"
        else:
            return
        total = CloudwatchMetricAlarmMetricQuery(
            id="unhealthy", label="unhealthy nodes", expression=expression, return_data=True
        )
        self._add(
            "nodes-unhealthy",
            f"{quorum} or more nodes fail their health checks: the core nodes may have lost their quorum",
            quorum,
            5,
            comparison_operator="GreaterThanOrEqualToThreshold",
            treat_missing_data="notBreaching",
            metric_query=[*queries, total],
        )

    def _add_saturation_alarm(self, core_metrics: Mapping[str, Metric]) -> None:
        advice = advise_scaling(has_workers=self.cluster.has_workers)
        metrics = {node: _share_of_limit(each) for node, each in core_metrics.items()}
        average = CloudwatchMetricAlarmMetricQuery(
            id="average", label="average CPU utilization", expression=_average(metrics), return_data=True
        )
        self._add(
            "core-nodes-saturated",
            f"the core nodes use more than {SATURATED_PERCENT}% of their CPU. To add capacity, {advice}",
            SATURATED_PERCENT,
            SATURATED_MINUTES,
            comparison_operator="GreaterThanThreshold",
            treat_missing_data="notBreaching",
            metric_query=[*_query_nodes(metrics, "Average"), average],
        )

    def _add_target_alarm(self, access: NodeAccess) -> None:
        core = self.cluster.core_nodes
        targets = _healthy_targets(access)
        if not targets:
            return
        add = partial(
            self._add,
            namespace=targets.namespace,
            metric_name=targets.name,
            dimensions=targets.dimensions,
            period=PERIOD_SECONDS,
        )
        # One node stops as soon as the previous one has joined, so a target can be missing for the whole update.
        message = f"fewer than {core} nodes can serve requests"
        minutes = core * RESTART_MINUTES
        add("few-healthy-nodes", message, core, minutes, statistic="Minimum", treat_missing_data="ignore")
        if (
            "majority-lost" not in self.alarms
        ):  # Without node metrics, an outage needs a faster alarm than the one above.
            add("majority-lost", "no node serves requests", 1, 3, statistic="Maximum")

    def _add_error_alarms(self, access: NodeAccess, load_balancer: str) -> None:
        """Add the alarms for 5xx errors. On a shared load balancer, they count only the cluster's target group.

        The load balancer's own 5xx responses have no metric by target group, but its failed connections do. Source:
        https://docs.aws.amazon.com/elasticloadbalancing/latest/application/load-balancer-cloudwatch-metrics.html
        """
        if not access.core_targets:
            return
        group = next(iter(access.core_targets.values())).arn_suffix
        # Another cluster can join the load balancer later in the program. None removes the dimension.
        own_group = defer(lambda: group if _is_shared(access) else None)
        dimensions = {"LoadBalancer": load_balancer, "TargetGroup": Token.as_string(own_group)}
        failures = defer(
            lambda: "TargetConnectionErrorCount" if _is_shared(access) else "HTTPCode_ELB_5XX_Count"
        )
        for name, metric_name in (
            ("node-errors", "HTTPCode_Target_5XX_Count"),
            ("load-balancer-errors", Token.as_string(failures)),
        ):
            self._add(
                name,
                "more than 10 requests a minute fail with status 5xx",
                10,
                3,
                comparison_operator="GreaterThanThreshold",
                treat_missing_data="notBreaching",
                namespace="AWS/ApplicationELB",
                metric_name=metric_name,
                dimensions=dimensions,
                statistic="Sum",
                period=PERIOD_SECONDS,
            )
        # Until a node has joined, the load balancer responds with 503.
        depend_unless_cyclic(self.alarms["load-balancer-errors"], self._after_start)

    def _add(self, name: str, message: str, threshold: int, minutes: int, **settings: Any) -> None:
        """Add an alarm. By default, it fires when the metric is missing or below the threshold for `minutes`.

        A new alarm also evaluates the minutes before it existed. If it fires on missing data, it is therefore created
        after the nodes have joined. With `ignore`, it keeps its state until it has enough data. Source (as of 2027-01):
        https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/alarms-and-missing-data.html
        """
        settings.setdefault("comparison_operator", "LessThanThreshold")
        settings.setdefault("treat_missing_data", "breaching")
        self.alarms[name] = CloudwatchMetricAlarm(
            self,
            name,
            alarm_name=f"{self.cluster.name}-{name}",
            alarm_description=f"Aether cluster {self.cluster.name}: {message}",
            threshold=threshold,
            evaluation_periods=minutes,
            alarm_actions=self.topics,
            ok_actions=self.topics,
            **settings,
        )
        if settings["treat_missing_data"] == "breaching":
            depend_unless_cyclic(self.alarms[name], self._after_start)


def _is_shared(access: NodeAccess) -> bool:
    """Whether the load balancer also serves something other than the cluster."""
    balancer = access.load_balancer
    return not isinstance(balancer, LoadBalancer) or len(balancer.target_groups) > len(access.core_targets)


def _healthy_targets(access: NodeAccess) -> Metric | None:
    """The number of targets that serve the applications; None if no load balancer exposes them."""
    if not (access.load_balancer and access.worker_targets):
        return None
    [group] = access.worker_targets.values()
    dimensions = {
        "LoadBalancer": access.load_balancer.load_balancer.arn_suffix,
        "TargetGroup": group.arn_suffix,
    }
    return Metric(namespace="AWS/ApplicationELB", name="HealthyHostCount", dimensions=dimensions)


def _share_of_limit(metric: Metric) -> Metric:
    # A pod has no limit if one of its sidecars has none. Enhanced observability, which `FullPodName` implies, also
    # measures containers. Source, as of 2026-12:
    # https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/Container-Insights-metrics-enhanced-EKS.html
    if "FullPodName" in metric.dimensions:
        dimensions = {**metric.dimensions, "ContainerName": NODE_CONTAINER}
        return evolve(metric, name="container_cpu_utilization_over_container_limit", dimensions=dimensions)
    return evolve(metric, name=SHARE_OF_LIMIT[metric.name])


def _query_id(node_id: str) -> str:
    return node_id.replace("-", "_")


def _query_nodes(metrics: Mapping[str, Metric], statistic: str) -> list[CloudwatchMetricAlarmMetricQuery]:
    """A metric query for each node, as the input of an expression."""
    return [
        CloudwatchMetricAlarmMetricQuery(
            id=_query_id(node_id),
            label=node_id,
            return_data=False,
            metric={
                "namespace": metric.namespace,
                "metric_name": metric.name,
                "dimensions": dict(metric.dimensions),
                "period": PERIOD_SECONDS,
                "stat": statistic,
            },
        )
        for node_id, metric in metrics.items()
    ]


def _count_running(
    metrics: Mapping[str, Metric], targets: Metric | None = None
) -> list[CloudwatchMetricAlarmMetricQuery]:
    """Metric queries that count the nodes that report data. The count is at most 0 while no target is healthy."""
    # `FILL` would turn a minute that has not been reported yet into "no node is up". Without `FILL`, that minute has no
    # data, and the alarm evaluates earlier minutes. If no minute has data, the alarm is breaching.
    expression = _count_reporting(metrics)
    queries = _query_nodes(metrics, "SampleCount")
    if targets:
        # Without a quorum, no core node serves, so test for zero healthy targets. Other counts include workers, or
        # instances on EKS. `IF` without a third argument adds no data to a minute that the nodes have not reported.
        expression = _count_reporting(metrics, f"IF(serving<1,serving-{len(metrics)})")
        queries += _query_nodes({"serving": targets}, "Maximum")
    total = CloudwatchMetricAlarmMetricQuery(
        id="running", label="running core nodes", expression=expression, return_data=True
    )
    return [*queries, total]


def _count_reporting(node_ids: Iterable[str], *corrections: str) -> str:
    """An expression for the number of metrics that have a positive value."""
    terms = [f"IF({_query_id(each)}>0,1,0)" for each in node_ids]
    return f"SUM([{','.join([*terms, *corrections])}])"


def _average(node_ids: Iterable[str]) -> str:
    """An expression for the average of the metrics that have a value."""
    # `AVG` counts a missing value as 0, such as that of a stopped node. Source:
    # https://docs.aws.amazon.com/AmazonCloudWatch/latest/monitoring/using-metric-math.html (as of 2026-12).
    return f"SUM(METRICS())/{_count_reporting(node_ids)}"


def scaling_metric(
    core_metrics: Mapping[str, Metric], workers: Metric, target_percent: int
) -> dict[str, Any]:
    """A scaling policy's `customized_metric_specification`. It includes the core nodes, whose load workers share."""
    metrics = {**core_metrics, "workers": workers}
    queries = [_query_for_policy(name, metric, "Average") for name, metric in metrics.items()]
    queries.append(_query_for_policy("all_workers", workers, "Sum"))
    expression = _demand_for_workers(list(core_metrics), target_percent)
    return {"metrics": [*queries, {"id": "average", "expression": expression, "returnData": True}]}


def _demand_for_workers(node_ids: Sequence[str], target_percent: int) -> str:
    """An expression for the CPU utilization of the core nodes or of the workers, whichever is higher.

    Core nodes without a quorum are idle, so an average of both would remove busy workers.

    Target tracking rounds up, and removes the last worker only at 0. So the result is 0 if all core nodes run, and
    could serve the whole load at half the target. Source, as of 2026-12:
    https://docs.aws.amazon.com/autoscaling/ec2/userguide/as-scaling-target-tracking.html
    """
    nodes = ",".join(map(_query_id, node_ids))
    running = _count_reporting(node_ids)
    size = len(node_ids)
    is_idle = f"{running}=={size} AND SUM([{nodes},all_workers])/{size}<{target_percent}/2"
    return f"IF({is_idle},0,MAX([SUM([{nodes}])/{running},workers]))"


def _query_for_policy(name: str, metric: Metric, statistic: str) -> dict[str, Any]:
    dimensions = [{"name": key, "value": value} for key, value in metric.dimensions.items()]
    return {
        "id": _query_id(name),
        "returnData": False,
        "metricStat": {
            "stat": statistic,
            "metric": {"namespace": metric.namespace, "metricName": metric.name, "dimensions": dimensions},
        },
    }
