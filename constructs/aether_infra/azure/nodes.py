"""The runtime manager's node provider for Azure: virtual machines or AKS pods."""

import json
import logging
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from copy import deepcopy
from datetime import datetime
from http import HTTPStatus
from io import BytesIO
from typing import Any, Final

from attrs import field, frozen
from azure.core import MatchConditions
from azure.core.exceptions import AzureError, HttpResponseError, ResourceNotFoundError
from azure.core.pipeline.policies import HeadersPolicy
from azure.core.rest import HttpRequest
from azure.identity import DefaultAzureCredential
from azure.mgmt.compute import ComputeManagementClient
from azure.mgmt.dns import DnsManagementClient
from azure.mgmt.network import NetworkManagementClient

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

log = logging.getLogger(__name__)


@frozen(kw_only=True)
class AzureSettings(ProviderSettings):
    """The provider's keys in the Terraform output `runtime`."""

    subscription_id: str
    resource_group: str
    machine_template: Mapping[str, Any]
    """Request body for a worker VM, without zone and names. It has one network interface, which is deleted with the
    VM. A worker derives `NODE_ID` from its VM's name.
    https://learn.microsoft.com/en-us/rest/api/compute/virtual-machines/create-or-update
    """
    identity_id: str
    """The workers' managed identity."""
    tags: Mapping[str, str] = field(factory=dict)
    """Additional tags for new nodes."""
    zones: Sequence[str] = ("",)
    """A single empty string in a region without zones."""
    backend_pool_id: str = ""
    dns_zone_id: str = ""
    """Has the form `/subscriptions/…/resourceGroups/…/providers/Microsoft.Network/dnszones/…`."""
    log_agent: Mapping[str, Any] = field(factory=dict)
    """Properties of the VM extension that sends a worker's logs."""
    log_rule_id: str = ""
    """The data collection rule that tells the agent where to send them."""


NO_CAPACITY: Final = frozenset({
    "AllocationFailed",
    "OverconstrainedAllocationRequest",
    "OverconstrainedZonalAllocationRequest",
    "SkuNotAvailable",
    "SpotVMsNotAvailable",
    "SubnetIsFull",
    "ZonalAllocationFailed",
})  # fmt: skip
"""Error codes after which another zone may have capacity:
https://learn.microsoft.com/en-us/troubleshoot/azure/virtual-machines/windows/allocation-failure (as of 2026-11)."""
TEMPORARY: Final = frozenset({"AnotherOperationInProgress", "OperationPreempted", "RetryableError"})
"""Error codes that are worth retrying, in addition to 429 and 5xx statuses."""
ALLOCATION_SECONDS: Final = 120
"""How long to wait for Azure to report an allocation failure."""
RECORD_FIELDS: Final = {
    "A": ("ARecords", "ipv4Address"),
    "AAAA": ("AAAARecords", "ipv6Address"),
    "CNAME": ("CNAMERecord", "cname"),
    "TXT": ("TXTRecords", "value"),
}


def connect(runtime_output: Mapping[str, Any]) -> NodeProvider:
    """Create the node provider, using the SDK's default credentials."""
    if runtime_output["compute"] == "vm":
        return AzureNodes(read_settings(AzureSettings, runtime_output))
    from aether_infra.kubernetes import nodes  # noqa: PLC0415 - optional dependency

    return nodes.connect(runtime_output)


@contextmanager
def translate_errors(action: str) -> Iterator[None]:
    """Translate SDK errors to `CloudError`. `action` completes the message "cannot …"."""
    try:
        yield
    except HttpResponseError as error:
        code = error.error.code if error.error else ""
        status = error.status_code or 0
        raise api_error(
            action, error.message, status, temporary=code in TEMPORARY, no_capacity=code in NO_CAPACITY
        ) from error
    except AzureError as error:
        raise api_error(action, error.message, temporary=True) from error


