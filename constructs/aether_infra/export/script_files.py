"""Names the files in which an exported module keeps its long scripts."""

from functools import cached_property
from pathlib import Path
from typing import Final

from attrs import define, field

from aether_infra.cluster.scripts import strip_comments

PACKAGE: Final = Path(__file__).parents[1]
SUPERVISOR_MARK: Final = "AETHER_INFRA_ENVIRONMENT="
"""Every supervisor has this variable of `environment.sh`, also the frozen ones."""


@define
class ScriptFiles:
    """The script files of one module."""

    _paths: dict[str, str] = field(factory=dict, init=False)
    """The path of each file, by its content."""

    @property
    def contents(self) -> dict[str, str]:
        """The content of each file, by its path."""
        return {path: content for content, path in self._paths.items()}

    def name(self, content: str) -> str:
        """Add a file, and return its path. It is named after its last script, because helper scripts come first."""
        number = len(self._paths) + 1
        last = max((text for text in self._sources if text in content), key=content.rindex, default="")
        path = f"files/{self._sources.get(last, f'text-{number}.txt')}"
        if SUPERVISOR_MARK in content:
            path = "files/start-node.sh"
        if path in self._paths.values():  # the same script with different helpers
            path = path.replace(".", f"-{number}.")
        return self._paths.setdefault(content, path)

    @cached_property
    def _sources(self) -> dict[str, str]:
        """The file name of each of this package's scripts, by its text with and without comments."""
        names = {path.read_text("utf-8"): path.name for path in PACKAGE.rglob("*.sh")}
        return names | {strip_comments(text): name for text, name in names.items()}
