"""An existing Azure subnet, as `doctor` sees it through the Azure CLI."""

from collections.abc import Mapping
from typing import Any, cast

from attrs import frozen

from aether_infra.azure.config import AzureConfig
from aether_infra.azure.remote.subnet import ExistingSubnet
from aether_infra.clouds import load_config_text
from aether_infra.remote.executables import AccessError, Executable

SUBSCRIPTION = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"
NETWORK = f"/subscriptions/{SUBSCRIPTION}/resourceGroups/net/providers/Microsoft.Network"
SUBNET = f"{NETWORK}/virtualNetworks/spoke/subnets/apps"
CONFIG = f"""
cluster.name = "shop"
[cloud]
protect = false
[cloud.azure]
subscription_id = "{SUBSCRIPTION}"
location = "westeurope"
subnet_id = "{SUBNET}"
plain_http = true
"""


@frozen
class FakeAz:
    """The `show` commands of the Azure CLI, for resources that are keyed by lowercase ID."""

    resources: Mapping[str, Any]

    def query(self, command: str, id_: str) -> Any:
        """Return a resource. The CLI moves `properties` up, on every level."""
        assert command.endswith(" show --ids")
        if id_.lower() not in self.resources:
            raise AccessError(f"(NotFound) Resource {id_} not found")
        return _flatten(self.resources[id_.lower()])


def _flatten(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_flatten, value))
    if not isinstance(value, dict):
        return value
    return {name: _flatten(each) for name, each in (value | value.get("properties", {})).items()}


def read_subnet(resources: Mapping[str, Any], config: str) -> ExistingSubnet:
    """Return the subnet of a configuration."""
    az = cast("Executable", FakeAz(resources))
    section = load_config_text(config).section(AzureConfig)
    return ExistingSubnet(az, section, az.query("network vnet subnet show --ids", SUBNET))
