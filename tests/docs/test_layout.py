"""The repository follows the layout that the guide for contributors describes."""

import ast
import re
from configparser import ConfigParser
from itertools import pairwise
from pathlib import Path

import pytest
from doc_pages import ROOT

SOURCE = ROOT / "constructs/aether_infra"
MAP = (ROOT / "docs/architecture.md").read_text("utf-8")


def list_imports(path: Path) -> set[str]:
    """The top-level modules that a file imports."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(path.read_text("utf-8"))):
        if isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and node.module:
            names.add(node.module)
    return {name.partition(".")[0] for name in names}


@pytest.mark.parametrize("tool", sorted(ROOT.glob("tools/*.py")), ids=lambda path: path.name)
def test_tools_do_not_import_from_tests(tool: Path) -> None:
    helpers = {path.stem for name in ("support", "fakes") for path in (ROOT / "tests" / name).iterdir()}
    assert not list_imports(tool) & {"tests", "conftest", *helpers}


def test_every_path_and_name_on_the_map_exists() -> None:
    references = re.findall(r"(?:`(\w+)`\s+in\s+)?`(?!constructs/)([\w/-]+(?:/|\.py|\.sh|\.awk))`", MAP)
    assert ("synthesize", "synth.py") in references
    for name, path in references:
        assert any((SOURCE / path).glob("*.*")) if path.endswith("/") else (SOURCE / path).is_file(), path
        assert not name or re.search(rf"(?m)^(class|def) {name}\b", (SOURCE / path).read_text("utf-8")), name


def test_the_map_lists_every_package_in_the_order_of_the_layers() -> None:
    contracts = ConfigParser()
    contracts.read(ROOT / ".importlinter", "utf-8")
    layers = contracts["importlinter:contract:layers"]["layers"].strip().splitlines()
    depths = {name: depth for depth, layer in enumerate(layers) for name in re.findall(r"\w+", layer)}
    table = MAP.partition("\n## Packages\n")[2].partition("\n#")[0]
    rows = [re.findall(r"`(\w+)", cell) for cell in re.findall(r"(?m)^\| (`.+?) \|", table)]
    assert sorted(name for row in rows for name in row) == sorted(depths)
    for upper, lower in pairwise(rows):
        assert max(map(depths.get, upper)) <= min(map(depths.get, lower)), (upper, lower)


def test_the_root_of_the_package_has_only_its_entry_points_and_the_errors() -> None:
    assert {path.name for path in SOURCE.glob("*.py")} == {"__init__.py", "errors.py", "synth.py"}
