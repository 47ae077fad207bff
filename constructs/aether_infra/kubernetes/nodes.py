"""The runtime manager's node provider for Kubernetes.

The manager creates worker pods itself so that it knows their ids. The worker Deployment then has no replicas, and
only serves as the pod template.
"""

import json
import ssl
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from datetime import datetime
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

import urllib3
from attrs import frozen

from aether_infra.cluster import tags
from aether_infra.kubernetes.shared_names import SERVING_LABEL, SETTINGS_ANNOTATION, WORKER_DEPLOYMENT
from aether_infra.manager.cloud_interface import (
    CloudError,
    DnsRecord,
    Node,
    NodeSpec,
    NodeState,
    read_settings,
)
from aether_infra.manager.node_provider import api_error
from kubernetes import client, config

ZONE_LABEL: Final = "topology.kubernetes.io/zone"
TIMEOUT: Final[dict[str, Any]] = {"_request_timeout": (5, 20)}
"""Connect and read timeouts in seconds."""
DELETION_COST: Final = "controller.kubernetes.io/pod-deletion-cost"


@frozen(kw_only=True)
class KubernetesSettings:
    """The provider's keys in the Terraform output `runtime`."""

    cluster_name: str
    namespace: str = "aether"


def connect(runtime_output: Mapping[str, Any]) -> KubernetesNodes:
    """Create the node provider, using the pod's service account or `KUBECONFIG`."""
    return KubernetesNodes(read_settings(KubernetesSettings, runtime_output))


@contextmanager
def translate_errors(action: str) -> Iterator[None]:
    """Translate client errors to `CloudError`. `action` completes the message "cannot …"."""
    try:
        yield
    except client.ApiException as error:
        try:
            text = json.loads(error.body or "")["message"]
        except ValueError, TypeError, KeyError:
            text = error.reason
        temporary = error.status in {0, HTTPStatus.CONFLICT}
        full = "exceeded quota" in str(text)
        raise api_error(
            action, f"{text} ({error.status})", error.status, temporary=temporary, no_capacity=full
        ) from error
    except (urllib3.exceptions.HTTPError, config.ConfigException) as error:
        temporary = isinstance(error, urllib3.exceptions.HTTPError)
        raise api_error(action, error, temporary=temporary) from error


@contextmanager
def _ignore(*statuses: int) -> Iterator[None]:
    try:
        yield
    except client.ApiException as error:
        if error.status not in statuses:
            raise


