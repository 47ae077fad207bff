"""The migration scripts of a blueprint, as Aether reads them.

Source: BlueprintArtifactParser.java and ParsedMigration.java in https://github.com/pragmaticalabs/pragmatica
(1.0.0-alpha).
"""

import re
from enum import StrEnum
from typing import Final

from attrs import field, frozen

from aether_infra.applications.jars import Blueprint

MAX_NUMBER: Final = 2**31 - 1
NAME: Final = re.compile(r"(?s)(?:R.*?|[VUB](?P<number>[+-]?\d+))__(?P<description>.*)\.sql")
"""Matches a script's name. Aether ignores the text between an `R` and the first two underscores."""


class ScriptKind(StrEnum):
    """The first letter of a script's name."""

    VERSIONED = "V"
    REPEATABLE = "R"
    UNDO = "U"
    BASELINE = "B"
    INVALID = ""
    """Aether cannot parse the name."""


@frozen
class Script:
    """A migration script."""

    path: str
    content: bytes = field(repr=False)
    blueprint: str = field(eq=False)
    """The id of the blueprint that has it."""
    kind: ScriptKind = ScriptKind.INVALID
    number: int = 0
    """Every repeatable script has the number 0."""
    description: str = ""

    @property
    def datasource(self) -> str:
        """The table of its database's settings. Only the first directory below `schema/` counts."""
        directories = self.path.split("/")[1:-1]
        return ".".join(["database", *directories[:1]])

    @property
    def name(self) -> str:
        """The name of its file."""
        return self.path.rpartition("/")[2]

    @property
    def row(self) -> tuple[str, ScriptKind, int]:
        """Its datasource, and its primary key in the history there (SchemaHistoryRepository.java)."""
        return self.datasource, self.kind, self.number


def list_scripts(blueprint: Blueprint) -> list[Script]:
    """The scripts of all datasources, by path."""
    return [
        _parse(path, content, blueprint.id)
        for path, content in sorted(blueprint.files.items())
        if path.startswith("schema/") and path.endswith(".sql")
    ]


def _parse(path: str, content: bytes, blueprint: str) -> Script:
    name = path.rpartition("/")[2]
    match = NAME.fullmatch(name)
    if not match or not match["description"]:
        return Script(path, content, blueprint)
    number = float(match["number"] or 0)  # Unlike `int`, `float` accepts any number of digits.
    if not -MAX_NUMBER - 1 <= number <= MAX_NUMBER:
        return Script(path, content, blueprint)
    return Script(path, content, blueprint, ScriptKind(name[0]), int(number), match["description"])
