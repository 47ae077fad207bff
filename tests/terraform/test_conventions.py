"""Every construct follows the conventions that its base class cannot enforce."""

import ast
import inspect
import re
import textwrap
from collections.abc import Iterator
from importlib import import_module
from typing import Any, Literal, get_args, get_origin, get_type_hints

import pytest
from constructs import Construct

from aether_infra.clouds import SECTIONS
from aether_infra.config.keys import Key, keys_of, tables_of
from aether_infra.config.shared_tables import SharedTables
from aether_infra.config.type_options import list_options
from aether_infra.terraform.cluster_construct import ClusterConstruct
from aether_infra.terraform.component import Component

SHARED_KEYS = [key for _, table in tables_of(SharedTables, "") for key in keys_of(table).values()]
INDEPENDENT = {"protect", "public", "autoscaler"}
"""Arguments with a default of their own, although a key has a similar name."""


def list_components(cloud: str) -> list[Any]:
    package = import_module(f"aether_infra.{cloud}")
    exports = (getattr(package, name) for name in package.__all__)
    return [each for each in exports if inspect.isclass(each) and issubclass(each, Component)]


def parse_constructor(class_: Any) -> Any:
    return ast.parse(textwrap.dedent(inspect.getsource(class_.__init__))).body[0]


def list_keys(cloud: str, argument: str) -> Iterator[Key]:
    """The keys that an argument can stand for, such as `vpc_cidr` for `cidr`."""
    keys = [*keys_of(SECTIONS[cloud]()).values(), *SHARED_KEYS]
    return (key for key in keys if f"_{key.name}".endswith(f"_{argument}"))


@pytest.mark.parametrize("cloud", SECTIONS)
def test_no_argument_repeats_the_default_of_a_key(cloud: str) -> None:
    repeated = []
    for class_ in list_components(cloud):
        arguments = parse_constructor(class_).args
        for argument, default in zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True):
            if isinstance(default, ast.Constant) and default.value not in (None, ""):
                keys = list_keys(cloud, argument.arg)
                if argument.arg not in INDEPENDENT and any(key.default == default.value for key in keys):
                    repeated.append(f"{class_.__name__}({argument.arg}=)")
    assert not repeated, "use DEFAULTS of the cloud's config.py, or SHARED_DEFAULTS"


def list_options_and_items(hint: Any) -> list[Any]:
    options = list_options(hint)
    return options + [item for option in options for each in get_args(option) for item in list_options(each)]


@pytest.mark.parametrize("cloud", SECTIONS)
def test_an_argument_has_the_choices_of_its_key(cloud: str) -> None:
    keys = keys_of(SECTIONS[cloud]())
    choices = {f"Literal{list(key.check.choices)}" for key in keys.values()}
    for class_ in list_components(cloud):
        written = ast.unparse(parse_constructor(class_).args)
        assert not [each for each in choices if each in written], "share an alias with the key"
        for name, hint in get_type_hints(class_.__init__).items():
            for option in list_options_and_items(hint):
                if get_origin(option) is Literal and name in keys:
                    assert set(get_args(option)) == set(keys[name].check.choices), (
                        f"{class_.__name__}({name}=)"
                    )


@pytest.mark.parametrize("cloud", SECTIONS)
def test_constructors_are_validated_and_pass_their_parts_to_finish(cloud: str) -> None:
    for class_ in list_components(cloud):
        constructor = parse_constructor(class_)
        assert ast.unparse(constructor.decorator_list).startswith("validated(extends="), class_.__name__
        if "problems" in {each.arg for each in constructor.args.args}:  # a base class
            continue
        hints = get_type_hints(class_.__init__)
        parts = [
            each.arg
            for each in constructor.args.kwonlyargs
            for option in list_options_and_items(hints[each.arg])
            if Construct in getattr(option, "__mro__", ())
        ]
        if parts or issubclass(class_, ClusterConstruct):
            last = ast.unparse(constructor.body[-1])
            assert last.startswith("self._finish("), class_.__name__
            assert all(name in last for name in parts), class_.__name__


@pytest.mark.parametrize("cloud", SECTIONS)
def test_each_compute_type_has_one_cluster_class(cloud: str) -> None:
    section = SECTIONS[cloud]()
    declared = [vars(each).get("_COMPUTE_TYPE") for each in list_components(cloud)]
    assert sorted((each.cloud, each.name, each.on_kubernetes) for each in declared if each) == sorted(
        (cloud, name, name == section.kubernetes) for name in keys_of(section)["compute"].check.choices
    )


@pytest.mark.parametrize("cloud", SECTIONS)
def test_no_attribute_is_set_before_the_constructor_of_the_base_class(cloud: str) -> None:
    classes = {
        base for each in list_components(cloud) for base in each.__mro__ if issubclass(base, Component)
    }
    for class_ in classes:
        before = inspect.getsource(class_.__init__).partition("super().__init__")[0]
        assert not re.search(r"self\.\w+(: .+)? = ", before), class_.__name__
