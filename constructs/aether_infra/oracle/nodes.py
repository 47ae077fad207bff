"""The runtime manager's node provider for Oracle Cloud: compute instances or OKE pods."""

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, Final

import oci
from attrs import field, frozen

from aether_infra.manager.cloud_interface import (
    DnsRecord,
    Node,
    NodeProvider,
    NodeSpec,
    NodeState,
    read_settings,
)
from aether_infra.manager.node_provider import BaseProvider, ProviderSettings, api_error, require_dns_zone


@frozen(kw_only=True)
class OracleSettings(ProviderSettings):
    """The provider's keys in the Terraform output `runtime`."""

    region: str
    compartment_id: str
    availability_domains: Sequence[str]
    instance_configuration_id: str
    """The workers' configuration. Its id changes with its content. A worker derives `NODE_ID` from its instance
    name.
    """
    load_balancer_id: str = ""
    backend_sets: Mapping[str, int] = field(factory=dict)
    """The node port of each of the load balancer's backend sets."""
    dns_zone_id: str = ""


NOT_FOUND: Final = frozenset({"NotAuthorizedOrNotFound", "NotFound"})
TEMPORARY: Final = frozenset(
    {"Conflict", "ExternalServerIncorrectState", "IncorrectState", "TooManyRequests"}
)
"""Error codes that are worth retrying, in addition to 429 and 5xx statuses:
https://docs.oracle.com/en-us/iaas/Content/API/References/apierrors.htm (as of 2026-11)."""


def connect(runtime_output: Mapping[str, Any]) -> NodeProvider:
    """Create the node provider, using the instance principal or `~/.oci/config`."""
    if runtime_output["compute"] == "vm":
        return OracleNodes(read_settings(OracleSettings, runtime_output))
    from aether_infra.kubernetes import nodes  # noqa: PLC0415 - optional dependency

    return nodes.connect(runtime_output)


@contextmanager
def translate_errors(action: str) -> Iterator[None]:
    """Translate SDK errors to `CloudError`. `action` completes the message "cannot …"."""
    try:
        yield
    except oci.exceptions.ServiceError as error:
        full = "out of host capacity" in str(error.message).lower() or error.code == "OutOfHostCapacity"
        reason = f"{error.message} ({error.code})"
        temporary = error.code in TEMPORARY
        raise api_error(action, reason, error.status, temporary=temporary, no_capacity=full) from error
    except (oci.exceptions.ClientError, OSError) as error:  # the SDK's own copy of requests raises OSErrors
        temporary = not isinstance(error, oci.exceptions.ClientError)
        raise api_error(action, error, temporary=temporary) from error


@contextmanager
def ignore_missing(exists: Callable[[], object]) -> Iterator[None]:
    """Suppress the error for a resource that no longer exists. A denied request gets the same error."""
    try:
        yield
    except oci.exceptions.ServiceError as error:
        if error.code not in NOT_FOUND or exists():
            raise


