"""Strings from `aether.toml` reach Terraform unchanged, even if they look like interpolations."""

import json
import re
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest
import tomli_w
from edits import COMPUTE_TYPES

from aether_infra.clouds import load_config, load_config_text
from aether_infra.config.keys import keys_of
from aether_infra.errors import ConfigError
from aether_infra.synth import render_stacks
from configs import ROOT

EXPRESSION = "a${b}"
ESCAPED_TWICE = r".{40}a(?:\$|\\+u0024){2}(?:\$|(?<=u0024))\{b\}"


def write_expressions(example: Path) -> str:
    """The TOML of an example, with an interpolation as the value of every key that accepts one."""
    config = load_config(example)
    tables: dict[str, Any] = dict(config.tables)
    for path, table in config.every_table():
        for key in keys_of(type(table)).values():
            for value in (EXPRESSION, [EXPRESSION], {"name": EXPRESSION}):
                changed = deepcopy(tables)
                place = changed
                for name in filter(None, path.split(".")):
                    place = place.setdefault(name, {})
                if key.table or list(key.check.problems(value, key.name)):
                    continue
                place[key.name] = value
                try:
                    load_config_text(tomli_w.dumps(changed))
                except ConfigError:  # it conflicts with other keys
                    continue
                tables = changed
    return tomli_w.dumps(tables)


@pytest.mark.emulated
@pytest.mark.parametrize("example", COMPUTE_TYPES)
def test_configured_strings_are_escaped(example: str) -> None:
    text = write_expressions(ROOT / f"apps/examples/{example}.toml")
    assert EXPRESSION in text
    stacks = json.dumps(render_stacks([load_config_text(text)]))
    assert not re.findall(r".{40}a\$\{b\}", stacks)
    assert not re.findall(ESCAPED_TWICE, stacks)


@pytest.mark.further
@pytest.mark.parametrize("example", ["apps/examples/azure.toml", "tests/configs/azure-vm-manager.toml"])
def test_tags_are_escaped_once_in_the_namespace_and_the_managers_settings(example: str) -> None:
    tables: dict[str, Any] = deepcopy(dict(load_config(ROOT / example).tables))
    tables["cloud"]["tags"] = {"team": EXPRESSION}
    stacks = json.dumps(render_stacks([load_config_text(tomli_w.dumps(tables))]))
    assert "a$${b}" in stacks
    assert not re.findall(ESCAPED_TWICE, stacks)
