"""Constraints on values. Error messages, the JSON Schema and the reference page are all generated from them."""

import json
import re
import unicodedata
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import IPv4Network
from typing import Any, Final

from attrs import field, frozen

from aether_infra.config.problems import join_path, join_words, show, suggest
from aether_infra.errors import Problem

VARIABLE_NAME: Final = r"[A-Za-z_][A-Za-z0-9_]*"
ENV_REFERENCE: Final = rf"\$\{{env:({VARIABLE_NAME})\}}"
"""Matches `${env:NAME}`, a reference to an environment variable."""
MAX_ITEMS: Final = 1000
"""Default maximum length of a list."""


@frozen(kw_only=True)
class Check:
    """A constraint on a value."""

    description: str
    """A phrase that completes "must be"."""
    accepts: Callable[[Any], bool]
    json_schema: dict[str, Any]
    """The constraint as JSON Schema, which may be less strict."""
    example: Any = None
    """A typical valid value, if there is one."""
    suggest: Callable[[Any], str] = lambda _: ""
    """Returns a hint with a valid value that is close to an invalid one, or an empty string."""
    item: Check | None = None
    """The constraint on each item of a list, or on each value of a table."""
    fields: Mapping[str, Check] = field(factory=dict, hash=False)
    """The constraint on each key of a table that must have exactly these keys."""
    choices: tuple[str | int, ...] = ()
    """All valid values of an enumeration."""
    known: tuple[str, ...] = ()
    """Known values, such as regions. Others are accepted too, because the clouds keep adding them."""
    secret: bool = False
    """Whether messages must omit the value."""

    def problems(self, value: Any, path: str) -> Iterator[Problem]:
        """Yield the problems with the value of the key at `path`."""
        if not self.accepts(value):
            got = "" if self.secret else f", got {show(value)}"
            hint = self.suggest(value) or self._suggest_spelling(value)
            yield Problem(path, f"must be {self.description}{got}", hint)
        elif self.fields:
            yield from self._find_field_problems(value, path)
        elif self.item and isinstance(value, dict):
            for name, item in value.items():
                yield from self.item.problems(item, join_path(path, name))
        elif self.item and isinstance(value, list | tuple):
            for index, item in enumerate(value):
                yield from self.item.problems(item, join_path(path, index))
                if self.json_schema.get("uniqueItems") and item in value[:index]:
                    yield Problem(join_path(path, index), f"is a duplicate: {show(item)}")

    def _find_field_problems(self, table: Mapping[str, Any], path: str) -> Iterator[Problem]:
        for name in (each for each in table if each not in self.fields):
            hint = suggest(name, list(self.fields)) or f"the keys are {join_words(self.fields, 'and')}"
            yield Problem(join_path(path, name), "unknown key", hint)
        for name, check in self.fields.items():
            if name in table:
                yield from check.problems(table[name], join_path(path, name))
            else:
                yield Problem(join_path(path, name), "is required", f"it must be {check.description}")

    def convert(self, text: str) -> Any:
        """Convert the value of an environment variable to the key's type. A list is JSON or comma-separated."""
        forms: list[Any] = [text]
        with suppress(ValueError, RecursionError):
            forms.append(json.loads(text.lower() if text.strip().isalpha() else text))  # Also accepts True.
        forms.append([item.strip() for item in text.split(",") if item.strip()])
        return next((form for form in forms if self.accepts(form)), text)

    def _suggest_spelling(self, value: Any) -> str:
        """A hint with a valid spelling of the same value; empty if there is none."""
        if self.secret:
            return ""
        forms: list[Any] = [[value]]
        if isinstance(value, str):
            if re.search(r"…|\.\.\.|<[^<>]*>", value):
                return "replace the placeholder with your own value"
            stripped = re.sub("[\u2010-\u2014]", "-", unicodedata.normalize("NFKC", value)).strip()
            forms += [value.translate(ESCAPED), stripped, stripped.lower(), stripped.upper()]
            forms += [{"true": True, "false": False}.get(stripped.lower()), " ".join(stripped.split())]
            forms += [int(stripped)] if re.fullmatch(r"-?\d{1,9}", stripped) else []
        elif isinstance(value, int | float):
            forms.append(show(value))
        for form in forms:
            if self.accepts(form) and not (self.item and list(self.problems(form, ""))):
                if isinstance(form, str) and "\\" in form:
                    return f"write '{form}': a backslash in double quotes starts an escape sequence"
                return f"write {json.dumps(form, ensure_ascii=False)}"
        return ""


ESCAPED: Final = str.maketrans({"\b": r"\b", "\t": r"\t", "\n": r"\n", "\f": r"\f", "\r": r"\r"})
"""Undoes the escape sequences that a Windows path in double quotes produces by accident."""
BOOLEAN: Final = Check(
    description="true or false",
    accepts=lambda value: isinstance(value, bool),
    json_schema={"type": "boolean"},
)


def number(minimum: int, maximum: int, unit: str = "") -> Check:
    """An integer in an inclusive range."""

    def in_mib(value: Any) -> str:
        mib = value * 1024 if type(value) is int else 0
        return f"write {mib} for {value} GiB" if minimum <= mib <= maximum else ""

    return Check(
        description=f"an integer from {minimum} to {maximum} {unit}".rstrip(),
        accepts=lambda value: type(value) is int and minimum <= value <= maximum,
        json_schema={"type": "integer", "minimum": minimum, "maximum": maximum},
        suggest=in_mib if unit == "MiB" else lambda _: "",
    )


