"""Reads the members of a running cluster."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from http import HTTPStatus

from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.membership import Membership
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.runtime.responses import NodeStatus, parse_process_id
from aether_infra.runtime.routes import LIVENESS


def read_membership(api: ManagementApi) -> Membership:
    """Read the nodes of the cluster."""
    if api.dialect is not ALPHA:
        return read_status(api).members
    with api.expecting("status"):
        status = api.fetch(api.routes.status)
        return Membership.parse(status, api.fetch(api.routes.topology))


def read_status(api: ManagementApi) -> NodeStatus:
    """Read the leader's status. If no leader responds, read that of the node behind `api`."""
    with api.expecting("status"):
        try:
            return NodeStatus.parse(api.fetch(api.routes.status))
        except ApiError as error:
            if error.status != HTTPStatus.SERVICE_UNAVAILABLE:
                raise
            own = _read_process(api, parse_process_id(api.fetch(LIVENESS)))
            if own and own.members.core:  # A process that has yet to join knows no voters.
                return own
            raise ApiError(f"the cluster has no leader: {error}", error.status) from None


def read_statuses(api: ManagementApi, seconds: float) -> list[NodeStatus]:
    """Return `read_status`, followed by the statuses of the other voters that respond within `seconds`."""
    first = read_status(api)
    others = [id_ for slot, id_ in first.processes.items() if slot != first.members.observer]
    with ThreadPoolExecutor(8) as pool:
        return [first, *filter(None, pool.map(partial(_read_process, api.within(seconds)), others))]


def _read_process(api: ManagementApi, process_id: str) -> NodeStatus | None:
    """Any node forwards this request to the process that it names."""
    with suppress(ApiError), api.expecting("status"):
        return NodeStatus.parse(api.fetch(api.routes.node_status.format(process_id)))
    return None
