"""A synthesized stack. Source: https://developer.hashicorp.com/terraform/language/syntax/json (as of 2026-12)."""

import json
from collections.abc import Mapping, Sequence
from functools import cached_property
from posixpath import join, normpath
from typing import Any, Final

from attrs import define, frozen

from aether_infra.cluster.markers import PINNED_LIST
from aether_infra.cluster.resource_types import provider_arguments
from aether_infra.config.state import without_locks
from aether_infra.review.documents import Block
from aether_infra.review.plan import find_addresses, find_attribute, find_reachable

META_ARGUMENTS: Final = frozenset(
    {"//", "connection", "count", "depends_on", "for_each", "lifecycle", "provider", "provisioner"}
)


@frozen
class Postcondition:
    """A condition that a resource must meet."""

    condition: str
    error_message: str


@frozen
class PinnedList:
    """An argument that keeps its first value, and whose items must remain among the allowed ones."""

    argument: str
    allowed: Sequence[str]
    message: str


@frozen
class Variable:
    """An input variable."""

    default: Any
    is_sensitive: bool


@frozen(kw_only=True)
class Lifecycle:
    """The `lifecycle` block of a resource."""

    create_before_destroy: bool
    prevent_destroy: bool
    ignore_changes: Sequence[str] | str
    """Paths of arguments, or `all`."""
    replace_triggered_by: Sequence[str]
    postconditions: Sequence[Postcondition]

    @classmethod
    def of(cls, block: Mapping[str, Any]) -> Lifecycle:
        """Read the lifecycle of a resource's block."""
        lifecycle = block.get("lifecycle", {})
        return cls(
            create_before_destroy=bool(lifecycle.get("create_before_destroy")),
            prevent_destroy=bool(lifecycle.get("prevent_destroy")),
            ignore_changes=lifecycle.get("ignore_changes", ()),
            replace_triggered_by=lifecycle.get("replace_triggered_by", ()),
            postconditions=[
                Postcondition(each["condition"], each["error_message"])
                for each in lifecycle.get("postcondition", ())
            ],
        )


@define
class Stack:
    """The JSON of a stack. That of a stack that does not exist is empty."""

    document: Mapping[str, Any]

    @cached_property
    def blocks(self) -> dict[str, dict[str, Any]]:
        """The block of each resource and data source, by address."""
        return {
            f"{prefix}{type_}.{name}": block
            for kind, prefix in (("resource", ""), ("data", "data."))
            for type_, names in self.document.get(kind, {}).items()
            for name, block in names.items()
        }

    @cached_property
    def resources(self) -> dict[str, dict[str, Any]]:
        """The block of each resource instance, by address."""
        found = {}
        for address, block in self.blocks.items():
            instances = block.get("for_each")
            if address.startswith("data.") or block.get("count") == 0:
                continue
            if isinstance(instances, dict):
                for key, value in instances.items():
                    found[f'{address}["{key}"]'] = _replace_each(block, key, value)
            else:
                found[address] = block
        return found

    def lifecycle_of(self, address: str) -> Lifecycle:
        """The lifecycle of a resource or of one of its instances, which need not exist."""
        return Lifecycle.of(self.blocks.get(address.partition("[")[0], {}))

    def pinned_list_of(self, address: str) -> PinnedList | None:
        """The list that a resource pins, if it has recorded one."""
        recorded = self.blocks.get(address, {}).get("//", {}).get(PINNED_LIST)
        return PinnedList(**recorded) if recorded else None

    def read_block(self, arguments: Mapping[str, Any]) -> Block:
        """The arguments of one of the stack's resources, with the locals that they can refer to."""
        return Block(arguments, self.locals)

    @property
    def locals(self) -> Mapping[str, Any]:
        """The expression of each local value."""
        found: Mapping[str, Any] = self.document.get("locals", {})
        return found

    @cached_property
    def variables(self) -> dict[str, Variable]:
        """The input variables, by name."""
        blocks = self.document.get("variable", {})
        return {
            name: Variable(each.get("default"), bool(each.get("sensitive"))) for name, each in blocks.items()
        }

    @cached_property
    def modules(self) -> dict[str, dict[str, Any]]:
        """The source, version and inputs of each module that the stack calls."""
        return {name: list_arguments(block) for name, block in self.document.get("module", {}).items()}

    @cached_property
    def outputs(self) -> dict[str, Any]:
        """The expression of each output."""
        return {name: each.get("value") for name, each in self.document.get("output", {}).items()}

    @cached_property
    def providers(self) -> dict[str, Mapping[str, Any]]:
        """The arguments of each provider configuration, by a name such as `aws` or `aws.backup`."""
        return {
            f"{name}.{each['alias']}" if each.get("alias") else name: each
            for name, configurations in self.document.get("provider", {}).items()
            for each in configurations
        }

    @cached_property
    def moved(self) -> dict[str, str]:
        """The new address of each resource that has moved, by its old one."""
        return {each["from"]: each["to"] for each in self.document.get("moved", ())}

    @cached_property
    def forgotten(self) -> frozenset[str]:
        """The resources that an apply drops from the state without deleting them, before and after a move."""
        blocks = self.document.get("removed", ())
        found = frozenset(
            each["from"] for each in blocks if each.get("lifecycle", {}).get("destroy") is False
        )
        return found | {old for old, new in self.moved.items() if new in found}

    @property
    def state_settings(self) -> tuple[Any, Any]:
        """The blocks `backend` and `cloud`, as far as they can move the state."""
        settings = self.document["terraform"]
        return without_locks(settings.get("backend")), settings.get("cloud")

    def locate_state(self, name: str) -> str:
        """A string that is equal for stacks with the same state. `name` is that of the stack."""
        backend, cloud = self.state_settings
        backend = backend or {"local": {}}
        if cloud is not None or "local" not in backend:
            return json.dumps([backend, cloud], sort_keys=True)
        return normpath(join("/output/stacks", name, backend["local"].get("path", "terraform.tfstate")))

    @cached_property
    def default_tags(self) -> Any:
        """The tags or labels that the provider adds to every resource."""
        paths = provider_arguments("default_tags")
        providers = ((name.partition(".")[0], each) for name, each in sorted(self.providers.items()))
        found = (find_attribute(each, paths[name]) for name, each in providers if name in paths)
        return next(filter(None, found), None)

    @cached_property
    def dependencies(self) -> dict[str, frozenset[str]]:
        """The addresses that each resource, data source and local refers to."""
        blocks = self.blocks | {f"local.{name}": value for name, value in self.locals.items()}
        return {address: find_addresses(block) for address, block in blocks.items()}

    @cached_property
    def created_before_deletion(self) -> frozenset[str]:
        """The resources with `create_before_destroy`, which Terraform propagates to their dependencies."""
        found = frozenset(each for each in self.blocks if self.lifecycle_of(each).create_before_destroy)
        return found | find_reachable(self.dependencies, found)


def list_arguments(block: Mapping[str, Any]) -> dict[str, Any]:
    """The arguments of a block, without Terraform's meta-arguments."""
    return {name: value for name, value in block.items() if name not in META_ARGUMENTS}


def _replace_each(value: Any, key: str, item: Any) -> Any:
    """Replace `each.key` and `each.value` in the block of a resource with `for_each`."""
    if isinstance(value, dict):
        return {name: _replace_each(inner, key, item) for name, inner in value.items() if name != "for_each"}
    if isinstance(value, list):
        return [_replace_each(inner, key, item) for inner in value]
    if value == "${each.key}":
        return key
    return item if value == "${each.value}" else value
