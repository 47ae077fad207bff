"""`make test-previous` accepts exactly the listed differences, and says when it cannot run."""

from pathlib import Path

import previous_release
import pytest
from json_outputs import COMMANDS
from public_api import list_commands, list_options

from aether_infra.cli.main import cli


def test_unexpected_and_outdated_differences_are_problems() -> None:
    failures = ["tests.test_a::test_listed[aws]", "tests.test_a::test_broken"]
    expected = {"*::test_listed*": "reworded", "*::test_fixed": "reworded"}
    assert list(previous_release.find_problems(failures, expected)) == [
        "unexpected difference: tests.test_a::test_broken",
        "no longer differs: *::test_fixed",
    ]


def test_a_json_field_may_be_added_but_not_removed_or_retyped() -> None:
    old = {"list": [{"id": 1, "cpu": 1, "zone": None, "host": {"name": None}}], "show": []}
    new = {"list": [{"id": "1", "cpu": 0.5, "zone": "a", "host": {}, "age": 3}], "show": []}
    assert list(previous_release.find_lost_fields(old, new)) == [
        "list --json: [].host.name",
        "list --json: [].id as a number",
        "show --json: that version printed nothing to compare",
    ]


def test_every_command_with_json_output_is_compared() -> None:
    names = [name.strip() for name, command in list_commands(cli, "") if "--json" in list_options(command)]
    assert "node list" in names
    assert [name for name in names if not any(line.startswith(name) for line in COMMANDS)] == []


def test_a_checkout_without_history_skips_visibly(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(previous_release, "ROOT", tmp_path)
    assert previous_release.main([]) == 0
    assert capsys.readouterr().out.startswith("SKIPPED: ")


def test_a_wrong_commit_is_not_taken_for_a_missing_history(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(previous_release, "has_release", lambda version: version == "0.6.0")
    with pytest.raises(SystemExit, match=r"correct releases\.toml"):
        previous_release.main([])
