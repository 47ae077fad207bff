"""Lists the public API of this version, and compares it with the record of the previous version.

`record_release.py` writes that record.
"""

# ruff: noqa: INP001 - a script, not a package

import ast
import inspect
import json
import re
from collections.abc import Callable, Iterator, Mapping
from functools import cache, cached_property
from importlib import import_module
from itertools import pairwise
from pathlib import Path
from typing import Any

import click

from aether_infra.cli.main import cli
from aether_infra.clouds import CLOUDS, SECTIONS, load_config_text
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.keys import REQUIRED, keys_of, tables_of
from aether_infra.manager.demo import create_demo_manager
from aether_infra.manager.http_api import ApiKeys, create_app

TESTS = Path(__file__).parents[1] / "tests"
NAMES_FILE = TESTS / "previous/names.txt"
"""Commands, routes, requests, classes and methods, each with its options, parameters, fields or attributes."""
KEYS_FILE = TESTS / "previous/keys.json"
"""Keys of `aether.toml`, each with its default and some accepted values."""
STACKS_FILE = TESTS / "terraform/earlier-versions.json.xz"
"""The examples of each version, with their stacks."""
TABLES = [
    *tables_of(AetherConfig, ""),
    *(each for name, load in SECTIONS.items() for each in tables_of(load(), f"cloud.{name}")),
]
KEYS = {f"{path}.{key.name}".lstrip("."): key for path, table in TABLES for key in keys_of(table).values()}
REQUIRED_KEYS = {path: key.check.example for path, key in KEYS.items() if key.default is REQUIRED}
VARIADIC = {inspect.Parameter.VAR_POSITIONAL: "*", inspect.Parameter.VAR_KEYWORD: "**"}


def read_record(path: Path) -> dict[str, set[str]]:
    """The words of each name in the record of names."""
    lines = (line.partition(":") for line in path.read_text("utf-8").splitlines())
    return {name: set(words.split()) for name, _, words in lines}


def list_options(command: click.Command) -> Iterator[str]:
    """The options, arguments and environment variables of a command."""
    for parameter in command.params:
        if isinstance(parameter, click.Option):
            yield from (*parameter.opts, *parameter.secondary_opts)
        else:
            yield "ARGUMENT"
        names = parameter.envvar or ()
        yield from (f"${name}" for name in ([names] if isinstance(names, str) else names))


@cache
def openapi() -> dict[str, Any]:
    """The manager's OpenAPI document, plus the routes that it omits."""
    manager = create_demo_manager()
    manager.journal.close()
    app = create_app(manager, ApiKeys("0123456789abcdef:local::ADMIN"))
    pages = {path: {"get": {}} for route in app.routes if (path := getattr(route, "path", None))}
    document = app.openapi()
    return document | {"paths": pages | document["paths"]}


@cache
def list_attributes(class_: type) -> Mapping[str, bool]:
    """Map each attribute of a class and its bases in this package to whether it is documented.

    An attribute is documented if it has a docstring or is listed under `Attributes:` in the class docstring.
    """
    if not class_.__module__.startswith("aether_infra"):
        return {}
    tree = ast.parse(inspect.getsource(class_))
    inherited = [list_attributes(base) for base in class_.__bases__]
    names = {*vars(class_)}.union(*inherited)
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store()):
                names.add(node.attr)
    documented = set(_find_documented(class_, tree))
    return {name: name in documented or any(each.get(name) for each in inherited) for name in names}


def _find_documented(class_: type, tree: ast.AST) -> Iterator[str]:
    for section in re.findall(
        r"^Attributes:\n((?: .*\n?)+)", inspect.cleandoc(class_.__doc__ or ""), re.MULTILINE
    ):
        yield from re.findall(r"^    (\w+):", section, re.MULTILINE)
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef) and ast.get_docstring(node):
            yield node.name
        body = getattr(node, "body", None)
        for pair in pairwise(body if isinstance(body, list) else ()):
            match pair:
                case ast.Assign(targets=[target]) | ast.AnnAssign(target=target), ast.Expr(
                    ast.Constant(str())
                ):
                    yield ast.unparse(target).removeprefix("self.")


def list_commands(command: click.Command, name: str) -> Iterator[tuple[str, click.Command]]:
    """Yield a command and its subcommands, each with its full name."""
    yield name, command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for inner in command.list_commands(context):
            yield from list_commands(command.get_command(context, inner), f"{name} {inner}")


def list_names() -> Iterator[str]:
    """Yield the public names of this version, each prefixed by its kind, such as `route GET /metrics`."""
    yield from (f"command {name}" for name, _ in list_commands(cli, "aether-infra"))
    for path, methods in openapi()["paths"].items():
        yield from (f"route {method.upper()} {path}" for method in methods)
    schemas = openapi()["components"]["schemas"]
    yield from (f"schema {name}" for name in schemas if not name.endswith("ValidationError"))  # FastAPI's own
    for cloud in ("", *CLOUDS):
        package = import_module(f"aether_infra.{cloud}".rstrip("."))
        for name in package.__all__:
            path, item = f"{cloud}.{name}".lstrip("."), getattr(package, name)
            yield f"python {path}"
            if isinstance(item, type):
                yield f"attributes {path}"
                yield from (f"method {path}.{method}" for method in list_methods(item))


