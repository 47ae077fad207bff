"""Checks the health of a cluster through its management API."""

import shlex
import time
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Final

from attrs import evolve

from aether_infra.applications import observed, responses
from aether_infra.applications.core_reports import NO_REPORTS, CoreReports
from aether_infra.applications.desired import SharedState
from aether_infra.applications.forwarding_workers import PROBLEM, UPGRADE_STEP, list_forwarding_workers
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.saturation import describe_saturation
from aether_infra.errors import Remedy
from aether_infra.messages.plural import count
from aether_infra.operations.causes import (
    CAUSES,
    DATA_HUNG,
    LOST_STATE,
    Cause,
    Finding,
    RestartEffect,
    Severity,
    group_by_cause,
)
from aether_infra.operations.diagnosis import read_logged_problems
from aether_infra.operations.health_result import (
    NO_RESPONSE,
    NOT_CONNECTED,
    STARTING,
    ClusterHealth,
    NodeRow,
)
from aether_infra.operations.missing_repairs import find_missing_repairs
from aether_infra.operations.node_health import FIRST_NODE_AWAY, VIEW_SECONDS, read_views
from aether_infra.operations.restart_history import parse_restarts
from aether_infra.operations.slice_failures import find_slice_failures
from aether_infra.operations.worker_health import check_workers
from aether_infra.operations.worker_list import Worker
from aether_infra.operations.write_check import find_write_problems
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.inventory import NodeRestart
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.member_list import read_membership

WRITE_REMEDY: Final = "If writes still fail in ten minutes, restart the nodes"
"""Until then, the supervisors may repair the cluster, with less risk: see `repair-writes.sh`."""
LEADER_REMEDY: Final = "If there is still no leader in ten minutes, restart the nodes"
STALL_REMEDY: Final = "If that lasts, the supervisors restart all core nodes by themselves. To follow them"
SPACE_REMEDY: Final = "To free the space, restart the nodes"


def _list_nodes(nodes: Membership) -> list[NodeRow]:
    def status(name: str) -> str:
        if name not in nodes.connected:
            return NOT_CONNECTED
        return "leader" if name == nodes.leader else "connected"

    core = [NodeRow(name, "core", status(name)) for name in nodes.core]
    return core + [NodeRow(name, "worker", status(name)) for name in list_forwarding_workers(nodes)]


def _summarize(nodes: Membership, workers: Sequence[Worker]) -> str:
    serving = len(list_forwarding_workers(nodes)) + sum(each.may_serve for each in workers)
    summary = f"{count(len(nodes.core), 'core node')}, {count(serving, 'worker')}, leader {nodes.leader}."
    if len(nodes.core) > nodes.size:
        summary += f" The number of core nodes is changing: {nodes.observer} still uses a cluster size of {nodes.size}."
    return summary


def check_cluster(
    api: ManagementApi, access: ClusterAccess | None = None, *, allow_overload: bool = False
) -> ClusterHealth:
    """Find every problem of a cluster.

    Args:
        api: a core node, or a load balancer in front of them.
        access: without it, only the nodes behind the URL of `api` are queried.
        allow_overload: report what too much load causes, and workers that lag, as warnings.
    """
    started = time.monotonic()
    views = read_views(api, access)
    health = _check_views(api, access, views, allow_overload=allow_overload)
    if time.monotonic() - started < VIEW_SECONDS:
        return health
    # A frozen node delays the check, and Aether may have dropped it meanwhile.
    with suppress(ApiError):
        latest = read_membership(api.within(VIEW_SECONDS))
        if latest.observer == views[0].observer and {*views[0].connected_core} - {*latest.connected}:
            return _check_views(api, access, [latest], allow_overload=allow_overload)
    return health


def _check_views(
    api: ManagementApi, access: ClusterAccess | None, views: Sequence[Membership], *, allow_overload: bool
) -> ClusterHealth:
    nodes = views[0]
    health = ClusterHealth(list(_node_problems(nodes)), "", _list_nodes(nodes))
    if _is_split(views):
        health = _add_problems(health, [_describe_leaders(views)], [_reunite(views, access)])
    else:
        health = _add_problems(health, _find_nodes_without_state(views))
    health = _check_state(api, access, views, health, allow_overload=allow_overload)
    if access:
        health = _set_status(health, access.tunnels.unreachable, NO_RESPONSE)
    return evolve(health, summary=_summarize(nodes, health.workers) + health.summary)


def _find_nodes_without_state(views: Sequence[Membership]) -> Iterator[str]:
    """The leader is part of the state. The supervisor of a node without a leader writes no report."""
    first, *others = views
    for view in others:
        if first.has_leader and view.observer in first.connected and not view.leader:
            yield (
                f"{view.observer} has no leader, so it may lack the cluster's state. "
                "Its supervisor restarts it if that lasts"
            )


