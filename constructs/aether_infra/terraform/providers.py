"""Compares where two provider configurations create resources, as far as synthesis can tell."""

import re
from collections.abc import Collection
from typing import Any, Final

from cdktf import TerraformProvider

from aether_infra.terraform.strings import resolve

LOCATION_SETTINGS: Final = {
    "aws": ("region", "profile", "access_key", "assume_role"),
    "azurerm": ("subscription_id",),
    "digitalocean": ("token",),
    "google": ("region", "project"),
    "kubernetes": ("host", "config_path", "config_context"),
    "oci": ("region", "tenancy_ocid", "config_file_profile"),
}
"""The settings of each provider that select an account or a region."""


def compare_providers(
    first: TerraformProvider, second: TerraformProvider, *, ignore: Collection[str]
) -> list[str]:
    """The names of the settings that may select different accounts or regions."""
    if first is second:
        return []
    location = _read_location(second)
    return [
        name
        for name, value in _read_location(first).items()
        if name not in ignore and value != location.get(name)
    ]


def _read_location(provider: TerraformProvider) -> dict[str, Any]:
    type_ = provider.terraform_resource_type
    [settings] = resolve(provider, provider.to_terraform()["provider"][type_])
    location = {name: settings.get(name) for name in LOCATION_SETTINGS.get(type_, ())}
    if accounts := re.findall(r":iam::(\d{12}):role/", str(location.get("assume_role"))):
        location |= {"assume_role": accounts[-1], "profile": None, "access_key": None}
    return location
