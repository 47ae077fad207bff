"""Checks the manager and the workers. A cluster serves without them, but not as it was configured."""

from collections.abc import Iterator, Sequence

from aether_infra.messages.plural import count
from aether_infra.messages.progress import report
from aether_infra.operations.diagnosis import explain_nodes
from aether_infra.operations.worker_list import Worker, WorkerState
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError


def find_capacity_problems(access: ClusterAccess, workers: int, listed: Sequence[Worker] = ()) -> list[str]:
    """Report too few workers, a manager that does not run, and workers that fail to start.

    Args:
        access: the cluster. Without permission to query its platform, only the number of workers is checked.
        workers: how many workers run.
        listed: the workers with their reports. The platform does not know why those that run do not serve.
    """
    problems = []
    needed = access.cluster.min_workers
    if workers < needed:
        problems.append(f"the cluster has {count(workers, 'worker')}, but min_nodes asks for {needed}")
        waiting = {WorkerState.STARTING, WorkerState.UNREPORTED}
        problems += [each.describe() for each in listed if each.state in waiting and each.is_current]
    try:
        problems.extend(_manager_problems(access))
        problems.extend(_worker_problems(access, are_missing=workers < needed))
    except WrongClusterError:
        raise
    except AccessError as error:
        report(f"note: the platform's view of the manager and the workers was not checked: {error.message}")
    return problems


def _manager_problems(access: ClusterAccess) -> Iterator[str]:
    cluster = access.cluster
    if cluster.section and not cluster.has_manager:  # A team's other stacks may have one.
        return
    managers = access.nodes.inspect("manager")
    if managers and not any(node.ready for node in managers):
        yield f"the manager is not running: {managers[0].reason}"
    elif cluster.has_manager and not managers:
        yield "the manager is not running: the platform has not started it"


def _worker_problems(access: ClusterAccess, *, are_missing: bool) -> list[str]:
    stuck = access.nodes.find_stuck_workers()
    if stuck or not are_missing:
        return stuck
    waiting = (node for node in access.nodes.inspect("worker") if not node.ready)
    return [f"the worker {node.name} is not ready: {node.reason}" for node in explain_nodes(access, waiting)]
