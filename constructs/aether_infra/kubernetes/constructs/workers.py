"""The workers' Deployment and its autoscaler."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from cdktf import ITerraformDependable
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.cpu_target import SMALL_VM_MILLICORES, WorkerCpu
from aether_infra.cluster.tags import POOL_LABEL
from aether_infra.config.node_tables import parse_cpu
from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.kubernetes.constructs.pod import (
    FOREIGN_ANNOTATIONS,
)
from aether_infra.kubernetes.constructs.resource import AddObject, KubernetesResource
from aether_infra.kubernetes.shared_names import (
    WORKER_DEPLOYMENT,
    node_labels,
)
from aether_infra.terraform.builtin import DataResource, resource_address

WARM_UP_SECONDS: Final = 60
"""A new worker compiles its applications for about this long, which must not add further workers."""


def add_workers(
    scope: Construct,
    add: AddObject,
    cluster: AetherCluster,
    template: Mapping[str, Any],
    *,
    autoscaler: bool,
    after: Sequence[ITerraformDependable],
) -> KubernetesResource:
    """Add the workers' Deployment. The runtime manager, if enabled, uses it only as a pod template."""
    # Enabling the manager makes it adopt the running pods. Disabling it replaces the Deployment.
    scaling = DataResource(scope, "worker-scaling", input={"by": "autoscaler" if autoscaler else "manager"})
    lifecycle: dict[str, Any] = {"ignore_changes": ["spec[0].replicas", *FOREIGN_ANNOTATIONS]}
    if autoscaler:
        lifecycle["replace_triggered_by"] = [resource_address(scaling)]
    return add(
        "workers",
        "deployment_v1",
        WORKER_DEPLOYMENT,
        spec={
            "replicas": str(_min_workers(cluster) if autoscaler else 0),
            "selector": {"match_labels": node_labels(cluster.name, "worker")},
            # There may be no capacity for a new pod until an old one has stopped.
            "strategy": {
                "type": "RollingUpdate",
                "rolling_update": {"max_surge": "0", "max_unavailable": "1"},
            },
            "template": template,
        },
        lifecycle=lifecycle,
        wait_for_rollout=False,  # The core nodes serve while workers wait for capacity.
        depends_on=after,
    )


def choose_cpu_target(
    resources: Mapping[str, Mapping[str, str]], pod: Mapping[str, Any] | None, given: int | None
) -> tuple[int, str]:
    """Return the autoscaler's target in millicores, and a warning if a worker may never exceed it."""
    percent = SHARED_DEFAULTS.cloud.scaling.cpu_target_percent
    try:
        cpu = _read_cpu(resources, pod)
    except ValueError:
        target = given or SMALL_VM_MILLICORES * percent // 100
        warning = f"the CPU in resources is unknown until apply, so the autoscaler aims for {target}m"
        return target, "" if given else f"{warning}. Set cpu_target_millicores below the CPU request"
    target = given or cpu.find_target(percent)
    if cpu.can_exceed(target):
        return target, ""
    return target, (
        f"a worker may get only {cpu.assured}m of CPU, so the autoscaler with its target of {target}m may never add "
        "one. Raise the CPU request and limit in resources, or lower cpu_target_millicores"
    )


def _read_cpu(resources: Mapping[str, Mapping[str, str]], pod: Mapping[str, Any] | None) -> WorkerCpu:
    limit = parse_cpu(str(resources.get("limits", {}).get("cpu") or 0))
    # Kubernetes copies a limit to a missing request.
    request = parse_cpu(str(resources.get("requests", {}).get("cpu") or 0)) or limit
    has_own_vm = POOL_LABEL in ((pod or {}).get("node_selector") or {})
    return WorkerCpu(
        request=request,
        limit=limit or max(request, SMALL_VM_MILLICORES),
        own_vm=SMALL_VM_MILLICORES if has_own_vm else 0,
    )


def add_autoscaler(
    add: AddObject,
    cluster: AetherCluster,
    *,
    cpu_target_millicores: int,
    scale_out_seconds: int,
    scale_in_seconds: int,
) -> None:
    """Double the workers while CPU usage is high, and remove one per minute once it is low."""
    target = {"type": "AverageValue", "average_value": f"{cpu_target_millicores}m"}
    period = min(max(scale_out_seconds, 1), 1800)  # the range that Kubernetes accepts
    scale_up = {
        "stabilization_window_seconds": WARM_UP_SECONDS,
        "select_policy": "Max",
        "policy": [
            {"type": "Percent", "value": 100, "period_seconds": period},
            {"type": "Pods", "value": 2, "period_seconds": period},
        ],
    }
    scale_down = {
        "stabilization_window_seconds": scale_in_seconds,
        "select_policy": "Max",
        "policy": [{"type": "Pods", "value": 1, "period_seconds": 60}],
    }
    spec = {
        "min_replicas": _min_workers(cluster),
        "max_replicas": cluster.max_workers,
        "scale_target_ref": {"api_version": "apps/v1", "kind": "Deployment", "name": WORKER_DEPLOYMENT},
        "metric": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
        "behavior": {"scale_up": scale_up, "scale_down": scale_down},
    }
    add("autoscaler", "horizontal_pod_autoscaler_v2", WORKER_DEPLOYMENT, spec=spec)


def _min_workers(cluster: AetherCluster) -> int:
    return max(cluster.min_workers, 1)  # The autoscaler needs one pod to measure.
