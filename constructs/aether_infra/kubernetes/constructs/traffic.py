"""The Services and network policies of the nodes."""

from collections.abc import Mapping, Sequence
from typing import Any

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.networks import ANYWHERE, NOBODY
from aether_infra.cluster.tokens import as_reference, is_unknown
from aether_infra.kubernetes.constructs.mesh import Mesh
from aether_infra.kubernetes.constructs.resource import AddObject, KubernetesResource
from aether_infra.kubernetes.shared_names import (
    CLIENT_LABEL,
    HEADLESS_SERVICE,
    SERVICE,
    SERVING_LABEL,
    node_labels,
)
from aether_infra.terraform.addresses import Port


def add_services(add: AddObject, cluster: AetherCluster) -> list[KubernetesResource]:
    """Add the headless service that names the core nodes, and the service that other pods call."""
    ports = cluster.ports
    host_names = {
        "cluster_ip": "None",
        "publish_not_ready_addresses": True,  # core nodes are ready only after they have found each other
        "selector": node_labels(cluster.name, "core"),
        # A service mesh with strict mTLS admits traffic between pods only on the ports that are listed here.
        "port": [
            {"name": name, "port": getattr(ports, name)} for name in ("cluster", "management", "health")
        ],
    }
    named_ports = {"application": ports.application, "management": ports.management}
    serving = {
        "selector": node_labels(cluster.name) | {SERVING_LABEL: "true"},
        "port": [{"name": name, "port": port, "target_port": name} for name, port in named_ports.items()],
    }
    return [
        add("headless-service", "service_v1", HEADLESS_SERVICE, spec=host_names),
        add("service", "service_v1", SERVICE, spec=serving),
    ]


def describe_external_service(
    cluster: AetherCluster,
    port: Port,
    allowed_cidrs: Sequence[str],
    *,
    type_: str,
    service_port: int | None,
    node_port: int | None,
) -> dict[str, Any]:
    """Return the `spec` of a service for clients outside the Kubernetes cluster."""
    selector = node_labels(cluster.name)
    default_port = cluster.ports.management
    if port == "application":
        selector[SERVING_LABEL] = "true"
        default_port = 80
    else:  # A worker would accept a deployment for itself alone.
        selector = node_labels(cluster.name, "core")
    ports = {"name": port, "port": service_port or default_port, "target_port": port, "node_port": node_port}
    spec: dict[str, Any] = {"type": type_, "selector": selector, "port": [ports]}
    if type_ == "LoadBalancer" and ANYWHERE not in allowed_cidrs:
        spec["load_balancer_source_ranges"] = _never_empty(allowed_cidrs)
    if type_ != "ClusterIP":
        spec["external_traffic_policy"] = "Local"  # preserves client addresses
    return spec


def _never_empty(cidrs: Sequence[str]) -> Sequence[str] | str:
    """A load balancer without source ranges admits everybody."""
    if is_unknown(cidrs):
        return f'${{coalescelist(tolist({as_reference(cidrs)}), ["{NOBODY}"])}}'
    return cidrs or [NOBODY]


def allow_internal_traffic(add: AddObject, cluster: AetherCluster, mesh: Mesh) -> KubernetesResource:
    """Admit other nodes, the namespace to the applications, labeled pods to the API, and any pod to metrics."""
    nodes = node_labels(cluster.name)
    clients = {CLIENT_LABEL: "true"}
    application = mesh.list_ports(cluster.ports.application)
    management = mesh.list_ports(cluster.ports.management)
    rules: list[dict[str, Any]] = [
        {"from": [{"pod_selector": {"match_labels": nodes}}]},
        {"from": [{"pod_selector": {}}], "ports": application},
        {"from": [{"pod_selector": {"match_labels": clients}}], "ports": management},
        {"from": [{"namespace_selector": {}}], "ports": [{"port": str(cluster.ports.health)}]},
        *mesh.allow_probes(cluster.ports.health),
    ]
    return _add_policy(add, cluster, "nodes", rules)


def allow_cidrs(
    add: AddObject, cluster: AetherCluster, port: int, cidrs: Sequence[str], *, name: str
) -> None:
    """Admit CIDR ranges to a port."""
    rule: dict[str, Any] = {"ports": [{"port": str(port)}]}
    # A rule without `from` admits all traffic, so an empty list must produce no rule.
    if is_unknown(cidrs):
        source = {"from": [{"ip_block": {"cidr": "${ingress.value}"}}], **rule}
        each = {"ingress": {"for_each": as_reference(cidrs), "content": source}}
        spec = _add_policy(add, cluster, name, []).arguments["spec"]
        del spec["ingress"]
        spec["dynamic"] = each
    else:
        rule["from"] = [{"ip_block": {"cidr": cidr}} for cidr in cidrs]
        _add_policy(add, cluster, name, [rule] if cidrs else [])


def allow_namespace(add: AddObject, cluster: AetherCluster, namespace: str, mesh: Mesh) -> None:
    """Admit the pods of a namespace to the applications."""
    source = {"namespace_selector": {"match_labels": {"kubernetes.io/metadata.name": namespace}}}
    rule = {"from": [source], "ports": mesh.list_ports(cluster.ports.application)}
    _add_policy(add, cluster, f"from-{namespace}", [rule])


def _add_policy(
    add: AddObject, cluster: AetherCluster, name: str, rules: Sequence[Mapping[str, Any]]
) -> KubernetesResource:
    """Add an ingress policy for the nodes. Traffic that no policy admits is dropped."""
    nodes = {"match_labels": node_labels(cluster.name)}
    spec = {"policy_types": ["Ingress"], "pod_selector": nodes, "ingress": rules}
    return add(f"{name}-policy", "network_policy_v1", f"{SERVICE}-{name}", spec=spec)
