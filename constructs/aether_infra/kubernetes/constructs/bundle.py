"""Stores the nodes' bundle in a ConfigMap, and keeps those of earlier applies.

An old pod template outlives the apply that replaces it: workers wait for capacity, an update is paused, or somebody
runs `kubectl rollout undo`. The provider can neither abandon an object nor list ConfigMaps with a namespace's
permissions. So an index in the namespace names the bundles, and each plan keeps those that still exist.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from cdktf import TerraformLocal
from constructs import Construct

from aether_infra.bundle.selection import digest_node_bundle
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.node_settings import BUNDLE_PATH
from aether_infra.kubernetes.constructs.blocks import find_blocks
from aether_infra.kubernetes.constructs.namespace import Namespace
from aether_infra.kubernetes.constructs.resource import AddObject, KubernetesDataSource, KubernetesResource
from aether_infra.kubernetes.shared_names import BUNDLE, BUNDLE_INDEX, NODE_CONTAINER
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.bundle import read_bundle_base64
from aether_infra.terraform.stack import ClusterStack
from aether_infra.terraform.tree import stack_of

DIRECTORY, _, FILE = BUNDLE_PATH.rpartition("/")
BUNDLE_MOUNT: Final = {"name": BUNDLE, "mount_path": DIRECTORY, "read_only": True}


def add_bundles(
    scope: Construct, add: AddObject, cluster: AetherCluster, namespace: Namespace
) -> KubernetesResource:
    """Add a ConfigMap for each bundle, and return the index. A pod template must not be applied before that."""

    def read(id_: str, name: str, *, for_each: str = "") -> str:
        source = KubernetesDataSource(
            scope, id_, "config_map_v1", name=name, namespace=namespace.planned_name
        )
        if for_each:
            source.add_override("for_each", f"${{{for_each}}}")
        return f"data.kubernetes_config_map_v1.{source.friendly_unique_id}"

    current = _name_bundle(cluster)
    listed = f"try(keys({read('bundle-index-found', BUNDLE_INDEX)}.binary_data), [])"
    earlier = read("bundles-found", "${each.key}", for_each=f'setsubtract({listed}, ["{current}"])')
    content = f'found.binary_data["{FILE}"]'
    kept = f"{{for name, found in {earlier} : name => {content} if can({content})}}"
    own = TerraformLocal(scope, "bundle", {current: read_bundle_base64(scope, cluster)})
    bundles = add(
        "bundles",
        "config_map_v1",
        "${each.key}",
        immutable=True,
        binary_data={FILE: "${sensitive(each.value)}"},
        # Going back to 0.14.0 then deletes the bundles last, and only after a successful rollout. Terraform propagates
        # this setting to all dependencies, where it could make the replacement of a team's resource fail.
        lifecycle={"create_before_destroy": True} if isinstance(stack_of(scope), ClusterStack) else None,
    )
    bundles.add_override("for_each", f"${{merge({kept}, local.{own.friendly_unique_id})}}")
    names = f'${{{{for name in keys({resource_address(bundles)}) : name => ""}}}}'
    # The change review would report the keys of `data` as environment variables.
    return add("bundle-index", "config_map_v1", BUNDLE_INDEX, binary_data=names)


def describe_bundle_volume(cluster: AetherCluster) -> dict[str, Any]:
    """Return the pods' `volume` block."""
    return {"name": BUNDLE, "config_map": {"name": _name_bundle(cluster)}}


def find_bundle_problems(cluster: AetherCluster, argument: str, spec: Mapping[str, Any]) -> Iterator[str]:
    """Yield a problem if an argument has taken the bundle out of a pod's `spec`."""
    nodes = [each for each in find_blocks(spec, "container") if each.get("name") == NODE_CONTAINER]
    if describe_bundle_volume(cluster) not in find_blocks(spec, "volume"):
        yield (
            f"{argument} removes or replaces the volume {BUNDLE}, without which no node starts. "
            "Omit a volume that is None, and give your own volume another name"
        )
    if not any(BUNDLE_MOUNT in find_blocks(node, "volume_mount") for node in nodes):
        yield (
            f"{argument} removes or replaces the node's mount at {DIRECTORY}, without which no node starts. "
            "Omit a container or volume_mount that is None, and mount your own volume elsewhere"
        )


def _name_bundle(cluster: AetherCluster) -> str:
    return f"{BUNDLE}-{digest_node_bundle(cluster)[:12]}"
