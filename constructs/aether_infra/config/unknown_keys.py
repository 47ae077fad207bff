"""Suggests what a misspelled or misplaced key was meant to be."""

import re
import tomllib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from difflib import get_close_matches
from functools import cache
from importlib.resources import files
from typing import Any, Final

from aether_infra.config.cloud import CloudConfig
from aether_infra.config.keys import Table, keys_of
from aether_infra.config.problems import CLOSE_MATCH, join_path, join_words, show, suggest
from aether_infra.errors import Problem

MAX_SUGGESTIONS: Final = 100
"""A table with more unknown keys gets no suggestions, because they are slow to compute."""
PASSED_ON: Final = "is not a known setting, and is passed to the nodes as is"


@cache
def _read_aether_keys() -> Mapping[str, str]:
    return tomllib.loads(files("aether_infra.config").joinpath("aether_keys.toml").read_text("utf-8"))


def aether_keys(names: Sequence[str]) -> list[str]:
    """The keys that only Aether reads in the table at this path. An exact match takes precedence over `*`."""
    tables = _read_aether_keys()
    wildcards = ([*names[:index], "*", *names[index + 1 :]] for index in range(1, len(names)))
    paths = (".".join(each) for each in (names, *wildcards))
    return next((tables[path].split() for path in paths if path in tables), [])


def find_misspelled_settings(table: Mapping[str, Any], names: Sequence[str], path: str) -> Iterator[Problem]:
    """Yield a warning for each key that resembles one of Aether's, in a table that only Aether reads."""
    known = aether_keys(names)
    for name, value in table.items():
        if name not in known and len(table) <= MAX_SUGGESTIONS:
            # A table may be named by the user, like `[database.reports]`, so it must match more closely.
            cutoff = 0.85 if isinstance(value, dict) else CLOSE_MATCH
            if hint := suggest(name, known, cutoff):
                yield Problem(join_path(path, name), PASSED_ON, hint)
        if isinstance(value, dict):
            yield from find_misspelled_settings(value, [*names, name], join_path(path, name))


def suggest_table(name: str, known: Sequence[str], clouds: Iterable[str]) -> str:
    """The hint for a top-level table that is misspelled or belongs under `[cloud]`; empty for any other table."""
    tables = [each.name for each in keys_of(CloudConfig).values() if each.table or each.check.item]
    similar = get_close_matches(name.removeprefix("cloud").strip("_-"), [*tables, *clouds], 1, 0.8)
    return f"did you mean [cloud.{similar[0]}]?" if similar else suggest(name, known, CLOSE_MATCH)


def suggest_key(
    name: str, known: Sequence[str], tables: Iterable[tuple[str, type[Table]]], cutoff: float
) -> str:
    """The hint for an unknown key: the same key with its unit, the table that has the key, or a similar key."""
    for each in known:
        if name == re.sub("_(?:[gm]ib|seconds|days)$", "", each):
            return f"did you mean {show(each)}?"
    if owners := [f"[{path}]" for path, class_ in tables if path and name in keys_of(class_)]:
        return f"it belongs in {join_words(owners)}"
    is_heap = "heap" in known and "heap" in name.lower()  # For example heap_size or maxHeap.
    return suggest("heap" if is_heap else name, known, cutoff)
