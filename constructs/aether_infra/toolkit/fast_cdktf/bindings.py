"""Loads the modules that jsii generates, and defines each class on first use.

A resource's module can have thousands of classes for its nested blocks, of which a stack needs a few. A class can be
requested in three ways: as a module attribute, as a global in the module's own code, and by jsii when Node.js returns
an instance.
"""

from __future__ import annotations

import builtins
import re
import sys
from collections.abc import Callable
from functools import cached_property, partial
from importlib import import_module
from importlib.machinery import SourceFileLoader
from importlib.util import source_hash
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, Final

from jsii import _reference_map
from jsii._reference_map import _try_import_type_module
from jsii._type_checking import check_type

from aether_infra.toolkit.fast_cdktf.cache import load_or_compute

BODY: Final = r".*\n(?: +r?'''(?:[^'\\]++|\\[\s\S]|'(?!''))*+'''\n|[ )].*\n|\n)*+"
"""Matches the rest of a top-level statement: docstrings, indented lines and blank lines."""
CLASS: Final = rf"(?m)^(?:@{BODY})*class (\w+){BODY}"
SUBMODULE: Final = r"(?m)^from \. import (\w+)\n"
SIGNATURE: Final = r"(?ms)^ +def \w+\(.*?:$"
TYPE_NAME: Final = r'(?<=[\[ ])("?)(\w+)\1(?=[\]:, )])'
TYPE_CHECKS: Final = r"type_hints = [\w.]+\((_typecheckingstub__\w+)\)((?:\n +check_type\(.*)+)"
UNNEEDED: Final = (
    # `_inline_type_checks` replaces these.
    "import typeguard",
    "from importlib.metadata import version",
    "TYPEGUARD_MAJOR_VERSION =",
    "def check_type(",
    "def _typecheckingstub__",
    # These look for other distributions with the same package.
    "from pkgutil import extend_path",
    "__path__ = extend_path(",
    # This copies all classes to a new module.
    "publication.publish()",
)
"""Prefixes of statements to skip."""
VERSION: Final = source_hash(Path(__file__).read_bytes()).hex()

type Outline = tuple[CodeType, dict[str, tuple[int, int]], dict[str, str], frozenset[str]]
"""A module's code without its classes, the source range of each class, class names by jsii name, and submodules."""

_owners: dict[str, tuple[ModuleType, str]] = {}
"""The module and name of each class, by jsii name."""


class BindingsLoader(SourceFileLoader):
    """Loads one generated module."""

    def exec_module(self, module: ModuleType) -> None:
        """Run the module without its classes."""
        self._variables = vars(module)
        # `python -O` compiles the type checks away, because they are conditional on `__debug__`.
        self._key = f"{VERSION} -O{sys.flags.optimize} {self.path} {self.path_stats(self.path)}"
        code, self._classes, jsii_names, self._submodules = load_or_compute(self._key, self._read_outline)
        _owners.update({jsii_name: (module, name) for jsii_name, name in jsii_names.items()})
        self._variables["__builtins__"] = _Builtins(self._define_class)
        self._variables["check_type"] = check_type
        exec(code, self._variables)  # noqa: S102
        # Newer bindings have a `__getattr__` for their submodules.
        self._variables["__getattr__"] = partial(self._get_attribute, self._variables.get("__getattr__"))
        self._variables["__dir__"] = lambda: self._variables["__all__"]

    def _get_attribute(self, fallback: Callable[[str], Any] | None, name: str) -> Any:
        if name in self._classes:
            return self._define_class(name)
        if name in self._submodules:
            return import_module(f"{self.name}.{name}")
        if fallback:
            return fallback(name)
        raise AttributeError(f"module {self.name!r} has no attribute {name!r}")

    def _define_class(self, name: str) -> Any:
        compile_class = partial(self._compile_class, *self._classes[name])
        exec(load_or_compute(f"{self._key} {name}", compile_class), self._variables)  # noqa: S102
        return self._variables[name]

    @cached_property
    def _source(self) -> str:
        return Path(self.path).read_text("utf-8")

    def _read_outline(self) -> Outline:
        start = self._source.find("\nimport jsii\n") + 1  # the docstring before has examples with classes
        classes = list(re.compile(CLASS).finditer(self._source, start))
        unneeded = rf"(?m)^(?:{'|'.join(map(re.escape, UNNEEDED))}){BODY}"
        head = self._source[:start]
        statements = re.sub(CLASS, _blank, self._source[start:])
        return (
            self._compile(re.sub(unneeded, _blank, head + re.sub(SUBMODULE, _blank, statements))),
            {found[1]: found.span() for found in classes},
            {name: found[1] for found in classes for name in re.findall(r'jsii_type="(.+?)"', found[0])},
            frozenset(re.findall(SUBMODULE, statements)),
        )

    def _compile_class(self, start: int, end: int) -> CodeType:
        source = re.sub(TYPE_CHECKS, self._inline_type_checks, self._source[start:end])
        source = re.sub(SIGNATURE, lambda found: re.sub(TYPE_NAME, self._enclose_class, found[0]), source)
        return self._compile("\n" * self._source.count("\n", 0, start) + source)

    def _enclose_class(self, name: re.Match[str]) -> str:
        """Make `get_type_hints` evaluate a class's name. Python looks up a bare name without `_Builtins`."""
        return f'"({name[2]})"' if name[2] in self._classes else name[0]

    def _inline_type_checks(self, checks: re.Match[str]) -> str:
        """Evaluate an argument's type only if it is passed: evaluating all of them would define most classes."""
        start = self._source.index(f"\ndef {checks[1]}(")
        stub = self._source[start : self._source.index("\n) -> ", start)]
        hints = dict(re.findall(r"(?m)^    \*?(\w+): (.+?)(?: = None)?,$", stub))

        def inline(check: re.Match[str]) -> str:
            name = check[1]
            hint = hints[name]
            call = f'check_type("argument {name}", {name}, {hint})'
            if f"*{name}:" in stub:
                call = f'check_type("argument {name}", {name}, typing.Tuple[{hint}, ...])'
            elif hint in {"builtins.str", "typing.Optional[builtins.str]"}:
                call = f"{name}.__class__ is builtins.str or {call}"
            return f"{name} is None or {call}" if hint.startswith(("typing.Optional", "typing.Any")) else call

        return "pass" + re.sub(r'check_type\(argname="argument (\w+)".*', inline, checks[2])

    def _compile(self, source: str) -> CodeType:
        # The code inherits `from __future__ import annotations`, so annotations do not define classes.
        return compile(source, self.path, "exec")


def _blank(statement: re.Match[str]) -> str:
    """Replace a statement with blank lines, to preserve line numbers in tracebacks."""
    return "\n" * statement[0].count("\n")


class _Builtins(dict[str, Any]):
    """Defines a class when the module's own code looks up its name, because Python falls back to builtins."""

    def __init__(self, define: Callable[[str], Any]) -> None:
        super().__init__(vars(builtins))
        self._define = define

    def __missing__(self, name: str) -> Any:
        return self._define(name)


def _define_type(class_fqn: str) -> bool:
    """Define a class that jsii does not know yet, and return whether jsii should retry its lookup."""
    imported = _try_import_type_module(class_fqn)
    return hasattr(*_owners[class_fqn]) if class_fqn in _owners else imported


_reference_map._try_import_type_module = _define_type  # noqa: SLF001 - jsii has no public hook