def choice(*values: str | int) -> Check:
    """One of a fixed set of strings or integers."""
    numbers = [value for value in values if isinstance(value, int)]
    schema: dict[str, Any] = {"enum": list(values)}

    def similar(value: Any) -> str:
        if isinstance(value, int | float) and value * 1024 in numbers and not isinstance(value, bool):
            return f"write {int(value * 1024)} for {value}"
        if numbers and type(value) is int:
            return f"the nearest valid value is {min(numbers, key=lambda each: abs(each - value))}"
        return suggest(value, [each for each in values if isinstance(each, str)])

    return Check(
        description=join_words(map(show, values)),
        accepts=lambda value: type(value) is type(values[0]) and value in values,
        json_schema=schema if numbers else {"anyOf": [schema, {"type": "string", "pattern": ENV_REFERENCE}]},
        suggest=similar,
        example=values[0],
        choices=values,
    )


def string(
    pattern: str = ".*",
    noun: str = "a string",
    example: str = "",
    *,
    known: Sequence[str] = (),
    minimum: tuple[Callable[[str], int], str] | None = None,
    secret: bool = False,
    any_language: bool = False,
) -> Check:
    r"""A single-line string that matches a regular expression in full.

    Args:
        pattern: a regular expression that is valid in both Python and JavaScript.
        noun: a phrase that completes "must be".
        example: a valid value.
        known: known values, for suggestions.
        minimum: for a quantity, its parser and its smallest valid value.
        secret: whether messages must omit the value.
        any_language: whether `\w` also matches non-ASCII letters.
    """
    description = f"{noun.rstrip(',')}, such as {show(example)}" if example else noun
    form = {"type": "string"}
    if not any_language:  # In JSON Schema, \w matches only ASCII.
        form["pattern"] = f"^(?:{pattern})$|{ENV_REFERENCE}"
    flags = re.UNICODE if any_language else re.ASCII

    def accepts(value: Any) -> bool:
        if not (isinstance(value, str) and value.isprintable() and re.fullmatch(pattern, value, flags)):
            return False
        return minimum is None or minimum[0](value) >= minimum[0](minimum[1])

    return Check(
        description=f"{description}, and at least {show(minimum[1])}" if minimum else description,
        accepts=accepts,
        json_schema={"anyOf": [{"enum": list(known)}, form]} if known else form,
        suggest=lambda value: suggest(value, known),
        example=example or None,
        known=tuple(known),
        secret=secret,
    )


def network(shortest: int = 0, longest: int = 32) -> Check:
    """An IPv4 CIDR range whose prefix length is in an inclusive range."""
    lengths = range(shortest, longest + 1)
    example = "203.0.113.0/24" if longest == 32 else None  # noqa: PLR2004 - a single address
    description = f"an IPv4 CIDR range, such as {show(example)}"
    if shortest == longest:
        description = f"an IPv4 /{longest} CIDR range"
    elif not example:
        description = f"an IPv4 CIDR range from /{shortest} to /{longest}"

    def normalize(value: Any) -> str:
        try:
            found = IPv4Network(str(value), strict=False)
        except ValueError:
            return ""
        return str(found) if found.prefixlen in lengths else ""

    return Check(
        description=description,
        accepts=lambda value: isinstance(value, str) and value != "" and value == normalize(value),
        json_schema={
            "type": "string",
            "pattern": rf"^\d+\.\d+\.\d+\.\d+/(?:{'|'.join(map(str, lengths))})$|{ENV_REFERENCE}",
        },
        suggest=lambda value: normalize(value) and f"did you mean {show(normalize(value))}?",
        example=example,
    )


def list_of(item: Check, minimum: int = 0, maximum: int = MAX_ITEMS, *, unique: bool = True) -> Check:
    """A list, by default without duplicates."""
    bounds = f" of at least {minimum} items" if minimum > 1 else " that is not empty" if minimum else ""
    if maximum < MAX_ITEMS:
        bounds = f" of {minimum} to {maximum} items" if minimum else f" of at most {maximum} items"
    return Check(
        description=f"a list{bounds}, where each item is {item.description}",
        accepts=lambda value: isinstance(value, list | tuple) and minimum <= len(value) <= maximum,
        json_schema={
            "type": "array",
            "items": item.json_schema,
            "uniqueItems": unique,
            "minItems": minimum,
            "maxItems": maximum,
        },
        example=[item.example] if item.example and minimum < 2 else None,  # noqa: PLR2004 - one item is not enough
        item=item,
    )


def table_of(item: Check) -> Check:
    """A table with arbitrary keys."""
    return Check(
        description=f"a table, where each value is {item.description}",
        accepts=lambda value: isinstance(value, dict),
        json_schema={"type": "object", "additionalProperties": item.json_schema},
        item=item,
        secret=item.secret,
    )


def table_with(**fields: Check) -> Check:
    """A table that has exactly these keys, as an item of a list."""
    return Check(
        description=f"a table with {join_words(fields, 'and')}",
        accepts=lambda value: isinstance(value, dict),
        json_schema={
            "type": "object",
            "properties": {name: each.json_schema for name, each in fields.items()},
            "required": list(fields),
            "additionalProperties": False,
        },
        example={name: each.example for name, each in fields.items()},
        fields=fields,
    )


def number_or_list(count: Check, names: Check) -> Check:
    """Either a count or a list of names."""
    return Check(
        description=f"{count.description}, or {names.description}",
        accepts=lambda value: count.accepts(value) or names.accepts(value),
        json_schema={"anyOf": [count.json_schema, names.json_schema]},
        item=names.item,
    )
