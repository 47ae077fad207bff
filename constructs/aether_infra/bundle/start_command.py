"""The command of a node's container, which verifies the bundle and runs the supervisor in it."""

from aether_infra.bundle.selection import digest_node_bundle, list_supervisor_arguments
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.node_settings import BUNDLE_PATH
from aether_infra.cluster.scripts import render_template
from aether_infra.cluster.tags import Role


def start_command(
    cluster: AetherCluster, role: Role, *, archive: str = BUNDLE_PATH, download: str = ""
) -> list[str]:
    """The command that replaces the entry point of the image, which ignores SIGTERM.

    Args:
        cluster: the node's cluster.
        role: the node's role.
        archive: the path of the bundle in the container.
        download: shell code that first writes that file, if the platform cannot mount it. It must not assign a
            variable outside a subshell, because that would change a user's environment variable of the same name.
    """
    script = render_template(
        "bundle/unpack.sh.in",
        download=download,
        archive=archive,
        digest=digest_node_bundle(cluster),
        arguments=" ".join(list_supervisor_arguments(cluster, role)),
    )
    return ["sh", "-c", script, "start-node", *cluster.command]
