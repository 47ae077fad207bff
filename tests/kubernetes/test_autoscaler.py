"""The autoscaler has a target that workers can reach, and says if it cannot work."""

import json
import re
from datetime import UTC, datetime, timedelta
from typing import Any
from unittest.mock import Mock

import pytest
from cdktf import App, TerraformStack, Testing

from aether_infra.clouds import load_config_text
from aether_infra.kubernetes import NODE_POOL, AetherWorkload, on_pool
from aether_infra.kubernetes.remote.api_server import KubernetesApi
from aether_infra.kubernetes.remote.pods import Pods
from aether_infra.kubernetes.remote.preflight import _serves_metrics
from aether_infra.operations.platform_health import check_autoscaler
from aether_infra.remote.executables import ExecutableError

EXISTING = "cloud.kubernetes.context = 'c'"
GKE = "cloud.gcp = { project = 'my-project', machine_type = 'e2-standard-2' }"
NO_API = "unable to fetch metrics from resource metrics API: the server could not find the requested resource"
NO_METRICS = "unable to get metrics for resource cpu: no metrics returned from resource metrics API"


@pytest.mark.parametrize(
    ("cloud", "resources", "target", "warns"),
    [
        (EXISTING, "", 300, False),
        (EXISTING, "cpu_request = '2'", 1200, False),
        (EXISTING, "cpu_request = '100m'", 250, True),
        (f"{EXISTING}\ncloud.kubernetes.max_nodes = 4", "cpu_request = '100m'", 250, False),
        (EXISTING, "cpu_request = '200m', cpu_limit = '200m'", 120, False),
        (GKE, "cpu_limit = '4'", 1098, False),
        (GKE, "cpu_limit = '1'", 600, False),
    ],
)
def test_the_target_of_a_file(cloud: str, resources: str, target: int, *, warns: bool) -> None:
    config = load_config_text(
        f"cloud.worker_mode = 'standalone'\nnode.resources = {{ {resources} }}\n{cloud}"
    )
    section = config.section(config.clouds[0])
    assert section.worker_cpu.find_target(60) == target
    assert any("autoscaler" in each.message for each in config.warnings) == warns


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "target", "warns"),
    [
        ({}, "300m", False),
        ({"pod": on_pool(NODE_POOL)}, "1200m", False),
        ({"resources": {"limits": {"cpu": "1"}}}, "600m", False),
        ({"resources": {"requests": {"cpu": "4"}}}, "2400m", False),
        ({"resources": {"limits": {"memory": "4Gi"}}}, "250m", True),
        ({"resources": {"limits": {"cpu": "1"}}, "cpu_target_millicores": 950}, "950m", True),
        ({"resources": {"limits": {"cpu": "${var.cpu}"}}}, "1200m", True),
        ({"resources": {"limits": {"cpu": "${var.cpu}"}}, "cpu_target_millicores": 950}, "950m", False),
    ],
)
def test_the_target_of_a_construct(arguments: dict[str, Any], target: str, *, warns: bool) -> None:
    stack = TerraformStack(App(), "team")
    workload = AetherWorkload(stack, "orders", image="node:1.0.0-alpha", max_nodes=6, **arguments)
    assert re.findall(r'"average_value": "(\w+)"', json.dumps(json.loads(Testing.synth(stack)))) == [target]
    assert any("cpu_target_millicores" in str(each.data) for each in workload.node.metadata) == warns


def check(query: Mock) -> str:
    api = KubernetesApi(Mock(namespace="aether", has_manager=False, section=None))
    api.kubectl = Mock(query=query, options=())
    return "\n".join(check_autoscaler(Mock(nodes=Pods(api), cluster=api.cluster)))


@pytest.mark.parametrize(
    ("condition", "minutes", "advice"),
    [
        (f"ScalingActive False FailedGetResourceMetric {NO_API}", 0, "metrics-server"),
        (f"ScalingActive False FailedGetResourceMetric {NO_METRICS}", 1, ""),
        (f"ScalingActive False FailedGetResourceMetric {NO_METRICS}", 11, "metrics-server"),
        ("ScalingActive False ScalingDisabled -", 0, "--replicas=1"),
        ("AbleToScale False FailedGetScale -", 0, "kubectl describe"),
        ("ScalingLimited True TooManyReplicas -", 0, "raise max_nodes"),
        ("ScalingLimited True TooFewReplicas -", 0, ""),
        ("ScalingLimited False DesiredWithinRange -", 0, ""),
        ("ScalingActive True ValidMetricFound -", 0, ""),
    ],
)
def test_a_condition_is_a_warning_unless_the_size_is_fixed(condition: str, minutes: int, advice: str) -> None:
    fields = dict(zip(("type", "status", "reason", "message"), condition.split(maxsplit=3), strict=True))
    fields["lastTransitionTime"] = f"{datetime.now(UTC) - timedelta(minutes=minutes):%FT%TZ}"
    status = {"conditions": [fields]}
    warning = check(Mock(return_value={"spec": {"maxReplicas": 3}, "status": status}))
    assert advice in warning
    assert bool(warning) == bool(advice)
    assert not check(Mock(return_value={"spec": {"maxReplicas": 1}, "status": status}))


def test_without_the_permission_the_autoscaler_is_named_as_unchecked() -> None:
    assert "not checked" in check(Mock(side_effect=ExecutableError("get", "Forbidden")))


@pytest.mark.parametrize("is_available", [True, False])
def test_doctor_accepts_only_a_metrics_server_that_is_available(*, is_available: bool) -> None:
    status = {"conditions": [{"type": "Available", "status": str(is_available)}]}
    assert _serves_metrics({"metadata": {"name": "v1beta1.metrics.k8s.io"}, "status": status}) == is_available
