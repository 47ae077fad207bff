"""Connects to a deployed cluster: its cloud, its keys and its management API."""

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.clouds import CLOUDS
from aether_infra.cluster.aether_versions import RC4_RELEASE
from aether_infra.cluster.api_keys import (
    API_KEYS,
    CLIENT_KEY,
    Permission,
    format_api_key,
    parse_api_key,
    parse_api_keys,
)
from aether_infra.errors import UsageError
from aether_infra.messages.progress import report
from aether_infra.operations.worker_list import WorkerReports
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import DeployedCluster, WrongClusterError
from aether_infra.remote.executables import AccessError, exit_on_termination
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.remote.management_api import (
    ApiError,
    ManagementApi,
    NoResponseError,
    key_from_environment,
)
from aether_infra.remote.safe_addresses import keeps_keys_private
from aether_infra.runtime.responses import slot_of

READ_ROLES: Final = (Permission.OPERATOR, Permission.ADMIN)
"""The roles that a read-only command tries. A viewer cannot read the record or the nodes' reports."""


class NoRouteError(ApiError):
    """The load balancer's management port does not respond, as outside `management_cidrs`, and no tunnel works."""


@contextmanager
def open_access(
    cluster: DeployedCluster, *, verify: bool = True, read_only: bool = False
) -> Iterator[ClusterAccess]:
    """Yield the access to a cluster, after verifying that the credentials point to it.

    Args:
        cluster: the cluster, with its state.
        verify: False if the caller verifies it.
        read_only: accept a Kubernetes workload that is not in the state, with a warning.
    """
    access: ClusterAccess = CLOUDS[cluster.cloud].load_module("remote.access").create_access(cluster)
    with exit_on_termination(), access.cleanup:
        if verify:
            access.place = access.identity.verify(read_only=read_only)
            report(f"Cluster {cluster.name} in {access.place}")
        yield access


def find_node(access: ClusterAccess, name: str) -> PlatformNode:
    """Find a node by its name, or by the ID that it reports."""
    nodes = access.nodes.find("core", "worker", "manager")
    for node in nodes:
        if slot_of(name) == node.name or name == node.role == "manager":
            return node
    if access.cluster.has_workers and any(node.address for node in nodes):
        with suppress(AccessError, ApiError), open_api(access, find_key(access, READ_ROLES)) as api:
            reports = WorkerReports(SharedState.read(api).workers, are_current=False)
            for node in nodes:
                if node.role == "worker" and reports.find_id(node) == name:
                    return node
    names = ", ".join(node.name for node in nodes)
    raise UsageError(f"{access.cluster.name} has no node {name}. Its nodes are: {names}")


@contextmanager
def open_api(access: ClusterAccess, key: str) -> Iterator[ManagementApi]:
    """Connect to the management API through the load balancer, or else through a tunnel to a core node."""
    with ExitStack() as stack:
        yield _connect(access, key, stack)


def _connect(access: ClusterAccess, key: str, stack: ExitStack) -> ManagementApi:
    url = access.management_url
    if url and not keeps_keys_private(url):
        report(f"note: using a tunnel, because {url} is neither encrypted nor private")
        url = access.management_url = ""
    if not url:
        return ManagementApi.connect(_open_tunnel(access, stack), key)
    try:
        return ManagementApi.connect(url, key)
    except ApiError as error:
        if error.status:  # The URL works, and a tunnel would get the same response.
            raise
        return ManagementApi.connect(_fall_back(access, stack, error), key)


def _open_tunnel(access: ClusterAccess, stack: ExitStack) -> str:
    _, port, _ = stack.enter_context(access.tunnels.open(access.nodes.find("core")))
    return f"http://{LOOPBACK}:{port}"


def _fall_back(access: ClusterAccess, stack: ExitStack, failure: ApiError) -> str:
    """Open a tunnel after the management URL has failed, and use tunnels for the rest of the command."""
    try:
        url = _open_tunnel(access, stack)
    except WrongClusterError:
        raise
    except AccessError as error:
        # Many clusters with a management URL have no tunnel, so its failure says nothing about the nodes.
        tunnel = f"A tunnel has failed too: {error.message}"
        if isinstance(failure, NoResponseError):
            raise NoRouteError(
                f"{failure}. Check that management_cidrs includes your address. {tunnel}"
            ) from None
        raise ApiError(f"{failure}. {tunnel}") from None
    report(f"note: using a tunnel, because {failure}. Check that management_cidrs includes your address")
    access.management_url = ""
    return url


def find_key(access: ClusterAccess, roles: Sequence[Permission]) -> str:
    """Return `$AETHER_API_KEY` if it is set, otherwise the cluster's key for the first role that has a readable one."""
    if key := key_from_environment():
        return key
    if access.cluster.release == RC4_RELEASE:  # Its nodes show the record and the events only to an admin.
        return read_key(access, roles[-1])
    for role in roles[:-1]:
        with suppress(AccessError):
            return read_key(access, role)
    return read_key(access, roles[-1])


def read_key(access: ClusterAccess, role: Permission) -> str:
    """Read an API key from the cluster's secret store.

    Raises:
        AccessError: the cluster has no key with this role, or it cannot be read.
    """
    if role == Permission.VIEWER and API_KEYS not in access.cluster.secrets:
        return parse_api_key(access.keys.read(CLIENT_KEY))
    for key in parse_api_keys(access.keys.read(API_KEYS)):
        if key.role == role:
            return key.key
    example = format_api_key("KEY", "NAME", role)
    raise AccessError(
        f"{API_KEYS} of {access.cluster.name} has no key with the role {role.name}, as in {example}"
    )
