"""Writes a provider's package: one module per resource and data source, and an `__init__` that imports them lazily."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from aether_infra.bindgen.module import HEADER, write_module
from aether_infra.bindgen.provider_schema import Entity, Provider, SchemaError
from aether_infra.bindgen.python_names import class_name, module_name, unique

_MARK = HEADER.partition(" from ")[0]

_INIT = '''\
"""Bindings for {label}. Each module is imported on first use."""

from importlib import import_module
from typing import TYPE_CHECKING, Any

from aether_infra.bindgen.runtime import ProviderSource

if TYPE_CHECKING:
{imports}

SOURCE = ProviderSource(name="{name}", source="{source}", version="{version}")

_MODULES = {{
{modules}
}}


if not TYPE_CHECKING:  # otherwise a type checker would accept any name

    def __getattr__(name: str) -> Any:
        if name in _MODULES:
            return getattr(import_module(f"{{__name__}}.{{_MODULES[name]}}"), name)
        if name in _MODULES.values():
            return import_module(f"{{__name__}}.{{name}}")
        raise AttributeError(f"module {{__name__!r}} has no attribute {{name!r}}")


def __dir__() -> list[str]:
    return sorted({{*globals(), *_MODULES, *_MODULES.values()}})
'''


def generate(provider: Provider, entities: Iterable[Entity], version: str = "") -> dict[str, str]:
    """Generate the source of each file, by file name. `version` is the constraint for `required_providers`."""
    label = f"{provider.source} {version}".strip()
    files: dict[str, str] = {}
    modules: dict[str, str] = {}
    module_names = {"__init__"}
    class_names: set[str] = set()
    for entity in entities:
        module = unique(module_name(entity, provider.name), module_names)
        class_ = unique(class_name(entity, provider.name), class_names)
        modules[class_] = module
        files[f"{module}.py"] = write_module(entity, class_, label)
    imports = (f"    from .{module} import {class_} as {class_}" for class_, module in modules.items())
    files["__init__.py"] = (HEADER + _INIT).format(
        label=label,
        name=provider.name,
        source=provider.source,
        version=version,
        imports="\n".join(sorted(imports)),
        modules="\n".join(f'    "{class_}": "{module}",' for class_, module in sorted(modules.items())),
    )
    return files


def differences(directory: Path, files: Mapping[str, str]) -> list[str]:
    """The names of the files in a directory that are outdated, missing or obsolete.

    Raises:
        SchemaError: the directory contains a Python file that was not generated.
    """
    existing = {path.name: path.read_text(encoding="utf-8") for path in sorted(directory.glob("*.py"))}
    foreign = [name for name, text in existing.items() if text.strip() and not text.startswith(_MARK)]
    if foreign:
        raise SchemaError(f"{directory} contains files that were not generated: {', '.join(foreign)}")
    return sorted(name for name in existing.keys() | files.keys() if existing.get(name) != files.get(name))


def write(directory: Path, files: Mapping[str, str]) -> list[str]:
    """Update or remove the files that `differences` finds, and return their names."""
    changed = differences(directory, files)
    directory.mkdir(parents=True, exist_ok=True)
    for name in changed:
        if name in files:
            (directory / name).write_text(files[name], encoding="utf-8", newline="\n")
        else:
            (directory / name).unlink()
    return changed
