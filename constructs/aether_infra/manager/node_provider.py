"""Logic that the clouds' node providers share: zone selection, tags and error classification."""

import hashlib
import json
import zlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from http import HTTPStatus
from typing import Any, ClassVar

from attrs import frozen

from aether_infra.cluster import tags
from aether_infra.manager.cloud_interface import CloudError, NoCapacityError, Node, NodeSpec


@frozen(kw_only=True)
class ProviderSettings:
    """The keys of the Terraform output `runtime` that every VM and task provider reads."""

    cluster_name: str
    worker_group: str = ""
    """Name or id of the scaling group whose workers predate the manager."""


class BaseProvider[Settings: ProviderSettings](ABC):
    """Base class of the `NodeProvider`s whose instances are identified by tags.

    The manager retries failed calls itself, so subclasses must disable their SDK's retries.

    Args:
        settings: the provider's settings.
        zones: the cluster's zones; a single empty string if there are none.
        template: the current version of the worker template.
    """

    replaces_core_vms: ClassVar[bool] = False
    """Whether the cloud replaces a core node's VM. Tasks, which have no machine type, are always replaced."""

    def __init__(self, settings: Settings, zones: Sequence[str], template: str) -> None:
        self._settings = settings
        self._zones = zones
        self._template = template

    def create_node(self, spec: NodeSpec) -> None:
        """Create a worker in the first zone that has capacity."""
        create_in_any_zone(spec, self._zones, lambda zone: self._create(spec, zone))

    def terminate_node(self, node: Node) -> None:
        """Terminate a node, or the whole worker group if the node belongs to it."""
        if self._settings.worker_group and node.role == "worker" and node.autoscaled:
            self._empty_group(self._settings.worker_group, node)
        else:
            self._terminate(node)

    @abstractmethod
    def _create(self, spec: NodeSpec, zone: str, /) -> None:
        """Create a worker in one zone, unless it already exists."""

    @abstractmethod
    def _terminate(self, node: Node) -> None:
        """Terminate one instance, if it still exists."""

    @abstractmethod
    def _empty_group(self, group: str, member: Node, /) -> None:
        """Scale the worker group to zero."""

    def _instance_name(self, spec: NodeSpec) -> str:
        return f"{self._settings.cluster_name}-{spec.node_id}"

    def _worker_tags(self, spec: NodeSpec) -> dict[str, str]:
        own = tags.node_tags(self._settings.cluster_name, "worker", node_id=spec.node_id)
        return own | {tags.TEMPLATE: self._template}

    def _is_member(self, labels: Mapping[str, str]) -> bool:
        """Whether an instance with these tags is a node of this cluster."""
        return tags.role_of(self._settings.cluster_name, labels) is not None

    def _node(self, labels: Mapping[str, str], name: str, **fields: Any) -> Node:
        """Build a `Node` from an instance's tags, its name and its remaining fields."""
        cluster = self._settings.cluster_name
        is_core = tags.role_of(cluster, labels) == "core"
        return Node(
            node_id=tags.node_id_of(cluster, name, labels),
            role="core" if is_core else "worker",
            outdated=labels.get(tags.TEMPLATE, self._template) != self._template,
            autoscaled=tags.TEMPLATE not in labels,
            irreplaceable=is_core and "machine_type" in fields and not self.replaces_core_vms,
            **fields,
        )


def describe_permanent_loss(node_id: str) -> str:
    """Explain why an irreplaceable node must not be terminated."""
    return (
        f"cannot terminate {node_id}: nothing would replace this core node's VM. To restart it, run "
        f"`aether-infra restart {node_id}`. To replace it, use `terraform apply -replace`"
    )


def api_error(
    action: str, reason: object, status: int = 0, *, temporary: bool = False, no_capacity: bool = False
) -> CloudError:
    """Build the error for a failed API call. Throttling and server errors are always temporary."""
    message = f"cannot {action}: {reason}"
    if no_capacity:
        return NoCapacityError(message)
    retryable = status == HTTPStatus.TOO_MANY_REQUESTS or status >= HTTPStatus.INTERNAL_SERVER_ERROR
    return CloudError(message, temporary=temporary or retryable)


def require_dns_zone(zone: str) -> str:
    """Return the cluster's DNS zone, or raise `CloudError` if it has none."""
    if not zone:
        raise CloudError("the cluster has no DNS zone")
    return zone


def template_version(template: Any) -> str:
    """A digest of a worker template, for the `aether-template` tag."""
    return hashlib.sha256(json.dumps(template, sort_keys=True).encode()).hexdigest()[:16]


def create_in_any_zone(spec: NodeSpec, zones: Sequence[str], create: Callable[[str], object]) -> None:
    """Call `create` for one zone after another until one has capacity.

    The first zone is derived from the node id, which spreads workers across zones and makes a retry start in the
    same zone. If `spec` names a zone, only that zone is tried.

    Raises:
        CloudError: `spec` names a zone that is not in `zones`.
        NoCapacityError: no zone has capacity.
    """
    if spec.zone and spec.zone not in zones:
        raise CloudError(f"zone must be one of {', '.join(zones)}; got {spec.zone}")
    first = zlib.crc32(spec.node_id.encode()) % len(zones)
    candidates = [spec.zone] if spec.zone else [*zones[first:], *zones[:first]]
    for zone in candidates[:-1]:
        with suppress(NoCapacityError):
            create(zone)
            return
    create(candidates[-1])
