"""Says why a node is not ready. A platform knows at most that a container has exited, so this reads its log."""

from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final

from attrs import evolve

from aether_infra.applications.core_reports import REPORT_SECONDS
from aether_infra.applications.desired import parse_words
from aether_infra.operations.merged_logs import (
    CANNOT_START,
    JOINED,
    NOT_READY,
    PROBLEMS,
    RESTARTING,
    SERVING,
    STARTING,
    SUPERVISOR,
)
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import MISSING, PlatformNode
from aether_infra.remote.node_logs import LogEntry, LogSource

LOOK_BACK: Final = timedelta(minutes=15)
"""Longer than the platforms' pauses between two starts of a container."""
BUNDLE: Final = " its bundle"
"""A part of each fatal error about the bundle: see `unpack.sh.in` and `download.sh.in`."""


def explain_nodes(access: ClusterAccess, nodes: Iterable[PlatformNode]) -> list[PlatformNode]:
    """Add what each node's supervisor has logged about its start. This also works without permission for the logs."""
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(partial(_explain, access), nodes))


def describe_nodes(nodes: Sequence[PlatformNode]) -> Iterator[str]:
    """Describe each node in one line, and say once why the logs cannot be read."""
    for node in nodes:
        if node.ready:
            yield _join(f"the platform reports {node.name} as running", node.reason)
        elif node.is_starting:
            yield f"the platform reports {node.name} as starting: {node.reason}"
        else:
            yield f"the platform reports {node.name} as down: {node.reason}"
    if error := next((node.log_error for node in nodes if node.log_error), ""):
        yield f"the logs cannot be read: {error}"


def read_logged_problems(access: ClusterAccess) -> dict[str, set[str]]:
    """Read the problems that core nodes have logged recently, for when they cannot write them to the cluster.

    A node whose log has no report, or cannot be read, has no entry.
    """
    try:
        nodes = [node for node in access.nodes.find("core") if _may_run(node)]
    except AccessError:
        return {}
    with ThreadPoolExecutor(8) as pool:
        reports = pool.map(partial(_read_last_report, access), nodes)
    return {node.name: parse_words(words) for node, words in zip(nodes, reports, strict=True) if words}


def _may_run(node: PlatformNode) -> bool:
    return bool(node.target) and not node.cannot_start and CANNOT_START not in node.reason


def _read_last_report(access: ClusterAccess, node: PlatformNode) -> str:
    """A supervisor repeats its problems every minute, so an older line is that of a container that has ended."""
    words = ""
    expired = datetime.now(UTC) - timedelta(seconds=REPORT_SECONDS) - LogSource.delay
    with suppress(AccessError):
        entries = access.logs.read(node, datetime.now(UTC) - LOOK_BACK)
        for entry in sorted(entries, key=lambda entry: entry.time):
            if entry.text.startswith(PROBLEMS):
                words = entry.text.removeprefix(PROBLEMS) if entry.time > expired else "-"
            elif entry.text.startswith(RESTARTING):
                words = "-"
    return words


def _explain(access: ClusterAccess, node: PlatformNode) -> PlatformNode:
    if CANNOT_START in node.reason:  # Kubernetes has quoted the log.
        return node.failed(node.reason)
    if node.cannot_start or node.reason == MISSING or (node.ready and not access.cluster.is_on_vms):
        return node
    if redirection := access.logs.describe_redirection():
        return evolve(node, log_error=redirection)
    try:
        line = _find_cause(access.logs.read(node, datetime.now(UTC) - LOOK_BACK))
    except AccessError as error:
        return evolve(node, log_error=error.message)
    return _quote(node, line) if line else node


def _quote(node: PlatformNode, line: str) -> PlatformNode:
    quote = f"Its log says: {line.removeprefix(NOT_READY).removeprefix(SUPERVISOR)}"
    if line.startswith(STARTING) and (node.ready or node.is_running):
        return evolve(
            node, reason=_join(node.reason.removesuffix(", but not ready"), quote), is_starting=True
        )
    reason = _join(node.reason, quote)
    return node.failed(reason) if line.startswith(CANNOT_START) else evolve(node, reason=reason)


def _find_cause(entries: Iterable[LogEntry]) -> str:
    """Return the last fatal error since the node has joined, or else its last reason for not being ready."""
    failure = waiting = ""
    for entry in sorted(entries, key=lambda entry: entry.time):
        if entry.text.startswith((JOINED, SERVING)):
            failure = waiting = ""
        elif entry.text.startswith(CANNOT_START):
            failure = entry.text
        elif entry.text.startswith(NOT_READY):
            waiting = entry.text
            if BUNDLE in failure:  # The supervisor runs, so a later attempt has got the bundle.
                failure = ""
    return (failure or waiting).rstrip()


def _join(*sentences: str) -> str:
    return ". ".join(filter(None, sentences))
