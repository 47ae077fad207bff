"""Fake nodes, volumes and load balancers for a real Kubernetes control plane."""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from threading import Event, Thread
from typing import Any, NamedTuple
from uuid import uuid4

import urllib3
from control_plane import connect

from kubernetes import client

ZONES = "abc"
SIZE = {"cpu": "64", "memory": "256Gi", "pods": "110", "ephemeral-storage": "100Gi"}
HEARTBEAT_SECONDS = 10


class Pool(NamedTuple):
    """A node pool, spread over zones. A taint is written `key[=value]:effect`."""

    size: int
    zones: int = len(ZONES)
    labels: Mapping[str, str] = {}
    taints: Sequence[str] = ()


@contextmanager
def fake_nodes(
    kubeconfig: Path,
    pools: Sequence[Pool] = (Pool(6),),
    add_on: Callable[[], None] = lambda: None,
    kubelet: Callable[[client.CoreV1Api], None] | None = None,
) -> Iterator[None]:
    """Register nodes, and call `add_on` in their control loop.

    A pod becomes ready as soon as its Secrets and ConfigMaps exist, unless `kubelet` runs the pods instead.
    """
    core, stop = client.CoreV1Api(connect(kubeconfig)), Event()
    names = [create_node(core, pool, number) for pool in pools for number in range(pool.size)]

    def run() -> None:
        beat = 0.0
        handled = ""
        while not stop.wait(0.3):
            with suppress(client.ApiException, urllib3.exceptions.HTTPError):
                if time.monotonic() - beat > HEARTBEAT_SECONDS:
                    beat = time.monotonic()
                    for name in names:
                        condition = {"type": "Ready", "status": "True", "lastHeartbeatTime": now()}
                        status = {"capacity": SIZE, "allocatable": SIZE, "conditions": [condition]}
                        core.patch_node_status(name, {"status": status})
                # Parsing the same lists in every round would take more CPU time than Terraform does.
                revision = read_revision(core)
                if revision != handled:
                    provide_volumes(core)
                    provide_load_balancers(core)
                add_on()
                if kubelet or revision != handled:
                    (kubelet or run_pods)(core)
                handled = revision

    thread = Thread(target=run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
        core.delete_collection_node()


def read_revision(core: client.CoreV1Api) -> str:
    """The revision of etcd, which every write increases. Any list has it, even an empty one."""
    return core.list_namespaced_limit_range("default").metadata.resource_version


def create_node(core: client.CoreV1Api, pool: Pool, number: int) -> str:
    """Register a node of a pool, and return its name."""
    name = f"node-{uuid4().hex[:8]}"
    topology = {"kubernetes.io/hostname": name, "topology.kubernetes.io/zone": ZONES[number % pool.zones]}
    taints = []
    for taint in pool.taints:
        pair, _, effect = taint.partition(":")
        key, _, value = pair.partition("=")
        taints.append({"key": key, "value": value, "effect": effect})
    core.create_node(
        {"metadata": {"name": name, "labels": {**topology, **pool.labels}}, "spec": {"taints": taints}}
    )
    return name


def now() -> str:
    """The current time in RFC 3339 format."""
    return datetime.now(UTC).isoformat()


def provide_volumes(core: client.CoreV1Api) -> None:
    """Give each claim a volume with the reclaim policy `Retain`, and delete released volumes as a CSI driver does."""
    for volume in core.list_persistent_volume().items:
        # The controller manager marks a released volume as failed, because it cannot delete this host path itself.
        released = volume.status.phase in {"Released", "Failed"}
        if released and volume.spec.persistent_volume_reclaim_policy == "Delete":
            core.delete_persistent_volume(volume.metadata.name)
    for claim in core.list_persistent_volume_claim_for_all_namespaces().items:
        name = f"volume-{claim.metadata.uid}"
        if claim.status.phase != "Pending" or claim.spec.volume_name:
            continue
        reference = {"namespace": claim.metadata.namespace, "name": claim.metadata.name}
        spec = {
            "capacity": {"storage": claim.spec.resources.requests["storage"]},
            "accessModes": claim.spec.access_modes,
            "storageClassName": claim.spec.storage_class_name or "",
            "claimRef": reference | {"uid": claim.metadata.uid},
            "hostPath": {"path": "/none"},
        }
        with suppress(client.ApiException):  # it exists
            metadata = {"name": name, "annotations": {"pv.kubernetes.io/provisioned-by": "csi.example.com"}}
            core.create_persistent_volume({"metadata": metadata, "spec": spec})


def provide_load_balancers(core: client.CoreV1Api) -> None:
    """Give each LoadBalancer service an address."""
    for service in core.list_service_for_all_namespaces().items:
        if service.spec.type == "LoadBalancer" and not service.status.load_balancer.ingress:
            status = {"loadBalancer": {"ingress": [{"ip": "203.0.113.5"}]}}
            core.patch_namespaced_service_status(
                service.metadata.name, service.metadata.namespace, {"status": status}
            )


def run_pods(core: client.CoreV1Api) -> None:
    """Start and delete scheduled pods, as a kubelet does."""
    for pod in core.list_pod_for_all_namespaces().items:
        name, namespace = pod.metadata.name, pod.metadata.namespace
        if not pod.spec.node_name:
            continue
        if pod.metadata.deletion_timestamp:
            core.delete_namespaced_pod(name, namespace, grace_period_seconds=0)
        elif pod.status.phase == "Pending" and has_secrets(core, pod) and has_config_maps(core, pod):
            start_pod(core, pod)


def start_pod(core: client.CoreV1Api, pod: Any, *, is_ready: bool = True) -> None:
    """Report that a pod runs. That of a StatefulSet gets an address, from a range that is reserved for examples."""
    conditions = [
        {"type": type_, "status": str(is_ready or "Ready" not in type_), "lastTransitionTime": now()}
        for type_ in ("Initialized", "Ready", "ContainersReady", "PodScheduled")
    ]
    container = pod.spec.containers[0]
    container_status = {
        "name": container.name,
        "image": container.image,
        "imageID": container.image,
        "ready": is_ready,
        "restartCount": 0,
        "state": {"running": {"startedAt": now()}},
    }
    status = {
        "phase": "Running",
        "startTime": now(),
        "conditions": conditions,
        "containerStatuses": [container_status],
    }
    if ordinal := (pod.metadata.labels or {}).get("apps.kubernetes.io/pod-index"):
        status["podIP"] = f"192.0.2.{int(ordinal) + 1}"
    core.patch_namespaced_pod_status(pod.metadata.name, pod.metadata.namespace, {"status": status})


def has_config_maps(core: client.CoreV1Api, pod: Any) -> bool:
    """Whether the ConfigMaps of a pod's volumes exist.

    Source: https://kubernetes.io/docs/tasks/configure-pod-container/configure-pod-configmap/#restrictions
    """
    sources = filter(None, (volume.config_map for volume in pod.spec.volumes or ()))
    try:
        for source in sources:
            if not source.optional:
                core.read_namespaced_config_map(source.name, pod.metadata.namespace)
    except client.ApiException:
        return False
    return True


def has_secrets(core: client.CoreV1Api, pod: Any) -> bool:
    """Whether the Secrets in a pod's environment exist. Its container cannot start without them."""
    for variable in pod.spec.containers[0].env or ():
        reference = variable.value_from and variable.value_from.secret_key_ref
        if reference:
            try:
                secret = core.read_namespaced_secret(reference.name, pod.metadata.namespace)
            except client.ApiException:
                return False
            if reference.key not in (secret.data or {}):
                return False
    return True
