"""Deletes the parts of a cluster that are not in its Terraform state."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Final

from aether_infra.messages.progress import report
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.polling import wait_until

DELETE_SECONDS: Final = 900
"""How long the platform may take to stop the manager, or to delete workers or volumes."""


class ManagerWorkers(ABC):
    """The workers that the manager has created. They block the deletion of the network."""

    def terminate_all(self) -> None:
        """Stop the manager, terminate its workers, and wait until they are gone.

        This needs neither the manager's API nor a quorum, and can be repeated.
        """
        self.stop_manager()
        requested: set[str] = set()

        def problem() -> str:
            # A worker that the manager requested just before it stopped can appear late.
            workers = self.find()
            if new := [node for node in workers if node.ready and node.target not in requested]:
                report(f"Terminating {', '.join(node.name for node in new)}")
                self.terminate(new)
                requested.update(node.target for node in new)
            names = ", ".join(node.name for node in workers)
            return names and f"these workers still exist: {names}"

        wait_until(problem, DELETE_SECONDS)

    @abstractmethod
    def stop_manager(self) -> None:
        """Stop the state's manager if it runs, and wait until it has stopped."""

    @abstractmethod
    def find(self) -> list[PlatformNode]:
        """List the workers. Those that are terminating are not `ready`."""

    @abstractmethod
    def terminate(self, workers: Sequence[PlatformNode]) -> None:
        """Request the termination of workers."""


class Volumes:
    """The data of the core nodes."""

    def delete(self) -> None:
        """Delete the volumes that Terraform does not manage. Only Kubernetes has any."""

    def list_retained(self) -> list[str]:
        """Name those that have served the cluster, and that the platform is not going to delete."""
        return []
