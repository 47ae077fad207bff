"""Applies a resource's `ignore_changes` as Terraform does."""

import json
import re
from collections.abc import Iterable, Sequence
from typing import Any, Final

from aether_infra.review.provider_facts import as_blocks

STEP: Final = re.compile(r'(?P<key>"(?:\\["\\]|[^"\\])*")|(?P<index>\d+)|(?P<name>[\w-]+)')


def apply_ignore_changes(before: dict[str, Any], arguments: dict[str, Any], paths: Iterable[str]) -> Any:
    """The new arguments, with the old value at each path of `ignore_changes`."""
    after = arguments
    for path in {*before, *arguments} if paths == "all" else paths:
        if steps := split_path(path):
            after = _keep_old_value(before, after, steps)
    return after


def split_path(path: str) -> list[str | int]:
    """The names, indexes and keys of a path such as `disk[0].labels["acme.io/team"]`."""
    return [
        int(step["index"]) if step["index"] else step["name"] or json.loads(step["key"], strict=False)
        for step in STEP.finditer(path)
    ]


def _keep_old_value(before: Any, after: Any, steps: Sequence[str | int]) -> Any:
    if not steps:
        return before
    step, *inner = steps
    if isinstance(step, int):
        return _keep_old_item(before, after, step, inner)
    if not (isinstance(before, dict) and isinstance(after, dict)):
        return after
    result = {name: value for name, value in after.items() if name != step}
    if inner and step in after:
        result[step] = _keep_old_value(before.get(step), after[step], inner)
    elif not inner and step in before:
        result[step] = before[step]
    return result


def _keep_old_item(before: Any, after: Any, index: int, steps: Sequence[str | int]) -> Any:
    old, new = as_blocks(before), [*as_blocks(after)]
    if before is None or index >= min(len(old), len(new)):
        return after
    new[index] = _keep_old_value(old[index], new[index], steps)
    return new if isinstance(after, list) else new[0]
