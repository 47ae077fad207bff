"""Lets the same source code use either CDKTF or CDK Terrain, its community fork.

This package always imports `cdktf` and `cdktf_cdktf_provider_…`. In a program that uses CDK Terrain, an import hook
makes those names aliases of `cdktn` and `cdktn_provider_…`.
"""

import sys
import warnings
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType

CDKTF_PROVIDER = "cdktf_cdktf_provider_"
TERRAIN_PROVIDER = "cdktn_provider_"
OWN_BINDINGS = {f"{CDKTF_PROVIDER}digitalocean": "aether_infra.digitalocean.bindings"}
"""Our generated bindings for providers that CDK Terrain does not publish."""
BOTH_TOOLKITS = (
    "cdktf was imported before cdktn, so the constructs of aether_infra do not work in a stack of cdktn: "
    "import cdktn first, or uninstall cdktf"
)


def uses_terrain() -> bool:
    """Whether this program uses CDK Terrain.

    The toolkit that was imported first wins, then the one that is installed. If both are installed, CDKTF wins.
    """
    if cdktf := sys.modules.get("cdktf"):
        return cdktf.__name__ == "cdktn"
    if "cdktn" in sys.modules:
        return True
    return not PathFinder.find_spec("cdktf") and PathFinder.find_spec("cdktn") is not None


def find_extra(cdktf_extra: str) -> str:
    """Translate the name of a CDKTF extra of this package to the extra for this program's toolkit."""
    if not uses_terrain():
        return cdktf_extra
    return "cdktn" if cdktf_extra == "workload" else f"cdktn-{cdktf_extra}"


class TerrainFinder:
    """An import hook that resolves CDKTF module names to CDK Terrain, if the program uses it."""

    @staticmethod
    def find_spec(
        name: str, _: Sequence[str] | None = None, __: ModuleType | None = None
    ) -> ModuleSpec | None:
        """The spec of an alias, or None to import the module normally."""
        if name == "cdktn" and hasattr(sys.modules.get("cdktf"), "App"):
            warnings.warn(BOTH_TOOLKITS, stacklevel=2)
        package, dot, module = name.partition(".")
        if (package != "cdktf" and not package.startswith(CDKTF_PROVIDER)) or not uses_terrain():
            return None
        terrain = OWN_BINDINGS.get(package) or package.replace(CDKTF_PROVIDER, TERRAIN_PROVIDER)
        target = f"{'cdktn' if package == 'cdktf' else terrain}{dot}{module}"
        return ModuleSpec(name, _Alias(target))  # type: ignore[arg-type]


class _Alias:  # not derived from `importlib.abc.Loader`, which is slow to import
    """A loader that registers an existing module under a second name."""

    def __init__(self, name: str) -> None:
        self._name = name

    def create_module(self, _: ModuleSpec) -> None:
        """Let Python create an empty module, which `exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(self._name)
