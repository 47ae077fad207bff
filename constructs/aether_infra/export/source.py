"""The stack to export: its JSON, plus information that only cdktf's construct tree has."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Self

from attrs import field, frozen

from aether_infra.cluster.requirement_format import RECORD
from aether_infra.output.directory import read_stack


@frozen
class BlockName:
    """Identifies a resource or a data source."""

    kind: str
    """`resource`, `ephemeral` or `data`."""
    type: str
    name: str


@frozen
class SourceStack:
    """A synthesized stack."""

    document: dict[str, Any]
    """Its Terraform JSON."""
    assets: Mapping[str, bytes]
    """The content of its assets, by their paths in the JSON."""
    order: list[BlockName]
    """Its resources and data sources, in creation order."""
    blocks: frozenset[tuple[str, ...]]
    """The paths of nested blocks. See `Writer`."""
    tag_arguments: Mapping[tuple[str, str], str] = field(factory=dict)
    """The tag argument of each resource that gets the provider's default tags, by type and name."""

    @classmethod
    def read(cls, stack: Any, directory: Path) -> Self:
        """Read a cdktf stack and the directory that it was synthesized to."""
        elements = [
            each for each in stack.node.find_all() if each is not stack and hasattr(each, "to_hcl_terraform")
        ]
        order: list[BlockName] = []
        blocks: set[tuple[str, ...]] = set()
        tag_arguments: dict[tuple[str, str], str] = {}
        for element in elements:
            fragment = element.to_hcl_terraform()
            blocks.update(_find_provider_blocks(fragment))
            for each, arguments in _list_resources(fragment):
                order.append(each)
                blocks.update(_find_blocks((each.kind, each.type), arguments))
                if each.kind == "data":  # A data source without bindings does not declare its block.
                    blocks.add((each.kind, each.type, "filter"))
                elif argument := _find_tag_argument(type(element)):
                    tag_arguments[each.type, each.name] = argument
        return cls(read_document(directory), _read_assets(directory), order, frozenset(blocks), tag_arguments)

    @property
    def registry(self) -> str:
        """The resource address of the stack's container registry, or an empty string."""
        for each in self.order:
            is_registry = re.search("registry|repository", each.type) and each.name.startswith("registry_")
            if each.kind == "resource" and is_registry:
                return f"{each.type}.{each.name}"
        return ""


def read_document(directory: Path) -> dict[str, Any]:
    """The Terraform JSON of a synthesized stack, as far as a module can have it."""
    document = read_stack(directory)
    # The record of what existing roles and groups must allow cannot follow a module's variables.
    document.get("resource", {}).get("terraform_data", {}).pop(RECORD, None)
    document.get("check", {}).pop(RECORD, None)
    return document


def _read_assets(directory: Path) -> dict[str, bytes]:
    files = filter(Path.is_file, directory.glob("assets/**/*"))
    return {path.relative_to(directory).as_posix(): path.read_bytes() for path in files}


def _list_resources(fragment: Mapping[str, Any]) -> Iterator[tuple[BlockName, Any]]:
    """Yield the resources and data sources in cdktf's HCL representation of an element, with their arguments."""
    for kind in ("data", "ephemeral", "resource"):
        for type_, named in (fragment.get(kind) or {}).items():
            for name, arguments in named.items():
                yield BlockName(kind, type_, name), arguments


def _find_provider_blocks(fragment: Mapping[str, Any]) -> Iterator[tuple[str, ...]]:
    for name, configurations in (fragment.get("provider") or {}).items():
        for arguments in configurations:
            yield from _find_blocks(("provider", name), arguments)


def _find_tag_argument(class_: type) -> str:
    """The argument that the AWS or Google provider merges with its default tags; empty if a resource has none."""
    if hasattr(class_, "terraform_labels"):
        return next((name for name in ("labels", "resource_labels") if hasattr(class_, f"{name}_input")), "")
    return "tags" if hasattr(class_, "tags_all") else ""


def _find_blocks(path: tuple[str, ...], arguments: Any) -> Iterator[tuple[str, ...]]:
    """Yield the paths of the nested blocks in cdktf's HCL representation of some arguments."""
    for name, argument in arguments.items() if isinstance(arguments, Mapping) else ():
        if isinstance(argument, Mapping) and (argument.get("isBlock") or argument.get("is_block")):
            # The content of a dynamic block has the same nested blocks as a static one.
            is_content = name == "content" and path[-2] == "dynamic"
            inner = (*path[:-2], path[-1]) if is_content else (*path, name)
            yield inner
            value = argument.get("value")
            for item in value if isinstance(value, list) else [value]:
                yield from _find_blocks(inner, item)
