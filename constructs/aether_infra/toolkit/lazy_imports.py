"""Imports public names on first use, so that the configuration and the runtime manager load without cdktf."""

import ast
from collections.abc import Callable, Mapping
from importlib import import_module
from pathlib import Path

from aether_infra.toolkit.selection import find_extra

_PACKAGES_OF_EXTRAS = ("cdktf", "cdktn", "constructs", "jsii")
"""Prefixes of the modules that the clouds' extras install."""


def read_exports(path: str) -> dict[str, str]:
    """Map each name that an `__init__.py` imports under `if TYPE_CHECKING` to its module."""
    [block] = [each for each in ast.parse(Path(path).read_bytes()).body if isinstance(each, ast.If)]
    imports = [each for each in block.body if isinstance(each, ast.ImportFrom)]
    return {alias.name: str(each.module) for each in imports for alias in each.names}


def import_on_use(package: str, modules: Mapping[str, str]) -> Callable[[str], object]:
    """Create a package's `__getattr__` from the result of `read_exports`."""

    def find(name: str) -> object:
        if name not in modules:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        try:
            return getattr(import_module(modules[name]), name)
        except ModuleNotFoundError as error:
            if (error.name or "").startswith(_PACKAGES_OF_EXTRAS):
                error.add_note(_advise_on_extra(package))
            raise

    return find


def _advise_on_extra(package: str) -> str:
    from aether_infra.messages.extras import advise_installing  # noqa: PLC0415 - slow to import

    cloud = package.partition(".")[2]
    return advise_installing(find_extra("workload" if cloud in {"", "kubernetes"} else cloud))
