"""The provider configuration for a tenancy's home region, where policies and dynamic groups must be written."""

from collections.abc import Iterable
from itertools import count
from typing import Any

import jsii
from cdktf import Annotations, Aspects, IAspect, TerraformProvider
from constructs import Construct, IConstruct

from aether_infra.cluster.tokens import contains_unknown
from aether_infra.oracle.bindings.provider import OciProvider
from aether_infra.terraform.tree import stack_of


class HomeProvider(OciProvider):
    """A configuration that leaves the provider's version to the configuration that it copies."""

    is_copy = False

    def to_terraform(self) -> Any:
        """The provider in Terraform JSON."""
        document = super().to_terraform()
        return {"provider": document["provider"]} if self.is_copy else document


def add_home_provider(
    scope: Construct, original: TerraformProvider | None, *, home_region: str, region: str
) -> OciProvider:
    """Copy a provider configuration with its credentials, for the home region.

    Args:
        scope: the construct that needs it.
        original: the configuration to copy; None for the default one of the stack.
        home_region: the region of the copy.
        region: the region that the original should have.
    """
    home = HomeProvider(scope, "home", alias=_free_alias(_list_providers(scope)), region=home_region)
    Aspects.of(home).add(_Copy(home, original, region))
    return home


@jsii.implements(IAspect)
class _Copy:
    """Runs at synthesis, because an app can add and change its providers after it has created a cluster."""

    def __init__(self, home: HomeProvider, original: TerraformProvider | None, region: str) -> None:
        self._home = home
        self._original = original
        self._region = region

    def visit(self, node: IConstruct) -> None:
        home = self._home
        others = [each for each in _list_providers(node) if each is not home]
        if any(each.alias == home.alias for each in others):
            home.alias = _free_alias(others)
        original = self._original or next((each for each in others if not each.alias), None)
        if not original:
            return
        home.is_copy = original in others
        settings = _read_settings(original)
        for name in sorted(settings.keys() - _read_settings(home).keys()):
            home.add_override(name, settings[name])
        region = settings.get("region", self._region)
        if region != self._region and not contains_unknown(region, self._region):
            Annotations.of(node).add_warning(
                f"the provider is in {region}, but the Compartment is in {self._region}, so the registry's URL is "
                f"wrong: pass region={region!r} to the Compartment of a new cluster"
            )


def _list_providers(scope: IConstruct) -> list[TerraformProvider]:
    return [each for each in stack_of(scope).all_providers() if each.terraform_resource_type == "oci"]


def _read_settings(provider: TerraformProvider) -> dict[str, Any]:
    """The arguments and overrides of a provider from any bindings."""
    [settings] = provider.to_terraform()["provider"]["oci"]
    return {name: value for name, value in settings.items() if value is not None}


def _free_alias(providers: Iterable[TerraformProvider]) -> str:
    """States record the alias of each resource's provider, so the numbering must not change."""
    taken = [each.alias for each in providers if str(each.alias).startswith("home")]
    aliases = (f"home-{number}" if number > 1 else "home" for number in count(len(taken) + 1))
    return next(each for each in aliases if each not in taken)
