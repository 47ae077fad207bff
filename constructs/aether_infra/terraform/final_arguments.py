"""The arguments of a resource as they are synthesized, with all overrides and the effects of all Aspects.

What must run before a resource changes cannot refer to that resource. It can refer to this copy of its arguments.
"""

import json
from collections.abc import Callable
from hashlib import sha256
from typing import Any, Final

from cdktf import DefaultTokenResolver, StringConcat, TerraformElement, TerraformResource, Tokenization
from constructs import Construct

META_ARGUMENTS: Final = ("//", "connection", "depends_on", "lifecycle", "provider", "provisioner", "timeouts")
"""The keys of a block that do not describe the resource itself."""


class FinalArguments(TerraformElement):
    """A local value with the part of a resource's block that `select` returns."""

    def __init__(
        self, scope: Construct, id_: str, resource: TerraformResource, select: Callable[[dict[str, Any]], Any]
    ) -> None:
        super().__init__(scope, id_, "local")
        self.resource = resource
        self._select = select

    @property
    def reference(self) -> str:
        """The Terraform expression for the value."""
        return f"local.{self.friendly_unique_id}"

    def to_terraform(self) -> Any:
        """The block in Terraform JSON."""
        (blocks,) = self.resource.to_terraform()["resource"].values()
        (block,) = blocks.values()
        return {"locals": {self.friendly_unique_id: self._detach(self._select(block))}}

    def _detach(self, value: Any) -> Any:
        """Replace the content of each dynamic block with its hash, because the iterator exists only in that block."""
        if isinstance(value, list):
            return [self._detach(each) for each in value]
        if not isinstance(value, dict):
            return value
        if {"for_each", "content"} <= value.keys():
            resolver = DefaultTokenResolver(StringConcat())
            content = Tokenization.resolve(value["content"], scope=self, resolver=resolver, preparing=True)
            digest = sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()
            return {"for_each": value["for_each"], "content": digest}
        return {name: self._detach(each) for name, each in value.items()}
