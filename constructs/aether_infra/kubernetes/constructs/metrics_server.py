"""The metrics server, for Kubernetes clusters that come without one. The workers' autoscaler needs it."""

from collections.abc import Mapping
from functools import partial
from typing import Any, Final

from constructs import Construct

from aether_infra.kubernetes.constructs.blocks import merge_blocks
from aether_infra.kubernetes.constructs.pod import CONTAINER_SECURITY, FOREIGN_ANNOTATIONS, pod_security
from aether_infra.kubernetes.constructs.resource import KubernetesResource, role_binding

NAME: Final = "metrics-server"
NAMESPACE: Final = "kube-system"
PORT: Final = 10250
IMAGE: Final = "registry.k8s.io/metrics-server/metrics-server:v0.8.0"
"""It runs on Kubernetes 1.31 and later.
Source: https://github.com/kubernetes-sigs/metrics-server/releases (as of 2026-11)"""
READ: Final = ("get", "list", "watch")
SELECTOR: Final = {"k8s-app": NAME}
LABELS: Final = {"app.kubernetes.io/managed-by": "aether-infra", **SELECTOR}


class MetricsServer(Construct):
    """A single-replica metrics server with the permissions of the upstream manifest. `pod` extends the pod `spec`.

    Source: https://github.com/kubernetes-sigs/metrics-server/tree/master/manifests (as of 2026-11)
    """

    def __init__(self, scope: Construct, id_: str, *, pod: Mapping[str, Any]) -> None:
        super().__init__(scope, id_)
        self._add_to_cluster = partial(KubernetesResource, self, labels=LABELS)
        self._add = partial(self._add_to_cluster, namespace=NAMESPACE)
        account = self._add("service-account", "service_account_v1", name=NAME).name
        self._add_roles(account)
        self._add_deployment(account, pod)
        self._register_api()

    def _add_roles(self, account: str) -> None:
        aggregate = {
            f"rbac.authorization.k8s.io/aggregate-to-{role}": "true" for role in ("admin", "edit", "view")
        }
        metrics = {"api_groups": ["metrics.k8s.io"], "resources": ["pods", "nodes"], "verbs": READ}
        reader = "system:aggregated-metrics-reader"
        self._add_to_cluster(
            "reader-role", "cluster_role_v1", name=reader, labels=LABELS | aggregate, rule=[metrics]
        )
        rules = [
            {"api_groups": [""], "resources": ["nodes/metrics"], "verbs": ["get"]},
            {"api_groups": [""], "resources": ["pods", "nodes"], "verbs": READ},
        ]
        role = self._add_to_cluster("role", "cluster_role_v1", name=f"system:{NAME}", rule=rules).name
        for binding, name, bound in (
            ("role-binding", f"system:{NAME}", role),
            ("delegator-binding", f"{NAME}:system:auth-delegator", "system:auth-delegator"),
        ):
            arguments = role_binding("ClusterRole", bound, account, NAMESPACE)
            self._add_to_cluster(binding, "cluster_role_binding_v1", name=name, **arguments)
        arguments = role_binding("Role", "extension-apiserver-authentication-reader", account, NAMESPACE)
        self._add("reader-binding", "role_binding_v1", name=f"{NAME}-auth-reader", **arguments)

    def _add_deployment(self, account: str, pod: Mapping[str, Any]) -> None:
        spec = {
            "service_account_name": account,
            "priority_class_name": "system-cluster-critical",
            "security_context": pod_security(),
            "container": [_container()],
            "volume": [{"name": "tmp", "empty_dir": {}}],
        }
        template = {"metadata": {"labels": LABELS}, "spec": merge_blocks(spec, pod)}
        self._add(
            "Resource",
            "deployment_v1",
            name=NAME,
            spec={"replicas": "1", "selector": {"match_labels": SELECTOR}, "template": template},
            wait_for_rollout=False,
            lifecycle={"ignore_changes": FOREIGN_ANNOTATIONS},
        )

    def _register_api(self) -> None:
        """Make the Kubernetes API forward requests for metrics to the server."""
        port = {"name": "https", "port": 443, "target_port": "https", "app_protocol": "https"}
        service = self._add("service", "service_v1", name=NAME, spec={"selector": SELECTOR, "port": [port]})
        self._add_to_cluster(
            "api-service",
            "api_service_v1",
            name="v1beta1.metrics.k8s.io",
            spec={
                "group": "metrics.k8s.io",
                "group_priority_minimum": 100,
                "version": "v1beta1",
                "version_priority": 100,
                "insecure_skip_tls_verify": True,  # The server self-signs a certificate at startup.
                "service": {"name": service.name, "namespace": NAMESPACE},
            },
        )


def _container() -> dict[str, Any]:
    http = {"port": "https", "scheme": "HTTPS"}
    return {
        "name": NAME,
        "image": IMAGE,
        "args": [
            "--cert-dir=/tmp",
            f"--secure-port={PORT}",
            "--kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname",
            "--kubelet-use-node-status-port",
            "--metric-resolution=15s",
        ],
        "port": [{"name": "https", "container_port": PORT}],
        "resources": {
            "requests": {"cpu": "100m", "memory": "200Mi"},
            "limits": {"cpu": "500m", "memory": "400Mi"},
        },
        "liveness_probe": {"http_get": {"path": "/livez", **http}},
        "readiness_probe": {"http_get": {"path": "/readyz", **http}, "initial_delay_seconds": 20},
        "security_context": CONTAINER_SECURITY,
        "volume_mount": [{"name": "tmp", "mount_path": "/tmp"}],  # noqa: S108 - in the container
    }
