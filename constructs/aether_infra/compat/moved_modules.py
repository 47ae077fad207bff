"""Keeps the old names of moved modules importable."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import Any, Final

from aether_infra.compat.deprecated import warn_deprecated

MOVED_MODULES: Final = {
    # Bindings that users generated with 0.5.0 and earlier import this module.
    "aether_infra.terraform.generated": ("aether_infra.bindgen.runtime", "generate the bindings again"),
    # Up to 0.7.0.
    "aether_infra.deprecated": ("aether_infra.compat.deprecated", "it is private"),
    "aether_infra.terraform.legacy_state": ("aether_infra.compat.legacy_state", "it is private"),
    # Up to 0.8.0. The manual has named these modules, so they give no warning.
    "aether_infra.azure.tags": ("aether_infra.azure.constructs.tags", ""),
    "aether_infra.digitalocean.tags": ("aether_infra.digitalocean.constructs.tags", ""),
    "aether_infra.gcp.apis": ("aether_infra.gcp.constructs.apis", ""),
    "aether_infra.oracle.tags": ("aether_infra.oracle.constructs.tags", ""),
}
"""Maps the old name of a module to its new name and the advice in the warning."""
CLOUD_PARTS: Final = ("constructs", "deployed", "remote")
"""Up to 0.8.0, the modules of these packages were directly in their cloud's package, such as `aws.fargate`."""


def register_moved_modules() -> None:
    """Add the import hook. It comes last, so Python only asks it for modules that do not exist."""
    sys.meta_path.append(_MovedModuleFinder)


class _MovedModuleFinder:
    """An import hook for the old names."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None = None, _: object = None) -> ModuleSpec | None:
        move = MOVED_MODULES.get(name) or _find_in_cloud(name, path or ())
        return ModuleSpec(name, _Forwarder(*move)) if move else None  # type: ignore[arg-type]


def _find_in_cloud(name: str, directories: Sequence[str]) -> tuple[str, str] | None:
    """The new name of a module that has moved into a part of its cloud's package, and the advice."""
    package, _, module = name.rpartition(".")
    if package.rpartition(".")[0] != "aether_infra":
        return None
    for part in CLOUD_PARTS:
        if any(Path(each, part, f"{module}.py").is_file() for each in directories):
            return f"{package}.{part}.{module}", f"import from {package}"
    return None


class _Forwarder:
    """A loader for an empty module that takes its attributes from the new one."""

    def __init__(self, target: str, advice: str) -> None:
        self._target = target
        self._advice = advice

    def create_module(self, _: ModuleSpec) -> None:
        """Let Python create the module."""

    def exec_module(self, module: ModuleType) -> None:
        target = import_module(self._target)

        def forward(name: str) -> Any:
            if (
                name.startswith("__") and name != "__all__"
            ):  # tools probe every module for names such as __file__
                raise AttributeError(name)
            value = getattr(target, name)
            if self._advice:
                warn_deprecated(module.__name__, self._advice)
            return value

        vars(module)["__getattr__"] = forward
