"""Helpers for resource groups, unique names and resource IDs."""

from typing import Any

from cdktf import Fn, Token
from cdktf_cdktf_provider_azurerm.data_azurerm_resource_group import DataAzurermResourceGroup
from cdktf_cdktf_provider_azurerm.resource_group import ResourceGroup

type AnyResourceGroup = ResourceGroup | DataAzurermResourceGroup


def placement(resource_group: AnyResourceGroup) -> dict[str, Any]:
    """Return the arguments that place a resource in a resource group and its location."""
    return {"resource_group_name": resource_group.name, "location": resource_group.location}


def unique_suffix(resource_group: AnyResourceGroup) -> str:
    """Derive a ten-character suffix for globally unique names from the subscription and the resource group."""
    return Fn.substr(Fn.sha256(resource_group.id), 0, 10)


def id_part(resource_id: str, index: int) -> str:
    """Return one segment of an ID: `/subscriptions/<2>/resourceGroups/<4>/providers/<6>/<type>/<8>/<type>/<10>`."""
    if Token.is_unresolved(resource_id):
        return Token.as_string(Fn.element(Fn.split("/", resource_id), index))
    return resource_id.split("/")[index]


def id_prefix(resource_id: str, parts: int) -> str:
    """Return the leading segments of an ID: 5 for the resource group, or 9 for a subnet's virtual network."""
    if Token.is_unresolved(resource_id):
        return Token.as_string(Fn.join("/", Token.as_list(Fn.slice(Fn.split("/", resource_id), 0, parts))))
    return "/".join(resource_id.split("/")[:parts])
