"""What `app deploy` and `status` say about nodes that run without the repairs of Aether."""

from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.applications.responses import read_settings
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.jvm_report import Repairs
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

OFF_PROBLEM: Final = (
    "the repairs are off, so role checks can be skipped, transactions can hang, "
    "and events and requests can be lost"
)
OFF_ADVICE: Final = "Remove cloud.repairs = false, unless you run another build of Aether"
OUTDATED_PROBLEM: Final = (
    "nodes of an earlier Aether Infra lack repairs of Aether, so role checks can be skipped"
)
UPGRADE_STEP: Final = (
    "Deploy the cluster with this version of Aether Infra. "
    "On Droplets and Oracle Cloud VMs, then replace the VMs"
)
REPAIRED_SETTING: Final = "app-http.port"
"""A node of Aether 1.0.0-rc4 lists its own settings only if it has the repairs."""


def check_repairs(api: ManagementApi) -> None:
    """Raise a CommandError if a running node lacks the repairs although they are not off. Warn if they are off."""
    if api.dialect != ALPHA:
        if read_membership(api).leader and REPAIRED_SETTING not in read_settings(api):
            report(f"warning: the repairs are off, so the old version stops first. {OFF_ADVICE}")
        return
    jvms = read_jvms(api, SharedState.read(api), read_membership(api))
    if nodes := jvms.list_confirmed(Repairs.OUTDATED):
        raise CommandError(
            f"nothing was changed, because {OUTDATED_PROBLEM}: {', '.join(nodes)}\n{UPGRADE_STEP}"
        )
    if nodes := jvms.list_confirmed(Repairs.OFF):
        report(f"warning: {', '.join(nodes)}: {OFF_PROBLEM}. {OFF_ADVICE}")
