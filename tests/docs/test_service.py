"""The production examples and the table of features agree with what `tests/integration/service/` runs on real nodes."""

import re
import tomllib
from pathlib import Path

import database_manual
import pytest
import tomli_w
from doc_pages import ROOT
from service_steps import FEATURES, list_steps

from aether_infra.clouds import load_config, load_config_text

DATABASE = database_manual.read_settings("jdbc_url")["database"]
PARAMETERS = DATABASE["jdbc_url"].partition("?")[2]


def test_each_feature_has_a_step_on_real_nodes() -> None:
    page = (ROOT / "docs/reference/limits.md").read_text("utf-8")
    section = page.partition("## Aether's features")[2].partition("\n## ")[0]
    assert re.findall(r"(?m)^\| (.+?) \|", section)[2:] == list(FEATURES)
    assert set(FEATURES.values()) <= set(map(str, list_steps(Path(), Path())))


@pytest.mark.parametrize("url_key", ["jdbc_url", "async_url"])
def test_the_documented_database_gets_no_warning(url_key: str) -> None:
    tables = database_manual.read_settings(url_key) | {"cluster": {"version": "1.0.0-alpha"}}
    tables["cloud"] |= {
        "image": "ghcr.io/acme/node:1.0.0",
        "domain": "shop.acme.io",
        "aws": {"region": "us-west-2"},
    }
    warnings = load_config_text(tomli_w.dumps(tables)).warnings
    assert not [each for each in warnings if "placeholder" not in each.message]


@pytest.mark.parametrize(
    "path", sorted(ROOT.glob("apps/examples/*-production.toml")), ids=lambda path: path.stem
)
def test_a_production_example_follows_the_checklist(path: Path) -> None:
    tables = tomllib.loads(path.read_text("utf-8"))
    assert tables["cloud"].keys() >= {"state", "domain"}
    assert "@sha256:" in tables["cloud"]["image"]
    if "database" not in tables["cloud"].get("aws", {}):
        assert tables["database"]["jdbc_url"].endswith(PARAMETERS)
        assert tables["database"]["pool_config"] == DATABASE["pool_config"]
    assert not [each for each in load_config(path).warnings if "placeholder" not in each.message]
