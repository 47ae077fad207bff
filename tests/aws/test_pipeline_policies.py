"""The printed IAM policies match the names in a stack. The tests on the emulator match them with real requests."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from branch_pipeline import CONFIG, print_role
from pipeline_policies import find_denied_requests, print_policies

from aether_infra.cli.main import run

PLACE = "us-west-2:111122223333"
SHOP = """
cluster.name = "sthree-shop"
[cloud]
domain = "shop.example.com"
state = { backend = "s3", bucket = "states", key = "teams/shop.tfstate" }
[cloud.aws]
hosted_zone_id = "Z1"
private_hosted_zone_id = "Z2"
role_path = "/teams/"
ecr_repository = "images/shop"
database.name = "store"
"""
CREATIONS = {
    "aws_db_instance": ("rds:CreateDBInstance", f"rds:{PLACE}:db:{{identifier}}"),
    "aws_db_subnet_group": ("rds:CreateDBSubnetGroup", f"rds:{PLACE}:subgrp:{{name_prefix}}1"),
    "aws_ecr_repository": ("ecr:PutImage", f"ecr:{PLACE}:repository/{{name}}"),
    "aws_iam_role": ("iam:CreateRole", "iam::111122223333:role{path}{name_prefix}1"),
    "aws_lb_listener_rule": ("elasticloadbalancing:CreateRule", "{listener_arn}"),
    "aws_route53_record": ("route53:ChangeResourceRecordSets", "route53:::hostedzone/{zone_id}"),
    "aws_s3_bucket": ("s3:CreateBucket", "s3:::{bucket_prefix}1"),
    "aws_secretsmanager_secret": (
        "secretsmanager:CreateSecret",
        f"secretsmanager:{PLACE}:secret:{{name_prefix}}1",
    ),
}


def list_requests(document: dict[str, Any]) -> Iterator[tuple[str, str]]:
    for type_, (action, arn) in CREATIONS.items():
        for block in document["resource"].get(type_, {}).values():
            yield action, "arn:aws:" + arn.format_map({"path": "/"} | block).removeprefix("arn:aws:")
    state = document["terraform"]["backend"]["s3"]
    for suffix in ("", ".tflock"):
        yield "s3:PutObject", f"arn:aws:s3:::{state['bucket']}/{state['key']}{suffix}"
    name = document["output"]["cluster_name"]["value"]
    yield "ssm:PutParameter", f"arn:aws:ssm:{PLACE}:parameter/aether-infra-lock/{name}"


def test_the_policies_match_their_cluster_and_no_other(synthesize: Any) -> None:
    requests = list(list_requests(synthesize(SHOP).document))
    names = ("deploy", "domain", "database", "image")
    assert find_denied_requests(print_policies(SHOP, *names), requests) == set()
    other = SHOP.replace("shop", "blog").replace("store", "posts").replace('"Z', '"ZZ')
    denied = find_denied_requests(print_policies(other, *names), requests)
    allowed = [arn for action, arn in requests if f"{action} {arn}" not in denied]
    assert sorted(each.rpartition("/")[2] for each in allowed) == ["aether-validation-1", "flow-logs-1"]


@pytest.mark.further
def test_the_role_of_the_branches_matches_any_branch(synthesize: Any) -> None:
    config = CONFIG.replace("${env:CLUSTER}", f"br-{'a' * 16}").replace("${env:BRANCH_ID}", "a" * 64)
    assert find_denied_requests(print_role(CONFIG), list_requests(synthesize(config).document)) == set()


@pytest.mark.parametrize(
    ("name", "advice", "remedy"),
    [
        ("bundle-bucket", "set bundle_bucket", 'bundle_bucket = "artifacts"'),
        ("database", "add the table [cloud.aws.database]", "[cloud.aws.database]"),
        ("domain", "and hosted_zone_id", 'hosted_zone_id = "Z1"\n[cloud]\ndomain = "shop.example.com"'),
        (
            "existing-listener",
            "set listener_arn",
            "\n".join(each for each in CONFIG.splitlines() if each.startswith(("vpc", "private", "listener")))
            + '\n[cloud]\ndomain = "shop.example.com"',
        ),
    ],
)
def test_a_policy_needs_the_key_that_it_is_for(
    name: str, advice: str, remedy: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "shop.toml"
    command = ["docs", f"aws-{name}-policy", "--config", str(file)]
    file.write_text("[cloud.aws]\n", "utf-8")
    assert run(command) == 2
    output, error = capsys.readouterr()
    assert not output
    assert advice in error
    file.write_text(f"[cloud.aws]\n{remedy}", "utf-8")
    assert run(command) == 0
    assert "<" not in capsys.readouterr().out


def test_the_default_file_is_used_and_an_uncovered_setting_is_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("aether.toml").write_text("[cloud.digitalocean]", "utf-8")
    assert run(["docs", "aws-plan-policy"]) == 2
    assert "pass its file with --config" in capsys.readouterr().err
    assert run(["docs", "pipeline", "--config", "aether.toml"]) == 2
    assert "omit it" in capsys.readouterr().err
    Path("aether.toml").write_text('[cloud.aws]\ncompute = "ec2"', "utf-8")
    assert run(["docs", "aws-plan-policy"]) == 0
    output, error = capsys.readouterr()
    assert 'lack the permissions for cloud.aws.compute = "ec2"' in error
    assert "ReadState" not in [each["Sid"] for each in json.loads(output)["Statement"]], "the state is local"
