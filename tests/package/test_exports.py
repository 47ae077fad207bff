"""A caller can import every type of this package that a public signature mentions."""

import inspect
import re
import sys
from annotationlib import Format
from collections.abc import Iterator
from importlib import import_module
from typing import Any

import pytest

from aether_infra.clouds import CLOUDS
from aether_infra.config.type_options import list_options

PACKAGES = ["aether_infra", *(f"aether_infra.{cloud}" for cloud in CLOUDS)]


def list_exports(package: str) -> list[Any]:
    module = import_module(package)
    return [getattr(module, name) for name in module.__all__]


def list_functions(export: Any) -> Iterator[Any]:
    """Yield a function, or the constructor of a class plus, for a construct, its public methods and properties."""
    if inspect.isfunction(export):
        yield export
    elif inspect.isclass(export):
        is_construct = hasattr(export, "__jsii_type__")
        for name, member in inspect.getmembers_static(export):
            function = getattr(member, "fget", member)
            is_public = name == "__init__" or (is_construct and not name.startswith("_"))
            if is_public and inspect.isfunction(function) and function.__module__.startswith("aether_infra."):
                yield function


def list_own_types(function: Any) -> Iterator[type]:
    names = vars(sys.modules[function.__module__])
    for name in re.findall(r"\w+", str(inspect.signature(function, annotation_format=Format.STRING))):
        for each in list_options(names.get(name)):
            if inspect.isclass(each) and re.match(r"aether_infra\.(?!\w+\.bindings)", each.__module__):
                yield each


@pytest.mark.parametrize("package", PACKAGES[1:])
def test_types_in_public_signatures_are_exported(package: str) -> None:
    exported = [each for name in PACKAGES for each in list_exports(name)]
    missing = {
        f"{type_.__module__}.{type_.__name__} in {function.__qualname__}"
        for export in list_exports(package)
        for function in list_functions(export)
        for type_ in list_own_types(function)
        if type_ not in exported
    }
    assert not missing, "\n".join(sorted(missing))
