"""Reads the existing resources that `[cloud.azure]` names."""

from collections.abc import Iterator
from functools import partial

from aether_infra.azure.config import AzureConfig
from aether_infra.azure.remote.access import AZ
from aether_infra.remote.existing_resources import look_up_keys, look_up_secrets
from aether_infra.remote.preflight import Lookup


def list_lookups(section: AzureConfig) -> Iterator[Lookup]:
    """Yield a lookup for each resource. Each ID names its own subscription."""
    resource = partial(AZ.query, "resource show --ids")
    readers = {
        "subnet_id": resource,
        "disk_encryption_set_id": resource,
        "dns_zone_id": resource,
        "log_analytics_workspace_id": resource,
        "admin_group_ids": partial(AZ.query, "ad group show --group"),
        "vm_image": partial(_read_image, section),
    }
    yield from look_up_keys(section, readers)
    yield from look_up_secrets(section, partial(AZ.query, "keyvault secret show --query id --id"))


def _read_image(section: AzureConfig, urn: str) -> object:
    return AZ.query(f"vm image show --subscription {section.account} --location {section.region} --urn", urn)
