"""Fake Kubernetes API with the pods of one cluster."""

import re
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from aether_infra.cluster.tags import node_tags
from aether_infra.kubernetes.nodes import DELETION_COST, ZONE_LABEL, KubernetesNodes, KubernetesSettings
from aether_infra.kubernetes.shared_names import SERVING_LABEL, SETTINGS_ANNOTATION
from aether_infra.manager.cloud_interface import DnsRecord
from fake_node_apis.server import FakeCloud, Request, address, serve

KUBECONFIG = """\
apiVersion: v1
kind: Config
current-context: test
contexts: [{{name: test, context: {{cluster: test, user: test}}}}]
clusters: [{{name: test, cluster: {{server: "{url}"}}}}]
users: [{{name: test, user: {{token: test}}}}]
"""


class FakeKubernetes(FakeCloud):
    """The pods and the workers' Deployment of the namespace `aether`."""

    def __init__(self) -> None:
        super().__init__()
        self.pods: dict[str, dict[str, Any]] = {}
        self.template = {
            "metadata": {"labels": node_tags("orders", "worker"), "annotations": {SETTINGS_ANNOTATION: "1"}},
            "spec": {"containers": [{"name": "node"}]},
        }

    def add(self, pod: dict[str, Any]) -> dict[str, Any]:
        number = next(self.numbers)
        metadata = {"uid": f"uid-{number}", "creationTimestamp": "2026-12-01T12:00:00Z", **pod["metadata"]}
        # Pods only have a zone label since Kubernetes 1.35.
        zone = pod["spec"].get("nodeSelector", {}).get(ZONE_LABEL, "zone-a")
        spec = {**pod["spec"], "nodeName": f"machine-in-{zone}"}
        status = {"phase": "Running", "podIP": address(number)}
        self.pods[metadata["name"]] = {**pod, "metadata": metadata, "spec": spec, "status": status}
        return self.pods[metadata["name"]]

    def handle(self, request: Request) -> tuple[int, Any]:
        path = re.sub(r"^/(api|apis/apps)/v1/namespaces/aether/", "", request.path)
        match request.method, path.split("/"):
            case "GET", ["deployments", "aether-worker"]:
                metadata = {"name": "aether-worker", "uid": "uid-d"}
                spec = {"selector": {}, "template": self.template}
                return 200, {
                    "apiVersion": "apps/v1",
                    "kind": "Deployment",
                    "metadata": metadata,
                    "spec": spec,
                }
            case "GET", ["", "api", "v1", "nodes", machine]:
                labels = {ZONE_LABEL: machine.removeprefix("machine-in-")}
                return 200, {"metadata": {"name": machine, "labels": labels}}
            case "PATCH", ["deployments", "aether-worker", "scale"]:
                self.scale(request.body["spec"]["replicas"])
                return 200, {
                    "kind": "Scale",
                    "metadata": {"name": "aether-worker"},
                    "spec": request.body["spec"],
                }
            case "GET", ["pods"]:
                cluster = request.query["labelSelector"].split(",")[0].partition("=")[2]
                found = [
                    pod
                    for pod in self.pods.values()
                    if pod["metadata"]["labels"]["aether-cluster"] == cluster
                ]
                return 200, {"apiVersion": "v1", "kind": "PodList", "metadata": {}, "items": found}
            case "POST", ["pods"]:
                owner = request.body["metadata"]["ownerReferences"][0]
                assert (owner["kind"], owner["uid"], owner["controller"]) == ("Deployment", "uid-d", True)
                if request.body["spec"].get("nodeSelector", {}).get(ZONE_LABEL) == "atlantis":
                    return 422, {"message": "no node is in atlantis"}
                if self.full_zones:
                    return 403, {"message": "pods is forbidden: exceeded quota: pods, requested: pods=1"}
                if request.body["metadata"]["name"] in self.pods:
                    return 409, {"reason": "AlreadyExists", "message": "it exists"}
                return 201, self.add(request.body)
            case "DELETE", ["pods", name]:
                return self.delete(name, request.body["preconditions"]["uid"])
            case "POST", ["pods", name, "eviction"]:
                return self.delete(name, request.body["deleteOptions"]["preconditions"]["uid"])
            case "PATCH", ["pods", name] if name in self.pods:
                for kind, changed in request.body["metadata"].items():
                    values = {**self.pods[name]["metadata"].get(kind, {}), **changed}
                    self.pods[name]["metadata"][kind] = {
                        key: value for key, value in values.items() if value is not None
                    }
                return 200, self.pods[name]
        return 404, {"message": f"{request.method} {request.path} not found"}

    def scale(self, replicas: int) -> None:
        """Scale in like a ReplicaSet, deleting the pods with the lowest deletion cost first."""

        def cost(name: str) -> int:
            return int(self.pods[name]["metadata"].get("annotations", {}).get(DELETION_COST, 0))

        own = [name for name, pod in self.pods.items() if "ReplicaSet" in str(pod["metadata"])]
        for name in sorted(own, key=cost)[: len(own) - replicas]:
            del self.pods[name]

    def delete(self, name: str, uid: str) -> tuple[int, Any]:
        if name not in self.pods:
            return 404, {"message": "not found"}
        if self.pods[name]["metadata"]["uid"] != uid:
            return 409, {"message": "the UID in the precondition does not match"}
        return 200, self.pods.pop(name)


class KubernetesDeployment:
    config = "tests/configs/kubernetes-manager.toml"
    zones = ("zone-a", "zone-b")

    def __init__(self, cloud: FakeKubernetes) -> None:
        self.cloud = cloud
        self._records: dict[str, list[str]] = {}
        for name, number in (("orders", 0), ("orders", 1), ("orders", 2), ("other", 3)):
            labels = node_tags(name, "core")
            cloud.add({"metadata": {"name": f"aether-node-{number}", "labels": labels}, "spec": {}})
        self.nodes = KubernetesNodes(KubernetesSettings(cluster_name="orders"), self._update_record)

    def _update_record(self, record: DnsRecord) -> None:
        self._records[record.name] = list(record.values)

    def targets(self) -> set[str]:
        pods = [pod["metadata"] for pod in self.cloud.pods.values()]
        return {f"{pod['name']}.{pod['uid']}" for pod in pods if pod["labels"].get(SERVING_LABEL) == "true"}

    def records(self) -> dict[str, list[str]]:
        return self._records

    def exhaust(self, zones: list[str]) -> None:
        if list(zones) == list(self.zones[:-1]):
            pytest.skip("Kubernetes chooses the zone")
        self.cloud.full_zones = set(zones)

    def update_template(self) -> None:
        self.cloud.template["metadata"]["annotations"] = {SETTINGS_ANNOTATION: "2"}


@contextmanager
def _open() -> Iterator[KubernetesDeployment]:
    cloud = FakeKubernetes()
    with serve(cloud), pytest.MonkeyPatch.context() as patch, tempfile.TemporaryDirectory() as directory:
        path = Path(directory) / "config"
        path.write_text(KUBECONFIG.format(url=cloud.url), encoding="utf-8")
        for module in ("kubernetes.config", "kubernetes.config.kube_config"):
            patch.setattr(f"{module}.KUBE_CONFIG_DEFAULT_LOCATION", str(path))
        patch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
        yield KubernetesDeployment(cloud)


DEPLOYMENTS = {"kubernetes": _open}
