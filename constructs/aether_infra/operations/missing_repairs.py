"""Warn of nodes that run without the repairs of Aether. The CLI derives these warnings from each node's JVM report."""

from collections.abc import Collection
from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.applications.unrepaired_nodes import OFF_ADVICE, OFF_PROBLEM, OUTDATED_PROBLEM, UPGRADE_STEP
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.jvm_report import Repairs
from aether_infra.cluster.membership import Membership
from aether_infra.operations.causes import Cause, Finding, Severity
from aether_infra.remote.management_api import ManagementApi

REPAIRS_OFF: Final = Cause(OFF_PROBLEM, OFF_ADVICE, Severity.WARNING)
OUTDATED: Final = Cause(OUTDATED_PROBLEM, UPGRADE_STEP, Severity.WARNING)
NO_REPORT: Final = Cause(
    "no repairs are reported",
    "A node that has just started reports them within a minute. One without our supervisor can skip role checks",
    Severity.WARNING,
)
NO_CARRIERS: Final = Cause(
    "the node runs without its carrier threads, so overload can delay its writes",
    "The node's log has the cause. Raise its PID limit to at least 1024, and restart the node",
    Severity.WARNING,
)


def find_missing_repairs(
    api: ManagementApi, state: SharedState, nodes: Membership, starting: Collection[str]
) -> list[Finding]:
    """Read the nodes' reports. A node that is down or starting serves nobody, so it needs none."""
    if api.dialect != ALPHA:
        return []
    jvms = read_jvms(api, state, nodes)
    by_cause = {
        REPAIRS_OFF: jvms.list_confirmed(Repairs.OFF),
        OUTDATED: jvms.list_confirmed(Repairs.OUTDATED),
        NO_REPORT: [node for node in jvms.unconfirmed if node in nodes.connected and node not in starting],
        NO_CARRIERS: [node for node, each in jvms.confirmed.items() if each.lacks_carriers],
    }
    return [Finding(cause, names) for cause, names in by_cause.items() if names]
