"""The manager's image has only one cloud's extra, whereas the tests have every package."""

import ast
import sys
from functools import cache
from importlib.metadata import packages_distributions, requires
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

PROVIDERS = sorted(Path(__file__).parents[2].glob("constructs/aether_infra/*/nodes.py"))
find_distributions = cache(packages_distributions)


def list_installed(extra: str) -> set[str]:
    """The distributions that `pip install aether-infra[extra]` installs."""
    seen, pending = set(), {("aether-infra", extra)}
    while pending:
        name, its_extra = current = pending.pop()
        seen.add(current)
        for each in map(Requirement, requires(name) or ()):
            if not each.marker or each.marker.evaluate({"extra": its_extra}):
                pending |= {(canonicalize_name(each.name), one) for one in each.extras or [""]} - seen
    return {name for name, _ in seen}


def list_imported(path: Path) -> set[str]:
    """The top-level packages of third parties that a module imports."""
    nodes = list(ast.walk(ast.parse(path.read_text("utf-8"))))
    names = [alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names]
    names += [node.module for node in nodes if isinstance(node, ast.ImportFrom)]
    return {name.partition(".")[0] for name in names} - sys.stdlib_module_names - {"aether_infra"}


@pytest.mark.further
@pytest.mark.parametrize("path", PROVIDERS, ids=lambda path: path.parent.name)
def test_a_node_provider_imports_only_what_its_extra_installs(path: Path) -> None:
    installed = list_installed(f"runtime-{path.parent.name}")
    for package in list_imported(path):
        assert installed & set(map(canonicalize_name, find_distributions()[package])), package
