"""The runtime manager's node provider for Google Cloud: Compute Engine instances or GKE pods."""

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from datetime import datetime
from typing import Any, Final, Literal

import google.auth
import requests
from attrs import field, frozen
from google.api_core import exceptions
from google.auth.exceptions import GoogleAuthError, TransportError
from google.cloud import compute_v1 as compute
from google.cloud import dns  # type: ignore[attr-defined]

from aether_infra.cluster import tags
from aether_infra.manager.cloud_interface import (
    DnsRecord,
    Node,
    NodeProvider,
    NodeSpec,
    NodeState,
    read_settings,
)
from aether_infra.manager.node_provider import (
    BaseProvider,
    ProviderSettings,
    api_error,
    require_dns_zone,
    template_version,
)


@frozen(kw_only=True)
class GcpSettings(ProviderSettings):
    """The provider's keys in the Terraform output `runtime`."""

    project: str
    zones: Sequence[str]
    instance_template: str
    """The workers' template as Terraform's `self_link_unique`, which changes with its content. A worker derives
    `NODE_ID` from its instance name.
    """
    instance_groups: Mapping[str, str] = field(factory=dict)
    """The unmanaged instance group in each zone that backs the load balancer."""
    dns_zone: str = ""
    """Name of the managed zone."""
    tags: Mapping[str, str] = field(factory=dict)
    """Additional labels for new nodes."""


OPTIONS: Final[dict[str, Any]] = {"retry": None, "timeout": 30}
TEMPORARY: Final = frozenset({
    "concurrentOperationQuotaExceeded",
    "rateLimitExceeded",
    "resourceNotReady",
    "userRateLimitExceeded",
})  # fmt: skip
"""Reasons that are worth retrying: https://cloud.google.com/compute/docs/troubleshooting/troubleshooting-the-api"""
NO_CAPACITY: Final = ("EXHAUSTED", "STOCKOUT", "INSUFFICIENT_CAPACITY")
"""Substrings of operation error codes after which another zone may have capacity:
https://cloud.google.com/compute/docs/troubleshooting/troubleshooting-vm-creation (as of 2026-11)."""


def connect(runtime_output: Mapping[str, Any]) -> NodeProvider:
    """Create the node provider, using the SDK's default credentials."""
    if runtime_output["compute"] == "vm":
        return GcpNodes(read_settings(GcpSettings, runtime_output))
    from aether_infra.kubernetes import nodes  # noqa: PLC0415 - optional dependency

    return nodes.connect(runtime_output)


@contextmanager
def translate_errors(action: str, ignore: Collection[str] = ()) -> Iterator[None]:
    """Translate SDK errors to `CloudError`, except the reasons in `ignore`. `action` completes "cannot …"."""
    try:
        yield
    except exceptions.GoogleAPICallError as error:
        reasons = {detail.get("reason") for detail in error.errors or () if isinstance(detail, dict)}
        if reasons.intersection(ignore):
            return
        raise api_error(
            action, error.message, int(error.code or 0), temporary=bool(reasons & TEMPORARY)
        ) from error
    except (GoogleAuthError, requests.RequestException) as error:
        temporary = isinstance(error, TransportError | requests.RequestException)
        raise api_error(action, error, temporary=temporary) from error


