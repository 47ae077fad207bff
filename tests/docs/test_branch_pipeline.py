"""The documented pipeline gives every branch a cluster of its own. `test_branches.py` runs it on the emulator."""

import re
import shlex
from pathlib import Path

import pytest
from branch_pipeline import CONFIG, JOBS, PAGE, identify, list_commands
from doc_pages import ROOT

from aether_infra.cli.init import STAGING_DATABASE
from aether_infra.cli.main import run
from aether_infra.clouds import SECTIONS, load_config
from aether_infra.config.fleet import check_fleet
from aether_infra.config.load import load_text
from aether_infra.config.stack_state import state_locations

BRANCHES = [
    *("fix-login", "Fix-Login", "fix_login", "fix.login", "fix/login", "fix--login", "fix-login-"),
    *(f"feature/{'long-' * 45}{end}" for end in "ab"),
    *("1234", "9-lives", "größe", "gro\u0308ße", "修正", "🚀", "-n", "%s%n", "a=b"),
    *("$(touch${IFS}run)", "`touch${IFS}run`", "';touch${IFS}run;'", '";touch${IFS}run;"', "a|b&c>run"),
    *("$HOME", "${env:HOME}", "${{github.token}}"),
]


@pytest.mark.further
@pytest.mark.needs("sha256sum")
def test_each_branch_gets_a_valid_name_and_a_state_of_its_own(tmp_path: Path) -> None:
    environments = [identify(each, tmp_path) for each in BRANCHES]
    environments.append(identify(BRANCHES[0], tmp_path, repository_id="35"))
    assert not list(tmp_path.iterdir()), "the shell has run a part of a name"
    assert identify(BRANCHES[0], tmp_path) == environments[0]
    configs = [load_text(CONFIG, SECTIONS, environment=each) for each in environments]
    assert check_fleet(configs) == []
    assert len({each.cloud.domain for each in configs}) == len(configs)
    assert all(each.cluster.name.startswith("br-") for each in configs), "the role's policy needs the prefix"


def test_two_branches_with_one_name_would_not_share_a_state_or_run_at_once() -> None:
    environments = ({"CLUSTER": "br-1", "BRANCH_ID": each} for each in ("1a", "1b"))
    first, second = (load_text(CONFIG, SECTIONS, environment=each) for each in environments)
    assert state_locations(first).isdisjoint(state_locations(second))
    job = JOBS["cluster"]
    assert job["concurrency"] == {"group": job["env"]["CLUSTER"], "cancel-in-progress": False}


def test_the_branches_use_neither_the_account_nor_the_bucket_of_production() -> None:
    production, _, _ = PAGE.read_text("utf-8").partition("## An environment for each branch")
    [account] = set(re.findall(r":(\d{12}):", f"{CONFIG}{JOBS}"))
    [bucket] = re.findall(r'bucket = "(.+?)"', CONFIG)
    assert account not in production
    assert bucket not in production


def test_no_script_contains_an_expression() -> None:
    scripts = [step.get("run", "") for job in JOBS.values() for step in job["steps"]]
    assert not [each for each in scripts if "${{" in each]


def test_deleting_a_tag_does_not_destroy_the_branch_of_that_name() -> None:
    assert JOBS["identify"]["if"] == "github.event.ref_type != 'tag'"
    assert JOBS["cluster"]["needs"] == "identify"
    assert "if" not in JOBS["cluster"]


def test_a_branch_has_the_size_of_the_staging_example_and_no_warning() -> None:
    config = load_text(CONFIG, SECTIONS, environment={"CLUSTER": "br-1", "BRANCH_ID": "1"})
    staging = load_config(ROOT / "apps/examples/aws-staging.toml")
    for name in ("architecture", "container_insights", "cpu", "max_nodes", "memory_mib"):
        assert getattr(config.section("aws"), name) == getattr(staging.section("aws"), name)
    assert config.node == staging.node
    assert config.raw_value("cloud.aws.database") | {"backup_days": 1} == STAGING_DATABASE, (
        "it has no backups"
    )
    assert [each for each in config.warnings if "placeholder" not in each.message] == []


@pytest.mark.parametrize("command", [*list_commands("push"), *list_commands("delete")])
def test_the_commands_have_those_options(command: str) -> None:
    assert run([*shlex.split(command)[1:], "--help"]) == 0
