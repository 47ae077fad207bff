"""A node provider for the runtime manager, whose instances are the containers of a benchmark."""

from collections.abc import Sequence

import local_cluster
from attrs import define, evolve

from aether_infra.manager.cloud_interface import CloudError, DnsRecord, NoCapacityError, Node, NodeSpec


@define(eq=False)
class WorkerSlot:
    """A worker that can be created once, as the load balancer sees it."""

    node: local_cluster.Node
    node_id: str = ""
    """The id that the manager has given it."""
    is_registered: bool = False

    @property
    def id(self) -> str:
        """The id of the instance."""
        return self.node.id

    @property
    def address(self) -> str:
        """Empty unless the manager has registered the worker."""
        return self.node.address if self.is_registered else ""

    @property
    def application_port(self) -> int:
        """The port that gets the requests."""
        return self.node.application_port


class LocalCloud:
    """Runs workers as Fargate runs tasks without a service: nothing else restarts or deregisters them."""

    def __init__(self, core: Sequence[local_cluster.Node], workers: Sequence[local_cluster.Node]) -> None:
        self.core = core
        self.slots = {worker.id: WorkerSlot(worker) for worker in workers}

    def create_node(self, spec: NodeSpec) -> None:
        """Start a worker's container."""
        if any(slot.node_id == spec.node_id for slot in self.slots.values()):
            return
        for slot in self.slots.values():
            if not slot.node_id:
                slot.node_id = spec.node_id
                worker = slot.node
                worker.definition = evolve(worker.definition, deregistration_seconds=None)
                worker.definition.containers[0]["environment"]["NODE_ID"] = spec.node_id
                worker.pause_seconds = local_cluster.FOREVER
                worker.start()
                return
        raise NoCapacityError("all workers of the benchmark have been used")

    def terminate_node(self, node: Node) -> None:
        """Send SIGTERM to a worker."""
        self.slots[node.id].node.stopping.set()

    def list_nodes(self) -> list[Node]:
        """The running containers."""
        nodes = [(node, node.id, "core") for node in self.core]
        nodes += [(slot.node, slot.node_id, "worker") for slot in self.slots.values()]
        return [
            Node(
                id=node.id,
                node_id=node_id,
                role=role,
                state="stopping" if node.stopping.is_set() else "running",
                address=node.address,
            )
            for node, node_id, role in nodes
            if node.address
        ]

    def register_target(self, node: Node) -> None:
        """Let the load balancer check a worker."""
        self.slots[node.id].is_registered = True

    def deregister_target(self, node: Node) -> None:
        """Send no further request to a worker."""
        self.slots[node.id].is_registered = False

    def update_dns_record(self, record: DnsRecord) -> None:
        """Reject the change."""
        raise CloudError(f"the cluster has no DNS zone for {record.name}")
