"""Everything that is specific to a cloud lives in its directory, so that a new cloud needs no changes elsewhere."""

import ast
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import aether_infra
from aether_infra.clouds import CLOUDS

PACKAGE = Path(aether_infra.__file__).parent
EXEMPT = {
    "bindgen/__main__.py",  # its help text has an example
    "review/stored_roles.py",  # it has the addresses in old states
}


def find_strings(path: Path) -> Iterator[str]:
    """Yield the string literals of a module, except docstrings."""
    nodes = list(ast.walk(ast.parse(path.read_bytes())))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings:
            yield node.value


@pytest.mark.further
def test_only_a_clouds_directory_names_its_resource_types() -> None:
    owners = {
        type_: name
        for name, cloud in CLOUDS.items()
        if cloud.has_infrastructure
        for type_ in json.loads((PACKAGE / name / "replacement.json").read_bytes())["resources"]
    }
    assert owners["aws_instance"] == "aws"
    modules = [path.relative_to(PACKAGE) for path in PACKAGE.rglob("*.py") if path.parent.name != "bindings"]
    misplaced = {
        f"{module}: {word}"
        for module in modules
        if module.as_posix() not in EXEMPT
        for word in re.findall(r"\w+", " ".join(find_strings(PACKAGE / module)))
        if word in owners and owners[word] != module.parts[0]
    }
    assert not misplaced
