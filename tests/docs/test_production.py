"""The commands and settings of "Go to production" are valid. `tests/integration/aws/test_database.py` runs them."""

import tomllib
from pathlib import Path
from typing import Any

import database_manual
import pytest
import tomli_w
from doc_pages import merge
from production_guide import COMMANDS, SCALING

from aether_infra.aws.database_settings import POOL
from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text


@pytest.fixture
def first(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """The file that the guide's first command writes."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("AETHER_CONFIG", raising=False)
    assert run(COMMANDS[0].split()[1:]) == 0
    return tomllib.loads(Path("aether.toml").read_text("utf-8"))


def test_six_commands_lead_to_the_first_release() -> None:
    assert COMMANDS[6:] == ["aether-infra image push"]


def test_the_files_have_a_database_and_no_warning(first: dict[str, Any]) -> None:
    for tables in (first, merge(first, SCALING)):
        config = load_config_text(tomli_w.dumps(tables))
        assert config.has_key("cloud.aws.database")
        assert [each for each in config.warnings if "placeholder" not in each.message] == []


def test_the_database_has_the_pool_whose_failover_is_tested() -> None:
    assert database_manual.read_settings("async_url")["database"]["pool_config"] == POOL


@pytest.mark.emulated
def test_the_second_deployment_is_a_rolling_update(
    first: dict[str, Any], capsys: pytest.CaptureFixture[str]
) -> None:
    image = {"cloud": {"image": "ghcr.io/acme/node:1.0.0-alpha"}}
    Path("final.toml").write_text(tomli_w.dumps(merge(merge(first, SCALING), image)), "utf-8")
    assert run(["diff", "aether.toml", "final.toml", "--check"]) == 0
    assert "node-1, node-2, node-3 restart one at a time" in capsys.readouterr().out
