"""The platform's view of a cluster's nodes."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from datetime import datetime
from typing import Final, Literal

from attrs import evolve, field, frozen

from aether_infra.cluster.tags import node_id_of
from aether_infra.errors import Remedy
from aether_infra.remote.deployment import DeployedCluster

type Role = Literal["core", "worker", "manager"]
ROLES: Final[tuple[Role, ...]] = ("core", "manager", "worker")
MISSING: Final = "it does not exist"
TERMINATING: Final = "Terminating"
RECOVERY_PAGE: Final = "aether-infra docs recover"


@frozen(order=True)
class PlatformNode:
    """A task, pod or VM of a cluster."""

    role: Role
    name: str
    target: str
    """Its identifier in the cloud CLI, which changes when a task or pod is replaced. Empty if it is not running."""
    ready: bool = True
    """False if the platform reports that it is down or has not passed the rollout gate."""
    reason: str = field(default="", eq=False)
    """Why it is not ready, in the platform's words."""
    cannot_start: bool = field(default=False, eq=False)
    """Whether its last start has failed. The platform retries by itself, so another restart does not help."""
    is_running: bool = field(default=False, eq=False)
    """Whether its container runs, although it is not ready."""
    is_starting: bool = field(default=False, eq=False)
    """Whether its reason is a step of a normal start."""
    log_error: str = field(default="", eq=False)
    """Why its log, which may have a better reason, cannot be read."""
    address: str = field(default="", eq=False)
    """The IP address of a task, whose name is not its node id."""
    started_at: str = field(default="", eq=False)
    """When the VM of a worker was started or created, in ISO 8601; empty if that is unknown."""

    def down(self, reason: str) -> PlatformNode:
        """Return a copy that is not ready."""
        return evolve(self, ready=False, reason=reason)

    def starting(self, reason: str) -> PlatformNode:
        """Return a copy that the platform is still creating."""
        return evolve(self.down(reason), is_starting=True)

    def failed(self, reason: str) -> PlatformNode:
        """Return a copy that cannot start."""
        return evolve(self.down(reason), cannot_start=True, is_starting=False)


@frozen(order=True)
class NodeRestart:
    """The end of a node's process or container."""

    time: datetime
    node: str
    reason: str
    number: int = field(default=0, eq=False)
    """How often the node had restarted by then; 0 if that is unknown."""


class Inventory(ABC):
    """Lists the nodes of one cluster."""

    @abstractmethod
    def find(self, *roles: Role) -> list[PlatformNode]:
        """List the nodes with the given roles, with as few tools and permissions as possible."""

    @abstractmethod
    def inspect(self, *roles: Role) -> list[PlatformNode]:
        """Query which nodes run, and why the others do not. Missing core nodes are included."""

    def find_remedies(self, down: Sequence[PlatformNode]) -> list[Remedy]:
        """Return the next step for those core nodes of `inspect` whose host, volume or zone may be lost.

        This default is for VMs.
        """
        names = ", ".join(node.name for node in down)
        purpose = f"Start the VM of {names}. It cannot move to another zone. If it or its disk is lost, read"
        return [Remedy(purpose, [RECOVERY_PAGE])]

    def find_stuck_workers(self) -> list[str]:
        """Describe the workers that fail to start, as opposed to those that are starting. A VM does not reveal that."""
        return []

    def find_scaling_warnings(self) -> list[str]:
        """Describe what keeps the platform's autoscaler from adding workers. Only Kubernetes is queried."""
        return []

    def find_restarts(self) -> list[NodeRestart]:
        """List the containers that the platform remembers to have ended unplanned. A VM does not reveal that."""
        return []


def describe_vm(
    cluster: DeployedCluster, vm_name: str, target: str, reason: str = "", *, started_at: str = ""
) -> PlatformNode:
    """Describe the node on a VM named `<cluster>-node-1`, `<cluster>-worker-…` or `<cluster>-manager`."""
    name = node_id_of(cluster.name, vm_name)
    role: Role = "worker"
    if name.startswith("node-"):
        role = "core"
    elif name == "manager":
        role = "manager"
    return PlatformNode(role, name, target, ready=not reason, reason=reason, started_at=started_at)


def add_missing_core_nodes(
    cluster: DeployedCluster, nodes: list[PlatformNode], roles: tuple[Role, ...]
) -> list[PlatformNode]:
    """Sort VMs or tasks, and add the core nodes that have none if `roles` asks for core nodes."""
    expected = {f"node-{number + 1}" for number in range(cluster.core_nodes)} if "core" in roles else set()
    missing = expected - {node.name for node in nodes}
    return sorted([*nodes, *(PlatformNode("core", name, "").down(MISSING) for name in missing)])
