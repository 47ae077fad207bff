"""The result of a health check, and the errors that it raises."""

from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from attrs import evolve, frozen

from aether_infra.errors import CommandError, Remedy
from aether_infra.operations.causes import Finding, Severity
from aether_infra.operations.worker_list import Worker
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import NodeRestart

NOT_CONNECTED: Final = "not connected"
NO_RESPONSE: Final = "no response"
STARTING: Final = "starting"


class UnhealthyError(CommandError):
    """Aether reports a problem, or nodes do not run or respond."""

    def __init__(self, problems: Iterable[str], remedies: Iterable[Remedy] = ()) -> None:
        super().__init__("\n  ".join(["the cluster is unhealthy:", *problems]), remedies=remedies)


class CapacityError(UnhealthyError):
    """Only the manager or workers are missing. Terraform does not wait for them, so they can still be starting."""


class UnreachableError(AccessError):
    """The platform reports that all core nodes run, but there is no route, tunnel or key to query them."""


class NodeRow(NamedTuple):
    """A node in the table of `status`."""

    name: str
    role: str
    status: str
    details: str = ""
    """The versions that a worker runs, and why it does not serve."""


@frozen
class ClusterHealth:
    """The result of a health check."""

    problems: list[str]
    summary: str
    nodes: list[NodeRow]
    remedies: Sequence[Remedy] = ()
    core_is_healthy: bool = False
    """True if there are problems, but only with the manager or the workers."""
    saturation: str = ""
    """A warning if the core nodes lack CPU. The cluster still counts as healthy."""
    scaling_warnings: Sequence[str] = ()
    """Why the autoscaler cannot add workers."""
    has_applications: bool = False
    warnings: Sequence[Finding] = ()
    """What the supervisors report without making the cluster unhealthy."""
    restarts: Sequence[NodeRestart] = ()
    """The restarts that the core nodes' supervisors have recorded."""
    workers: Sequence[Worker] = ()

    @property
    def condition(self) -> str:
        """How to describe a cluster without problems."""
        if any(each.cause.severity is Severity.LOAD and not each.is_outdated for each in self.warnings):
            return "running, but overloaded"
        if silent := ", ".join(self.list_core_nodes(NO_RESPONSE)):
            return f"running, but {silent} did not respond"
        if starting := ", ".join(self.list_core_nodes(STARTING)):
            return f"running, but {starting} may not be in the load balancer yet"
        return "healthy"

    def list_core_nodes(self, status: str) -> list[str]:
        """Name the core nodes that have a status."""
        return [row.name for row in self.nodes if row.role == "core" and row.status == status]

    def lacking_capacity(self, problems: Sequence[str]) -> ClusterHealth:
        """Add problems of the manager or the workers."""
        new = [each for each in problems if each not in self.problems]
        core_is_healthy = self.core_is_healthy if self.problems else bool(new)
        return evolve(self, problems=[*self.problems, *new], core_is_healthy=core_is_healthy)

    def raise_problems(self) -> None:
        """Raise an `UnhealthyError` if there is any problem."""
        if self.problems:
            kind = CapacityError if self.core_is_healthy else UnhealthyError
            raise kind(self.problems, self.remedies)
