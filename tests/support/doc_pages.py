"""Extracts code blocks from the README and the documentation."""

import re
from pathlib import Path
from textwrap import dedent
from typing import Any

from aether_infra.clouds import CLOUDS

ROOT = Path(__file__).parents[2]
PAGES = [
    ROOT / "README.md",
    ROOT / "CONTRIBUTING.md",
    *(path for path in sorted((ROOT / "docs").rglob("*.md")) if "_build" not in path.parts),
]
STACKS = [name + end for name in CLOUDS for end in ("", "-workload")]


def blocks(page: Path, language: str) -> list[str]:
    """The code blocks of a page in one language."""
    text = page.read_text(encoding="utf-8")
    return [dedent(block) for block in re.findall(rf"(?ms)^ *```{language}\n(.*?)^ *```$", text)]


def merge(base: dict[str, Any], changes: dict[str, Any]) -> dict[str, Any]:
    """Merge nested settings into a configuration."""
    merged = {
        name: merge(base[name], value) if isinstance(base.get(name), dict) else value
        for name, value in changes.items()
    }
    return base | merged


def example(page: Path, text: str = "") -> str:
    """The name of the example configuration that a page or code block builds on."""
    if 'compute = "eks"' in text:
        return "aws-eks"
    clouds = re.findall(r"\[cloud\.(\w+)\]", text)
    return next((name for name in (*clouds, page.stem) if name in CLOUDS), "aws")
