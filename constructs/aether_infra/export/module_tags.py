"""Keeps the tags of a module that is called from another one.

On AWS and Google Cloud, the provider's configuration holds the tags. A child module has none, so each resource needs
them as an argument. With `providers.tf` that argument stays unset, and the plan equals that of the stack.
"""

import re
from collections.abc import Mapping
from typing import Any, Final

from aether_infra.export.hcl import Expression, Writer
from aether_infra.review.synthesized_stack import Stack

LOCAL: Final = "aether_resource_tags"
IS_ROOT_MODULE: Final = 'fileexists("${path.module}/providers.tf")'
DEFAULT_TAGS: Final = re.compile(r"data\.aws_default_tags\.[\w-]+\.tags\b")
"""Launch templates and Auto Scaling groups pass these on to instances."""


def tag_resources(stack: dict[str, Any], arguments: Mapping[tuple[str, str], str], writer: Writer) -> None:
    """Add the default tags to a stack's resources, through a new local.

    `arguments` names the tag argument of each resource, by type and name.
    """
    if not (tags := Stack(stack).default_tags):
        return
    value = f"{IS_ROOT_MODULE} ? null : tomap({writer.value(tags)})"
    stack.setdefault("locals", {})[LOCAL] = Expression(value)
    for type_, named in stack["resource"].items():
        for name, block in named.items():
            block.update(_extend_default_tags(block))
            if argument := arguments.get((type_, name)):
                own = block.get(argument)
                block[argument] = Expression(
                    f"merge(local.{LOCAL}, {writer.value(own)})" if own else f"local.{LOCAL}"
                )


def _extend_default_tags(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _extend_default_tags(each) for name, each in value.items()}
    if isinstance(value, list):
        return [_extend_default_tags(each) for each in value]
    has_reference = isinstance(value, str) and DEFAULT_TAGS.search(value)
    return DEFAULT_TAGS.sub(rf"merge(\g<0>, local.{LOCAL})", value) if has_reference else value
