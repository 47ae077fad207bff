"""How providers treat the arguments of their resources: which changes force replacement, and which values are equal.

The data is in each cloud's `replacement.json`, which `tools/replacement_facts.py` generates.
"""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from ipaddress import IPv4Network
from itertools import accumulate, zip_longest
from typing import Any, Final

from attrs import field, frozen

from aether_infra.cluster.resource_types import read_data_files
from aether_infra.review.plan import ONE_OF, UNKNOWN

CONDITIONS: Final[Mapping[str, Callable[[Any, Any], bool]]] = {
    "added or removed": lambda old, new: not old or not new,
    "fewer": lambda old, new: not set(old or ()) <= set(new or ()),
    "lower": lambda old, new: _version(new) < _version(old),
    "narrower": lambda old, new: not IPv4Network(new).supernet_of(IPv4Network(old)),
    "off": lambda old, new: bool(old) and not new,
    "removed": lambda old, new: bool(old) and not new,
    "smaller": lambda old, new: int(new) < int(old),
    "unless overlay": lambda _, new: new != "overlay",
    "was set": lambda old, _: bool(old),
    "was unset": lambda old, _: not old,
}
"""Conditions under which a change forces replacement.

There is also `toggles PATTERN`, which is met if only one of the two values starts with the pattern. Our stacks never
meet the other conditions in the data files.
"""
MET_BY_UNKNOWN: Final = frozenset({"was set", "unless overlay"})
"""The conditions that count as met if the new value is unknown until apply."""


@frozen
class ArgumentChange:
    """An argument that differs."""

    path: str
    """Its path without indexes. A trailing `#` stands for the number of blocks."""
    old: Any
    new: Any


@frozen(kw_only=True)
class TypeFacts:
    """How the provider treats the arguments of one resource type."""

    replace: frozenset[str] = field(default=frozenset(), converter=frozenset)
    """Arguments whose change forces replacement. A trailing `#` stands for the number of blocks."""
    when: Mapping[str, str] = field(factory=dict)
    """Arguments whose change forces replacement under one of `CONDITIONS`."""
    computed: frozenset[str] = field(default=frozenset(), converter=frozenset)
    """Arguments whose value the provider keeps when they are removed."""
    default: Mapping[str, Any] = field(factory=dict)
    unordered: frozenset[str] = field(default=frozenset(), converter=frozenset)
    """Arguments that are sets."""
    volatile: frozenset[str] = field(default=frozenset(), converter=frozenset)
    """Attributes that change with every update."""

    def forces_replacement(self, change: ArgumentChange) -> bool:
        """Whether a difference forces a replacement."""
        parents = list(accumulate(change.path.split("."), "{}.{}".format))
        if not self.replace.isdisjoint(parents):
            return True
        conditions = [self.when[each] for each in parents if each in self.when]
        if UNKNOWN in f"{change.new}":
            return not MET_BY_UNKNOWN.isdisjoint(conditions)
        return any(_is_met(each, change.old, change.new) for each in conditions)

    def compare(self, old: Any, new: Any, path: str = "") -> Iterator[ArgumentChange]:
        """Yield each argument that differs."""
        if not _has_blocks(old) and not _has_blocks(new):
            if not self._is_same(old, new, path):
                yield ArgumentChange(path, old, new)
        elif isinstance(old or None, list) or isinstance(new or None, list):
            yield from self._compare_lists(as_blocks(old or []), as_blocks(new or []), path)
        else:
            yield from self._compare_blocks(old or {}, new or {}, path)

    def _compare_blocks(
        self, old: Mapping[str, Any], new: Mapping[str, Any], path: str
    ) -> Iterator[ArgumentChange]:
        for name in sorted({*old, *new}):
            inner = f"{path}.{name}".lstrip(".")
            is_kept = new.get(name) is None and inner in self.computed
            is_write_only = name.endswith("_wo")  # These are never in the state.
            if old.get(name) != new.get(name) and not (is_kept or is_write_only):
                yield from self.compare(old.get(name), new.get(name), inner)

    def _compare_lists(self, old: list[Any], new: list[Any], path: str) -> Iterator[ArgumentChange]:
        if path in self.unordered:
            common = [each for each in old if each in new]
            old = [each for each in old if each not in common]
            new = [each for each in new if each not in common]
        if len(old) != len(new):
            yield ArgumentChange(f"{path}#", len(old), len(new))
        absent: Any = {}
        for before, after in zip_longest(old, new, fillvalue=absent):
            yield from self.compare(before, after, path)

    def _is_same(self, old: Any, new: Any, path: str) -> bool:
        old, new = (self._normalize(each, path) for each in (old, new))
        if (not old and not new) or _is_same_choice(old, new):
            return True
        return json.dumps(old).strip('"') == json.dumps(new).strip('"')  # Terraform treats "1" as 1.

    def _normalize(self, value: Any, path: str) -> Any:
        if value is None:
            value = self.default.get(path)
        return sorted(map(str, value)) if path in self.unordered and isinstance(value, list) else value


def as_blocks(value: Any) -> list[Any]:
    """A list of blocks. In JSON, a single block may also be written without the list."""
    return value if isinstance(value, list) else [value]


def _has_blocks(value: Any) -> bool:
    return any(isinstance(each, dict) for each in as_blocks(value))


def _is_same_choice(old: Any, new: Any) -> bool:
    """Whether one value is a conditional expression that evaluates to the other."""
    if isinstance(new, str) and new.startswith(ONE_OF) and repr(old) in new:
        return True
    # The expression had fallen through to its last value, which is the new one.
    return isinstance(old, str) and old.startswith(ONE_OF) and old.endswith(f"{new!r}]")


def _is_met(condition: str, old: Any, new: Any) -> bool:
    try:
        if pattern := condition.partition("toggles ")[2]:
            return bool(re.match(pattern, old)) != bool(re.match(pattern, new))
        return condition in CONDITIONS and CONDITIONS[condition](old, new)
    except TypeError, ValueError:  # A value is missing, or is an expression.
        return False


def find_removed(old: Any, new: Any, path: str = "") -> Iterator[str]:
    """Yield the path of each argument or block that only the old value has."""
    if old and new is None:
        yield path
    elif isinstance(old, dict) and isinstance(new, dict):
        for name, item in old.items():
            yield from find_removed(item, new.get(name), f"{path}.{name}".lstrip("."))
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new) == 1:
        yield from find_removed(old[0], new[0], path)


def has_facts(type_: str) -> bool:
    """Whether it is known which changes replace a resource of this type."""
    return type_ in _read_facts()


@cache
def facts_of(type_: str) -> TypeFacts:
    """How the provider treats a resource type. For an unknown type, every change is an update."""
    return TypeFacts(**_read_facts().get(type_, {}))


@cache
def _read_facts() -> dict[str, Any]:
    documents = map(json.loads, read_data_files("replacement.json"))
    return {type_: facts for document in documents for type_, facts in document["resources"].items()}


def _version(text: Any) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", f"{text}")]
