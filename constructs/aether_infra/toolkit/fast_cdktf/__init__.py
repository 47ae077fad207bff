"""Speeds up cdktf in a program that imports this package first, without changing its behavior.

cdktf's Python classes are generated proxies for JavaScript that runs in a Node.js process, the jsii kernel. Most of the
time goes into loading unused code: the AWS provider has 2,200 modules in each language. `bindings.py` and `patches.cjs`
load that code on demand. An optimization belongs here only if its gain is measurable (see `benchmarks/README.md`).

Set `AETHER_STOCK_BINDINGS=1` to disable all of them.
"""

import os
import sys
from collections.abc import Sequence
from functools import cache
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType

from aether_infra.toolkit.selection import CDKTF_PROVIDER, TERRAIN_PROVIDER, TerrainFinder

TOOLKITS = frozenset({"cdktf", "cdktn", "constructs"})
PROVIDERS = (CDKTF_PROVIDER, TERRAIN_PROVIDER)


def install() -> None:
    """Add the import hooks."""
    if os.environ.get("AETHER_STOCK_BINDINGS", "") in {"", "0"}:
        sys.meta_path.insert(0, _BindingsFinder)
    sys.meta_path.insert(0, TerrainFinder)


class _BindingsFinder:
    """An import hook for the modules that jsii generates."""

    @staticmethod
    def find_spec(
        name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package = name.partition(".")[0]
        if package not in TOOLKITS and not package.startswith(PROVIDERS):
            return None
        spec = PathFinder.find_spec(name, path, target)
        if spec and type(spec.loader) is SourceFileLoader and _is_generated(spec):
            spec.loader = _prepare_jsii()(name, spec.loader.path)
        return spec


def _is_generated(spec: ModuleSpec) -> bool:
    """Whether jsii generated a module's package. A program can have its own package named `constructs`."""
    package, dot, _ = spec.name.partition(".")
    directories = sys.modules[package].__path__ if dot else spec.submodule_search_locations or ()
    return any(os.path.isdir(f"{directory}/_jsii") for directory in directories)  # noqa: PTH112 - pathlib is not loaded yet


@cache
def _prepare_jsii() -> type[SourceFileLoader]:
    """Replace jsii's kernel unless it is already running, and return the loader for generated modules."""
    try:
        if "constructs._jsii" not in sys.modules and "JSII_RUNTIME" not in os.environ:
            import_module(f"{__name__}.kernel")
        loader: type[SourceFileLoader] = import_module(f"{__name__}.bindings").BindingsLoader
    except ImportError, AttributeError:  # jsii is missing, or its private names have changed
        return SourceFileLoader
    return loader
