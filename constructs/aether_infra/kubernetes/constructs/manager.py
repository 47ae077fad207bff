"""The runtime manager in a Kubernetes cluster."""

from collections.abc import Mapping
from functools import partial
from typing import Any, Final, Unpack

from cdktf import Annotations
from constructs import Construct

from aether_infra.cluster.api_keys import API_KEY, API_KEYS
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import manager_environment
from aether_infra.cluster.node_settings import DATA_PATH
from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.kubernetes.constructs.aether_workload import FOREIGN_ACCOUNT_SECRETS, AetherWorkload
from aether_infra.kubernetes.constructs.blocks import merge_blocks
from aether_infra.kubernetes.constructs.mesh import Mesh
from aether_infra.kubernetes.constructs.pod import (
    CONTAINER_SECURITY,
    FOREIGN_ANNOTATIONS,
    pull_policy,
    secret_variables,
)
from aether_infra.kubernetes.constructs.removals import find_removals
from aether_infra.kubernetes.constructs.resource import KubernetesResource, role_binding
from aether_infra.kubernetes.pools import POOL_LABEL, SYSTEM_POOL
from aether_infra.kubernetes.shared_names import (
    CLIENT_LABEL,
    MANAGER,
    SETTINGS_ANNOTATION,
    WORKER_DEPLOYMENT,
    node_labels,
)
from aether_infra.terraform.manager_construct import ManagerArguments, ManagerConstruct
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import encode_json

API_SERVER_PORTS: Final = (443, 6443, 8443, 16443)
"""Ports of the Kubernetes API. A NetworkPolicy cannot select it by address."""
STOP_SECONDS: Final = 60
"""Time for a request to finish when the manager stops."""
PERMISSIONS: Final = (
    ("", "pods", ("create", "delete", "get", "list", "patch")),
    ("", "pods/eviction", ("create",)),
    ("apps", "deployments", ("get",)),
    ("apps", "deployments/scale", ("patch",)),
)
"""API group, resource and verbs that the manager needs in its namespace."""


