"""Keeps a construct's data sources working while the team's own resources change."""

import re
from collections.abc import Collection, Iterator
from typing import Any, Final

from cdktf import TerraformDataSource, TerraformLocal

from aether_infra.terraform.builtin import read_block

TAG_ARGUMENTS: Final = ("tags", "labels", "freeform_tags")
META_ARGUMENTS: Final = frozenset({"depends_on", "lifecycle", "provider"})
COMPUTED_TYPES: Final = frozenset({"aws_iam_policy_document"})
"""Data sources that look nothing up. Nothing is replaced if their result is unknown in a plan."""
RESOURCE: Final = re.compile(r"(?<![\w.-])[a-z0-9]+_\w+\.[\w-]+")
INSTANCE_VALUE: Final = re.compile(r"\b(?:each\.(?:key|value)|count\.index)\b")


def ignore_added_tags(source: TerraformDataSource) -> None:
    """Drop the tags that an Aspect sets later. On a data source they are a filter, which would match nothing."""
    for name in TAG_ARGUMENTS:
        if hasattr(type(source), f"{name}_input") and getattr(source, f"{name}_input") is None:
            source.add_override(name, None)


def read_despite_updates(source: TerraformDataSource, addresses: Collection[str]) -> None:
    """Let a data source wait only for the creation of the resources that it refers to, not for their updates.

    Terraform defers a data source to the apply if it refers to a resource with any pending change, even of a tag. Its
    result is then unknown, which replaces the resources that use it. A local value in between prevents that, unless
    the data source has conditions. Source: https://developer.hashicorp.com/terraform/language/data-sources.

    Args:
        source: the data source.
        addresses: the resources whose updates it must ignore.
    """
    if not addresses or source.terraform_resource_type in COMPUTED_TYPES:
        return
    arguments = {name: value for name, value in read_block(source).items() if name not in META_ARGUMENTS}
    for path, text in _list_strings(arguments):
        referenced = sorted(set(RESOURCE.findall(text)).intersection(addresses))
        if referenced and not INSTANCE_VALUE.search(text):
            # A name is known before its resource exists, but the id is not, and so neither is the result of `can`.
            ids = ", ".join(f"try({each}[*].id, values({each})[*].id)" for each in referenced)
            local = TerraformLocal(source, "-".join(path), {"value": text, "exists": f"${{can([{ids}])}}"})
            name = f"local.{local.friendly_unique_id}"
            source.add_override(".".join(path), f"${{{name}.exists ? {name}.value : {name}.value}}")


def _list_strings(value: Any, *path: str) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield each string in nested blocks and lists, after its path."""
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, dict | list):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _list_strings(inner, *path, str(key))
