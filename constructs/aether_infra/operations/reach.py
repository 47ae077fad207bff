"""Checks, before anything changes, that a restart can reach whatever it needs."""

from concurrent.futures import ThreadPoolExecutor
from functools import partial
from http import HTTPStatus
from typing import Final

from aether_infra.errors import AetherInfraError, CommandError, Remedy
from aether_infra.operations.connection import NoRouteError
from aether_infra.operations.manager_client import list_workers, open_manager
from aether_infra.operations.node_health import MembershipProbe
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import ROLES, PlatformNode
from aether_infra.remote.management_api import ApiError
from aether_infra.remote.polling import wait_until
from aether_infra.remote.tunnels import NodesDownError

BOOT_SECONDS: Final = 600
"""How long a new worker or a restarted manager may take to become reachable."""


def check_reach(probe: MembershipProbe, only: PlatformNode | None = None) -> None:
    """Check the routes that a restart of all nodes, or of only one, needs.

    Raises:
        CommandError: a route is missing. The message lists every problem.
    """
    access = probe.access
    nodes = [only] if only else access.nodes.find(*ROLES)
    with ThreadPoolExecutor(8) as pool:
        found = zip(nodes, pool.map(partial(_node_problem, access), nodes), strict=True)
    unreachable = {node: problem for node, problem in found if problem}
    problems = [problem for node, problem in unreachable.items() if node.role != "worker"]
    remedies: list[Remedy] = []
    if (only is None or only.role != "manager") and (error := _find_api_error(probe)):
        problems.append(f"the management API: {error.message}")
        repair = access.cluster.remedy("If the core nodes themselves are down", "restart --all --force")
        remedies = [*error.remedies, repair]
    if (only is None or only.role == "worker") and (
        problem := _manager_problem(access, restarts_first=not only)
    ):
        problems.append(problem)
    if problems:
        lines = ["nothing was changed, because not everything can be reached:", *problems]
        raise CommandError("\n  ".join(lines), remedies=remedies)
    for worker in unreachable:
        await_boot(access, worker)


def await_boot(access: ClusterAccess, worker: PlatformNode) -> None:
    """Wait until a worker can be reached or is gone. An autoscaler can add and remove workers at any time."""

    def problem() -> str:
        current = (each for each in access.nodes.find("worker") if each.name == worker.name)
        return "".join(_node_problem(access, each) for each in current)

    wait_until(problem, BOOT_SECONDS)


def _node_problem(access: ClusterAccess, node: PlatformNode) -> str:
    try:
        access.restarter.check_reach(node)
    except AccessError as error:
        return f"{node.name}: {error}"
    return ""


def _find_api_error(probe: MembershipProbe) -> AetherInfraError | None:
    """Find a missing route or a rejected key. Nodes that do not respond are no problem: they need the restart."""
    try:
        probe.read()
    except NodesDownError:
        return None
    except (AccessError, NoRouteError) as error:
        return error
    except ApiError as error:
        if error.status in {HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN}:
            return error
    return None


def _manager_problem(access: ClusterAccess, *, restarts_first: bool) -> str:
    """Report a manager that cannot be asked to replace its workers."""
    if not access.nodes.find("manager"):
        return ""
    try:
        with open_manager(access) as api:
            list_workers(api)
    except (AccessError, ApiError, CommandError) as error:
        if not (restarts_first and isinstance(error, NodesDownError)):
            return f"the manager: {error.message}"
    return ""
