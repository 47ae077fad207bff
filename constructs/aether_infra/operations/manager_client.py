"""Connects to the manager of a cluster."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from typing import Final
from urllib.parse import quote

from attrs import frozen

from aether_infra.cluster.api_keys import API_KEYS, MANAGER_KEYS, parse_api_keys
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cli_output import parse
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.remote.management_api import ApiError, ManagementApi, key_from_environment
from aether_infra.remote.polling import wait_until
from aether_infra.remote.restarts import JOIN_SECONDS

MANAGER_URL: Final = "AETHER_MANAGER_URL"


@frozen(order=True)
class ManagedNode:
    """A node as the manager lists it."""

    node_id: str
    id: str
    """The id of its instance, task or pod."""
    role: str
    status: str


@contextmanager
def open_manager(access: ClusterAccess, key: str = "") -> Iterator[ManagementApi]:
    """Connect to the cluster's manager at `$AETHER_MANAGER_URL`, or else through a tunnel.

    With a tunnel, `key` defaults to the cluster's most privileged key.
    """
    if url := os.environ.get(MANAGER_URL):  # Some platforms have no tunnel.
        yield connect_manager(url, key or key_from_environment(), access.cluster.name, quiet=True)
        return
    managers = access.nodes.find("manager")
    if not managers:
        raise CommandError(
            f"{access.cluster.name} has no running manager. Enable [cloud.manager], or start `aether-infra serve` and "
            "set AETHER_API_KEY, or use --url"
        )
    if not key:
        keys = access.keys.read(MANAGER_KEYS if MANAGER_KEYS in access.cluster.secrets else API_KEYS)
        key = max(parse_api_keys(keys), key=lambda each: each.role).key
    with access.tunnels.open(managers) as (_, port, _):
        yield connect_manager(f"http://{LOOPBACK}:{port}", key, access.cluster.name, quiet=True)


def connect_manager(url: str, key: str, cluster: str = "", *, quiet: bool = False) -> ManagementApi:
    """Connect to a manager, check that it manages the expected cluster, and print its name unless `quiet`."""
    api = ManagementApi(f"{url.rstrip('/')}/api/cloud", key)
    reason = f"{url} is a different service"
    try:
        match api.fetch("/cluster"):
            case {"cluster": str(name), "place": _} if cluster not in {"", name}:
                raise CommandError(f"the manager at {url} manages {name}, not {cluster}")
            case {"cluster": name, "place": place}:
                if not quiet:
                    report(f"Cluster {name} ({str(place).strip()})")
                return api
    except ApiError as error:
        if error.status not in {0, HTTPStatus.NOT_FOUND}:
            raise
        reason = str(error)
    raise CommandError(f"no manager is responding: {reason}. Start `aether-infra serve`, or pass --url")


def list_workers(manager: ManagementApi) -> list[ManagedNode]:
    """Return the manager's workers, ordered by their node ids."""
    nodes = parse(list[ManagedNode], manager.fetch("/nodes"), manager.url, at="nodes")
    return sorted(node for node in nodes if node.role == "worker")


def replace_worker(manager: ManagementApi, worker: ManagedNode) -> None:
    """Have the manager replace a worker, and wait until all workers have settled."""

    def problem() -> str:
        workers = list_workers(manager)
        is_settled = all(each.id != worker.id and each.status in {"serving", "drained"} for each in workers)
        if is_settled and len(workers) >= manager.fetch("/scale").get("workers", 0):
            return ""
        return f"the manager has not replaced {worker.id}"

    report(f"Replacing {worker.node_id}")
    path = f"/nodes/{quote(worker.id, safe='')}/terminate"
    manager.fetch(path, "POST", {"replace": True, "reason": "restart"})
    wait_until(problem, JOIN_SECONDS)
