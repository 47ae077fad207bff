"""Preflight checks for an existing Kubernetes cluster."""

import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, ClassVar

from aether_infra.cluster.cluster import CORE_NODES
from aether_infra.cluster.tags import CLUSTER
from aether_infra.kubernetes.config import KubernetesConfig
from aether_infra.kubernetes.remote.api_server import (
    INSTANCE,
    KUBECTL,
    describe_context,
    existing_kubectl,
    kubeconfig_files,
)
from aether_infra.kubernetes.remote.lookups import list_lookups
from aether_infra.kubernetes.shared_names import HEADLESS_SERVICE, SETTINGS, core_pod_names
from aether_infra.remote.deployment import DeployedCluster, read_uid
from aether_infra.remote.executables import AccessError, ExecutableError
from aether_infra.remote.preflight import (
    CheckResult,
    Location,
    Lookup,
    Preflight,
    ReadDataSources,
    Resource,
    recommend,
    require,
)

CLUSTER_WIDE = ("cluster", "priority")
"""Prefixes of the cluster-scoped kinds."""
NAMESPACE_UID = "namespace UID"


def find_workload(read_data_sources: ReadDataSources, cluster: str, namespace: str) -> Iterator[Resource]:
    """Find a cluster's objects through the provider, so exactly where a plan would create them."""
    pods = core_pod_names(max(CORE_NODES))
    kinds = {
        "service": [HEADLESS_SERVICE],
        "config_map": [SETTINGS],
        "pod": pods,
        "persistent_volume_claim": [f"data-{pod}" for pod in pods],
    }
    metadata = {"name": "${each.key}", "namespace": namespace}
    found = read_data_sources(
        {
            f"kubernetes_{kind}_v1": {"for_each": dict.fromkeys(names, True), "metadata": metadata}
            for kind, names in kinds.items()
        }
    )
    for kind in kinds:
        for each in filter(read_uid, found[f"kubernetes_{kind}_v1"]):
            labels = each["metadata"][0].get("labels") or {}
            if cluster in {labels.get(CLUSTER), labels.get(INSTANCE)}:
                yield Resource(kind.title().replace("_", ""), each["metadata"][0]["name"])


def find_core_objects(deployed: DeployedCluster) -> list[Mapping[str, Any]]:
    """Return the metadata of the state's objects that prove the pods and claims in their namespace to be its own."""
    services = (each["metadata"][0] for each in deployed.find("kubernetes_service_v1"))
    stateful_sets = [each["metadata"][0] for each in deployed.find("kubernetes_stateful_set_v1")]
    return stateful_sets + [each for each in services if each["name"] == HEADLESS_SERVICE]


def _find_namespace(deployed: DeployedCluster) -> tuple[str, str]:
    """Return the name and the UID of the namespace that a state has created or pinned; empty if it has neither."""
    for created in deployed.find("kubernetes_namespace_v1"):
        return created["metadata"][0]["name"], read_uid(created)
    for pin in deployed.find("terraform_data"):
        match pin:
            case {"input": {"value": {"uid": str(uid)}}, "triggers_replace": {"value": {"name": str(name)}}}:
                return name, uid
    return "", ""