def _is_split(views: Sequence[Membership]) -> bool:
    return len({view.leader for view in views if view.leader}) > 1


def _check_state(
    api: ManagementApi,
    access: ClusterAccess | None,
    views: Sequence[Membership],
    health: ClusterHealth,
    *,
    allow_overload: bool,
) -> ClusterHealth:
    """Check writes, the applications, and what the supervisors report."""
    nodes = views[0]
    # In a split cluster, a test write could commit on the wrong side.
    has_one_leader = bool(nodes.leader) and not _is_split(views)
    write_problems = list(find_write_problems(api, nodes)) if has_one_leader else []
    if write_problems:
        remedies = [] if health.remedies else [_end_stall(api, access, WRITE_REMEDY)]
        health = _add_problems(health, write_problems, remedies)
    can_write = has_one_leader and not write_problems

    reports = NO_REPORTS
    try:
        reports = CoreReports.read(api, SharedState.read(api), nodes.connected_core)
        health = evolve(health, restarts=list(_list_restarts(reports.state, nodes)))
        if has_one_leader:
            health = _check_applications(api, reports.state, nodes, health)
    except ApiError as error:
        if not (health.problems or any(reports.problems.values())):
            raise
        health = _add_problems(health, [f"the check is incomplete: {error.message}"])
    health = _set_status(health, reports.starting, STARTING)
    is_leaderless = not any(view.leader for view in views) and nodes.connected_core == list(nodes.core)
    if is_leaderless and not health.remedies:
        health = _add_problems(health, [], [_end_stall(api, access, LEADER_REMEDY)])
    findings = _explain_reports(reports, access, can_write=can_write)
    findings += find_missing_repairs(api, reports.state, nodes, reports.starting)
    if forwarding := list_forwarding_workers(nodes):
        findings.append(Finding(Cause(PROBLEM, UPGRADE_STEP, Severity.WARNING), forwarding))
    health = _add_findings(health, findings, access, allow_overload=allow_overload)
    if api.dialect is ALPHA:
        health = _check_first_node(views, health)
    health = _check_saturation(reports.state, access, nodes, health) if has_one_leader else health
    return check_workers(
        health, reports, nodes, access, api=api, can_write=can_write, allow_overload=allow_overload
    )


def _explain_reports(reports: CoreReports, access: ClusterAccess | None, *, can_write: bool) -> list[Finding]:
    """A supervisor that cannot update its keys still writes to its log."""
    logged = read_logged_problems(access) if access and (reports.outdated or not can_write) else {}
    return group_by_cause({**reports.problems, **logged}, reports.outdated - logged.keys())


def _set_status(health: ClusterHealth, names: Collection[str], status: str) -> ClusterHealth:
    """Qualify the status of nodes that Aether lists as connected."""
    nodes = [
        row._replace(status=status) if row.name in names and row.status != NOT_CONNECTED else row
        for row in health.nodes
    ]
    return evolve(health, nodes=nodes)


def _check_first_node(views: Sequence[Membership], health: ClusterHealth) -> ClusterHealth:
    """While the first core node is away, withdraw the remedies so far, which all restart others."""
    first = min(views[0].core, default="")
    if not first or any(first in view.connected for view in views):
        return health
    return evolve(health, problems=[*health.problems, f"{first} is away. {FIRST_NODE_AWAY}"], remedies=[])


def _add_problems(
    health: ClusterHealth, problems: Iterable[str], remedies: Iterable[Remedy] = ()
) -> ClusterHealth:
    return evolve(health, problems=[*health.problems, *problems], remedies=[*health.remedies, *remedies])


def _check_applications(
    api: ManagementApi, state: SharedState, nodes: Membership, health: ClusterHealth
) -> ClusterHealth:
    record = observed.read_desired(api, state)
    desired = observed.describe(api, record, len(nodes.core))
    summary = health.summary
    for application in desired:
        summary += f"\n  {application.name}: {', '.join(each.artifact for each in application.slices)}"
    # The leader's note can be out of date, or about bookkeeping that no client notices.
    complete = {record.current[application.name].id for application in desired if application.complete}
    stalled = {id_: reason for id_, reason in state.stalled.items() if id_ not in complete}
    problems = [*health.problems, *observed.find_problems(api, evolve(state, stalled=stalled), desired)]
    problems += find_slice_failures(api, record, desired, nodes)
    problems += _storage_problems(api, state, nodes)
    if problems and state.locks:
        problems.append("a deployment is in progress")
    return evolve(health, problems=problems, summary=summary, has_applications=bool(desired))


