"""Warn about the core nodes that have not saved a change. A quorum has saved it, so the change has succeeded."""

import time
from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.errors import AetherInfraError
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

POLL_SECONDS: Final = 0.2
READ_SECONDS: Final = 10
SAVE_SECONDS: Final = 20
"""How long the last node may take to save the change."""


def warn_of_unsaved_change(api: ManagementApi, load_seconds: float = 0) -> None:
    """Wait until each connected core node has saved the record, or says why it cannot. Large JARs take longer."""
    try:
        for node, problem in _wait(api, time.monotonic() + SAVE_SECONDS + load_seconds).items():
            outcome = (
                f"cannot save the change, because {problem}" if problem else "has not saved the change yet"
            )
            report(f"warning: {node} {outcome}: see aether-infra status")
    except AetherInfraError as error:
        report(f"warning: cannot check whether every core node has saved the change: {error}")


def _wait(api: ManagementApi, deadline: float) -> dict[str, str]:
    """Return the nodes that lack the record, each with the problem that it reports, if any."""
    state = SharedState.read(api.within(READ_SECONDS))
    if not state.reports:  # No supervisor runs.
        return {}
    generation = state.record.generation
    while True:
        unsaved = {}
        for node in sorted(read_membership(api.within(READ_SECONDS)).connected_core):
            saved = state.reports.get(node)
            if not saved or saved.generation < generation:
                unsaved[node] = saved.problem if saved else ""
        if all(unsaved.values()) or time.monotonic() >= deadline:
            return unsaved
        time.sleep(POLL_SECONDS)
        state = SharedState.read(api.within(READ_SECONDS))