def list_methods(class_: type) -> list[str]:
    """The names of the documented methods of a class and its bases in this package."""
    return [
        name
        for name, is_documented in list_attributes(class_).items()
        if is_documented and not name.startswith("_") and inspect.isroutine(getattr(class_, name, None))
        if not isinstance(inspect.getattr_static(class_, name), cached_property)
    ]


def find_item(public_name: str) -> Any:
    """The class, function, constant or method behind a public name."""
    kind, _, path = public_name.partition(" ")
    place, _, name = path.rpartition(".")
    if kind == "method":
        return getattr(find_item(f"python {place}"), name)
    return getattr(import_module(f"aether_infra.{place}".rstrip(".")), name)


def list_parameters(item: Callable[..., Any]) -> list[inspect.Parameter]:
    """The parameters of a function, method or class, without `self`."""
    # The metaclass of constructs hides their signature.
    signature = inspect.signature(item.__init__ if isinstance(item, type) else item)
    return [each for each in signature.parameters.values() if each.name != "self"]


def describe_parameters(item: Callable[..., Any]) -> Iterator[str]:
    """Yield what a callable accepts: `required`, `optional=`, `1:first`, `*` and `**`."""
    for position, each in enumerate(list_parameters(item), 1):
        if each.kind in VARIADIC:
            yield VARIADIC[each.kind]
            continue
        yield each.name if each.default is each.empty else f"{each.name}="
        if each.kind != each.KEYWORD_ONLY:
            yield f"{position}:{each.name}"


def find_parameters(public_name: str, *, only_documented: bool = False) -> set[str]:
    """The options, fields, arguments or attributes of a public name.

    Args:
        public_name: a result of `list_names`.
        only_documented: omit undocumented attributes, which a new version must not make public.
    """
    kind, _, name = public_name.partition(" ")
    if kind == "command":
        return set(list_options(dict(list_commands(cli, "aether-infra"))[name]))
    if kind == "route":
        method, path = name.split()
        return {each["name"] for each in openapi()["paths"][path][method.lower()].get("parameters", ())}
    if kind == "schema":
        return set(openapi()["components"]["schemas"][name]["properties"])
    item = find_item(public_name)
    if kind == "attributes":
        return {
            name
            for name, is_documented in list_attributes(item).items()
            if not name.startswith("_") and (is_documented or not only_documented)
        }
    # A class without a constructor of its own has Python's, whose signature says nothing.
    has_signature = inspect.isfunction(item.__init__) if isinstance(item, type) else callable(item)
    return set(describe_parameters(item)) if has_signature else set()


def compare_names(recorded: Mapping[str, set[str]]) -> Iterator[str]:
    """Yield each recorded name or parameter that is gone, and each argument that has become required."""
    names = set(list_names())
    for name, before in recorded.items():
        if name not in names:
            yield name
            continue
        now = find_parameters(name)
        lost = before - now - {each.removesuffix("=") for each in now}  # An argument may become optional.
        yield from (f"{name}: {each}" for each in sorted(lost))
        if name.startswith(("python ", "method ")):
            yield from (f"{name}: requires {each}" for each in sorted(now - before) if each.isidentifier())


def compare_keys(recorded: Mapping[str, Any]) -> Iterator[str]:
    """Yield each recorded key that is gone, has another default or rejects a value, and each new required key."""
    for path, before in recorded.items():
        if path not in KEYS:
            yield f"key {path}"
            continue
        if before["default"] not in ("required", None) and find_default(path) != before["default"]:
            yield f"key {path}: default"
        for value in before["accepts"]:
            if list(KEYS[path].check.problems(value, path)):
                yield f"key {path}: rejects {value}"
    for path in REQUIRED_KEYS:
        if recorded.get(path, {}).get("default") != "required":
            yield f"key {path}: required"


def find_default(path: str) -> Any:
    """The value of a key in a configuration that sets only the required keys."""
    _, cloud, *_ = path.split(".")
    # Such a configuration lacks an optional table, such as that of a database.
    value = _smallest_config(cloud if cloud in CLOUDS else "aws").get(path, KEYS[path].toml_default)
    return list(value) if isinstance(value, tuple) else value


@cache
def _smallest_config(cloud: str) -> Mapping[str, Any]:
    required = [
        f"{path} = {json.dumps(value)}"
        for path, value in REQUIRED_KEYS.items()
        if path.startswith(f"cloud.{cloud}.")
    ]
    return dict(load_config_text("\n".join(required) or f"[cloud.{cloud}]").every_value())