class KubernetesPreflight(Preflight[KubernetesConfig]):
    """Checks for an existing Kubernetes cluster. The permissions are the kinds of objects to create."""

    permissions: ClassVar = {
        "always": "statefulsets configmaps secrets services networkpolicies priorityclasses",
        "existing manager": "clusterroles clusterrolebindings",
    }

    def locate(self, read_data_sources: ReadDataSources, deployed: DeployedCluster) -> Location:
        """Query the UID of the deployed namespace, which identifies the cluster without a cluster-wide permission."""
        name = _find_namespace(deployed)[0] or self.section.namespace
        type_ = "kubernetes_namespace_v1"
        try:
            [found] = read_data_sources({type_: {"metadata": {"name": name}}})[type_]
        except AccessError:
            if self.find_credentials():
                raise
            # The provider's own error names localhost:80, to which it falls back.
            files = ", ".join(map(str, kubeconfig_files(self.section)))
            raise AccessError(
                f"there is no kubeconfig at {files}. Set KUBECONFIG, or {self.section.path('kubeconfig')}"
            ) from None
        location = {"namespace": self.section.namespace, NAMESPACE_UID: read_uid(found)}
        with suppress(AccessError):  # Terraform itself does not need kubectl
            location = {
                "context": describe_context(existing_kubectl(self.section)).removeprefix("context ")
            } | location
        return location

    def read_location(self, deployed: DeployedCluster) -> Location:
        """Read the namespace's UID."""
        return {NAMESPACE_UID: _find_namespace(deployed)[1]}

    def find_resources(self, read_data_sources: ReadDataSources) -> Iterator[Resource]:
        """Find the objects in the namespace."""
        return find_workload(read_data_sources, self.name, self.section.namespace)

    def check_target(self) -> Iterator[CheckResult]:
        """Check that the kubeconfig has the context, and that its API server responds."""
        if self.find_credentials() and shutil.which(KUBECTL.name):  # Other checks report these.
            try:
                yield CheckResult(describe_context(existing_kubectl(self.section)))
            except AccessError as error:
                fix = f"{error}. `kubectl config get-contexts` lists the contexts"
                yield CheckResult(f"context {self.section.effective_context or ''}".strip(), fix)
            else:
                yield self._check_api_server()

    def _check_api_server(self) -> CheckResult:
        """A laptop's cluster is often stopped. Any other failure may only concern this network or kubectl's login."""
        try:
            existing_kubectl(self.section).run("get --raw=/version --request-timeout=5s", timeout=30)
        except ExecutableError as error:
            fix = f"{error.output.rstrip('.')}. Start the Kubernetes cluster, or select another context"
            return CheckResult("Kubernetes API server", fix, needed="refused" in error.output)
        return CheckResult("Kubernetes API server")

    def find_credentials(self) -> bool:
        """Check that the kubeconfig that Terraform will read exists."""
        return any(file.exists() for file in kubeconfig_files(self.section))

    def needed_permissions(self) -> list[str]:
        """With `namespace_only`, the stack has no cluster-wide objects."""
        kinds = super().needed_permissions()
        return [kind for kind in kinds if not (self.section.namespace_only and kind.startswith(CLUSTER_WIDE))]

    def list_lookups(self) -> Iterator[Lookup]:
        """List the existing resources that the configuration names."""
        return list_lookups(self.section)

    def check_account(self) -> Iterator[CheckResult]:
        """Query the storage classes and the metrics server."""
        section = self.section
        kubectl = existing_kubectl(self.section)

        def get(kind: str) -> dict[str, dict[str, str]]:
            items = kubectl.query(f"get {kind}")["items"]
            return {each["metadata"]["name"]: each["metadata"].get("annotations", {}) for each in items}

        yield CheckResult(describe_context(kubectl))
        name = section.config.kubernetes.storage_class
        classes = get("storageclasses")
        default = any(
            each.get("storageclass.kubernetes.io/is-default-class") == "true" for each in classes.values()
        )
        fix = f"set kubernetes.storage_class; the cluster has {', '.join(classes) or 'none'}"
        yield require(f"storage class {name}".strip(), name in classes if name else default, fix)
        if section.max_nodes > section.core_nodes and not section.config.cloud.manager.enabled:
            found = any(map(_serves_metrics, kubectl.query("get apiservices")["items"]))
            yield recommend("metrics server", found, "without it, workers do not scale")

    def find_granted(self, permissions: list[str]) -> list[str]:
        """Run `kubectl auth can-i` for each kind."""
        kubectl = existing_kubectl(self.section)
        granted = []
        for kind in permissions:
            # Within a namespace, a role with "*" would appear to allow cluster-scoped objects too.
            scope = "--all-namespaces" if kind.startswith(CLUSTER_WIDE) else ""
            if kubectl.run(f"auth can-i create {kind} {scope}", accept="no").startswith("yes"):
                granted.append(kind)
        return granted


def _serves_metrics(service: dict[str, Any]) -> bool:
    """An APIService stays registered while its server is down."""
    conditions = service.get("status", {}).get("conditions", [])
    is_down = any((each["type"], each["status"]) == ("Available", "False") for each in conditions)
    return bool(service["metadata"]["name"].partition(".")[2] == "metrics.k8s.io") and not is_down