class OracleNodes(BaseProvider[OracleSettings]):
    """Nodes as compute instances. `endpoint` overrides the API's address in tests."""

    def __init__(self, settings: OracleSettings, endpoint: str | None = None) -> None:
        template = settings.instance_configuration_id.rpartition(".")[2]
        super().__init__(settings, settings.availability_domains, template)
        with translate_errors("connect to Oracle Cloud"):
            if os.environ.get("OCI_CLI_AUTH") == "instance_principal":
                config = {}
                signer = oci.auth.signers.InstancePrincipalsSecurityTokenSigner()
            else:
                config = oci.config.from_file()
                signer = oci.signer.Signer.from_config(config)
        options: dict[str, Any] = {
            "config": {**config, "region": settings.region},
            "signer": signer,
            "timeout": (5, 30),
            "retry_strategy": oci.retry.NoneRetryStrategy(),
            "circuit_breaker_strategy": oci.circuit_breaker.NoCircuitBreakerStrategy(),
        }
        if endpoint:
            options["service_endpoint"] = endpoint
        self._compute = oci.core.ComputeClient(**options)
        self._management = oci.core.ComputeManagementClient(**options)
        self._network = oci.core.VirtualNetworkClient(**options)
        self._balancer = oci.load_balancer.LoadBalancerClient(**options)
        self._dns = oci.dns.DnsClient(**options)
        self._addresses: dict[str, str] = {}

    def _create(self, spec: NodeSpec, zone: str) -> None:
        details = oci.core.models.InstanceConfigurationLaunchInstanceDetails(
            availability_domain=zone,
            compartment_id=self._settings.compartment_id,
            display_name=self._instance_name(spec),
            freeform_tags=self._worker_tags(spec),
            shape=spec.machine_type or None,
        )
        with translate_errors(f"create {spec.node_id} in {zone}"):
            self._management.launch_instance_configuration(
                self._settings.instance_configuration_id,
                oci.core.models.ComputeInstanceDetails(launch_details=details),
                # The token makes the call idempotent.
                opc_retry_token=f"{spec.node_id}-{zone}"[-64:],
            )

    def _empty_group(self, group: str, _member: Node) -> None:
        with translate_errors("empty the instance pool"):
            self._management.update_instance_pool(group, oci.core.models.UpdateInstancePoolDetails(size=0))

    def _terminate(self, node: Node) -> None:
        with translate_errors(f"terminate {node.node_id}"):
            if node.role == "worker":
                self._delete_backends(node)
            with ignore_missing(
                lambda: any(each.id == node.id and each.state != "stopping" for each in self.list_nodes())
            ):
                self._compute.terminate_instance(node.id, preserve_boot_volume=False)

    def list_nodes(self) -> list[Node]:
        """List the cluster's instances."""
        with translate_errors("list instances"):
            found = _list_all(self._compute.list_instances, self._settings.compartment_id)
            instances = [
                each
                for each in found
                if self._is_member(each.freeform_tags) and each.lifecycle_state != "TERMINATED"
            ]
            self._read_addresses({each.id for each in instances})
        return [
            self._node(
                each.freeform_tags,
                each.display_name,
                id=each.id,
                state=STATES.get(each.lifecycle_state, "running"),
                address=self._addresses.get(each.id, ""),
                zone=each.availability_domain,
                machine_type=each.shape,
                created_at=each.time_created,
            )
            for each in instances
        ]

    def _read_addresses(self, instances: set[str]) -> None:
        """Look up and cache the addresses of new instances."""
        if instances <= self._addresses.keys():
            return
        attachments = _list_all(self._compute.list_vnic_attachments, self._settings.compartment_id)
        for each in attachments:
            if each.instance_id in instances - self._addresses.keys() and each.lifecycle_state == "ATTACHED":
                self._addresses[each.instance_id] = self._network.get_vnic(each.vnic_id).data.private_ip

    def register_target(self, node: Node) -> None:
        """Add an instance to the backend sets."""
        models = oci.load_balancer.models
        balancer = self._settings.load_balancer_id
        with translate_errors(f"add {node.node_id} to the load balancer"):
            for name, port in self._backends(node):
                backend = self._find_backend(node, name, port)
                if backend is None:
                    new = models.CreateBackendDetails(ip_address=node.address, port=port)
                    self._balancer.create_backend(new, balancer, name)
                elif backend.drain:
                    self._set_drain(name, backend, drain=False)

    def deregister_target(self, node: Node) -> None:
        """Drain an instance's backends. If it has terminated, delete them, as they count against a limit."""
        with translate_errors(f"remove {node.node_id} from the load balancer"):
            if node.state == "stopping":
                self._delete_backends(node)
                return
            for name, port in self._backends(node):
                backend = self._find_backend(node, name, port)
                if backend and not backend.drain:
                    self._set_drain(name, backend, drain=True)

    def _delete_backends(self, node: Node) -> None:
        for name, port in self._backends(node):
            with ignore_missing(partial(self._find_backend, node, name, port)):
                self._balancer.delete_backend(self._settings.load_balancer_id, name, f"{node.address}:{port}")

    def _backends(self, node: Node) -> list[tuple[str, int]]:
        """The backend sets that a node belongs to, and its port in each."""
        settings = self._settings
        return list(settings.backend_sets.items()) if node.address and settings.load_balancer_id else []

    def _find_backend(self, node: Node, backend_set: str, port: int) -> Any:
        backends = self._balancer.list_backends(self._settings.load_balancer_id, backend_set).data
        return next((each for each in backends if each.name == f"{node.address}:{port}"), None)

    def _set_drain(self, backend_set: str, backend: Any, *, drain: bool) -> None:
        details = oci.load_balancer.models.UpdateBackendDetails(
            weight=backend.weight, backup=backend.backup, offline=backend.offline, drain=drain
        )
        self._balancer.update_backend(details, self._settings.load_balancer_id, backend_set, backend.name)

    def update_dns_record(self, record: DnsRecord) -> None:
        """Create, replace or delete a record."""
        zone = require_dns_zone(self._settings.dns_zone_id)
        models = oci.dns.models
        items = [
            models.RecordDetails(domain=record.name, rtype=record.type, ttl=record.ttl_seconds, rdata=value)
            for value in record.zone_file_values
        ]
        with translate_errors(f"update the DNS record {record.name}"):
            # An empty set deletes the record, and is not an error if there is none.
            self._dns.update_rr_set(zone, record.name, record.type, models.UpdateRRSetDetails(items=items))


def _list_all(request: Callable[..., Any], compartment_id: str) -> list[Any]:
    """Fetch every page of a list. The SDK's pagination helper would retry failed requests for minutes."""
    response = request(compartment_id)
    found = list(response.data)
    while response.has_next_page:
        response = request(compartment_id, page=response.next_page)
        found += response.data
    return found


STATES: Final[Mapping[str, NodeState]] = {
    "PROVISIONING": "starting",
    "STARTING": "starting",
    "TERMINATING": "stopping",
}
"""Lifecycle states other than running."""
