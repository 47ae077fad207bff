"""Asks the core nodes to admit nodes without the cluster's secret: see `guard-port.sh`."""

import time
from typing import Final

from aether_infra.applications.desired import SharedState, write_key
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.jvm_report import Repairs
from aether_infra.cluster.protocol import ADMIT_SECONDS, Key
from aether_infra.errors import CommandError
from aether_infra.operations.causes import OPEN_PORT
from aether_infra.remote.executables import AccessError
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership
from aether_infra.remote.polling import wait_until

CONFIRM_SECONDS: Final = 180
"""How long the supervisors may take to open their ports and report that. They postpone reports while a node starts."""


def admit_nodes(api: ManagementApi) -> None:
    """Write the request, and wait until every connected core node with the repairs has opened its cluster port."""
    if api.dialect is not ALPHA:
        raise CommandError(
            f"Aether {api.dialect.name} admits no node without the cluster's secret. After a change of "
            "AETHER_CLUSTER_SECRET, stop all core nodes and then start them: see `aether-infra docs recover`"
        )
    write_key(api, Key.ADMIT, str(int(time.time()) + ADMIT_SECONDS))
    try:
        wait_until(lambda: _describe_closed_ports(api), CONFIRM_SECONDS)
    except AccessError as error:
        raise CommandError(
            f"{error}. A node of Aether Infra 0.14.0 admits every node, and never confirms that. "
            "For any other, check its clock and `aether-infra status`, and repeat this command"
        ) from None


def _describe_closed_ports(api: ManagementApi) -> str:
    state, nodes = SharedState.read(api), read_membership(api)
    always_open = read_jvms(api, state, nodes).list_confirmed(Repairs.OFF)
    names = ", ".join(
        node
        for node in nodes.connected_core
        if node not in always_open and OPEN_PORT not in state.problems.get(node, ())
    )
    return names and f"the request is not confirmed by {names}"
