"""Maps whose keys are unknown at synthesis, such as a Terraform variable of type `map(string)`.

cdktf represents such a map as a dict with one placeholder key. The dict can also have ordinary entries, as in
`{**Token.as_string_map(variable.value), "REGION": "eu"}`, and those take precedence. Python handles the ordinary
entries. The rest becomes `for` expressions, in which `k` is the key and `v` the value.
"""

import json
from collections.abc import Mapping
from typing import Any

from attrs import frozen
from cdktf import Token

from aether_infra.cluster.tokens import MAP_TOKEN
from aether_infra.output.template import quote, split_template
from aether_infra.terraform.strings import to_expression, to_token


@frozen
class UnknownMap:
    """The unknown entries of a map."""

    expression: str

    @property
    def keys(self) -> str:
        """An expression for the set of keys. It works in `for_each` even if the map is sensitive."""
        return f"toset(nonsensitive(keys({self.expression})))"

    def each(self, item: str) -> str:
        """An expression for the list with one `item` per entry, ordered by key."""
        return f"[for k, v in {self.expression} : {item}]"

    def where(self, condition: str) -> UnknownMap:
        """The entries that satisfy a condition."""
        return UnknownMap(f"{{for k, v in {self.expression} : k => v if {condition}}}")

    def as_dict(self) -> dict[str, str]:
        """The map in cdktf's representation."""
        return dict(Token.as_string_map(Token.as_any(to_token(self.expression))))


def split_map[Value](values: Mapping[str, Value] | None) -> tuple[dict[str, Value], UnknownMap | None]:
    """Split a map into its ordinary entries and its unknown entries, if it has any."""
    known = {key: value for key, value in (values or {}).items() if not MAP_TOKEN.fullmatch(key)}
    placeholders = {key: "" for key in values or () if key not in known}
    if not placeholders:
        return known, None
    overridden = f" || contains({to_expression(sorted(known))}, k)" if known else ""
    entries = f"{{for k, v in {to_expression(placeholders)} : k => tostring(v) if !(v == null{overridden})}}"
    return known, UnknownMap(entries)


def map_argument(values: Mapping[str, str]) -> dict[str, str]:
    """Prepare a map for a resource argument: cdktf rejects a mix of ordinary and unknown entries.

    As in any argument, the ordinary values are templates.
    """
    known, unknown = split_map(values)
    if not unknown:
        return known
    entries = ", ".join(f"{to_expression(key)} = {_quote_template(value)}" for key, value in known.items())
    return UnknownMap(f"merge({unknown.expression}, {{{entries}}})").as_dict()


def list_entries(values: Mapping[str, str], key_field: str, value_field: str) -> Any:
    """Convert a map to a list of objects with two fields, for `encode_json`."""
    known, unknown = split_map(values)
    entries = [{key_field: key, value_field: value} for key, value in known.items()]
    if not unknown:
        return entries
    entry = f"{{{json.dumps(key_field)} = k, {json.dumps(value_field)} = v}}"
    return to_token(f"concat({to_expression(entries)}, {unknown.each(entry)})")


def expand_key_names(environment: Mapping[str, str]) -> dict[str, str]:
    """Expand placeholder keys inside values. `SLOT_VARIABLES` lists the names of all variables of a node."""

    def names(placeholder: str) -> str:
        return to_token(f'join(" ", keys({to_expression({placeholder: ""})}))')

    return {key: MAP_TOKEN.sub(lambda found: names(found[0]), value) for key, value in environment.items()}


def matches(operand: str, pattern: str) -> str:
    """A condition that is true if an operand matches a regular expression in full."""
    return f"can(regex({to_expression(f'^(?:{pattern})$')}, {operand}))"


def _quote_template(template: str) -> str:
    parts = split_template(template)
    parts[::2] = map(quote, parts[::2])
    return f'"{"".join(parts)}"'
