"""The documents generated from the table classes: JSON Schema, reference page, starter file and `validate --show`."""

import json
import re
import tomllib
from functools import reduce
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from jsonschema import Draft202012Validator

from aether_infra.clouds import CLOUDS, SECTIONS, load_config, load_config_text
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.json_schema import json_schema
from aether_infra.config.keys import REQUIRED, Key, docs_of, keys_of, tables_of
from aether_infra.config.reference import COMMAND, FILE_NAME, reference_page
from aether_infra.config.show import show_config
from aether_infra.config.starter import starter_file
from aether_infra.errors import ConfigError

ROOT = Path(__file__).parents[2]
CONFIGS = sorted([*ROOT.glob("apps/examples/*.toml"), *ROOT.glob("tests/configs/*.toml")])
CLASSES = {name: load() for name, load in SECTIONS.items()}
SCHEMA = json_schema(CLASSES)
VALIDATOR = Draft202012Validator(SCHEMA)
TABLES = dict(tables_of(AetherConfig, "")) | {
    path: table for name, class_ in CLASSES.items() for path, table in tables_of(class_, f"cloud.{name}")
}
KEYS = {
    f"{path}.{key.name}": key
    for path, table in TABLES.items()
    for key in keys_of(table).values()
    if not key.table
}


def required(cloud: str) -> str:
    """A cloud's table with only its required keys."""
    keys = [key for key in keys_of(CLASSES[cloud]).values() if key.default is REQUIRED]
    return f"[cloud.{cloud}]\n" + "".join(f"{key.name} = {json.dumps(key.check.example)}\n" for key in keys)


def test_every_key_has_a_description_and_a_valid_default_and_example() -> None:
    assert len(KEYS) > 200
    for path, key in KEYS.items():
        assert re.fullmatch(r"v?[A-Z].*\.", docs_of(TABLES[path.rpartition(".")[0]])[key.attribute]), path
        for value in (key.toml_default, key.check.example):
            assert value in (None, "", []) or not list(key.check.problems(value, path))


@pytest.mark.further
def test_the_schema_is_valid() -> None:
    Draft202012Validator.check_schema(SCHEMA)
    assert json.loads(json.dumps(SCHEMA)) == SCHEMA


@pytest.mark.parametrize("path", CONFIGS, ids=lambda path: path.stem)
def test_the_schema_accepts_every_example(path: Path) -> None:
    tables = tomllib.loads(path.read_text(encoding="utf-8"))
    assert [error.message for error in VALIDATOR.iter_errors(tables)] == []


def test_the_schema_accepts_a_provider_from_the_environment() -> None:
    assert VALIDATOR.is_valid({"cloud": {"provider": "${env:CLOUD}", "aws": {}}})


@pytest.mark.parametrize(
    "text",
    [
        "cloud = { provider = 'awz', aws = {} }",
        "cluster.nodes = 4\ncloud.aws = {}",
        "cloud.aws.regoin = 'eu-west-1'",
        "cloud.aws = { compute = 'ec2', data = 'efs' }",
        "cloud.aws.vpc_cidr = '10.0.0.0/24'",
        "cloud.gcp = {}",
        "cluster.name = 'x'",
    ],
)
def test_the_schema_rejects_invalid_values(text: str) -> None:
    assert not VALIDATOR.is_valid(tomllib.loads(text))


def test_the_reference_page_is_up_to_date() -> None:
    page = reference_page(CLASSES)
    assert (ROOT / FILE_NAME).read_text(encoding="utf-8") == page, f"run: {COMMAND}"
    assert all(f"\n| `{key.name}` |" in page for key in KEYS.values())


@pytest.mark.parametrize("path", CONFIGS, ids=lambda path: path.stem)
def test_show_prints_an_equivalent_configuration(path: Path) -> None:
    config = load_config(path)
    shown = load_config_text(show_config(config, SECTIONS))
    assert shown == config
    assert shown.warnings == config.warnings


def test_show_prints_the_memory_that_the_pods_request() -> None:
    assert 'memory_request = "2Gi"  # default' in show_config(
        load_config_text("[cloud.kubernetes]"), SECTIONS
    )


def test_show_marks_defaults_and_keeps_environment_references() -> None:
    config = load_config_text(
        "cloud.domain = '${env:HOST}'\n[cloud.aws]\nspot = true", environment={"HOST": "a.example"}
    )
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HOST", "a.example")
        text = show_config(config, SECTIONS)
    assert 'domain = "${env:HOST}"\n' in text
    assert "spot = true\n" in text
    assert 'region = "us-west-2"  # default\n' in text
    assert "system_instance_type" not in text, "Fargate does not use this key"


@pytest.mark.parametrize("cloud", CLOUDS)
def test_the_starter_file_preserves_the_answers(cloud: str) -> None:
    answers = f"cluster.name = 'shop'\ncloud.state = {{ backend = 's3', bucket = 'b' }}\n{required(cloud)}"
    config = load_config_text(answers)
    text = starter_file(config)
    assert load_config_text(text) == config
    with_hints = re.sub(r"(?m)^# (?=\[|[\w.]+ = )", "", text)
    assert load_config_text(
        re.sub(r"(?m)^(authorized_cidrs|endpoint_public|domain) = .*\n", "", with_hints)
    ).clouds == (cloud,)


def test_the_starter_file_preserves_a_long_quoted_key() -> None:
    config = load_config_text(f"cloud.tags.'{'cost center ' * 8}id' = '7'\n[cloud.aws]")
    assert load_config_text(starter_file(config)) == config


VALUES = st.recursive(
    st.one_of(
        st.text('ab1-./$:{}"\\\x7fé', max_size=8),
        st.integers(-3, 10**6),
        st.booleans(),
        st.sampled_from(["10.0.0.0/16", "eks", "vm", "none", "${env:HOME}", "${env:", "2Gi", 2.5]),
    ),
    lambda inner: st.one_of(
        st.lists(inner, max_size=3), st.dictionaries(st.text("ab .", max_size=3), inner, max_size=3)
    ),
    max_leaves=4,
)


def values(key: Key) -> st.SearchStrategy[Any]:
    """Valid and invalid values for a key."""
    known = [
        value for value in (*key.check.choices, key.check.example, key.toml_default) if value is not None
    ]
    return st.one_of(st.sampled_from(known), st.sampled_from(known), VALUES) if known else VALUES


@pytest.mark.further
@settings(max_examples=150, derandomize=True, database=None)
@given(st.data())
def test_any_values_load_or_report_problems(data: st.DataObject) -> None:
    cloud = data.draw(st.sampled_from(sorted(CLASSES)))
    tables = tomllib.loads(required(cloud))
    paths = [
        path
        for path in KEYS
        if not path.startswith("cloud.") or path.split(".")[1] not in {*CLASSES} - {cloud}
    ]
    for path in data.draw(st.lists(st.sampled_from(paths), max_size=5)):
        *parents, name = path.split(".")
        reduce(lambda table, parent: table.setdefault(parent, {}), parents, tables)[name] = data.draw(
            values(KEYS[path])
        )
    text = "\n".join(f"{json.dumps(name)} = {toml(value)}" for name, value in tables.items())
    try:
        config = load_config_text(text, environment={"HOME": "/root"})
    except ConfigError:
        return
    assert [error.message for error in VALIDATOR.iter_errors(tomllib.loads(text))] == []
    for section in config.sections.values():
        assert config.aether_cluster(section).settings_file


def toml(value: Any) -> str:
    """Format a value as inline TOML."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{json.dumps(key)} = {toml(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return f"[{', '.join(map(toml, value))}]"
    return json.dumps(value).replace("\x7f", "\\u007f")
