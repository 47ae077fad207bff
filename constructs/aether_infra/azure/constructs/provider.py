"""Configures the azurerm provider."""

from typing import Any, Final

from cdktf import TerraformProvider
from cdktf_cdktf_provider_azurerm.provider import AzurermProvider, AzurermProviderFeatures
from constructs import Construct

from aether_infra.azure.lifecycle import PROVIDER_VERSION
from aether_infra.terraform.provider_version import pin_provider_version

RESOURCE_PROVIDERS: Final = (
    "Microsoft.ContainerRegistry",
    "Microsoft.ContainerService",
    "Microsoft.KeyVault",
    "Microsoft.OperationalInsights",
    "Microsoft.OperationsManagement",
    "microsoft.insights",
)
"""Resource providers to register in the subscription, in addition to the `core` set."""


def add_provider(
    scope: Construct, subscription_id: str, *, protect: bool, resource_id: str | None = None, alias: str = ""
) -> TerraformProvider | None:
    """Add the provider for the stack's subscription, or an aliased one for an existing resource in another.

    Args:
        scope: the stack.
        subscription_id: the stack's subscription.
        protect: whether to block deleting a resource group that contains resources outside the Terraform state. VM and
            cluster extensions leave such resources behind.
        resource_id: ID of the existing resource, if any.
        alias: alias of the provider for that resource.

    Returns:
        The provider, or None if the existing resource can use the default provider.
    """
    arguments: dict[str, Any] = {
        "resource_provider_registrations": "core",
        "resource_providers_to_register": list(RESOURCE_PROVIDERS),
    }
    if alias:
        other = resource_id.split("/")[2] if resource_id else subscription_id
        if other.lower() == subscription_id.lower():
            return None
        subscription_id = other
        arguments = {"alias": alias, "resource_provider_registrations": "none"}
    group = {"preventDeletionIfContainsResources": protect}
    features = [AzurermProviderFeatures(resource_group=[group])]
    id_ = alias or "azurerm"
    provider = AzurermProvider(scope, id_, subscription_id=subscription_id, features=features, **arguments)
    pin_provider_version(provider, "azurerm", PROVIDER_VERSION)
    # Otherwise a VM that fails to allocate is not in the state, and blocks the deletion of the network. The feature
    # is newer than CDKTF's bindings. Source: the provider's changelog of version 4.75.0.
    provider.add_override("features.0.persist_id_on_create_before_polling_for_completion", value=True)
    return provider
