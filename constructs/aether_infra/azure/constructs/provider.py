"""Configures the azurerm provider."""

import re
from typing import Any, Final

import jsii
from cdktf import Aspects, IAspect, TerraformElement, TerraformProvider
from cdktf_cdktf_provider_azurerm.provider import AzurermProvider, AzurermProviderFeatures
from constructs import Construct, IConstruct

from aether_infra.azure.lifecycle import PROVIDER_VERSION
from aether_infra.terraform.tree import stack_of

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
    pin_provider_version(provider)
    # Otherwise a VM that fails to allocate is not in the state, and blocks the deletion of the network. The feature
    # is newer than CDKTF's bindings. Source: the provider's changelog of version 4.75.0.
    provider.add_override("features.0.persist_id_on_create_before_polling_for_completion", value=True)
    return provider


def pin_provider_version(scope: Construct) -> None:
    """Require a provider version whose Key Vault API is not retiring. Newer bindings and overrides win."""
    Aspects.of(scope).add(_VersionPin(scope))


@jsii.implements(IAspect)
class _VersionPin:
    """Runs at synthesis, because each provider configuration overwrites the version that earlier constructs set."""

    def __init__(self, scope: Construct) -> None:
        self._scope = scope

    def visit(self, node: IConstruct) -> None:
        for provider in stack_of(node).all_providers() if node is self._scope else ():
            if _is_outdated(provider) and not provider.node.try_find_child("aether-version"):
                _Version(provider, "aether-version")


class _Version(TerraformElement):
    def to_terraform(self) -> Any:
        """The setting in Terraform JSON."""
        return {"terraform": {"required_providers": {"azurerm": {"version": PROVIDER_VERSION}}}}


def _is_outdated(provider: TerraformProvider) -> bool:
    if provider.terraform_resource_type != "azurerm":
        return False
    version = getattr(provider.terraform_generator_metadata, "provider_version", None) or ""
    return _parse_version(version) < _parse_version(PROVIDER_VERSION)


def _parse_version(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]
