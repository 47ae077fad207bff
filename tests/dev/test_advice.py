"""`dev` replaces sentences of other modules, so rewording one must not go unnoticed."""

import ast
from functools import cache
from pathlib import Path

import pytest

from aether_infra import applications
from aether_infra.applications.bug_checks.migration_checks import MAKE_VERSIONED, find_migration_defects
from aether_infra.applications.jars import Blueprint
from aether_infra.applications.migration_scripts import list_scripts
from aether_infra.dev.advice import CLUSTER_ADVICE, SCALE_ADVICE, adapt_advice
from aether_infra.errors import ConfigError
from aether_infra.messages.progress import report


@cache
def list_strings():
    paths = Path(applications.__file__).parent.rglob("*.py")
    sources = [path.read_text("utf-8") for path in paths]
    nodes = [node for each in sources for node in ast.walk(ast.parse(each))]
    return [node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]


@pytest.mark.parametrize(
    "advice", [each for each in (*CLUSTER_ADVICE, SCALE_ADVICE) if MAKE_VERSIONED not in each]
)
def test_a_message_still_ends_with_the_advice(advice):
    assert any(each.endswith(advice) for each in list_strings())


def test_an_edited_script_needs_only_a_new_database():
    old, new = (
        list_scripts(Blueprint("com.example:shop:1.0.0", {}, {"schema/V1__notes.sql": text}))
        for text in (b"CREATE TABLE ntoes ()", b"CREATE TABLE notes ()")
    )
    with pytest.raises(ConfigError, match="recreate your local database"), adapt_advice():
        raise ConfigError(each.problem for each in find_migration_defects(new, old))


def test_warnings_are_adapted_only_within_the_block(capsys):
    with adapt_advice():
        report("see aether-infra status")
    report("see aether-infra status")
    assert capsys.readouterr().err == "see the lines above\nsee aether-infra status\n"
