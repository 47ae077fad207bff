"""Updates on Fargate while a zone is down. Each test has its own emulator and provider."""

import tomllib
from pathlib import Path

import pytest
from doc_pages import ROOT, blocks
from emulated_platform import run_platform
from real_terraform import assert_unchanged
from update_sequences import Config

pytestmark = [pytest.mark.weekly, pytest.mark.timeout(3600)]


def test_the_override_gets_past_a_lost_zone_on_fargate(tmp_path: Path) -> None:
    with run_platform("fargate", tmp_path) as platform:
        platform.fail("node-2", "zone-outage")
        assert "TF_VAR_aether_allow_destructive=true" in platform.apply(Config(1))
        platform.arguments = ("-var=aether_allow_destructive=true",)
        assert platform.apply(Config(1)) == ""
        assert platform.find_outdated(Config(1)) <= {"node-2"}
        platform.arguments = ()
        assert "node-2 has not rejoined" in platform.apply(Config(1))
        platform.repair()
        assert platform.apply(Config(1)) == ""
        assert_unchanged(platform.directory)


def test_the_recipe_for_a_lost_zone_moves_only_the_first_node_and_back(tmp_path: Path) -> None:
    [recipe] = blocks(ROOT / "docs/how-to/recover.md", "toml")
    with run_platform("fargate", tmp_path) as platform:
        others = platform.request()["nodes"]
        home = others.pop("node-1")["subnets"]
        platform.request(lost_subnet=home[0])
        assert platform.find_voters() == others.keys()

        platform.options = tomllib.loads(recipe)["cloud"]["aws"]
        assert platform.apply(Config()) == ""
        assert len(platform.find_voters()) == 3
        assert_unchanged(platform.directory)

        platform.request(lost_subnet="")
        platform.options = {}
        assert platform.apply(Config()) == ""
        nodes = platform.request()["nodes"]
        assert (nodes.pop("node-1")["subnets"], nodes) == (home, others)
        assert (len(platform.find_voters()), platform.find_losses()) == (3, [])
