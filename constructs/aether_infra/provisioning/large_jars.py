"""Keeps a deployment from removing the repairs while the applications have JARs that need them."""

from aether_infra.applications.desired import UNKNOWN, SharedState
from aether_infra.applications.jars import base_of
from aether_infra.applications.packaging.uploads import MAX_JAR_MIB
from aether_infra.applications.repository import read_size
from aether_infra.config.section import CloudSection
from aether_infra.config.summary import HAS_REPAIRS, REPAIRS, SUMMARY_OUTPUT, Summary
from aether_infra.errors import AetherInfraError, CommandError
from aether_infra.messages.progress import report
from aether_infra.operations.connection import READ_ROLES, find_key, open_access, open_api
from aether_infra.provisioning import refusals
from aether_infra.provisioning.deployed import read_cluster
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership
from aether_infra.review.plan import Plan


def check_large_jars(section: CloudSection, plan: Plan, *, allow_unknown: bool) -> None:
    """Block a plan after which the nodes could not load their applications.

    With `allow_unknown`, a cluster that cannot be read only causes a warning. The repairs may be why it is down.
    """
    if not removes_repairs(plan):
        return
    try:
        with open_access(read_cluster(section), verify=False) as access:
            access.identity.verify()
            with open_api(access, find_key(access, READ_ROLES)) as api:
                applications = find_large_applications(api)
    except WrongClusterError:
        raise
    except AetherInfraError as error:
        if not allow_unknown:
            raise refusals.jar_sizes_unknown(section, error.message) from None
        report(f"warning: cannot check whether a JAR needs the repairs: {error.message}")
        return
    if applications:
        raise refusals.repairs_needed(section, applications, MAX_JAR_MIB)


def removes_repairs(plan: Plan) -> bool:
    """Whether the nodes lose the repairs, because of the key or another version of Aether."""
    before = plan.outputs.old_summaries.get(SUMMARY_OUTPUT, {})
    after = plan.outputs.new_summaries.get(SUMMARY_OUTPUT, before)  # A plan with errors may have no outputs.
    return _has_repairs(before) and not _has_repairs(after)


def _has_repairs(summary: Summary) -> bool:
    return summary.get(REPAIRS) == HAS_REPAIRS


def find_large_applications(api: ManagementApi) -> list[str]:
    """The applications with a JAR that needs the repairs. Restarted nodes also exchange those of previous versions.

    Raises:
        AetherInfraError: the cluster cannot tell.
    """
    nodes = read_membership(api)
    state = SharedState.read(api)
    saved = [state.reports[node].generation for node in nodes.connected_core if node in state.reports]
    if not nodes.has_leader or len(saved) < nodes.quorum or max(saved) > state.record.generation:
        raise CommandError("the core nodes have not agreed on the list of applications")
    large = set()
    missing = set()
    for version in state.record.versions:
        for entry in version.entries:
            size = read_size(api, entry.stored)
            if size >= MAX_JAR_MIB * 2**20:
                large.add(base_of(version.id))
            elif not size and entry.sha1 != UNKNOWN:
                missing.add(entry.artifact)
    if missing and not large:
        raise CommandError(f"the cluster's repository lacks {', '.join(sorted(missing))}")
    return sorted(large)
