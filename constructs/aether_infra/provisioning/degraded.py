"""Finds a plan that would restart a working core node while another is down, where the stack cannot check that."""

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager

from aether_infra.cluster.evidence import ELECTION_SECONDS
from aether_infra.cluster.quorum import DOWN, UNKNOWN, blocking_nodes
from aether_infra.cluster.resource_types import core_node_types, has_role
from aether_infra.config.section import CloudSection
from aether_infra.errors import AetherInfraError
from aether_infra.messages.progress import report
from aether_infra.operations.connection import READ_ROLES, find_key, open_access, open_api
from aether_infra.operations.diagnosis import explain_nodes
from aether_infra.operations.node_health import Observation, Verdicts, describe_blockers, read_views
from aether_infra.provisioning.deployed import read_cluster
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import DeployedCluster, WrongClusterError
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.polling import wait_until
from aether_infra.review.finding import Finding, destructive
from aether_infra.review.plan import Plan, ResourceChange


def review_degraded(section: CloudSection, plan: Plan, *, plan_only: bool = False) -> Iterator[Finding]:
    """Yield a finding if the plan would stop a core node that may not stop.

    Args:
        section: the cloud's table.
        plan: the plan of its infrastructure.
        plan_only: the plan is only reviewed, so the caller may have a role that cannot reach the nodes.
    """
    existing = {
        each.node_id: each
        for each in plan.resource_changes
        if each.node_id and each.type in core_node_types() and each.change.before is not None
    }
    restarted = sorted(name for name, change in existing.items() if _restarts_unchecked(change))
    if not restarted:
        return
    states = _read_states(section, existing.keys(), restarted)
    for name, blockers in _find_blocked(restarted, states):
        down = [each for each in blockers if states[each] == DOWN]
        message = f"{describe_blockers(blockers, states)}, and the update would stop {name}. {_advise(section, down)}"
        if plan_only and not down:
            report(f"warning: {message}")
        else:
            yield destructive("quorum", message, existing[name])
        return


def _find_blocked(restarted: Sequence[str], states: dict[str, str]) -> Iterator[tuple[str, list[str]]]:
    """Yield each node that may not stop, with those that it waits for."""
    for position, name in enumerate(restarted):
        # The update continues only once the earlier nodes run again.
        if blockers := [each for each in blocking_nodes(name, states) if each not in restarted[:position]]:
            yield name, blockers


def _advise(section: CloudSection, down: Sequence[str]) -> str:
    cluster = DeployedCluster.of(section)
    if down:
        return f"Repair {down[0]}, such as with `{cluster.command(f'restart {down[0]}')}`, and deploy again"
    return f"Deploy again once `{cluster.command('status')}` reaches the nodes and finds them healthy"


def _read_states(
    section: CloudSection, existing: Collection[str], restarted: Sequence[str]
) -> dict[str, str]:
    """Observe the core nodes, until the update may start or an election would have ended."""
    states = dict.fromkeys(sorted(existing), UNKNOWN)
    verdicts = Verdicts()

    def find_doubt() -> str:
        states.update(dict.fromkeys(states, UNKNOWN))
        states.update(verdicts.judge(_observe(access, existing)))
        is_decided = verdicts.is_final or not any(_find_blocked(restarted, states))
        return "" if is_decided else "the core nodes have no leader, or list one that does not respond"

    with _warning_on_failure(), open_access(read_cluster(section), verify=False) as access:
        access.identity.verify()
        wait_until(find_doubt, 2 * ELECTION_SECONDS)
    return states


def _observe(access: ClusterAccess, existing: Collection[str]) -> Observation:
    """Observe the nodes that have a VM, and those that the cluster still expects."""
    views = []
    with _warning_on_failure(), open_api(access, find_key(access, READ_ROLES)) as api:
        views = read_views(api, access)
    expected = {*existing, *(name for view in views for name in view.core)}
    if any(view.has_leader for view in views):
        nodes = [PlatformNode("core", name, "") for name in sorted(expected)]
    else:
        nodes = explain_nodes(
            access, [node for node in access.nodes.inspect("core") if node.name in expected]
        )
    return Observation(access.cluster, nodes, views)


@contextmanager
def _warning_on_failure() -> Iterator[None]:
    try:
        yield
    except WrongClusterError:
        raise
    except AetherInfraError as error:
        report(f"warning: cannot check that the core nodes are up: {error}")


def _restarts_unchecked(change: ResourceChange) -> bool:
    if has_role(change.type, "checked_node"):
        return False
    if change.action_reason == "replace_because_tainted":  # Its creation has failed.
        return False
    if change.deletes:  # Droplets and Oracle VMs get a new size or new settings only with `-replace`.
        return change.creates
    return bool(change.differences.keys() & core_node_types()[change.type])