class GcpNodes(BaseProvider[GcpSettings]):
    """Nodes as Compute Engine instances. `endpoint` overrides the API's address in tests."""

    replaces_core_vms = True  # Each is in a managed instance group.

    def __init__(self, settings: GcpSettings, endpoint: str | None = None) -> None:
        super().__init__(settings, settings.zones, template_version(settings.instance_template))
        with translate_errors("connect to Google Cloud"):
            credentials, _ = google.auth.default(scopes=["https://www.googleapis.com/auth/cloud-platform"])
        options: dict[str, Any] = {"credentials": credentials, "client_options": {"api_endpoint": endpoint}}
        self._instances = compute.InstancesClient(transport="rest", **options)
        self._operations = compute.ZoneOperationsClient(transport="rest", **options)
        self._groups = compute.InstanceGroupsClient(transport="rest", **options)
        self._managed_groups = compute.RegionInstanceGroupManagersClient(transport="rest", **options)
        self._dns = dns.Client(settings.project, **options)

    def _create(self, spec: NodeSpec, zone: str) -> None:
        settings = self._settings
        action = f"create {spec.node_id} in {zone}"
        labels = {**settings.tags, **self._worker_tags(spec)}
        instance = compute.Instance(name=self._instance_name(spec), labels=labels)
        if spec.machine_type:
            instance.machine_type = f"zones/{zone}/machineTypes/{spec.machine_type}"
        request = compute.InsertInstanceRequest(
            project=settings.project,
            zone=zone,
            instance_resource=instance,
            # `…/NAME?uniqueId=ID` is specific to Terraform. The API takes either the name or the id.
            source_instance_template=re.sub(r"[^/]+\?uniqueId=", "", settings.instance_template),
        )
        with translate_errors(action):
            try:
                operation = self._instances.insert_unary(request, **OPTIONS)
            except exceptions.Conflict:  # It already exists.
                return
            if operation.status != compute.Operation.Status.DONE:
                # A capacity error only shows in the finished operation. The call waits up to two minutes.
                operation = self._operations.wait(
                    project=settings.project, zone=zone, operation=operation.name, retry=None, timeout=130
                )
        for error in operation.error.errors:
            no_capacity = any(part in error.code for part in NO_CAPACITY)
            raise api_error(action, f"{error.message} ({error.code})", no_capacity=no_capacity)

    def _empty_group(self, group: str, member: Node) -> None:
        project = self._settings.project
        region = member.zone.rpartition("-")[0]
        with translate_errors(f"empty the group {group}"):
            self._managed_groups.resize_unary(
                project=project, region=region, instance_group_manager=group, size=0, **OPTIONS
            )

    def _terminate(self, node: Node) -> None:
        with translate_errors(f"delete {node.id}"), suppress(exceptions.NotFound):
            self._instances.delete_unary(
                project=self._settings.project, zone=node.zone, instance=_name(node), **OPTIONS
            )

    def list_nodes(self) -> list[Node]:
        """List the cluster's instances."""
        settings = self._settings
        request = compute.AggregatedListInstancesRequest(
            project=settings.project, filter=f'labels.{tags.CLUSTER}="{settings.cluster_name}"'
        )
        with translate_errors("list instances"):
            pages = self._instances.aggregated_list(request, **OPTIONS)
            instances = [
                each for _, scope in pages for each in scope.instances if self._is_member(each.labels)
            ]
        return [
            self._node(
                dict(each.labels),
                each.name,
                id=f"{each.id}-{each.name}",  # A core node's replacement has the same name.
                state=STATES.get(each.status, "running"),
                address=each.network_interfaces[0].network_i_p if each.network_interfaces else "",
                zone=each.zone.rpartition("/")[2],
                machine_type=each.machine_type.rpartition("/")[2],
                created_at=datetime.fromisoformat(each.creation_timestamp),
            )
            for each in instances
        ]

    def register_target(self, node: Node) -> None:
        """Add an instance to its zone's group."""
        if group := self._settings.instance_groups.get(node.zone):
            with translate_errors(f"add {node.node_id} to {group}", ignore=["memberAlreadyExists"]):
                self._groups.add_instances_unary(self._member_request("add", node, group), **OPTIONS)

    def deregister_target(self, node: Node) -> None:
        """Remove an instance from its zone's group."""
        if group := self._settings.instance_groups.get(node.zone):
            action = f"remove {node.node_id} from {group}"
            with translate_errors(action, ignore=["memberNotFound"]), suppress(exceptions.NotFound):
                self._groups.remove_instances_unary(self._member_request("remove", node, group), **OPTIONS)

    def update_dns_record(self, record: DnsRecord) -> None:
        """Create, replace or delete a record."""
        with translate_errors(f"update the DNS record {record.name}"):
            zone = self._dns.zone(require_dns_zone(self._settings.dns_zone))
            change = zone.changes()
            for each in zone.list_resource_record_sets():
                if (each.name, each.record_type) == (f"{record.name}.", record.type):
                    change.delete_record_set(each)
            if values := record.zone_file_values:
                added = zone.resource_record_set(f"{record.name}.", record.type, record.ttl_seconds, values)
                change.add_record_set(added)
            if change.additions or change.deletions:
                change.create()

    def _member_request(self, verb: Literal["add", "remove"], node: Node, group: str) -> dict[str, Any]:
        instance = f"projects/{self._settings.project}/zones/{node.zone}/instances/{_name(node)}"
        return {
            "project": self._settings.project,
            "zone": node.zone,
            "instance_group": group,
            f"instance_groups_{verb}_instances_request_resource": {"instances": [{"instance": instance}]},
        }


STATES: Final[Mapping[str, NodeState]] = {
    "PENDING": "starting",
    "PROVISIONING": "starting",
    "STAGING": "starting",
    "STOPPING": "stopping",
    "DEPROVISIONING": "stopping",
}
"""Statuses other than running: https://cloud.google.com/compute/docs/instances/instance-lifecycle"""


def _name(node: Node) -> str:
    """The name of a node's instance."""
    return node.id.partition("-")[2]
