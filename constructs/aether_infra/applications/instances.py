"""Find out which instances run.

Aether 1.0.0-alpha can apply concurrent writes twice, or in a different order on each node. So it can list a running
instance as `LOADING` or `ACTIVATING`, and an unloaded one as `ACTIVE`. The node's events reveal the former, and the
reports of the supervisors the latter: see `verify-instances.sh`.
"""

from __future__ import annotations

from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.remote.management_api import ManagementApi

STARTING: Final = frozenset({"LOAD", "LOADING", "LOADED", "ACTIVATE", "ACTIVATING"})
LOST: Final = "LOST"
"""Our own state for an instance that Aether lists as active, but that its node does not run."""


def read_instances(api: ManagementApi) -> dict[str, dict[str, str]]:
    """The state of every instance, by artifact and node."""
    with api.expecting("list of slices"):
        slices = {
            each["artifact"]: {item["nodeId"]: item["state"] for item in each.get("instances", [])}
            for each in api.fetch(api.routes.slices).get("slices", [])
        }
    if not slices or not api.routes.loaded_slices:
        return slices
    inactive = SharedState.read(api).inactive
    is_starting = any(STARTING.intersection(states.values()) for states in slices.values())
    activated = _read_activations(api) if is_starting else {}
    for artifact, states in slices.items():
        # Unloading also records an activation, so a single one does not prove that a version can start.
        can_start = "ACTIVE" in states.values() or all(activated.get((artifact, node)) for node in states)
        for node, state in states.items():
            if artifact in inactive.get(node, ()):
                states[node] = LOST if state == "ACTIVE" else state
            # A node keeps only its recent events. Without one, the report decides.
            elif state in STARTING and can_start and activated.get((artifact, node), node in inactive):
                states[node] = "ACTIVE"
    return slices


def _read_activations(api: ManagementApi) -> dict[tuple[str, str], bool]:
    """Whether the latest event of an instance is its activation, by artifact and node."""
    with api.expecting("list of events"):
        return {
            (each["details"]["artifact"], each["details"]["nodeId"]): each["type"] == "DEPLOYMENT_COMPLETED"
            for each in api.fetch(api.routes.events)
            if each["type"].startswith("DEPLOYMENT_")
        }
