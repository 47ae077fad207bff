"""A team's program that keeps track of the arguments that it passes to the public API."""

import inspect
import json
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping
from itertools import count
from tempfile import mkdtemp
from typing import Any

from cdktf import App, TerraformStack, TerraformVariable, Token
from public_api import NAMES_FILE, VARIADIC, find_item, list_names, list_parameters, read_record
from stack_json import assert_references_resolved, render_app
from team_stacks import PROVIDERS, load

from aether_infra import AetherCluster

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
CLUSTER_ARGUMENTS = {
    "image": "registry.example.com/patched-node:1",
    "max_concurrent_requests": 37,
    "core_nodes": 5,
    "retiring_nodes": 2,
    "min_nodes": 6,
    "max_nodes": 9,
    "worker_mode": "standalone",
    "application_port": 8171,
    "environment": {"STAGE": "staging-1"},
    "settings": {"shop": {"currency": "shilling"}},
    "java_options": "-Duser.timezone=Etc/UTC",
    "repairs": True,
    "public_routes": ["GET /catalog/{id}"],
    "cors_origins": ["https://pages.example.com"],
    "protect": False,
    "plain_http": True,
}
"""The arguments that every cluster has."""
ACCESS_ARGUMENTS = {
    "public": True,
    "allowed_cidrs": ["198.51.100.0/25"],
    "management_cidrs": ["10.99.0.0/26"],
}
"""The arguments for the load balancers, which every cluster on a cloud but `GkeCluster` has."""


class Program:
    """One stack on one cloud. Construct with `add`, call with `call`, and end with `check`."""

    def __init__(self, cloud: str) -> None:
        self._app = App(outdir=mkdtemp())
        self._ids = (f"c{number}" for number in count())
        self._passed: dict[Callable[..., Any], set[str]] = defaultdict(set)
        self._values: list[tuple[str, str, str]] = []
        self.stack = TerraformStack(self._app, "shop")
        provider = PROVIDERS[cloud]
        self.provider = load(provider.class_path)(self.stack, "default", **provider.arguments)

    def call(self, function: Any, /, *positional: Any, **named: Any) -> Any:
        """Call a function, method or class."""
        parameters = list_parameters(function)
        bound = inspect.Signature(parameters).bind(*positional, **named).arguments
        words = {VARIADIC.get(each.kind, each.name) for each in parameters if each.name in bound}
        # A class passes its arguments on to its bases.
        for each in function.__mro__ if isinstance(function, type) else [function]:
            self._passed[_code_of(each)] |= words
        result = function(*positional, **named)
        for name, value in bound.items():
            self._values += [
                (getattr(function, "__qualname__", ""), name, each) for each in _list_literals(value)
            ]
        return result

    def add(self, class_: type, /, *positional: Any, **named: Any) -> Any:
        """Add a construct to the stack, with the meta-arguments if it has them."""
        if "provider" in {each.name for each in list_parameters(class_)}:
            named = {"provider": self.provider, "depends_on": []} | named
        return self.call(class_, self.stack, next(self._ids), *positional, **named)

    def add_from_cluster(self, class_: type, name: str, /, **named: Any) -> Any:
        """Add a cluster that an `AetherCluster` describes, which excludes the arguments that it replaces."""
        return self.add(class_, image=IMAGE, cluster=AetherCluster(name=name, max_nodes=5), **named)

    def add_unknown(self) -> str:
        """Add a variable, and return its value."""
        return TerraformVariable(self.stack, next(self._ids), type="string").string_value

    def check(self, package: str, *, indirect: Collection[str] = ()) -> None:
        """Assert that the program has used all of a package, and that its values are in the stack.

        Args:
            package: the name of a cloud.
            indirect: arguments that do not appear in the stack as they were passed, such as `Network(cidr)`.
        """
        self.assert_complete(package)
        stack = render_app(self._app)["shop"]
        assert_references_resolved(stack)
        text = json.dumps(stack).lower()
        lost = [
            f"{function}({name}={value})"
            for function, name, value in self._values
            if name != "id_" and f"{function}({name})" not in indirect and value.lower() not in text
        ]
        assert not lost, "\n".join(["not in the stack:", *lost])

    def assert_complete(self, package: str) -> None:
        """Assert that the program has used everything that a cloud's package has released, or with `""` the rest."""
        unused = sorted(set(self._find_unused(package)))
        assert not unused, "\n".join(["never used:", *unused])

    def _find_unused(self, package: str) -> Iterator[str]:
        """What this version has removed is left to `previous/test_api.py`."""
        recorded = read_record(NAMES_FILE)
        for name in recorded.keys() & list_names():
            words = recorded[name]
            if not (name.startswith("method ") or (name.startswith("python ") and words)):
                continue
            code = _code_of(item := find_item(name))
            if _package_of(item) != package:
                continue
            if code not in self._passed:
                yield name
                continue
            arguments = {word.removesuffix("=") for word in words if ":" not in word}
            arguments &= {VARIADIC.get(each.kind, each.name) for each in list_parameters(item)}
            yield from (f"{name}: {each}" for each in arguments - self._passed[code])


def _code_of(item: Any) -> Any:
    """The function behind a class or a bound method, which is the same for all classes that inherit it."""
    return item.__init__ if isinstance(item, type) else getattr(item, "__func__", item)


def _package_of(item: Any) -> str:
    package = item.__module__.removeprefix("aether_infra.").partition(".")[0]
    return package if package in PROVIDERS else ""


def _list_literals(value: Any) -> Iterator[str]:
    """The strings and integers in an argument."""
    if isinstance(value, Mapping):
        value = list(value.values())
    if isinstance(value, list | tuple):
        for each in value:
            yield from _list_literals(each)
    elif type(value) in {str, int} and not Token.is_unresolved(value):
        yield str(value)
