"""Names and labels that the infrastructure, the workload and the runtime manager share."""

import re
from collections.abc import Mapping
from typing import Final

from aether_infra.cluster.tags import CLUSTER, ROLE, Role
from aether_infra.cluster.tokens import contains_token

SERVICE_ACCOUNT: Final = "aether-node"
"""Service account of the nodes. A cloud's workload identity trusts it."""
STATEFUL_SET: Final = "aether-node"
"""StatefulSet of the core nodes. Their node IDs are its pod names, starting with `aether-node-0`."""
NODE_CONTAINER: Final = "node"
"""The container of a node's pod that runs Aether."""
WORKER_DEPLOYMENT: Final = "aether-worker"
"""Deployment of the workers. Its autoscaler has the same name."""
HEADLESS_SERVICE: Final = "aether-headless"
"""Service that gives each core node a host name."""
SERVICE: Final = "aether"
"""Service through which other pods reach the applications and the management API."""
SETTINGS: Final = "aether-settings"
"""ConfigMap with the environment variables that all nodes share."""
BUNDLE: Final = "aether-bundle"
"""The pods' volume with the bundle, and the prefix of each bundle's ConfigMap."""
BUNDLE_INDEX: Final = "aether-bundles"
"""ConfigMap whose keys are the names of the bundles' ConfigMaps."""
GENERATED_SECRET: Final = "aether-keys"  # noqa: S105 - a name
"""Secret with the generated API keys."""
CLIENT_SECRET: Final = "aether-client-key"  # noqa: S105 - a name
"""Secret with the generated key for clients of the applications."""
STORED_SECRET: Final = "aether-secrets"  # noqa: S105 - a name
"""Secret with copies from the cloud's secret store."""
MANAGER: Final = "aether-manager"
"""Name of all objects of the runtime manager."""

ZONE: Final = "topology.kubernetes.io/zone"
SERVING_LABEL: Final = "aether-infra/serving"
"""Label of the pods that receive requests. Removing it takes a pod out of load balancing."""
CLIENT_LABEL: Final = "aether-infra/management-client"
"""Label of pods in the namespace that may use the management API."""
SETTINGS_ANNOTATION: Final = "aether-infra/settings"
"""Pod annotation with a hash of the settings, the image and the bundle, so that changing one replaces the pods."""
REVISION_ANNOTATION: Final = "aether-infra/revision"
"""Annotation of the core nodes' pods with a hash of their template, by which Terraform finds the outdated ones."""

LABEL_NAME: Final = r"[A-Za-z0-9](?:[A-Za-z0-9._-]{0,61}[A-Za-z0-9])?"
LABEL_KEY: Final = rf"(?:[a-z0-9](?:[a-z0-9.-]{{0,251}}[a-z0-9])?/)?{LABEL_NAME}"
LABEL_VALUE: Final = f"(?:{LABEL_NAME})?"
"""Source: https://kubernetes.io/docs/concepts/overview/working-with-objects/labels/#syntax-and-character-set"""
RESERVED_LABELS: Final = re.compile(r"aether-.*|app\.kubernetes\.io/(?:name|instance|managed-by)")
"""Keys that Aether Infra sets and selects by."""

APPLICATION_NODE_PORT: Final = 30070
"""Node port of the applications, for load balancers that target VMs rather than pods."""
MANAGEMENT_NODE_PORT: Final = 30080
"""Node port of the management API, which such load balancers also use for health checks."""
NODE_PORTS: Final = {"application": APPLICATION_NODE_PORT, "management": MANAGEMENT_NODE_PORT}


def core_pod_names(core_nodes: int) -> list[str]:
    """Names of the core nodes' pods, which are their node IDs."""
    return [f"{STATEFUL_SET}-{number}" for number in range(core_nodes)]


def node_labels(cluster: str, role: Role | None = None) -> dict[str, str]:
    """Labels that select the nodes of a cluster, or those of one role."""
    return {CLUSTER: cluster} | ({ROLE: role} if role else {})


def object_labels(cluster: str) -> dict[str, str]:
    """Labels of every object.

    Source: https://kubernetes.io/docs/concepts/overview/working-with-objects/common-labels/
    """
    return {
        "app.kubernetes.io/name": "aether",
        "app.kubernetes.io/instance": cluster,
        "app.kubernetes.io/managed-by": "aether-infra",
    }


def tag_labels(tags: Mapping[str, str]) -> dict[str, str]:
    """The user's tags that are valid labels. Values that are unknown until apply are left to Kubernetes to check."""
    return {
        name: value
        for name, value in tags.items()
        if re.fullmatch(LABEL_KEY, name)
        and not (RESERVED_LABELS.fullmatch(name) or name == "managed-by")
        and (re.fullmatch(LABEL_VALUE, value) or contains_token(value))
    }
