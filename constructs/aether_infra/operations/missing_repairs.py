"""Warn of nodes on which repairs of Aether are missing or have failed.

The CLI derives these warnings from each node's JVM report.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.jvm_report import JvmReport, Repairs
from aether_infra.cluster.membership import Membership
from aether_infra.operations.causes import Cause, Finding, Severity
from aether_infra.remote.management_api import ManagementApi

DEPLOY_WITH_THEM: Final = (
    "Deploy with this version of Aether Infra and without cloud.repairs = false. "
    "If the nodes have no room for them, `aether-infra validate` says what to do"
)
USE_RELEASED_AETHER: Final = (
    "The node's log has the cause. Use an image with the released Aether 1.0.0-alpha, and restart the node"
)
FAILED_REPAIRS: Final = Cause(
    "the repairs have no effect",
    "The node's log has the cause. Use an image with Aether 1.0.0-alpha, Java 25, base64 and gzip",
    Severity.WARNING,
)
FAILED_WEB_REPAIRS: Final = Cause("the web repairs have no effect", USE_RELEASED_AETHER, Severity.WARNING)
NO_WEB_REPAIRS: Final = Cause("the web repairs are missing", DEPLOY_WITH_THEM, Severity.WARNING)
FAILED_SERVICE_REPAIRS: Final = Cause(
    "the service repairs have no effect", USE_RELEASED_AETHER, Severity.WARNING
)
NO_SERVICE_REPAIRS: Final = Cause("the service repairs are missing", DEPLOY_WITH_THEM, Severity.WARNING)
NO_REPORT: Final = Cause(
    "no repairs are reported, so role checks can be skipped",
    f"A node that has just started reports them within a minute. Otherwise: {DEPLOY_WITH_THEM}",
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
    serving = {*nodes.connected_core} - {*starting} | {
        node for node, each in state.workers.items() if each.is_serving
    }
    by_cause: dict[Cause, list[str]] = {}
    for node, jvm in sorted(read_jvms(api, state, nodes).by_node.items()):
        if jvm.repairs is not Repairs.UNKNOWN or node in serving:
            for cause in _list_causes(jvm):
                by_cause.setdefault(cause, []).append(node)
    return [Finding(cause, names) for cause, names in by_cause.items()]


def _list_causes(jvm: JvmReport) -> list[Cause]:
    if jvm.repairs is Repairs.UNKNOWN:
        return [NO_REPORT]
    if jvm.repairs is Repairs.FAILED:
        return [FAILED_REPAIRS]
    causes = [NO_CARRIERS] if jvm.lacks_carriers else []
    if jvm.web is Repairs.FAILED:
        causes.append(FAILED_WEB_REPAIRS)
    elif jvm.web is not Repairs.APPLIED:
        causes.append(NO_WEB_REPAIRS)
    elif jvm.service is Repairs.FAILED:
        causes.append(FAILED_SERVICE_REPAIRS)
    elif jvm.service is not Repairs.APPLIED:
        causes.append(NO_SERVICE_REPAIRS)
    return causes
