"""The access to a running cluster. Each cloud assembles it in `create_access` of its `remote/access.py`."""

from collections.abc import Callable
from contextlib import ExitStack

from attrs import define, field

from aether_infra.remote.cluster_identity import Identity
from aether_infra.remote.database import DatabaseAccess
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.inventory import Inventory
from aether_infra.remote.key_store import KeyStore
from aether_infra.remote.lock_store import LockStore
from aether_infra.remote.node_logs import LogSource
from aether_infra.remote.restarts import Restarter
from aether_infra.remote.routing import Routing
from aether_infra.remote.teardown import ManagerWorkers, Volumes
from aether_infra.remote.tunnels import Tunnels


@define(kw_only=True)
class ClusterAccess:
    """The parts through which commands operate a cluster. None of them calls the platform until it is used."""

    cluster: DeployedCluster
    identity: Identity
    keys: KeyStore
    lock: LockStore
    nodes: Inventory
    restarter: Restarter
    logs: LogSource
    tunnels: Tunnels
    manager_workers: ManagerWorkers
    volumes: Volumes = field(factory=Volumes)
    routing: Routing = field(factory=Routing)
    find_database: Callable[[], DatabaseAccess | None] = lambda: None
    """Returns the database that the cluster's stack has created, if there is one."""
    management_url: str = ""
    """The URL that is open to `management_cidrs`; empty if commands use a tunnel."""
    cleanup: ExitStack = field(factory=ExitStack)
    """Closes tunnels and deletes temporary files when the command ends."""
    place: str = ""
    """Where the cluster lives, once it is verified."""
