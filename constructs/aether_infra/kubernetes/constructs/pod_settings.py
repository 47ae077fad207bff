"""Passes the nodes' settings to their pods.

A container reads a ConfigMap again whenever it restarts, so a bad setting would reach the nodes that an update has
spared. Terraform therefore copies the settings into the pod template, which never changes for a running pod.
"""

from typing import Any, Final

from aether_infra.bundle.selection import node_environment
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.kubernetes.constructs.resource import AddObject, KubernetesResource
from aether_infra.kubernetes.shared_names import HEADLESS_SERVICE, SETTINGS, core_pod_names
from aether_infra.terraform.strings import escape_template, to_expression
from aether_infra.terraform.unknown_maps import expand_key_names

PEERS: Final = ("CLUSTER_PEERS", "PEERS")
MEMBERSHIP: Final = (*PEERS, "CORE_MAX")
"""The variables that are not copied. A cluster grows by restarting its containers: see `resize-cluster.sh`."""


def add_settings(add: AddObject, cluster: AetherCluster, domain: str) -> KubernetesResource:
    """Add a ConfigMap with the environment variables that all nodes share."""
    hosts = {name: f"{name}.{HEADLESS_SERVICE}.{domain}" for name in core_pod_names(cluster.core_nodes)}
    environment = expand_key_names(node_environment(cluster, cluster.peers(hosts)))
    data = {name: escape_template(value) for name, value in environment.items()}
    return add("settings", "config_map_v1", SETTINGS, data=data)


def copy_settings(settings: KubernetesResource) -> dict[str, Any]:
    """Return the arguments that give a container one `env` block for each setting."""
    is_membership = f"contains({to_expression(list(MEMBERSHIP))}, env.key)"
    source = {"config_map_key_ref": {"name": settings.name, "key": "${env.key}"}}
    variable = {
        "name": "${env.key}",
        # Kubernetes expands `$(NAME)`, and turns `$$` into `$`.
        "value": f'${{{is_membership} ? null : replace({settings.fqn}.data[env.key], "$", "$$")}}',
        "dynamic": {"value_from": {"for_each": f"${{{is_membership} ? [0] : []}}", "content": source}},
    }
    names = f"${{toset(nonsensitive(keys({settings.fqn}.data)))}}"
    return {"dynamic": {"env": {"for_each": names, "content": variable}}}
