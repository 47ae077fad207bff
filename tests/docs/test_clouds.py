"""Each cloud's page lists the prerequisites and costs of a first deployment."""

import re
from pathlib import Path

import pytest

from aether_infra.cli.doctor import check_executables
from aether_infra.cli.init import DATABASE_COSTS, FARGATE_COSTS, STAGING_EXAMPLE
from aether_infra.clouds import load_config
from aether_infra.gcp.constructs import gke, vm

ROOT = Path(__file__).parents[2]


@pytest.mark.parametrize("cloud", ["aws", "azure", "digitalocean", "gcp", "oracle", "kubernetes"])
def test_page_lists_every_executable_that_doctor_checks(cloud: str) -> None:
    page = (ROOT / f"docs/clouds/{cloud}.md").read_text("utf-8")
    for example in (ROOT / "apps/examples").glob(f"{cloud}*.toml"):
        for executable in check_executables(load_config(example).sections[cloud]):
            assert re.search(rf"[` ]{executable.name}[` ]", page), executable.name


def test_gcp_page_lists_the_roles_of_the_nodes() -> None:
    page = (ROOT / "docs/clouds/gcp.md").read_text("utf-8")
    for role in {*gke.ROLES, *vm.ROLES}:
        assert f"`{role.removeprefix('roles/')}`" in page


def test_readme_costs_match_the_cloud_pages() -> None:
    pages = [ROOT / f"docs/clouds/{cloud}.md" for cloud in ("aws", "gcp", "azure", "digitalocean", "oracle")]
    totals = [re.findall(r"\| \*\*([\d,]+)\*\* \|", page.read_text("utf-8"))[0] for page in pages]
    assert f"| {' | '.join(totals)} |" in (ROOT / "README.md").read_text("utf-8")


def test_init_and_readme_quote_the_costs_of_the_aws_page() -> None:
    default, *_, staging = re.findall(r"\*\*(\d+)\*\*", (ROOT / "docs/clouds/aws.md").read_text("utf-8"))
    assert re.findall(r"\d+", FARGATE_COSTS) == [default, staging]
    [database] = re.findall(
        r"adds \[about (\d+)].*, or (\d+)", (ROOT / "docs/clouds/aws.md").read_text("utf-8")
    )
    assert tuple(re.findall(r"\d+", DATABASE_COSTS)) == database
    for path in (ROOT / "README.md", STAGING_EXAMPLE):
        assert f"about {staging} USD" in path.read_text("utf-8")
