"""Wait until the workers have followed a change of the applications."""

import time
from collections.abc import Collection, Iterable
from contextlib import suppress
from typing import Final

from aether_infra.applications.core_reports import CoreReports
from aether_infra.applications.desired import SharedState, delete_key
from aether_infra.cluster.protocol import FOLLOW_SECONDS
from aether_infra.errors import AetherInfraError
from aether_infra.messages.plural import count
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.member_list import read_membership

POLL_SECONDS: Final = 0.2
OBSTACLE_SECONDS: Final = 1
"""The time between two calls of `_find_obstacle`, which sends several requests."""
READ_SECONDS: Final = 10


def wait_for_workers(
    api: ManagementApi,
    seconds: float,
    follow_seconds: float = FOLLOW_SECONDS,
    known: Iterable[str] = (),
    finished_lock: str = "",
) -> None:
    """Warn about each worker that cannot run the recorded versions, or is late. The change itself has succeeded.

    Call it without the lock, because workers write no report while it is held.

    Args:
        api: a core node.
        seconds: the limit for the whole wait.
        follow_seconds: how long a worker may take, unless workers are taking turns or cannot report.
        known: the workers that had a report during the change.
        finished_lock: the key of the change's lock.
    """
    try:
        for warning in _wait(api, time.monotonic() + seconds, follow_seconds, known, finished_lock):
            report(f"warning: {warning}: see aether-infra status")
    except AetherInfraError as error:
        report(f"warning: cannot check whether the workers have followed: {error}")


def _wait(
    api: ManagementApi, deadline: float, follow_seconds: float, known: Iterable[str], finished_lock: str
) -> list[str]:
    state = SharedState.read(api.within(READ_SECONDS))
    generation = state.record.generation
    failed = {name for name, each in state.workers.items() if each.state == "failed"}
    # A worker that is starting may have read the previous record.
    waiting = _select_waiting({*known, *state.workers} - failed, state, generation)
    if waiting:
        report(f"Waiting for {count(len(waiting), 'worker')}")
    hindered_at = searched_at = time.monotonic()
    obstacle = ""
    while waiting - _select_failing(state, generation):
        if time.monotonic() >= min(deadline, hindered_at + follow_seconds):
            break
        time.sleep(POLL_SECONDS)
        state = SharedState.read(api.within(READ_SECONDS))
        waiting = _select_waiting(waiting, state, generation)
        if waiting and time.monotonic() - searched_at >= OBSTACLE_SECONDS:
            if finished_lock in state.locks:
                # Aether has repeated a renewal after the unlock. No worker would report until the key has expired.
                with suppress(ApiError):
                    delete_key(api.within(READ_SECONDS), finished_lock)
            obstacle = _find_obstacle(api.within(READ_SECONDS), state)
            searched_at = time.monotonic()
        if obstacle:
            hindered_at = time.monotonic()
    behind = {name for name, each in state.workers.items() if "behind" in each.problems}
    unconfirmed = sorted(waiting & (state.workers.keys() - behind - _select_failing(state, generation)))
    if unconfirmed and (obstacle := obstacle or _find_absent_nodes(api.within(READ_SECONDS))):
        delay = f"cannot confirm the change on {', '.join(unconfirmed)} yet, because {obstacle}"
        return [*(_describe(name, state) for name in sorted(waiting.difference(unconfirmed))), delay]
    return [_describe(name, state) for name in sorted(waiting)]


def _select_waiting(names: Collection[str], state: SharedState, generation: int) -> set[str]:
    followed = range(generation, state.record.generation + 1)
    done = {
        name
        for name, each in state.workers.items()
        if each.generation in followed and each.state != "switching"
    }
    return {*names} - done - state.stopped_workers.keys()


def _select_failing(state: SharedState, generation: int) -> set[str]:
    """The workers that have failed to start a recorded version. A worker that is still switching does not count yet."""
    tried = range(generation, state.record.generation + 1)
    return {
        name
        for name, each in state.workers.items()
        if each.failed_generation in tried and each.state != "switching"
    }


def _find_obstacle(api: ManagementApi, state: SharedState) -> str:
    """Return the reason why even a healthy worker is delayed; empty if there is none."""
    if state.locks:
        return "workers do not report during another deployment"
    if any(each.state == "switching" for each in state.workers.values()):
        return "the workers are taking turns to leave the load balancer"
    if starting := CoreReports.read(api, state, state.reports).starting:
        return f"workers do not report during the start of {', '.join(sorted(starting))}"
    return ""


def _find_absent_nodes(api: ManagementApi) -> str:
    """Return the delay that disconnected core nodes may cause. They can be down for days, so nothing waits for them."""
    nodes = read_membership(api)
    if absent := sorted({*nodes.core} - {*nodes.connected}):
        return f"{', '.join(absent)} may be starting, and workers do not report meanwhile"
    return ""


def _describe(name: str, state: SharedState) -> str:
    if not (worker := state.workers.get(name)):
        return f"the report of {name} has vanished. If the worker still exists, it may serve the old version"
    detail = worker.reason or f"it runs {', '.join(worker.applications) or 'no application'}"
    return f"{name} has not followed ({detail})"
