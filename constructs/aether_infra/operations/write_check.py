"""Checks that a cluster accepts writes, without disturbing a core node that is starting: see `track-start.sh`."""

import time
from collections.abc import Iterator
from contextlib import suppress
from http import HTTPStatus
from typing import Final

from aether_infra.applications.desired import write_key
from aether_infra.cluster.dialects import Bug
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.protocol import Key
from aether_infra.messages.progress import report
from aether_infra.remote.executables import AccessError
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.polling import wait_until

WRITE_SECONDS: Final = 15
"""Timeout of the test write, after which the cluster is reported as not accepting writes."""
SYNC_SECONDS = 15
"""How long the test write waits for a core node that has only just connected."""


def find_write_problems(api: ManagementApi, nodes: Membership) -> Iterator[str]:
    """Write a key. While a core node is missing, the cluster is unhealthy anyway, so the write is skipped."""
    if api.dialect.has(Bug.SKIPS_SYNC_AFTER_WRITE):
        if len(nodes.connected_core) < len(nodes.core):
            report("note: writes were not checked, because that could disturb a core node that is starting")
            return
        # Failing writes also keep a node from reporting for duty, so the check goes ahead in the end.
        with suppress(AccessError, ApiError):
            wait_until(lambda: _describe_syncing(api, nodes), SYNC_SECONDS)
    try:
        write_key(api.within(WRITE_SECONDS), Key.CHECKED, f"{time.time():.0f}")
    except ApiError as error:
        if error.status == HTTPStatus.FORBIDDEN:
            report("note: writes were not checked, because the API key is read-only")
        else:
            yield f"writes are failing: {error}"


def _describe_syncing(api: ManagementApi, nodes: Membership) -> str:
    """A node reports for duty once it has copied the cluster's state."""
    with api.expecting("list of lifecycle states"):
        states = {each["nodeId"]: each["state"] for each in api.fetch(api.routes.lifecycles)}
    names = ", ".join(node for node in nodes.core if states.get(node) != api.dialect.active_state)
    return names and f"not yet on duty: {names}"