class KubernetesNodes:
    """Nodes as pods. A StatefulSet owns the core nodes' pods, and the manager owns the workers'.

    Args:
        settings: the provider's settings.
        update_dns_record: updates a DNS record in the cloud that hosts the cluster.
    """

    def __init__(
        self, settings: KubernetesSettings, update_dns_record: Callable[[DnsRecord], None] | None = None
    ) -> None:
        self._settings = settings
        self._update_dns_record = update_dns_record
        configuration = client.Configuration()
        with translate_errors("connect to Kubernetes"):
            # In a pod, `config.load_config` would log that the service account "might not work".
            has_kubeconfig = Path(config.KUBE_CONFIG_DEFAULT_LOCATION).expanduser().exists()
            load: Any = config.load_kube_config if has_kubeconfig else config.load_incluster_config
            load(client_configuration=configuration)
        configuration.retries = 0  # The manager retries failed calls itself.
        connection: Any = client.ApiClient(configuration)
        if configuration.verify_ssl and configuration.ssl_ca_cert:
            # Python rejects the CAs of older clusters, which have no key identifier. The chain and the host name
            # are still verified. Source: https://github.com/kubernetes-client/python/issues/2394
            context = urllib3.util.create_urllib3_context()
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT
            connection.rest_client.pool_manager.connection_pool_kw["ssl_context"] = context
        self._zones: dict[str, str] = {}
        self._core = client.CoreV1Api(connection)
        self._apps = client.AppsV1Api(connection)

    def create_node(self, spec: NodeSpec) -> None:
        """Create a pod from the worker Deployment's template."""
        if spec.machine_type:
            raise CloudError("pods have no machine type")
        with translate_errors(f"create the pod {spec.node_id}"):
            deployment = self._read_deployment()
            pod = deployment["spec"]["template"]
            owner = {"apiVersion": "apps/v1", "kind": "Deployment", "controller": True}
            owner |= {key: deployment["metadata"][key] for key in ("name", "uid")}
            pod["metadata"] |= {"name": spec.node_id, "ownerReferences": [owner]}
            if spec.zone:
                pod["spec"].setdefault("nodeSelector", {})[ZONE_LABEL] = spec.zone
            with _ignore(HTTPStatus.CONFLICT):  # It already exists.
                self._core.create_namespaced_pod(self._settings.namespace, pod, **TIMEOUT)

    def terminate_node(self, node: Node) -> None:
        """Delete a worker's pod, or evict a core node's pod if its disruption budget allows."""
        name = node.node_id
        namespace = self._settings.namespace
        _, _, uid = node.id.partition(".")
        options = client.V1DeleteOptions(preconditions=client.V1Preconditions(uid=uid))
        # The pod may be gone, or replaced by a new one with the same name.
        with translate_errors(f"delete the pod {name}"), _ignore(HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
            if node.role == "core":
                metadata = client.V1ObjectMeta(name=name, namespace=namespace)
                eviction = client.V1Eviction(metadata=metadata, delete_options=options)
                self._core.create_namespaced_pod_eviction(name, namespace, eviction, **TIMEOUT)
            elif any(replica["uid"] == uid for replica in self._list_replicas()):
                self._shrink_deployment(name)
            else:
                self._core.delete_namespaced_pod(name, namespace, body=options, **TIMEOUT)

    def list_nodes(self) -> list[Node]:
        """List the cluster's pods."""
        with translate_errors("list pods"):
            pods = self._list_pods()
            has_workers = any(pod["metadata"]["labels"][tags.ROLE] != "core" for pod in pods)
            template = self._read_deployment()["spec"]["template"] if has_workers else None
            return [_node(pod, template, self._find_zone(pod)) for pod in pods]

    def register_target(self, node: Node) -> None:
        """Add the label that the Services select."""
        self._label(node, "true")

    def deregister_target(self, node: Node) -> None:
        """Remove the label that the Services select."""
        self._label(node, None)

    def update_dns_record(self, record: DnsRecord) -> None:
        """Update a DNS record in the cloud that hosts the cluster."""
        if self._update_dns_record is None:
            raise CloudError("Kubernetes has no DNS zone for the cluster")
        self._update_dns_record(record)

    def _label(self, node: Node, value: str | None) -> None:
        with translate_errors(f"label the pod {node.node_id}"), _ignore(HTTPStatus.NOT_FOUND):
            self._patch(node.node_id, {"labels": {SERVING_LABEL: value}})

    def _patch(self, name: str, metadata: Mapping[str, Any]) -> None:
        self._core.patch_namespaced_pod(name, self._settings.namespace, {"metadata": metadata}, **TIMEOUT)

    def _list_pods(self) -> Any:
        selector = f"{tags.CLUSTER}={self._settings.cluster_name},{tags.ROLE}"
        found = _read(self._core.list_namespaced_pod, self._settings.namespace, label_selector=selector)
        return found["items"]

    def _list_replicas(self) -> list[Any]:
        """List the metadata of the pods that the worker Deployment owns."""
        return [pod["metadata"] for pod in self._list_pods() if _owner(pod) == "ReplicaSet"]

    def _shrink_deployment(self, name: str) -> None:
        """Remove a pod of the worker Deployment by scaling it in, because a deleted pod would be replaced.

        The Deployment has pods if an autoscaler created them before the manager was enabled. A ReplicaSet deletes
        the pods with the lowest cost first:
        https://kubernetes.io/docs/concepts/workloads/controllers/replicaset/#pod-deletion-cost
        """
        self._patch(name, {"annotations": {DELETION_COST: "-1000"}})
        kept = [each for each in self._list_replicas() if DELETION_COST not in each.get("annotations", {})]
        self._apps.patch_namespaced_deployment_scale(
            WORKER_DEPLOYMENT, self._settings.namespace, {"spec": {"replicas": len(kept)}}, **TIMEOUT
        )

    def _find_zone(self, pod: Any) -> str:
        """Find a pod's zone. It is a pod label since Kubernetes 1.35, and only a node label before that."""
        host = pod["spec"].get("nodeName", "")
        zone: str = pod["metadata"]["labels"].get(ZONE_LABEL, "")
        if zone or not host:
            return zone
        if host not in self._zones:
            # The role may not allow this, or the node may be gone.
            with _ignore(HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND):
                zone = _read(self._core.read_node, host)["metadata"]["labels"].get(ZONE_LABEL, "")
            self._zones[host] = zone
        return self._zones[host]

    def _read_deployment(self) -> Any:
        return _read(self._apps.read_namespaced_deployment, WORKER_DEPLOYMENT, self._settings.namespace)


def _read(request: Callable[..., Any], *arguments: str, **options: str) -> Any:
    """Return the raw JSON response, because the client's models drop fields that are newer than the client."""
    return json.loads(request(*arguments, **options, _preload_content=False, **TIMEOUT).data)


def _owner(pod: Any) -> str:
    """The kind of a pod's owner."""
    return next((str(owner["kind"]) for owner in pod["metadata"].get("ownerReferences", [])), "")


def _is_outdated(pod: Any, template: Any) -> bool:
    """Whether a worker's settings or node pool differ from the template. Extra node selectors are allowed."""
    old, new = (each["metadata"].get("annotations", {}).get(SETTINGS_ANNOTATION) for each in (pod, template))
    selected, required = (each["spec"].get("nodeSelector", {}).items() for each in (pod, template))
    return bool(old != new or required - selected)


def _node(pod: Any, template: Any, zone: str) -> Node:
    metadata = pod["metadata"]
    status = pod["status"]
    labels = metadata["labels"]
    role: tags.Role = "core" if labels[tags.ROLE] == "core" else "worker"
    state: NodeState = "running"
    if "deletionTimestamp" in metadata:
        state = "stopping"
    elif status["phase"] == "Pending":
        state = "starting"
    return Node(
        id=f"{metadata['name']}.{metadata['uid']}",  # A core node's replacement has the same name.
        node_id=metadata["name"],
        role=role,
        state=state,
        address=status.get("podIP", ""),
        zone=zone,
        created_at=datetime.fromisoformat(metadata["creationTimestamp"]),
        outdated=role == "worker" and _is_outdated(pod, template),
        # Without its label, a pod's node port drops packets at once, while the load balancer still uses it.
        drains_itself=True,
    )
