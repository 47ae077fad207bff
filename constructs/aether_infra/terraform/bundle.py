"""The bundle as a file of a stack, from which a resource uploads it."""

from cdktf import Fn, TerraformStack
from constructs import Construct

from aether_infra.bundle.selection import pack_node_bundle
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.dialects import ALPHA
from aether_infra.terraform.assets import add_asset
from aether_infra.terraform.tree import once_per_construct, stack_of


def read_bundle_base64(scope: Construct, cluster: AetherCluster) -> str:
    """A token for a cluster's bundle in base64.

    Unlike a path, the content is the same in an export. It is no secret, but as a sensitive value it fills no plan.
    """
    path = add_bundle_file(scope, cluster, "aether-bundle", "bundle.tar", pack_node_bundle(cluster))
    content: str = Fn.sensitive(Fn.filebase64(path))
    return content


def add_bundle_file(scope: Construct, cluster: AetherCluster, id_: str, name: str, content: bytes) -> str:
    """Add a file that a stack's clusters of one release share, and return its path."""
    stack = stack_of(scope)
    paths = _list_paths(stack)
    if cluster.release.dialect != ALPHA:
        id_ += "-rc4"
    if id_ not in paths:
        paths[id_] = add_asset(stack, id_, name, content).path
    return paths[id_]


@once_per_construct
def _list_paths(_: TerraformStack) -> dict[str, str]:
    """The paths of the files that a stack already has, by construct id."""
    return {}
