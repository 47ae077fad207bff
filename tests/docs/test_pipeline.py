"""The documented pipeline is safe as written. The tests in `tests/integration` run its commands with its policies."""

import json
import re
import shutil
import subprocess
from fnmatch import fnmatchcase
from pathlib import Path

import iam
import pytest
from doc_pages import ROOT, blocks
from pipeline_policies import ON_BEHALF, UNUSED_DEPENDENCIES, find_denied, print_policies, read_policy
from release_pipeline import JOBS, STAGES, find_inputs, list_scripts

WORKFLOW, BRANCH_WORKFLOW = blocks(ROOT / "docs/how-to/pipeline.md", "yaml")
MAX_POLICY_CHARACTERS = 6144
"""Source: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_iam-quotas.html (managed policies)."""
LONGEST_NAMES = f"""
cluster.name = "{"c" * 20}"
[cloud]
domain = "shop.example.com"
state = {{ backend = "s3", bucket = "{"b" * 63}" }}
[cloud.aws]
vpc_id = "vpc-01234567"
private_subnet_ids = ["subnet-0123456a", "subnet-0123456b", "subnet-0123456c"]
listener_arn = "arn:aws:elasticloadbalancing:us-west-2:123456789012:listener/app/shared/50dc6c49/f2f7dc8e"
hosted_zone_id = "Z1"
bundle_bucket = "artifacts"
role_path = "/teams/retail/checkout/"
database = {{}}
"""
NODE_24 = {
    "actions/checkout": 5,
    "actions/download-artifact": 7,
    "actions/setup-java": 5,
    "actions/setup-python": 6,
    "actions/upload-artifact": 6,
    "aws-actions/configure-aws-credentials": 6,
    "hashicorp/setup-terraform": 4,
}
"""The first major version of each action that does not need Node.js 20. Source: `runs.using` in its `action.yml`, and
https://github.blog/changelog/2025-09-19-deprecation-of-node-20-on-github-actions-runners/ (as of 2026-12)."""


def test_no_action_needs_a_retired_runtime() -> None:
    versions = re.findall(r"uses: (\S+)@v(\d+)", WORKFLOW + BRANCH_WORKFLOW)
    assert {name for name, _ in versions} == NODE_24.keys()
    assert [name for name, major in versions if int(major) < NODE_24[name]] == []


def test_the_trusted_subjects_match_the_tokens_of_a_new_repository() -> None:
    """Source: https://github.com/aws-actions/configure-aws-credentials/pull/1889"""
    page = (ROOT / "docs/how-to/pipeline.md").read_text("utf-8")
    values = {"OWNER": "acme", "OWNER_ID": "12", "REPOSITORY": "shop", "REPOSITORY_ID": "34"}
    subjects = {
        role: re.sub("[A-Z][A-Z_]+", lambda name: values.get(name[0], name[0]), subject)
        for role, subject in re.findall(r"\| `(\w+)` \| `(repo:\S+)`", page)
    }
    assert subjects == {
        "plan": "repo:acme@12/shop@34:pull_request",
        "deploy": "repo:acme@12/shop@34:environment:NAME",
    }


@pytest.mark.parametrize("workflow", [WORKFLOW, BRANCH_WORKFLOW], ids=["main", "branches"])
def test_actionlint_accepts_the_workflow(workflow: str) -> None:
    actionlint = shutil.which("actionlint") or pytest.skip("needs actionlint")
    done = subprocess.run(
        [actionlint, "-"], input=workflow, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_pull_requests_share_neither_role_nor_concurrency_group_with_deployments() -> None:
    plan = JOBS["plan"]
    assert len({JOBS[name]["concurrency"]["group"] for name in ("plan", *STAGES)}) == 3
    assert not any(JOBS[name]["concurrency"]["cancel-in-progress"] for name in STAGES)
    assert JOBS["build"]["if"] == "github.event_name == 'push'"
    assert "environment" not in plan
    assert "role/plan" in str(plan)
    assert "role/deploy" not in str(plan)
    assert plan["steps"][-1]["env"] == {"TF_CLI_ARGS_plan": "-refresh=false -lock=false"}


def test_production_gets_the_build_of_staging_after_an_approval() -> None:
    assert JOBS["build"]["permissions"] == {"contents": "read"}, "the build's plug-ins get no credentials"
    assert JOBS["production"]["needs"] == ["build", "staging"]
    assert JOBS["production"]["steps"] == JOBS["staging"]["steps"]
    for stage in STAGES:
        assert JOBS[stage]["environment"] == stage
        download = find_inputs(stage, "actions/download-artifact")
        assert download["artifact-ids"] == "${{ needs.build.outputs.artifact }}"
        assert list_scripts(stage) == [
            "aether-infra deploy --yes",
            f"aether-infra app deploy {download['path']}/*.jar",
        ]


def test_the_planning_role_can_neither_read_the_keys_nor_change_anything() -> None:
    calls = {"secretsmanager:GetSecretValue", "ssm:GetParameter", "ssm:StartSession", "s3:PutObject"}
    assert find_denied("plan", calls) == calls
    allowed = [
        action for each in read_policy("plan") if each["Effect"] == "Allow" for action in each["Action"]
    ]
    assert all(action.partition(":")[2].startswith(("Describe", "Get", "List")) for action in allowed)


@pytest.mark.emulated
@pytest.mark.parametrize("file", sorted(ROOT.glob("policies/aws-*-policy.json")), ids=lambda file: file.stem)
def test_iam_accepts_the_policy(file: Path) -> None:
    statements = print_policies(LONGEST_NAMES, file.stem.removeprefix("aws-").removesuffix("-policy"))
    text = json.dumps({"Version": "2012-10-17", "Statement": statements}, separators=(",", ":"))
    assert len(text) <= MAX_POLICY_CHARACTERS
    assert "<" not in text
    for action in (action for each in statements for action in each["Action"]):
        service, name = action.split(":")
        assert any(fnmatchcase(known, name) for known in iam.services()[service]["privileges"]), action


@pytest.mark.parametrize("call", ON_BEHALF)
def test_the_deploy_role_allows_what_a_service_calls_on_its_behalf(call: str) -> None:
    assert find_denied("deploy", [call, *ON_BEHALF[call]]) == set()


@pytest.mark.emulated
@pytest.mark.parametrize("role", ["plan", "deploy"])
def test_the_role_allows_the_dependent_actions_of_its_actions(role: str) -> None:
    allowed = {each for statement in read_policy(role) for each in statement["Action"]}
    needed = {
        dependency
        for service, pattern in (each.split(":") for each in allowed)
        for name, privilege in iam.services()[service]["privileges"].items()
        if fnmatchcase(name, pattern)
        for resource_type in privilege["resource_types"].values()
        for dependency in resource_type["dependent_actions"]
    }
    assert find_denied(role, ["sts:GetCallerIdentity", *needed]) <= UNUSED_DEPENDENCIES.keys()
