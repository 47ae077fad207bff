"""The runtime manager's node provider for DigitalOcean: Droplets or DOKS pods."""

import gzip
import os
from base64 import b64decode
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import datetime
from http import HTTPStatus
from itertools import count
from typing import Any, Final

from attrs import frozen
from azure.core.exceptions import (  # pydo is built on this library
    AzureError,
    HttpResponseError,
    ResourceNotFoundError,
)
from azure.core.pipeline.policies import HeadersPolicy
from pydo import Client

from aether_infra.cluster import tags
from aether_infra.manager.cloud_interface import (
    CloudError,
    DnsRecord,
    Node,
    NodeProvider,
    NodeSpec,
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
class DigitaloceanSettings(ProviderSettings):
    """The provider's keys in the Terraform output `runtime`."""

    machine_template: Mapping[str, Any]
    """Request body for a worker Droplet, without a name. `user_data` is gzipped and base64-encoded, and `tags`
    includes the firewall's tags. A worker derives `NODE_ID` from its Droplet's name.
    https://docs.digitalocean.com/reference/api/digitalocean/#operation/droplets_create
    """
    load_balancer_tag: str = ""
    """The load balancer sends requests to the Droplets with this tag."""
    dns_zone: str = ""


NO_CAPACITY: Final = ("is not available in this region", "is currently unavailable", "no capacity")
"""Substrings of error messages. The error code does not identify a lack of capacity."""
PAGE_SIZE: Final = 200


def connect(runtime_output: Mapping[str, Any]) -> NodeProvider:
    """Create the node provider, using the token in `DIGITALOCEAN_TOKEN`."""
    if runtime_output["compute"] == "vm":
        return DigitaloceanNodes(read_settings(DigitaloceanSettings, runtime_output))
    from aether_infra.kubernetes import nodes  # noqa: PLC0415 - optional dependency

    return nodes.connect(runtime_output)


@contextmanager
def translate_errors(action: str) -> Iterator[None]:
    """Translate SDK errors to `CloudError`. `action` completes the message "cannot …"."""
    try:
        yield
    except HttpResponseError as error:
        text = error.response.text() if error.response else str(error)
        status = error.status_code or 0
        full = any(part in text.lower() for part in NO_CAPACITY)
        raise api_error(
            action, text, status, temporary=status == HTTPStatus.CONFLICT, no_capacity=full
        ) from error
    except AzureError as error:
        raise api_error(action, error.message, temporary=True) from error


def _raise_for_not_found(response: Any) -> None:
    """Raise an error for status 404, which the SDK treats as success."""
    if response.http_response.status_code == HTTPStatus.NOT_FOUND:
        raise ResourceNotFoundError(response=response.http_response)


class DigitaloceanNodes(BaseProvider[DigitaloceanSettings]):
    """Nodes as Droplets. `endpoint` overrides the API's address in tests."""

    def __init__(self, settings: DigitaloceanSettings, endpoint: str = "") -> None:
        super().__init__(settings, [""], template_version(settings.machine_template))
        token = os.environ.get("DIGITALOCEAN_TOKEN")
        if not token:
            raise CloudError("DIGITALOCEAN_TOKEN is not set")
        options: dict[str, Any] = {"retry_total": 0, "connection_timeout": 5, "read_timeout": 30}
        options["raw_response_hook"] = _raise_for_not_found
        if endpoint:
            options |= {"endpoint": endpoint, "authentication_policy": HeadersPolicy()}
        self._client = Client(token, **options)

    def _create(self, spec: NodeSpec, _zone: str) -> None:
        with translate_errors(f"create {spec.node_id}"):
            name = self._instance_name(spec)
            if self._client.droplets.list(name=name)["droplets"]:
                return
            own = self._worker_tags(spec)
            del own[tags.NODE_ID]  # Tags outlive their Droplets, so the node id goes in the name instead.
            droplet = {**self._settings.machine_template, "name": name}
            droplet["tags"] = [*droplet.get("tags", ()), *(f"{key}:{value}" for key, value in own.items())]
            droplet["user_data"] = gzip.decompress(b64decode(droplet["user_data"])).decode()
            if spec.machine_type:
                droplet["size"] = spec.machine_type
            self._client.droplets.create(body=droplet)

    def _empty_group(self, _group: str, member: Node) -> None:
        self._terminate(member)  # Droplets have no worker group that the manager can resize.

    def _terminate(self, node: Node) -> None:
        with translate_errors(f"destroy {node.id}"), suppress(ResourceNotFoundError):
            self._client.droplets.destroy(int(node.id))

    def list_nodes(self) -> list[Node]:
        """List the cluster's Droplets."""
        tag = f"{tags.CLUSTER}:{self._settings.cluster_name}"
        droplets = []
        with translate_errors("list droplets"):
            for page in count(1):
                response = self._client.droplets.list(tag_name=tag, per_page=PAGE_SIZE, page=page)
                droplets += response["droplets"]
                if not response.get("links", {}).get("pages", {}).get("next"):
                    break
        tagged = [(each, dict(tag.partition(":")[::2] for tag in each["tags"])) for each in droplets]
        return [
            self._node(
                labels,
                each["name"],
                id=str(each["id"]),
                state="starting" if each["status"] == "new" else "running",
                address=next(
                    (ip["ip_address"] for ip in each["networks"]["v4"] if ip["type"] == "private"), ""
                ),
                machine_type=each["size_slug"],
                created_at=datetime.fromisoformat(each["created_at"]),
            )
            for each, labels in tagged
            if self._is_member(labels)
        ]

    def register_target(self, node: Node) -> None:
        """Add the load balancer's tag to a Droplet."""
        if tag := self._settings.load_balancer_tag:
            with translate_errors(f"add {node.node_id} to the load balancer"):
                self._client.tags.assign_resources(tag, body=_resources(node))

    def deregister_target(self, node: Node) -> None:
        """Remove the load balancer's tag from a Droplet."""
        if tag := self._settings.load_balancer_tag:
            with (
                translate_errors(f"remove {node.node_id} from the load balancer"),
                suppress(ResourceNotFoundError),
            ):
                self._client.tags.unassign_resources(tag, body=_resources(node))

    def update_dns_record(self, record: DnsRecord) -> None:
        """Create, replace or delete a record. Each value is a separate record."""
        zone = require_dns_zone(self._settings.dns_zone)
        domains = self._client.domains
        values = [f"{value}." if record.type == "CNAME" else value for value in record.values]
        with translate_errors(f"update the DNS record {record.name}"):
            response = domains.list_records(zone, name=record.name, type=record.type, per_page=PAGE_SIZE)
            found = {each["id"]: (each["data"], each["ttl"]) for each in response["domain_records"]}
            wanted = {(value, record.ttl_seconds) for value in values}
            obsolete = [id_ for id_, content in found.items() if content not in wanted]
            for value, ttl in wanted - set(found.values()):
                body = {"type": record.type, "name": record.relative_name(zone), "data": value, "ttl": ttl}
                if obsolete:  # A name cannot have a second CNAME record, even briefly.
                    domains.update_record(zone, obsolete.pop(), body=body)
                else:
                    domains.create_record(zone, body=body)
            for id_ in obsolete:
                with suppress(ResourceNotFoundError):
                    domains.delete_record(zone, id_)


def _resources(node: Node) -> dict[str, Any]:
    return {"resources": [{"resource_id": node.id, "resource_type": "droplet"}]}
