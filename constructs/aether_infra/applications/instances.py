"""Find out which instances run.

Aether 1.0.0-alpha can apply concurrent writes twice, or in a different order on each node. So it can list a running
instance as `LOADING` or `ACTIVATING`, and an unloaded one as `ACTIVE`. The node's events reveal the first mistake, and
the supervisors' reports reveal the second: see `verify-instances.sh`.
"""

from collections.abc import Collection, Mapping
from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.applications.responses import ListedSlice, read_activations, read_slices
from aether_infra.cluster.dialects import Bug
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_status

STARTING: Final = frozenset({"LOAD", "LOADING", "LOADED", "ACTIVATE", "ACTIVATING"})
LOST: Final = "LOST"
"""Our own state for an instance that Aether lists as active, but that its node does not run."""


def read_instances(api: ManagementApi) -> dict[str, dict[str, str]]:
    """The state of every instance, by artifact and node."""
    slices = read_slices(api)
    if not slices:
        return {}
    if not api.dialect.has(Bug.MISREPORTS_INSTANCES):
        status = read_status(api)
        return {each.artifact: status.select_running(each.states) for each in slices}
    inactive = SharedState.read(api).inactive
    is_starting = any(STARTING.intersection(each.states.values()) for each in slices)
    activated = read_activations(api) if is_starting else {}
    return {each.artifact: _correct_states(each, inactive, activated) for each in slices}


def _correct_states(
    listed: ListedSlice, inactive: Mapping[str, Collection[str]], activated: Mapping[tuple[str, str], bool]
) -> dict[str, str]:
    artifact = listed.artifact
    states = dict(listed.states)
    # Unloading also records an activation, so one node's event does not prove that a version can start.
    can_start = "ACTIVE" in states.values() or all(activated.get((artifact, node)) for node in states)
    for node, state in listed.states.items():
        if artifact in inactive.get(node, ()):
            states[node] = LOST if state == "ACTIVE" else state
        # A node keeps only its recent events. Without an event, the supervisor's report decides.
        elif state in STARTING and can_start and activated.get((artifact, node), node in inactive):
            states[node] = "ACTIVE"
    return states