class AzureNodes(BaseProvider[AzureSettings]):
    """Nodes as virtual machines. `endpoint` overrides the API's address in tests, and is sent no credentials."""

    def __init__(self, settings: AzureSettings, endpoint: str = "") -> None:
        super().__init__(settings, settings.zones, template_version(settings.machine_template))
        options: dict[str, Any] = {"retry_total": 0, "connection_timeout": 5, "read_timeout": 30}
        if endpoint:
            options |= {"base_url": endpoint, "authentication_policy": HeadersPolicy(), "polling_interval": 0}
        credential = DefaultAzureCredential()
        self._compute = compute = ComputeManagementClient(credential, settings.subscription_id, **options)
        self._vms = compute.virtual_machines
        self._members = compute.virtual_machine_scale_set_vms
        self._network = NetworkManagementClient(credential, settings.subscription_id, **options)
        dns_subscription = [*settings.dns_zone_id.split("/"), "", "", ""][2] or settings.subscription_id
        self._dns = DnsManagementClient(credential, dns_subscription, **options)

    def _create(self, spec: NodeSpec, zone: str) -> None:
        settings = self._settings
        name = self._instance_name(spec)
        vm: Any = deepcopy(dict(settings.machine_template))
        vm["tags"] = {**vm.get("tags", {}), **settings.tags, **self._worker_tags(spec)}
        vm["identity"] = {"type": "UserAssigned", "userAssignedIdentities": {settings.identity_id: {}}}
        properties = vm["properties"]
        properties["osProfile"]["computerName"] = name
        properties["networkProfile"]["networkInterfaceConfigurations"][0]["name"] = name
        if zone:
            vm["zones"] = [zone]
        if spec.machine_type:
            properties["hardwareProfile"]["vmSize"] = spec.machine_type
        with translate_errors(f"create {name} in {zone or 'the region'}"):
            try:
                self._vms.begin_create_or_update(
                    settings.resource_group, name, vm, etag="*", match_condition=MatchConditions.IfMissing
                ).wait(ALLOCATION_SECONDS)
            except HttpResponseError as error:
                if error.status_code != HTTPStatus.PRECONDITION_FAILED:  # Otherwise it already exists.
                    # A VM that failed to allocate keeps its name, which the next zone needs.
                    self._vms.begin_delete(settings.resource_group, name).wait(ALLOCATION_SECONDS)
                    raise
        if settings.log_rule_id:
            try:
                self._collect_logs(name)
            except AzureError as error:  # The worker can serve without its logs.
                log.warning("cannot collect the logs of %s: %s", name, error.message)

    def _collect_logs(self, name: str) -> None:
        """Install the Azure Monitor Agent on a VM, and associate the VM with the data collection rule.

        Source: https://learn.microsoft.com/en-us/rest/api/monitor/data-collection-rule-associations/create
        """
        settings = self._settings
        agent: Any = {"location": settings.machine_template["location"], "properties": settings.log_agent}
        self._compute.virtual_machine_extensions.begin_create_or_update(
            settings.resource_group, name, settings.log_agent["type"], agent, polling=False
        )
        group = f"/subscriptions/{settings.subscription_id}/resourceGroups/{settings.resource_group}"
        request = HttpRequest(
            "PUT",
            f"{group}/providers/Microsoft.Compute/virtualMachines/{name}"
            "/providers/Microsoft.Insights/dataCollectionRuleAssociations/aether-logs",
            params={"api-version": "2022-06-01"},
            json={"properties": {"dataCollectionRuleId": settings.log_rule_id}},
        )
        self._compute.send_request(request).raise_for_status()

    def _empty_group(self, group: str, _member: Node) -> None:
        with translate_errors(f"empty the scale set {group}"):
            for each in self._list_scale_set():  # Each deletion also reduces the capacity.
                self._members.begin_delete(
                    self._settings.resource_group, group, each["instanceId"], polling=False
                )

    def _terminate(self, node: Node) -> None:
        with translate_errors(f"delete {node.id}"):
            self._vms.begin_delete(self._settings.resource_group, node.id, polling=False)

    def _list_scale_set(self) -> list[dict[str, Any]]:
        """List the VMs of the worker scale set, which Terraform may have replaced."""
        if scale_set := self._settings.worker_group:
            with suppress(ResourceNotFoundError):
                found = self._members.list(self._settings.resource_group, scale_set)
                return [each.as_dict() for each in found]
        return []

    def list_nodes(self) -> list[Node]:
        """List the cluster's VMs."""
        group = self._settings.resource_group
        with translate_errors("list VMs"):
            vms = [vm.as_dict() for vm in self._vms.list(group)]
            vms += self._list_scale_set()
            interfaces = [interface.as_dict() for interface in self._network.network_interfaces.list(group)]
        addresses = {
            interface["id"].lower(): _ip_configuration(interface).get("privateIPAddress", "")
            for interface in interfaces
        }
        return [
            self._node(
                vm["tags"],
                vm["name"],
                id=vm["name"],
                state=STATES.get(vm["properties"]["provisioningState"], "running"),
                address=addresses.get(_interface_id(vm).lower(), ""),
                zone=next(iter(vm.get("zones", [])), ""),
                machine_type=_size(vm),
                created_at=datetime.fromisoformat(vm["properties"]["timeCreated"]),
            )
            for vm in vms
            if self._is_member(vm.get("tags", {}))
        ]

    def register_target(self, node: Node) -> None:
        """Add a VM to the load balancer's backend pool."""
        self._set_backend_pools(node, [{"id": self._settings.backend_pool_id}])

    def deregister_target(self, node: Node) -> None:
        """Remove a VM from the load balancer's backend pool."""
        self._set_backend_pools(node, [])

    def _set_backend_pools(self, node: Node, pools: list[dict[str, str]]) -> None:
        """Set the backend pools of a VM's network interface."""
        if not self._settings.backend_pool_id:
            return
        group = self._settings.resource_group
        with translate_errors(f"change the backend pool of {node.id}"):
            try:
                vm = self._vms.get(group, node.id).as_dict()
                name = _interface_id(vm).rpartition("/")[2]
                interface: Any = self._network.network_interfaces.get(group, name).as_dict()
            except ResourceNotFoundError:
                return
            configuration = _ip_configuration(interface)
            if configuration.get("loadBalancerBackendAddressPools", []) != pools:
                configuration["loadBalancerBackendAddressPools"] = pools
                self._network.network_interfaces.begin_create_or_update(group, name, interface, polling=False)

    def update_dns_record(self, record: DnsRecord) -> None:
        """Create, replace or delete a record."""
        group, zone = (require_dns_zone(self._settings.dns_zone_id).split("/")[index] for index in (4, 8))
        record_set = (group, zone, record.relative_name(zone), record.type)
        field, key = RECORD_FIELDS[record.type]
        values = [{key: [value] if record.type == "TXT" else value} for value in record.values]
        with translate_errors(f"update the DNS record {record.name}"):
            if values:
                content = values[0] if record.type == "CNAME" else values
                body = {"properties": {"TTL": record.ttl_seconds, field: content}}
                self._dns.record_sets.create_or_update(*record_set, BytesIO(json.dumps(body).encode()))
            else:
                self._dns.record_sets.delete(*record_set)


def _ip_configuration(interface: dict[str, Any]) -> dict[str, Any]:
    configuration: dict[str, Any] = interface["properties"]["ipConfigurations"][0]["properties"]
    return configuration


def _interface_id(vm: Any) -> str:
    """The id of a VM's network interface; empty until it has one."""
    interfaces = vm["properties"].get("networkProfile", {}).get("networkInterfaces", [])
    return str(interfaces[0]["id"]) if interfaces else ""


STATES: Final[Mapping[str, NodeState]] = {
    "Creating": "starting",
    "Deleting": "stopping",
}
"""Provisioning states other than running."""


def _size(vm: Any) -> Any:
    return vm["sku"]["name"] if "sku" in vm else vm["properties"]["hardwareProfile"]["vmSize"]
