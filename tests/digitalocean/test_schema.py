"""DigitalOcean stacks match the recorded provider schema. Unlike `terraform validate`, this needs no provider."""

from typing import Any

import pytest
from compositions.digitalocean import synthesize_stacks
from schema_check import problems
from team_stacks import SCENARIOS, Scenario, render

from configs import ROOT

SCHEMAS = sorted((ROOT / "tools/schemas").glob("digitalocean-*.json"))


UNRECORDED = (
    "resource.digitalocean_database_",
    "data.digitalocean_kubernetes_cluster.",
    "data.digitalocean_project.",
    "data.digitalocean_tags.",
)
"""Types that have no bindings, and so are not in the recorded schema."""


def find_violations(stack: dict[str, Any]) -> list[str]:
    return [each for each in problems(stack, *SCHEMAS) if not each.startswith(UNRECORDED)]


@pytest.mark.further
def test_configurations_match_the_schema(stacks: dict[str, Any]) -> None:
    assert find_violations(stacks["digitalocean"]) == []


@pytest.mark.emulated
@pytest.mark.parametrize("scenario", SCENARIOS)
@pytest.mark.parametrize("class_name", ["DoksCluster", "VmCluster"])
def test_composition_scenarios_match_the_schema(class_name: str, scenario: Scenario) -> None:
    assert find_violations(render("digitalocean", class_name, scenario)["shop"]) == []


@pytest.mark.further
def test_clusters_with_a_database_match_the_schema() -> None:
    assert find_violations(synthesize_stacks()["shop"]) == []