class Manager(ManagerConstruct):
    """The runtime manager, as a Deployment next to the nodes. Pods in the namespace can always reach its API.

    Args:
        workload: the cluster. Create it with `autoscaler=False`.
        api_keys: a Kubernetes Secret with the keys that the manager's API accepts, as `<name>/<key>`; default: the
            nodes' keys.
        cpu: CPU request and limit, as a Kubernetes quantity.
        memory: memory request and limit, as a Kubernetes quantity.
        pod: additional arguments of the pod's `spec`, such as `image_pull_secrets`.
        shared: `image`, `runtime`, `port` and `allowed_cidrs`: see `ManagerConstruct`.
    """

    @validated(extends=ManagerConstruct)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        workload: AetherWorkload,
        api_keys: str | None = None,
        cpu: str = SHARED_DEFAULTS.cloud.manager.cpu,
        memory: str = SHARED_DEFAULTS.cloud.manager.memory,
        pod: Mapping[str, Any] | None = None,
        **shared: Unpack[ManagerArguments],
    ) -> None:
        super().__init__(scope, id_, workload, **shared)
        self.url = f"http://{MANAGER}.{workload.domain}:{self._port}"
        # Only nodes have the label aether-cluster.
        labels = workload.metadata["labels"] | {"app.kubernetes.io/name": MANAGER}
        namespace = workload.namespace.name
        add = self._add = partial(KubernetesResource, self, name=MANAGER, namespace=namespace, labels=labels)

        service_account = add(
            "service-account",
            "service_account_v1",
            automount_service_account_token=False,
            lifecycle={"ignore_changes": FOREIGN_ACCOUNT_SECRETS},
        )
        binding = self._allow_managing_workers(service_account.name, namespace)
        if not workload.namespace_only:
            self._allow_reading_zones(service_account.name, namespace, labels)
        settings = {**manager_environment(self._port), "AETHER_RUNTIME": encode_json(self._runtime)}
        config_map = add("settings", "config_map_v1", data=settings)
        journal = self._add_journal(workload.storage_class)
        selector = {name: labels[name] for name in ("app.kubernetes.io/name", "app.kubernetes.io/instance")}
        network_policy = self._add_network_policy(workload.cluster, selector, workload._mesh)  # noqa: SLF001
        keys = {API_KEY: workload.secrets[API_KEY], API_KEYS: api_keys or workload.secrets[API_KEYS]}
        container = self._container(config_map, keys, {"cpu": cpu, "memory": memory})
        spec = _pod_spec(workload, container, service_account, journal)
        for warning in find_removals("pod", spec, pod):
            Annotations.of(self).add_warning(warning)
        template = {
            "metadata": {
                "labels": labels | {CLIENT_LABEL: "true"},
                "annotations": {SETTINGS_ANNOTATION: config_map.digest()},
            },
            "spec": merge_blocks(spec, pod),
        }
        self.deployment = self._add_deployment(selector, template, after=[binding, network_policy])
        workload.restart_on_new_keys(self.deployment)
        service_port = {"name": "api", "port": self._port, "target_port": "api"}
        add("service", "service_v1", spec={"selector": selector, "port": [service_port]})
        workload._check_manager(self._image, self._allowed_cidrs)  # noqa: SLF001
        self._finish(workload)

    def _add_journal(self, storage_class: str | None) -> KubernetesResource:
        volume = {
            "access_modes": ["ReadWriteOnce"],
            "storage_class_name": storage_class,
            "resources": {"requests": {"storage": "4Gi"}},  # the smallest Hyperdisk on Google Cloud
        }
        # The volume is provisioned in the zone of the first pod. Not every storage class can expand it later.
        return self._add(
            "journal",
            "persistent_volume_claim_v1",
            spec=volume,
            wait_until_bound=False,
            lifecycle={"ignore_changes": ["spec[0].resources"]},
        )

    def _container(
        self, config_map: KubernetesResource, keys: Mapping[str, str], size: Mapping[str, str]
    ) -> dict[str, Any]:
        live, ready = ({"http_get": {"path": f"/health/{path}", "port": "api"}} for path in ("live", "ready"))
        return {
            "name": "manager",
            "image": self._image,
            "image_pull_policy": pull_policy(self._image),
            "env_from": [{"config_map_ref": {"name": config_map.name}}],
            "env": secret_variables(keys),
            "port": [{"name": "api", "container_port": self._port}],
            "startup_probe": {**live, "period_seconds": 5, "timeout_seconds": 5, "failure_threshold": 60},
            "liveness_probe": {**live, "period_seconds": 10, "timeout_seconds": 5},
            "readiness_probe": {**ready, "period_seconds": 10, "timeout_seconds": 5},
            "resources": {"requests": size, "limits": size},
            "termination_message_policy": "FallbackToLogsOnError",
            "security_context": CONTAINER_SECURITY,
            "volume_mount": [
                {"name": "journal", "mount_path": DATA_PATH},
                {"name": "tmp", "mount_path": "/tmp"},  # noqa: S108 - in the container
            ],
        }

    def _add_deployment(
        self, selector: Mapping[str, str], template: Mapping[str, Any], *, after: list[KubernetesResource]
    ) -> KubernetesResource:
        return self._add(
            "Resource",
            "deployment_v1",
            spec={
                "replicas": "1",
                "strategy": {"type": "Recreate"},  # only one process can write the journal
                "selector": {"match_labels": selector},
                "template": template,
            },
            wait_for_rollout=False,  # the pod may be pending while the cluster is already serving
            lifecycle={"ignore_changes": FOREIGN_ANNOTATIONS},
            depends_on=after,
        )

    def _allow_managing_workers(self, service_account: str, namespace: str) -> KubernetesResource:
        """Add the manager's role, and return its binding."""
        rules = [
            {
                "api_groups": [group],
                "resources": [resource],
                "resource_names": [WORKER_DEPLOYMENT] if "deployments" in resource else None,
                "verbs": verbs,
            }
            for group, resource, verbs in PERMISSIONS
        ]
        role = self._add("role", "role_v1", rule=rules)
        binding = role_binding("Role", role.name, service_account, namespace)
        return self._add("role-binding", "role_binding_v1", **binding)

    def _allow_reading_zones(self, service_account: str, namespace: str, labels: Mapping[str, str]) -> None:
        """Before Kubernetes 1.35, pods have no zone label, so the manager reads that of the Kubernetes node."""
        add = partial(KubernetesResource, self, name=f"{MANAGER}-{namespace}", labels=labels)
        read_nodes = {"api_groups": [""], "resources": ["nodes"], "verbs": ["get"]}
        role = add("machines-role", "cluster_role_v1", rule=[read_nodes])
        binding = role_binding("ClusterRole", role.name, service_account, namespace)
        add("machines-role-binding", "cluster_role_binding_v1", **binding)

    def _add_network_policy(
        self, cluster: AetherCluster, selector: Mapping[str, str], mesh: Mesh
    ) -> KubernetesResource:
        """Allow ingress to the API, and egress to DNS, the nodes and the Kubernetes API."""
        callers = [{"pod_selector": {}}, *({"ip_block": {"cidr": cidr}} for cidr in self._allowed_cidrs)]
        nodes = {"pod_selector": {"match_labels": node_labels(cluster.name)}}
        node_ports = [*mesh.list_ports(cluster.ports.management), {"port": str(cluster.ports.health)}]
        return self._add(
            "network-policy",
            "network_policy_v1",
            spec={
                "policy_types": ["Egress", "Ingress"],
                "pod_selector": {"match_labels": selector},
                "ingress": [
                    {"from": callers, "ports": mesh.list_ports(self._port)},
                    *mesh.allow_probes(self._port),
                ],
                "egress": [
                    {"ports": [{"port": "53", "protocol": protocol} for protocol in ("TCP", "UDP")]},
                    {"ports": [{"port": str(number)} for number in API_SERVER_PORTS]},
                    {"to": [nodes], "ports": node_ports},
                    *mesh.allow_control_plane(),
                ],
            },
        )


def _pod_spec(
    workload: AetherWorkload,
    container: Mapping[str, Any],
    service_account: KubernetesResource,
    journal: KubernetesResource,
) -> dict[str, Any]:
    # This is only a preference, because the node pool may have no node in the zone of the journal's volume.
    system_pool = {"key": POOL_LABEL, "operator": "In", "values": [SYSTEM_POOL]}
    preference = {"weight": 100, "preference": {"match_expressions": [system_pool]}}
    return {
        "service_account_name": service_account.name,
        "automount_service_account_token": True,
        "enable_service_links": False,
        "priority_class_name": workload.priority_classes.get("core"),
        "termination_grace_period_seconds": STOP_SECONDS,
        "security_context": workload.security_context,
        "affinity": {"node_affinity": {"preferred_during_scheduling_ignored_during_execution": [preference]}},
        "container": [container],
        "volume": [
            {"name": "journal", "persistent_volume_claim": {"claim_name": journal.name}},
            {"name": "tmp", "empty_dir": {}},
        ],
    }
