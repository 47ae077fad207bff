"""The review says what a change newly needs from existing roles and security groups."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from printed_requirements import read_additions
from synthesis import synthesized_stacks

from aether_infra import aws
from aether_infra.cli.main import run
from aether_infra.cluster.requirement_format import PEERS, RECORD
from aether_infra.review.changes import Review, review_change
from aether_infra.review.report import describe_review
from aether_infra.review.requirement_changes import list_additions

HERE = "eu-west-1:123456789012"
ROLE = "arn:aws:iam::123456789012:role/"
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
NODES, FRONT, DATA, MANAGER, JOURNAL = (f"sg-0000000{number}" for number in range(5))
SUBNETS = [f"subnet-0000000{number}" for number in range(3)]
SECRET = f"arn:aws:secretsmanager:{HERE}:secret:db-AbCdEf"
LOGS = f"arn:aws:logs:{HERE}:log-group:/aether/shop:*"
BASE = f"""
cluster.name = "shop"
[cloud]
image = "{IMAGE}"
[cloud.aws]
region = "eu-west-1"
vpc_id = "vpc-00000001"
private_subnet_ids = {SUBNETS}
allowed_cidrs = ["10.0.0.0/16"]
ecr_repository_arn = "arn:aws:ecr:{HERE}:repository/shop"
execution_role = "{ROLE}start"
task_role = "{ROLE}run"
rollout_role = "{ROLE}gate"
security_group = "{NODES}"
load_balancer_security_group = "{FRONT}"
file_system_security_group = "{DATA}"
execute_command = false
"""
WITH_MANAGER = f"""
manager_execution_role = "{ROLE}start"
manager_task_role = "{ROLE}manage"
manager_security_group = "{MANAGER}"
manager_file_system_security_group = "{JOURNAL}"
[cloud.manager]
enabled = true
image = "ghcr.io/acme/manager:1"
"""
PULL = "ecr:BatchCheckLayerAvailability ecr:BatchGetImage ecr:GetDownloadUrlForLayer ecr:BatchImportUpstreamImage"
SHELL = "CreateControlChannel CreateDataChannel OpenControlChannel OpenDataChannel"


def in_cloud(line: str) -> str:
    return BASE.replace("[cloud]\n", f"[cloud]\n{line}\n")


EDITS = {
    "a domain": (in_cloud('domain = "shop.example.com"'), [f"{FRONT} ingress tcp 443 10.0.0.0/16"]),
    "a secret": (
        in_cloud(f'secrets.DB = "{SECRET}"'),
        [
            f"start secretsmanager:DescribeSecret secretsmanager:GetSecretValue {SECRET}",
            "start kms:Decrypt arn:aws:kms:eu-west-1:*:key/*",
        ],
    ),
    "execute_command": (
        BASE.replace("execute_command = false", ""),
        [
            f"run {' '.join(f'ssmmessages:{each}' for each in SHELL.split())} *",
            f"run logs:CreateLogStream logs:PutLogEvents {LOGS}",
            f"run logs:DescribeLogStreams {LOGS}",
            "run logs:DescribeLogGroups *",
        ],
    ),
    "the manager": (
        BASE + WITH_MANAGER,
        [
            f"{NODES} ingress tcp 8080 {MANAGER}",
            f"{MANAGER} egress tcp 8080 {NODES}",
            f"{NODES} ingress tcp 8071 {MANAGER}",
            f"{MANAGER} egress tcp 8071 {NODES}",
            f"{MANAGER} egress tcp 443 0.0.0.0/0",
            f"{MANAGER} egress tcp 2049 {JOURNAL}",
            f"{JOURNAL} ingress tcp 2049 {MANAGER}",
            f"the deploying principal iam:PassRole {ROLE}manage",
            "manage sts:AssumeRole ecs-tasks.amazonaws.com",
            (
                "manage elasticfilesystem:ClientMount elasticfilesystem:ClientWrite "
                f"arn:aws:elasticfilesystem:{HERE}:file-system/*"
            ),
            "manage ecs:DescribeTasks ecs:ListTasks *",
            f"manage ecs:StopTask arn:aws:ecs:{HERE}:task/aether-shop/*",
            f"manage ecs:TagResource arn:aws:ecs:{HERE}:task/aether-shop/*",
            f"manage ecs:RunTask arn:aws:ecs:{HERE}:task-definition/shop-workers:*",
            f"manage ecs:UpdateService arn:aws:ecs:{HERE}:service/aether-shop/workers",
            f"manage iam:PassRole {ROLE}start",
            f"manage iam:PassRole {ROLE}run",
            (
                "manage elasticloadbalancing:DeregisterTargets elasticloadbalancing:RegisterTargets "
                f"arn:aws:elasticloadbalancing:{HERE}:targetgroup/shop-{'?' * 26}/*"
            ),
        ],
    ),
    "more clients": (BASE.replace("10.0.0.0/16", "10.0.0.0/8"), [f"{FRONT} ingress tcp 80 10.0.0.0/8"]),
    "management_cidrs": (
        f'{BASE}management_cidrs = ["10.9.0.0/24"]',
        [
            f"{FRONT} ingress tcp 8080 10.9.0.0/24",
            f"{FRONT} egress tcp 8080 {NODES}",
            f"{NODES} ingress tcp 8080 {FRONT}",
        ],
    ),
    "dns_servers": (
        f'{BASE}dns_servers = ["10.200.0.10"]',
        [f"{NODES} egress udp 53 10.200.0.10/32", f"{NODES} egress tcp 53 10.200.0.10/32"],
    ),
    "another repository": (
        BASE.replace("ghcr.io/pragmaticalabs", "210987654321.dkr.ecr.eu-west-1.amazonaws.com"),
        [f"start {PULL} ecr:CreateRepository arn:aws:ecr:eu-west-1:210987654321:repository/aether-node"],
    ),
}
"""Each edit, with its additions."""


def review(old: Any, new: Any) -> Review:
    stacks = (synthesized_stacks(each) if isinstance(each, str) else {"aws": each} for each in (old, new))
    return review_change(*stacks)["aws"]


def list_printed(result: Review) -> list[str]:
    """The additions in the report, in short."""
    found = []
    for part, target, item in read_additions("\n".join(describe_review("aws", result))):
        if "Action" in item:
            objects = item.get("Resource") or item["Principal"]["Service"]
            words = [target.removeprefix(ROLE), *item["Action"], *objects]
        else:
            peers = [each[name] for kind, name in PEERS.items() for each in item.get(kind, ())]
            words = [target, part, item["IpProtocol"], str(item.get("FromPort")), *peers]
        found.append(" ".join(words))
    return sorted(found)


@pytest.mark.further
@pytest.mark.parametrize("name", EDITS)
def test_the_review_prints_the_additions(name: str) -> None:
    config, additions = EDITS[name]
    result = review(BASE, config)
    assert list_printed(result) == sorted(additions)
    assert not any(each.is_destructive for each in result.findings)


@pytest.mark.further
@pytest.mark.parametrize("name", EDITS)
def test_undoing_an_edit_needs_nothing(name: str) -> None:
    result = review(EDITS[name][0], BASE)
    assert list_additions(result.plan) == []
    assert any("no longer needs" in each.message for each in result.findings)


@pytest.mark.further
def test_a_narrower_range_blocks_nobody_until_its_rule_replaces_the_old_one() -> None:
    [warning] = review(EDITS["more clients"][0], BASE).findings
    removal, addition = warning.message.split("Before you remove that, add:")
    assert warning.label == "warning"
    assert '"10.0.0.0/8"' in removal
    assert '"10.0.0.0/16"' in addition


@pytest.mark.further
def test_a_stack_without_a_record_gets_one_warning() -> None:
    old = synthesized_stacks(BASE)["aws"]
    del old["resource"]["terraform_data"][RECORD], old["check"][RECORD]
    result = review(old, EDITS["a domain"][0])
    assert list_additions(result.plan) == []
    [warning] = (each for each in result.findings if each.effect == "requirement")
    assert "has no record" in warning.message


@pytest.mark.further
def test_the_first_deployment_has_no_finding() -> None:
    assert review({}, BASE).findings == ()


@pytest.mark.further
def test_diff_keeps_its_exit_code_and_an_export_has_no_record(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("old.toml").write_text(BASE, "utf-8")
    Path("aether.toml").write_text(EDITS["a secret"][0], "utf-8")
    assert run(["diff", "old.toml", "--check", "--json"]) == 0
    [stack] = json.loads(capsys.readouterr().out)
    assert "requirement" in [each["effect"] for each in stack["findings"]]
    assert run(["export", "-o", "module"]) == 0
    assert RECORD not in Path("module/main.tf").read_text("utf-8")


def add_cluster(stack: Any) -> aws.FargateCluster:
    return aws.FargateCluster(
        stack,
        "shop",
        image=IMAGE,
        network=aws.ExistingNetwork(stack, "network", vpc_id="vpc-00000001", private_subnet_ids=SUBNETS),
        allowed_cidrs=[],
        file_system=False,
        scaling=None,
        execution_role=f"{ROLE}start",
        task_role=f"{ROLE}run",
        rollout_role=f"{ROLE}gate",
        security_group=NODES,
    )


@pytest.mark.further
def test_a_teams_stack_records_grants_sidecars_and_rules(build: Callable[..., Any]) -> None:
    def add_more(stack: Any) -> None:
        cluster = add_cluster(stack)
        cluster.grant(["s3:GetObject"], ["arn:aws:s3:::home/$${aws:userid}"])
        cluster.add_sidecar("otel", image="otel:1", secrets={"KEY": f"arn:aws:ssm:{HERE}:parameter/key"})
        cluster.allow_to(DATA, 5432)

    old, new = build(add_cluster), build(add_more)
    assert not any("IAM roles" in each for each in old.warnings)
    assert list_printed(review(old.document, new.document)) == [
        "run s3:GetObject arn:aws:s3:::home/${aws:userid}",
        f"{NODES} egress tcp 5432 {DATA}",
        f"{DATA} ingress tcp 5432 {NODES}",
        "start kms:Decrypt arn:aws:kms:eu-west-1:*:key/*",
        f"start ssm:GetParameter ssm:GetParameters arn:aws:ssm:{HERE}:parameter/key",
    ]


@pytest.mark.further
def test_a_manager_with_new_roles_gets_a_warning(build: Callable[..., Any]) -> None:
    stack = build(
        lambda stack: aws.Manager(stack, "manager", nodes=add_cluster(stack), image="manager:1", runtime={})
    )
    assert any("also pass execution_role= and task_role=" in each for each in stack.warnings)


@pytest.mark.further
def test_records_in_the_former_account_get_a_note() -> None:
    old = EDITS["a domain"][0]
    role = 'hosted_zone_role_arn = "arn:aws:iam::210987654321:role/dns"'
    assert any("Delete them yourself" in each.message for each in review(old, old + role).findings)
    assert not any("Delete them yourself" in each.message for each in review(BASE, old + role).findings)
