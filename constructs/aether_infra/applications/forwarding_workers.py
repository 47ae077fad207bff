"""Finds the forwarding workers that are left from Aether Infra 0.14.0, and names the upgrade step.

Such a worker is a member of the cluster. It loses its routes when any instance stops, and keeps getting requests.
"""

from typing import Final

from aether_infra.cluster.membership import Membership
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import CORE_NODE_ID

PROBLEM: Final = "forwarding workers would fail requests during a change of the applications"
UPGRADE_STEP: Final = (
    "Deploy the cluster with this version of Aether Infra, and wait until they are replaced. "
    "On Oracle Cloud VMs without the runtime manager, terminate them after that deployment"
)


def list_forwarding_workers(nodes: Membership) -> list[str]:
    """The members that are not core nodes. A node may list a retired core node as connected for a while."""
    return sorted(node for node in {*nodes.connected} - {*nodes.core} if not CORE_NODE_ID.match(node))


def reject_forwarding_workers(nodes: Membership) -> None:
    """Raise a CommandError if the cluster has forwarding workers."""
    if workers := list_forwarding_workers(nodes):
        raise CommandError(f"nothing was changed, because {PROBLEM}: {', '.join(workers)}\n{UPGRADE_STEP}")
