"""The members of a cluster, as the CLI and the runtime manager read them from the management API."""

from collections.abc import Collection, Sequence
from typing import Any, Self

from attrs import frozen


def quorum_of(core_nodes: int) -> int:
    """The number of core nodes that a change needs: more than half of them."""
    return core_nodes // 2 + 1


@frozen
class Membership:
    """The nodes of a cluster, as one of them sees them."""

    observer: str
    leader: str
    """Empty if there is none."""
    core: Sequence[str]
    connected: Collection[str]
    size: int
    """The cluster size from which the observer computes the quorum."""

    @classmethod
    def parse(cls, status: Any, topology: Any = None) -> Self:
        """Read the responses of the routes `status` and `topology`. Without a topology, all nodes count as core nodes.

        Raises:
            ValueError: a response is malformed.
        """
        topology = {} if topology is None else topology
        try:
            connected = {str(node["id"]) for node in status["cluster"]["nodes"]}
            listed = topology.get("coreNodes", sorted(connected))
            size = int(topology.get("clusterSize", len(listed)))
            # Nodes beyond `size` are new or retiring. A pod keeps deleted nodes in its list until it restarts.
            core = [*listed[:size], *(node for node in listed[size:] if node in connected)]
            leader = str(status["cluster"].get("leaderId") or status.get("leader") or "none")
            return cls(status["nodeId"], "" if leader == "none" else leader, core, connected, size)
        except (AttributeError, LookupError, OverflowError, TypeError) as error:
            raise ValueError(f"malformed status: {error!r}") from error

    @property
    def connected_core(self) -> list[str]:
        """The core nodes that are connected."""
        return [node for node in self.core if node in self.connected]

    @property
    def is_local(self) -> bool:
        """Whether this is the single node of `aether-infra dev`, which has no supervisor and never gets a worker."""
        return self.size == 1

    @property
    def quorum(self) -> int:
        """The number of core nodes that a change needs."""
        return quorum_of(self.size)

    @property
    def has_quorum(self) -> bool:
        """Whether the observer is connected to enough core nodes."""
        return len(self.connected_core) >= self.quorum

    @property
    def has_leader(self) -> bool:
        """Whether the observer can speak for the cluster. One that is cut off lists nobody, and can name a leader."""
        return self.has_quorum and self.leader in self.connected
