"""Adds the platform's view to a health check, which is all that is left if no node responds."""

from collections.abc import Sequence
from contextlib import ExitStack, suppress
from http import HTTPStatus
from typing import Final

from attrs import evolve

from aether_infra.cluster.dialects import ALPHA
from aether_infra.errors import AetherInfraError, Remedy
from aether_infra.operations.capacity import find_capacity_problems
from aether_infra.operations.causes import group_by_cause
from aether_infra.operations.connection import READ_ROLES, NoRouteError, find_key, open_api
from aether_infra.operations.diagnosis import describe_nodes, explain_nodes, read_logged_problems
from aether_infra.operations.health import check_cluster
from aether_infra.operations.health_result import (
    NOT_CONNECTED,
    CapacityError,
    ClusterHealth,
    UnhealthyError,
    UnreachableError,
)
from aether_infra.operations.node_health import FIRST_NODE_AWAY
from aether_infra.operations.worker_health import KEEP_WORKERS
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import ROLES, PlatformNode
from aether_infra.remote.management_api import ApiError, ManagementApi, NoResponseError
from aether_infra.remote.tunnels import NodesDownError

START_REMEDY: Final = (
    "A restart does not help a node that cannot start. Fix the cause or revert your last change, and deploy"
)


def check_access(access: ClusterAccess, *, allow_overload: bool = False) -> ClusterHealth:
    """Check a cluster through its management API, and add what the platform knows.

    Raises:
        UnhealthyError: the management API is unreachable, and nodes do not run or respond.
        UnreachableError: they run, but cannot be queried.
        AccessError: neither the nodes nor the platform can be queried.
    """
    with ExitStack() as stack:
        api = _connect(access, stack)
        try:
            health = check_cluster(api, access, allow_overload=allow_overload)
        except NoResponseError as error:
            raise _diagnose(access, error, is_down=True) from None
    connected = sum(node.role == "core" and node.status != NOT_CONNECTED for node in health.nodes)
    if health.problems and connected < access.cluster.core_nodes:
        health = _explain_missing_core_nodes(access, health)
    health = evolve(health, scaling_warnings=check_autoscaler(access))
    workers = sum(node.role == "worker" for node in health.nodes)
    workers -= sum(not each.may_serve for each in health.workers)
    return health.lacking_capacity(find_capacity_problems(access, workers, health.workers))


def check_autoscaler(access: ClusterAccess) -> list[str]:
    """Return warnings about the platform's autoscaler. The permission to read it is optional."""
    section = access.cluster.section
    if access.cluster.has_manager or (section and section.max_nodes == section.min_nodes):
        return []
    try:
        return access.nodes.find_scaling_warnings()
    except WrongClusterError:
        raise
    except AccessError as error:
        return [f"the workers' autoscaler was not checked: {error.message}"]


def _connect(access: ClusterAccess, stack: ExitStack) -> ManagementApi:
    try:
        return stack.enter_context(open_api(access, find_key(access, READ_ROLES)))
    except WrongClusterError:
        raise
    except AccessError as error:
        raise _diagnose(access, error, is_down=isinstance(error, NodesDownError)) from None
    except ApiError as error:
        if HTTPStatus.BAD_REQUEST <= error.status < HTTPStatus.INTERNAL_SERVER_ERROR:
            raise
        raise _diagnose(access, error, is_down=not isinstance(error, NoRouteError)) from None


def _explain_missing_core_nodes(access: ClusterAccess, health: ClusterHealth) -> ClusterHealth:
    connected = {row.name for row in health.nodes if row.status != NOT_CONNECTED}
    try:
        listed = access.nodes.inspect("core")
    except AccessError:
        return health
    nodes = explain_nodes(access, [node for node in listed if not (node.ready and node.name in connected)])
    remedies = _choose_remedies(access, listed, nodes, health.remedies)
    return evolve(health, problems=[*health.problems, *describe_nodes(nodes)], remedies=remedies)


def _choose_remedies(
    access: ClusterAccess,
    listed: Sequence[PlatformNode],
    explained: Sequence[PlatformNode],
    others: Sequence[Remedy],
) -> Sequence[Remedy]:
    """Prefer the remedies for a core node that is lost or cannot start, because a restart helps neither."""
    remedies = []
    # Only their logs have the failure, so their hosts work.
    crashed = {node.name for node in explained if node.cannot_start} - {
        node.name for node in listed if node.cannot_start
    }
    if down := [
        node for node in listed if node.role == "core" and not node.ready and node.name not in crashed
    ]:
        with suppress(AccessError):
            remedies += access.nodes.find_remedies(down)
    cannot_start = any(node.cannot_start and node.role == "core" for node in explained)
    if cannot_start and access.cluster.section:  # A team deploys its own stack with its own tool.
        remedies.append(access.cluster.remedy(START_REMEDY, "deploy"))
    return remedies if remedies or cannot_start else others


def _diagnose(access: ClusterAccess, error: AetherInfraError, *, is_down: bool) -> AetherInfraError:
    """Turn a failure to reach the nodes into an error that includes the platform's view of them."""
    lines = [error.message]
    try:
        listed = access.nodes.inspect(*ROLES)
        nodes = explain_nodes(access, listed)
    except WrongClusterError:
        raise
    except AccessError as other:
        if other.message != error.message:
            lines.append(f"the platform cannot be queried: {other.message}")
        if is_down:
            return UnhealthyError(lines, error.remedies)
        return AccessError("\n  ".join(lines), remedies=error.remedies)
    lines += describe_nodes(nodes)
    if is_down or not all(node.ready for node in nodes if node.role == "core"):
        lines += map(str, group_by_cause(read_logged_problems(access)))
        first = min((node for node in nodes if node.role == "core"), default=None)
        if first and not first.ready and access.cluster.release.dialect is ALPHA:
            lines.append(f"{first.name} is away. {FIRST_NODE_AWAY}")
        if access.cluster.has_workers and any(node.ready for node in nodes if node.role == "worker"):
            lines.append(KEEP_WORKERS)
        return UnhealthyError(lines, _choose_remedies(access, listed, nodes, error.remedies))
    if capacity := find_capacity_problems(access, sum(node.ready for node in nodes if node.role == "worker")):
        return CapacityError([*capacity, *lines], error.remedies)
    return UnreachableError("\n  ".join(lines), remedies=error.remedies)
