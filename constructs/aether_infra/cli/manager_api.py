"""Connects CLI commands to a cluster's manager."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from aether_infra.cli.target_options import Target
from aether_infra.errors import CommandError
from aether_infra.operations.connection import open_access
from aether_infra.operations.manager_client import connect_manager, open_manager
from aether_infra.remote.deployment import MANAGER_PORT
from aether_infra.remote.local_ports import LOOPBACK, is_listening
from aether_infra.remote.management_api import ApiError, ManagementApi, key_from_environment
from aether_infra.remote.port_owners import is_held_by_user

LOCAL_URL: Final = f"http://{LOOPBACK}:{MANAGER_PORT}"
"""The default address of `aether-infra serve`."""


@contextmanager
def find_manager(target: Target, url: str | None, *, read_only: bool = False) -> Iterator[ManagementApi]:
    """Connect to the manager at `url`, or else to the selected cluster's manager, locally or through a tunnel."""
    if url or not target.selects_cluster():
        yield connect_manager(url or LOCAL_URL, key_from_environment())
        return
    if local := _find_local_manager(target.find_name()):
        yield local
        return
    with (
        open_access(target.find(), read_only=read_only) as access,
        open_manager(access, key_from_environment()) as api,
    ):
        yield api


def _find_local_manager(cluster: str) -> ManagementApi | None:
    """Connect to the cluster's manager if the current user runs it here. Another user's program gets no API key."""
    if not (is_listening(MANAGER_PORT) and is_held_by_user(MANAGER_PORT)):
        return None
    try:
        return connect_manager(LOCAL_URL, key_from_environment(), cluster)
    except ApiError, CommandError:
        return None
