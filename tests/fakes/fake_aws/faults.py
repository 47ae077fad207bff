"""Makes core nodes fail: `/_faults` returns the `NodeFaults` and the nodes, and POST changes the faults."""

import json
from collections.abc import Callable, Collection
from typing import Any

from attrs import asdict, define, field
from moto.core.exceptions import JsonRESTError
from werkzeug import Request, Response

QUORUM = 2
"""Of the three core nodes that these tests run."""


@define
class NodeFaults:
    """The failures that a test has planned, and the stops that have cost the quorum."""

    faults: dict[str, str] = field(factory=dict)
    """The `Fault` of each node that has one: see `update_sequences.py`."""
    fails_next: str = ""
    """A node that crashes as soon as another one is stopped."""
    interrupt_at: str = ""
    """The node whose update is rejected, which ends an apply between that node's check and its restart. With
    `database`, RDS rejects every change."""
    denies_delete_tags: bool = False
    """Whether a policy of the organization denies `ec2:DeleteTags`."""
    denies_access_changes: bool = False
    """Whether one denies every change to roles, security groups and ECR repositories: see `deployer.py`."""
    lost_subnet: str = ""
    """The subnet of a zone in which no task runs."""
    losses: list[str] = field(factory=list)
    database_passwords: dict[str, str] = field(factory=dict)
    """The password that each RDS instance has got, which its API never returns."""

    def has(self, node: str, *faults: str) -> bool:
        return self.faults.get(node) in faults

    def interrupt(self, node: str) -> None:
        if node == self.interrupt_at:
            raise JsonRESTError("ValidationException", "interrupted")

    def stop(self, node: str, up: Collection[str], *, has_new_settings: bool) -> None:
        """Record that a node is stopped, while the nodes in `up` vote."""
        if node in up and len(up) == QUORUM:
            self.losses.append(node)
        if self.has(node, "crash") or (has_new_settings and self.has(node, "crash-loop")):
            del self.faults[node]
        if self.fails_next not in {"", node}:
            self.faults[self.fails_next] = "crash"
            self.fails_next = ""


FAULTS = NodeFaults()


def with_fault_api(application: Any, *describers: Callable[[], dict[str, Any]]) -> Any:
    """Add the route to the emulator. Each describer returns the core nodes of one compute type."""

    def respond(environment: Any, start_response: Any) -> Any:
        if environment["PATH_INFO"] != "/_faults":
            return application(environment, start_response)
        for name, value in json.loads(Request(environment).get_data() or "{}").items():
            setattr(FAULTS, name, value)
        nodes = {name: node for describe in describers for name, node in describe().items()}
        return Response(json.dumps({**asdict(FAULTS), "nodes": nodes}))(environment, start_response)

    return respond
