"""The interface between the manager and a cloud. Each cloud implements it in its `nodes.py`."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Literal, Protocol

from attrs import NOTHING, field, fields_dict, frozen

from aether_infra.cluster.tags import Role
from aether_infra.errors import AetherInfraError

type NodeState = Literal["starting", "running", "stopping"]


class CloudError(AetherInfraError):
    """A cloud API rejected a request or did not respond.

    Args:
        message: the attempted action and the cloud's response.
        temporary: whether a retry may succeed, as after throttling, a server error or a timeout.
    """

    def __init__(self, message: str, *, temporary: bool = False) -> None:
        self.temporary = temporary
        super().__init__(" ".join(message.split()))


class NoCapacityError(CloudError):
    """The zone has no capacity for this machine type. Another zone may have some."""


class SettingsError(AetherInfraError):
    """The Terraform output `runtime` lacks a key that the manager needs."""


@frozen(kw_only=True)
class Node:
    """A VM, task or pod that runs an Aether node, as the cloud lists it."""

    id: str
    """The cloud's id of the instance."""
    node_id: str
    """Aether's id of the node, from the tag `aether-node-id`."""
    role: Role
    state: NodeState
    """State of the instance. It says nothing about the health of the node process."""
    address: str = ""
    """Private IPv4 address; empty until one is assigned."""
    zone: str = ""
    machine_type: str = ""
    created_at: datetime | None = None
    interrupted: bool = False
    """Whether this spot instance is being reclaimed."""
    outdated: bool = False
    """Whether this worker was created from an older template, for example with an older image."""
    autoscaled: bool = False
    """Whether the cloud's own autoscaler has created this worker."""
    irreplaceable: bool = False
    """Whether this is a core node that nothing would replace if it were terminated."""
    drains_itself: bool = False
    """Whether its termination takes it out of the load balancer first, so that it must not be deregistered."""


@frozen(kw_only=True)
class NodeSpec:
    """A worker to create."""

    node_id: str
    """Unique id, such as `worker-0123456789`, which makes creation idempotent."""
    zone: str = ""
    """Defaults to any zone that has capacity."""
    machine_type: str = ""
    """Defaults to the machine type of the cluster's workers."""


@frozen(kw_only=True)
class DnsRecord:
    """A DNS record set."""

    name: str
    """Fully qualified name, without a trailing dot."""
    type: Literal["A", "AAAA", "CNAME", "TXT"]
    values: tuple[str, ...] = field(converter=tuple)
    """An empty tuple deletes the record."""
    ttl_seconds: int = 60

    @property
    def zone_file_values(self) -> list[str]:
        """The values in zone file syntax."""
        return [{"CNAME": f"{value}.", "TXT": f'"{value}"'}.get(self.type, value) for value in self.values]

    def relative_name(self, zone: str) -> str:
        """The name within a zone; `@` for the zone's apex."""
        return self.name.removesuffix(zone).rstrip(".") or "@"


class NodeProvider(Protocol):
    """Manages the nodes of one cluster on one cloud.

    Every method blocks, is idempotent, and returns as soon as the cloud has accepted the request. It makes one
    attempt and raises only `CloudError`; retrying is up to the caller. Only instances whose `aether-cluster` tag has
    the cluster's name are listed or changed.
    """

    def create_node(self, spec: NodeSpec) -> None:
        """Create a worker whose `NODE_ID` is `spec.node_id`.

        Raises:
            NoCapacityError: no zone has capacity.
        """

    def terminate_node(self, node: Node) -> None:
        """Terminate a node's VM, task or pod, if it still exists.

        A worker in the `worker_group` of `runtime` is terminated together with the rest of its group, because the
        group would replace a single instance.
        """

    def list_nodes(self) -> list[Node]:
        """List every node of the cluster that is not yet terminated."""

    def register_target(self, node: Node) -> None:
        """Add a node to the load balancer, if there is one."""

    def deregister_target(self, node: Node) -> None:
        """Remove a node from the load balancer. In-flight requests can complete."""

    def update_dns_record(self, record: DnsRecord) -> None:
        """Create, replace or delete a record in the cluster's DNS zone."""


def read_settings[T](settings: type[T], runtime_output: Mapping[str, Any]) -> T:
    """Read settings from the Terraform output `runtime`.

    Args:
        settings: an attrs class whose fields are named after the output's keys.
        runtime_output: the value of the output.

    Raises:
        SettingsError: required keys are missing.
    """
    known = fields_dict(settings)  # type: ignore[arg-type]
    given = {name: runtime_output[name] for name in known if runtime_output.get(name) is not None}
    missing = [name for name in known if known[name].default is NOTHING and name not in given]
    if missing:
        raise SettingsError(
            f"the Terraform output `runtime` lacks {', '.join(missing)}. "
            "Apply the stack with this version of Aether Infra, and export its outputs again"
        )
    return settings(**given)
