"""How the core nodes restart: one at a time, or all at once. `Release.restart_policy` selects one."""

import re
from collections.abc import Iterable, Mapping
from typing import ClassVar, Final

from aether_infra.cluster.api_keys import API_KEYS, CLUSTER_SECRET

REPAIR_COMMAND: Final = "aether-infra restart --all"
"""The only way for a core node in a slot to rejoin."""
_SLOT_SUFFIX: Final = re.compile(r"-r[0-9a-f]{8}$")
"""The suffix that a slot appends to its name to make a fresh id."""
_OWN_VARIABLES: Final = frozenset({"CLUSTER_PEERS", "DRAIN_SECONDS", "NODE_ID", "NODE_SETTINGS", "PEERS"})
"""Variables that may differ between the slots of one cluster, or that the script hashes in another form."""


class RestartPolicy:
    """A core node keeps its id and rejoins after a restart, so updates and repairs change one node at a time."""

    is_rolling: ClassVar[bool] = True
    """Whether one core node can restart while the others keep serving. Only then does a rollout gate make sense."""
    cluster_settings: ClassVar[Mapping[str, str]] = {}
    """Keys that the supervisor needs in the node's `[cluster]`."""
    healthy_path: ClassVar[str] = "/member"
    """The path on the supervisor's port that responds while a core node needs no repair."""
    waits_without_java: ClassVar[bool] = False
    """Whether a healthy core node can be without a JVM, so that only its supervisor responds to a probe."""
    repair_advice: ClassVar[str] = ""
    """A sentence for alarms, if a core node that is down does not return by itself."""

    def environment(self, names: Iterable[str]) -> dict[str, str]:  # noqa: ARG002 - the subclass uses it
        """The variables that the supervisor needs, given the names of all other variables of a node."""
        return {}

    def stable_name(self, node_id: str) -> str:
        """The name of a core node, such as `node-1`, from the id that Aether reports."""
        return node_id


class WholeClusterRestarts(RestartPolicy):
    """The cluster rejects the id of a stopped process, so every update or repair restarts all core nodes.

    Each core node runs in a slot, which gives every process a fresh id. `slot-protocol.sh` has the protocol.
    """

    is_rolling = False
    # Without the list of voters, one stray core node would block the formation.
    cluster_settings: ClassVar[Mapping[str, str]] = {"genesis_voters": "${env:GENESIS_VOTERS}"}
    healthy_path = "/slot"
    waits_without_java = True
    repair_advice = f"The cluster is degraded until you run {REPAIR_COMMAND}"

    def environment(self, names: Iterable[str]) -> dict[str, str]:
        """Name the variables that must match in all slots before they form a cluster.

        This variable also makes the supervisor run its node in a slot: see `load.sh`.
        """
        # Kubernetes sets SLOT_REVISION to the hash of the pod template.
        shared = {*names, API_KEYS, CLUSTER_SECRET, "SLOT_REVISION"} - _OWN_VARIABLES
        return {"SLOT_VARIABLES": " ".join(sorted(shared))}

    def stable_name(self, node_id: str) -> str:
        """Remove the suffix from an id such as `node-1-r5f3a09c1`."""
        return _SLOT_SUFFIX.sub("", node_id)
