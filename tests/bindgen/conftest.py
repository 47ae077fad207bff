"""Bindings for a fictional provider that uses every feature of the schema format."""

import importlib
import json
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from aether_infra.bindgen.__main__ import main

SCHEMA = Path(__file__).with_name("every.json")
type Document = dict[str, Any]


@pytest.fixture(scope="session")
def every(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ModuleType]:
    """The package that is generated from every.json."""
    directory = tmp_path_factory.mktemp("generated")
    arguments = [
        SCHEMA,
        "--provider",
        "example/every",
        "--version",
        "~> 1.0",
        "--out",
        directory / "every_bindings",
    ]
    assert main([str(argument) for argument in arguments]) == 0
    sys.path.insert(0, str(directory))
    yield importlib.import_module("every_bindings")
    sys.path.remove(str(directory))


@pytest.fixture
def declare(every: ModuleType) -> Callable[[Callable[[Any], Any]], Document]:
    """A function that applies a callback to a stack with the provider, and returns the Terraform JSON."""
    from cdktf import TerraformStack, Testing

    def run(declare: Callable[[Any], Any]) -> Document:
        stack = TerraformStack(Testing.app(), "stack")
        every.EveryProvider(stack, "every", region="here")
        declare(stack)
        document: Document = json.loads(Testing.synth(stack))
        return document

    return run