def _check_saturation(
    state: SharedState,
    access: ClusterAccess | None,
    nodes: Membership,
    health: ClusterHealth,
) -> ClusterHealth:
    cpu = [state.cpu[node] for node in nodes.connected_core if node in state.cpu]
    has_workers = access.cluster.has_workers if access else bool(state.workers)
    return evolve(
        health,
        saturation=describe_saturation(cpu, has_workers=has_workers),
    )


def _list_restarts(state: SharedState, nodes: Membership) -> Iterator[NodeRestart]:
    for node in nodes.core:
        yield from parse_restarts(node, state.restarts.get(node, ""))


def _add_findings(
    health: ClusterHealth, findings: Sequence[Finding], access: ClusterAccess | None, *, allow_overload: bool
) -> ClusterHealth:
    """Put the supervisors' findings before their symptoms. Every remedy of a symptom is a restart."""
    allow_overload = allow_overload and not health.problems
    failures = [each for each in findings if each.cause.severity.fails(allow_overload=allow_overload)]
    warnings = [each for each in findings if each not in failures]
    effects = {each.cause.restart for each in failures}
    remedies = health.remedies
    if RestartEffect.WORSENS in effects:
        remedies = _copy_state_again(failures, access)
    elif RestartEffect.FIXES in effects and not remedies:
        remedies = [_restart_all(access, SPACE_REMEDY)]
    return evolve(
        health, problems=[*map(str, failures), *health.problems], remedies=remedies, warnings=warnings
    )


def _copy_state_again(failures: Sequence[Finding], access: ClusterAccess | None) -> list[Remedy]:
    """A node copies the state of any peer, so a restart is sure to help only if no other node lacks the state."""
    first, *others = (each for each in failures if each.cause.restart is RestartEffect.WORSENS)
    if others or first.cause is not CAUSES[LOST_STATE] or len(first.nodes) > 1:
        return []
    return [Remedy("To copy the state from the other nodes", [_command(access, f"restart {first.nodes[0]}")])]


def _end_stall(api: ManagementApi, access: ClusterAccess | None, purpose: str) -> Remedy:
    """A node rejoins through a write, so a rolling restart cannot end a stall. Only on alpha does it need none."""
    if api.dialect is ALPHA:
        return _restart_all(access, purpose)
    return Remedy(STALL_REMEDY, [_command(access, "logs --level warn")])


def _restart_all(access: ClusterAccess | None, purpose: str) -> Remedy:
    return Remedy(purpose, [_command(access, "restart --all")])


def _command(access: ClusterAccess | None, words: str) -> str:
    return access.cluster.command(words) if access else shlex.join(["aether-infra", *words.split()])


def _describe_leaders(views: Sequence[Membership]) -> str:
    opinions = sorted(f"{view.observer} names {view.leader or 'none'}" for view in views)
    return f"the core nodes disagree about the leader: {', '.join(opinions)}"


def _reunite(views: Sequence[Membership], access: ClusterAccess | None) -> Remedy:
    """Restart the minority. That needs `--force`, because the quorum check could query a node on the wrong side."""
    [(leader, votes)] = Counter(view.leader for view in views if view.leader).most_common(1)
    if votes < views[0].quorum:
        purpose = "If they still disagree in two minutes, restart all nodes, which can cause downtime"
        return Remedy(purpose, [_command(access, "restart --all --force")])
    minority = sorted(view.observer for view in views if view.leader != leader)
    purpose = (
        "If they still disagree in two minutes, restart the minority, which loses what only it has written"
    )
    return Remedy(purpose, [_command(access, f"restart {name} --force") for name in minority])


def _node_problems(nodes: Membership) -> Iterator[str]:
    missing = [node for node in nodes.core if node not in nodes.connected]
    yield from (f"{node} is not connected to {nodes.observer}" for node in missing)
    present = len(nodes.core) - len(missing)
    if present < nodes.quorum:
        yield f"there is no quorum: {present} of {nodes.size} core nodes connected"
    if not nodes.leader:
        yield f"{nodes.observer} has no leader"


def _storage_problems(api: ManagementApi, state: SharedState, nodes: Membership) -> Iterator[str]:
    for datasource, (status, script, cause) in responses.read_migrations(api).items():
        if status != "COMPLETED":
            problem = f"the migrations of [{datasource}] up to {script} are {status}"
            yield f"{problem}: {cause}" if cause else problem
    for node, each in sorted(state.reports.items()):
        if node in nodes.connected and each.problem and DATA_HUNG not in state.problems.get(node, ()):
            yield f"{node} cannot save the applications: {each.problem}"
