"""The exact errors and warnings for every configuration in `invalid.txt` and `valid.txt`."""

import tomllib
from collections.abc import Mapping
from difflib import unified_diff
from pathlib import Path
from typing import Any

import pytest
import tomli_w

from aether_infra.clouds import CLOUDS, load_config_text
from aether_infra.errors import ConfigError, Problem

DIRECTORY = Path(__file__).parent
ENVIRONMENT = {"BAD_REGION": "nowhere-at-all"}


def merge(tables: Any, defaults: Any) -> Any:
    """Fill in the missing keys of a table from defaults, recursively."""
    if not (isinstance(tables, dict) and isinstance(defaults, dict)):
        return tables
    return {**defaults, **{key: merge(value, defaults.get(key)) for key, value in tables.items()}}


def complete(tables: dict[str, Any], defaults: Mapping[str, Any]) -> dict[str, Any]:
    """Add the shared defaults to a case, and a cloud if it has none."""
    cloud = tables.setdefault("cloud", {})
    clouds = [name for name in cloud if name in CLOUDS]
    if not clouds and "provider" not in cloud:
        clouds = ["aws"]
        cloud["aws"] = {}
    if len(clouds) > 1:
        cloud.setdefault("provider", clouds[0])
    used = {name: value for name, value in defaults["cloud"].items() if name in clouds or name not in CLOUDS}
    merged: dict[str, Any] = merge(tables, {**defaults, "cloud": used})
    return merged


def messages(tables: Mapping[str, Any]) -> tuple[Problem, ...]:
    """The errors of a configuration, or else its warnings, except the one about placeholders that all cases get."""
    try:
        warnings = load_config_text(tomli_w.dumps(tables), environment=ENVIRONMENT).warnings
        return tuple(each for each in warnings if not each.message.startswith("contains placeholder values"))
    except ConfigError as error:
        return error.problems


@pytest.mark.further
@pytest.mark.parametrize("name", ["invalid.txt", "valid.txt"])
def test_every_configuration_gets_the_recorded_messages(name: str, request: pytest.FixtureRequest) -> None:
    text = (DIRECTORY / name).read_text(encoding="utf-8")
    introduction, defaults, *blocks = text.strip().split("\n\n")
    recorded = [introduction, defaults]
    for block in blocks:
        lines = [line for line in block.splitlines() if not line.startswith(">")]
        tables = tomllib.loads("\n".join(lines))
        found = messages(complete(tables, tomllib.loads(defaults))) if tables else ()
        recorded.append("\n".join([*lines, *(f"> {message}" for message in found)]))
    actual = "\n\n".join(recorded) + "\n"
    if request.config.option.update_snapshots:
        (DIRECTORY / name).write_text(actual, encoding="utf-8")
        return
    difference = "\n".join(unified_diff(text.splitlines(), actual.splitlines(), name, "now", lineterm=""))
    assert not difference, difference
