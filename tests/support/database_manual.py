"""The files, settings and commands of the page "Connect a database"."""

import re
import shutil
import subprocess
import tomllib
from pathlib import Path
from typing import Any

from doc_pages import ROOT, blocks

PAGE = ROOT / "docs/how-to/database.md"


def read_settings(url_key: str) -> dict[str, Any]:
    """The part of `aether.toml` for the database, with `async_url` or with `jdbc_url`."""
    settings, jdbc = (
        tomllib.loads(block)
        for key in ("async_url", "jdbc_url")
        for block in blocks(PAGE, "toml")
        if key in block
    )
    if url_key == "jdbc_url":
        del settings["database"]["async_url"]
        settings["database"] |= jdbc["database"]
    return settings


def add_database_dependency(pom: Path) -> None:
    [dependency] = blocks(PAGE, "xml")
    pom.write_text(pom.read_text("utf-8").replace("</dependencies>", f"{dependency}</dependencies>"), "utf-8")


def write_files(directory: Path) -> None:
    """Write the demo with the page's dependency, and each block that begins with a comment with its path."""
    shutil.copytree(ROOT / "apps/demo", directory / "demo", ignore=shutil.ignore_patterns("target"))
    add_database_dependency(directory / "demo/pom.xml")
    for block in blocks(PAGE, r"\w+"):
        if named := re.match(r"(?:#|--|//) (\S+)\n", block):
            path = directory / named[1]
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(block, "utf-8")


def build(directory: Path) -> None:
    """Run the page's Maven command."""
    [command] = re.findall(r"(?m)^\$ (mvn .*)", PAGE.read_text("utf-8"))
    subprocess.run(command.split(), cwd=directory, check=True, timeout=900)
