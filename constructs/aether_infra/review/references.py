"""Replaces the references in a stack's arguments with what is known about their values."""

import json
import re
from collections.abc import Callable, Mapping
from typing import Any, Final

from attrs import frozen

from aether_infra.review.plan import ONE_OF

REFERENCE: Final = re.compile(
    r"(?<![\w.-])(?P<address>(?:data\.)?[a-z][a-z0-9]*_\w+\.[A-Za-z_][\w-]*|local|var)"
    r"""\.(?P<path>[A-Za-z_][\w-]*(?:\[(?:\d+|"[^"]*")]|\.[\w-]+)*)"""
)
WHOLE_REFERENCE: Final = re.compile(rf"\$\{{{REFERENCE.pattern}\}}")
HASHED_REFERENCE: Final = re.compile(rf"\$\{{sha256\(jsonencode\({REFERENCE.pattern}\)\)\}}")
"""A hash changes exactly when its value does, so the value stands for it."""
WHOLE_DATA_SOURCE: Final = re.compile(r"(data\.[a-z0-9]+_\w+)\.[\w-]+(?![\w.-])")
"""A data source without an attribute, as with `count`. Its name, which a move changes, does not affect its result."""
INSTANCE: Final = re.compile(r'(?<![\w.-])[a-z0-9]+_\w+\.[\w-]+(?=\[\\")')
"""In JSON, the resource in a reference to an instance of `for_each`. `resolve` leaves such a reference as it is."""
VARIABLE: Final = re.compile(r"(?<!\$)\$\{(?P<reference>var\.(?P<name>[\w-]+))}")
CONDITION: Final = re.compile(r"\$\{(?:[\w.\[\]\"-]+ == [\w.\[\]\"-]+ \? [\w.\[\]\"-]+ : )+[\w.\[\]\"-]+\}")
"""A chain of conditional expressions that compare for equality."""
OPTIONAL: Final = re.compile(
    r"\$\{length\((?P<address>\w+\.[\w-]+)\) > 0 \? (?P=address)\[0]\.(?P<path>[\w.\[\]]+) : \"(?P<other>[^\"]*)\"}"
)
"""An expression that reads an attribute of a resource with `count`, and falls back to a string."""


@frozen
class Reference:
    """A reference, such as `aws_lb.main.access_logs[0].bucket`."""

    address: str
    """The address of the resource or data source, `local` or `var`."""
    names: list[str]
    """The path of the attribute."""
    text: str


type LookUp = Callable[[Reference], Any]


def resolve(value: Any, look_up: LookUp) -> Any:
    """Replace each reference in a JSON value with the result of `look_up`."""
    if isinstance(value, dict):
        return {name: resolve(item, look_up) for name, item in value.items() if name != "//"}
    if isinstance(value, list):
        return [resolve(item, look_up) for item in value]
    if isinstance(value, str) and "${" in value:
        return _resolve_template(value, look_up)
    return value


def move_instances(value: Any, moved: Mapping[str, str]) -> Any:
    """Give each reference to an instance of `for_each` the new address of its resource."""
    if not moved:
        return value
    return json.loads(INSTANCE.sub(lambda match: moved.get(match[0], match[0]), json.dumps(value)))


def _resolve_template(text: str, look_up: LookUp) -> Any:
    text = OPTIONAL.sub(lambda match: _look_up_optional(match, look_up), text)
    if whole := WHOLE_REFERENCE.fullmatch(text) or HASHED_REFERENCE.fullmatch(text):
        return look_up(_parse(whole))
    if CONDITION.fullmatch(text):
        return _choose(text[2:-1], lambda operand: resolve(f"${{{operand}}}", look_up))
    text = WHOLE_DATA_SOURCE.sub(r"\1", text)
    text = VARIABLE.sub(lambda match: _interpolate(match, look_up), text)
    return REFERENCE.sub(lambda match: f"{look_up(_parse(match))}", text)


def _interpolate(match: re.Match[str], look_up: LookUp) -> str:
    """The value of a variable as part of a string, if it is known."""
    value = look_up(Reference("var", [match["name"]], match["reference"]))
    return match[0] if value == match["reference"] else f"{value}"


def _parse(match: re.Match[str]) -> Reference:
    return Reference(match["address"], re.findall(r"[\w-]+", match["path"]), match[0])


def _look_up_optional(match: re.Match[str], look_up: LookUp) -> str:
    """The value of an `OPTIONAL` expression; both possibilities if they differ."""
    found = resolve(f"${{{match['address']}.{match['path']}}}", look_up)
    return match["other"] if found == match["other"] else f"{ONE_OF}{[found, match['other']]}"


def _choose(expression: str, evaluate: Callable[[str], Any]) -> Any:
    """The value of a `CONDITION` expression; all possibilities if it is unknown until apply."""
    *branches, last = expression.split(" : ")
    values = []
    for branch in branches:
        condition, value = branch.split(" ? ")
        one, other = map(evaluate, condition.split(" == "))
        if one == other:
            return evaluate(value)
        values.append(evaluate(value))
    return f"{ONE_OF}{[*values, evaluate(last)]}"
