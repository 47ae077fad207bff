"""Requires a newer version of a provider than its bindings pin."""

import re
from typing import Any, Final

import jsii
from cdktf import Aspects, IAspect, TerraformElement, TerraformProvider
from constructs import Construct, IConstruct

from aether_infra.terraform.tree import stack_of

ID: Final = "aether-version"


def pin_provider_version(scope: Construct, name: str, version: str) -> None:
    """Require a version of a provider, such as `aws`, in the stack of `scope`. Newer bindings and overrides win."""
    Aspects.of(scope).add(_VersionPin(scope, name, version))


@jsii.implements(IAspect)
class _VersionPin:
    """Runs at synthesis, because each provider configuration overwrites the version that earlier constructs set."""

    def __init__(self, scope: Construct, name: str, version: str) -> None:
        self._scope = scope
        self._name = name
        self._version = version

    def visit(self, node: IConstruct) -> None:
        for provider in stack_of(node).all_providers() if node is self._scope else ():
            if self._is_outdated(provider) and not provider.node.try_find_child(ID):
                _Version(provider, self._name, self._version)

    def _is_outdated(self, provider: TerraformProvider) -> bool:
        if provider.terraform_resource_type != self._name:
            return False
        version = getattr(provider.terraform_generator_metadata, "provider_version", None) or ""
        return _parse_version(version) < _parse_version(self._version)


class _Version(TerraformElement):
    def __init__(self, provider: TerraformProvider, name: str, version: str) -> None:
        super().__init__(provider, ID)
        self._requirement = {name: {"version": version}}

    def to_terraform(self) -> Any:
        """The setting in Terraform JSON."""
        return {"terraform": {"required_providers": self._requirement}}


def _parse_version(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)]
