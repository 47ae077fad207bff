"""Terraform's built-in blocks, without cdktf's version check.

cdktf runs `terraform version` for each of its own `DataResource`s and for `move_from_id`, and fails if Terraform is
missing. Clusters must synthesize without Terraform.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import cdktf
from constructs import Construct

from aether_infra.terraform.block_lists import BlockListElement
from aether_infra.terraform.strings import resolve
from aether_infra.terraform.tree import once_per_construct, type_of


@once_per_construct  # cdktf does not change an id once it has been read
def resource_address(resource: cdktf.TerraformResource) -> str:
    """The address of a resource in its stack, such as `aws_vpc.network_39EEAA36`."""
    return f"{type_of(resource)}.{resource.friendly_unique_id}"


def read_block(element: cdktf.TerraformElement) -> dict[str, Any]:
    """The arguments and meta-arguments of a resource or data source in Terraform JSON, with its overrides."""
    document = resolve(element, element.to_terraform())
    [blocks] = (document.get("resource") or document["data"]).values()
    return {name: value for name, value in blocks[element.friendly_unique_id].items() if name != "//"}


class DataResource(cdktf.TerraformResource):
    """A `terraform_data` resource, with the arguments of `cdktf.DataResource`."""

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        input: Mapping[str, Any] | None = None,  # noqa: A002 - Terraform's name
        triggers_replace: Mapping[str, Any] | None = None,
        depends_on: Sequence[cdktf.ITerraformDependable] | None = None,
        **meta: Any,
    ) -> None:
        super().__init__(scope, id_, terraform_resource_type="terraform_data", depends_on=depends_on, **meta)
        self._arguments = {"input": input, "triggers_replace": triggers_replace}

    @property
    def id(self) -> str:
        """Changes when the resource is replaced."""
        return self.get_string_attribute("id")

    @property
    def input(self) -> Mapping[str, Any]:
        """A reference to the argument. Assign to change it."""
        return self.get_any_map_attribute("input")

    @input.setter  # noqa: A003
    def input(self, value: Mapping[str, Any]) -> None:
        self._arguments["input"] = value

    @property
    def triggers_replace(self) -> Mapping[str, Any]:
        """A reference to the argument. Assign to change it."""
        return self.get_any_map_attribute("triggers_replace")

    @triggers_replace.setter
    def triggers_replace(self, value: Mapping[str, Any]) -> None:
        self._arguments["triggers_replace"] = value

    @property
    def output(self) -> cdktf.AnyMap:
        """The input as of the last apply."""
        return cdktf.AnyMap(self, "output")

    def _synthesize_attributes(self) -> dict[str, Any]:
        return {name: dict(value) for name, value in self._arguments.items() if value is not None}

    def _synthesize_hcl_attributes(self) -> dict[str, Any]:
        return {
            name: {"value": value, "isBlock": False, "type": "map", "storageClassType": "anyMap"}
            for name, value in self._synthesize_attributes().items()
        }


class ListCheck(cdktf.TerraformElement):
    """A `check` block that warns while a list is not empty.

    Args:
        items: a Terraform expression for a list of strings.
        message: the warning, which the list follows.
    """

    def __init__(self, scope: Construct, id_: str, items: str, message: str) -> None:
        super().__init__(scope, id_, "check")
        self.message = f'{message}\n${{join("\\n", formatlist("  %s", {items}))}}'
        self._assertion = {"condition": f"${{length({items}) == 0}}", "error_message": self.message}

    def to_terraform(self) -> Any:
        """The block in Terraform JSON."""
        return {"check": {self.friendly_unique_id: {"assert": [self._assertion]}}}


class Moved(BlockListElement):
    """A `moved` block from a resource's previous address to its current one."""

    def __init__(self, resource: cdktf.TerraformResource, former_address: str) -> None:
        super().__init__(resource, "moved")
        self._resource = resource
        self.former_address = former_address

    def to_terraform(self) -> Any:
        """The block in Terraform JSON."""
        return self._list_blocks(
            moved=[{"from": self.former_address, "to": resource_address(self._resource)}]
        )
