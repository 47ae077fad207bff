"""The configurations of "Go to production" follow from each other."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path

import database_manual
import pytest
import tomli_w
from doc_pages import ROOT, blocks, merge

from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text

PAGE = ROOT / "docs/how-to/production.md"
FIRST, ADDITIONS = map(tomllib.loads, blocks(PAGE, "toml"))
FINAL = merge(FIRST, ADDITIONS)


@pytest.fixture(autouse=True)
def _empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("AETHER_CONFIG", raising=False)


def test_the_first_file_only_adds_to_what_init_writes() -> None:
    (command,) = re.findall(r"\$ aether-infra (init .*)", PAGE.read_text("utf-8"))
    assert run(command.split()) == 0
    assert merge(FIRST, tomllib.loads(Path("aether.toml").read_text("utf-8"))) == FIRST


def test_the_final_file_has_the_tested_database_settings_and_no_warning() -> None:
    assert FINAL["database"] == database_manual.read_settings("jdbc_url")["database"]
    warnings = load_config_text(tomli_w.dumps(FINAL)).warnings
    assert [each for each in warnings if "placeholder" not in each.message] == []


@pytest.mark.emulated
def test_the_second_deployment_is_a_rolling_update(capsys: pytest.CaptureFixture[str]) -> None:
    Path("first.toml").write_text(tomli_w.dumps(FIRST), "utf-8")
    Path("final.toml").write_text(tomli_w.dumps(FINAL), "utf-8")
    assert run(["diff", "first.toml", "final.toml", "--check"]) == 0
    assert "node-1, node-2, node-3 restart one at a time" in capsys.readouterr().out
