"""Explains why the workers' HorizontalPodAutoscaler cannot scale.

Source of the conditions: `pkg/controller/podautoscaler/horizontal.go` of Kubernetes.
"""

from datetime import UTC, datetime, timedelta
from typing import Final

from attrs import field, frozen

from aether_infra.errors import Remedy
from aether_infra.kubernetes.remote.api_server import KubernetesApi
from aether_infra.kubernetes.shared_names import WORKER_DEPLOYMENT

KIND: Final = "horizontalpodautoscaler"
AWAITED_METRICS: Final = ("no metrics returned", "did not receive metrics")
"""What the autoscaler says while the metrics API works, but has not yet measured a new worker."""
FIRST_METRICS_TIMEOUT: Final = timedelta(minutes=10)
"""A worker may need a new VM first."""


@frozen
class _Condition:
    type: str
    status: str
    reason: str = ""
    message: str = ""
    last_transition_time: str = ""

    @property
    def awaits_new_worker(self) -> bool:
        if not self.last_transition_time or not any(text in self.message for text in AWAITED_METRICS):
            return False
        return datetime.now(UTC) - datetime.fromisoformat(self.last_transition_time) < FIRST_METRICS_TIMEOUT

    @property
    def prevents_scaling(self) -> bool:
        has_failed = self.type in {"AbleToScale", "ScalingActive"} and self.status == "False"
        return has_failed and not self.awaits_new_worker


@frozen
class _Status:
    conditions: list[_Condition] = field(factory=list)


@frozen
class _Spec:
    max_replicas: int
    min_replicas: int = 1


@frozen
class _Autoscaler:
    spec: _Spec
    status: _Status = field(factory=_Status)


def find_autoscaler_warnings(api: KubernetesApi) -> list[str]:
    """Describe each condition that keeps the autoscaler from adding workers, with its remedy."""
    autoscaler = api.get(_Autoscaler, KIND, WORKER_DEPLOYMENT)
    if autoscaler is None or autoscaler.spec.min_replicas == autoscaler.spec.max_replicas:
        return []
    conditions = autoscaler.status.conditions
    if failed := [each for each in conditions if each.prevents_scaling]:
        return [f"the workers cannot scale: {each.message}\n{_find_remedy(api, each)}" for each in failed]
    if any(each.reason == "TooManyReplicas" for each in conditions):
        return [
            "the autoscaler wants more workers than max_nodes allows. To add capacity, raise max_nodes and deploy"
        ]
    return []


def _find_remedy(api: KubernetesApi, condition: _Condition) -> Remedy:
    if condition.reason == "ScalingDisabled":
        command = api.command("scale", f"deployment/{WORKER_DEPLOYMENT}", "--replicas=1")
        return Remedy("Start a worker for the autoscaler to measure", [command])
    if condition.reason == "FailedGetResourceMetric":
        purpose = "Install or repair metrics-server, until this command lists the workers"
        return Remedy(purpose, [api.command("top", "pods")])
    return Remedy("Find the cause in its events", [api.command("describe", KIND, WORKER_DEPLOYMENT)])
