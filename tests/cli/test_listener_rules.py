"""`status` and `deploy` compare the cluster's listener rule with those of other teams."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from deployed_cluster import Deployment

from aether_infra.cli.deploy import print_outcome
from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text
from aether_infra.errors import CommandError

DESCRIBE = "aws elbv2 describe-rules"
RESOURCES = [("aws_lb_listener_rule", {"arn": "rule/101", "listener_arn": "listener"})]


def host(*values: str) -> dict[str, Any]:
    return {"Field": "host-header", "Values": values, "HostHeaderConfig": {"Values": values}}


def path(*values: str) -> dict[str, Any]:
    return {"Field": "path-pattern", "PathPatternConfig": {"Values": values}}


def describe(rules: dict[int, list[Any]]) -> dict[str, Any]:
    """Source: https://docs.aws.amazon.com/elasticloadbalancing/latest/APIReference/API_RuleCondition.html."""
    listed = [
        {"RuleArn": f"rule/{priority}", "Priority": str(priority), "Conditions": each, "IsDefault": False}
        for priority, each in rules.items()
    ]
    return {DESCRIBE: {"Rules": [*listed, {"RuleArn": "default", "Priority": "default", "IsDefault": True}]}}


OWN = {101: [host("shop.example.com")]}
HARMLESS = {
    1: [host("blog.example.com"), path("/*")],
    2: [host("shop.example.com"), path("/static/*")],
    3: [path("*"), {"Field": "source-ip", "SourceIpConfig": {"Values": ["192.0.2.0/24"]}}],
    900: [host("*.example.com")],
    1000: [path("/*")],
}
REGEX = {"Field": "path-pattern", "PathPatternConfig": {"RegexValues": ["^/.*$"]}}


@pytest.mark.further
@pytest.mark.parametrize(
    ("answers", "code", "message"),
    [
        (describe(OWN | {19: [host("a.example.com")], 20: [path("/*")]}), 1, "Pass rule_priority=18"),
        (describe(OWN | {1: [host("*.Example.com")]}), 1, "ask the load balancer's owner"),
        (describe(OWN | {20: [path("/api/*")]}), 0, "(*/api/*) takes some requests"),
        (describe(OWN | {20: [REGEX]}), 0, "regular expressions are not compared"),
        (describe(OWN | {200: OWN[101]}), 0, "takes requests from the listener rule with priority 200"),
        (describe(OWN | {200: [*OWN[101], path("/a")]}), 0, "priority 200 (shop.example.com/a)"),
        (describe(OWN | HARMLESS), 0, ""),
        (describe({}), 1, "has been deleted"),
        ({"fail": {DESCRIBE: "AccessDenied"}}, 0, "warning: cannot check whether"),
    ],
)
def test_status_reports_rules_that_take_the_requests(
    answers: dict[str, Any], code: int, message: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws", answers, resources=RESOURCES)
    assert run(["status"]) == code
    errors = capsys.readouterr().err
    assert message in errors
    assert ("listener rule" in errors) == bool(message)


@pytest.mark.further
def test_the_rules_are_checked_without_access_to_the_nodes(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    denied = {"fail": {"aws secretsmanager get-secret-value": "AccessDenied"}}
    deployed.create("aws", describe(OWN | {20: [path("/*")]}) | denied, resources=RESOURCES)
    assert run(["status"]) == 1
    assert "Pass rule_priority=19" in capsys.readouterr().err


LISTENER_KEYS = """
vpc_id = "vpc-0000000a"
private_subnet_ids = ["subnet-0000000a"]
listener_arn = "arn:aws:elasticloadbalancing:us-west-2:123456789012:listener/app/shared/50dc6c49/f2f7dc8e"
"""


@pytest.fixture
def finish_deployment(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> Callable[[dict[str, Any]], None]:
    """A function that runs what `deploy` does after the apply, for a cluster on an existing listener."""
    monkeypatch.setattr("aether_infra.cli.deploy.wait_until_healthy", lambda _: None)

    def finish(answers: dict[str, Any]) -> None:
        deployed.create("aws", answers, settings=LISTENER_KEYS, resources=RESOURCES)
        text = (
            Path("aether.toml").read_text("utf-8").replace("[cloud]", '[cloud]\ndomain = "shop.example.com"')
        )
        print_outcome(load_config_text(text).section("aws"), is_new=True)

    return finish


@pytest.mark.parametrize(
    ("condition", "remedy"),
    [
        (path("/*"), "Set cloud.aws.rule_priority = 19, and deploy"),
        (host("shop.example.com"), "Give the cluster a host name of its own"),
    ],
)
def test_deploy_fails_if_another_rule_takes_the_requests(
    condition: dict[str, Any], remedy: str, finish_deployment: Callable[[dict[str, Any]], None]
) -> None:
    with pytest.raises(
        CommandError, match=f"the plan was applied, but the listener rule with priority 20 .*{remedy}"
    ):
        finish_deployment(describe(OWN | {20: [condition]}))


def test_deploy_warns_of_a_rule_that_the_cluster_hides(
    finish_deployment: Callable[[dict[str, Any]], None], capsys: pytest.CaptureFixture[str]
) -> None:
    finish_deployment(describe(OWN | {200: OWN[101]}))
    assert "warning: the cluster's rule, with priority 101, takes requests" in capsys.readouterr().err


def test_deploy_warns_if_it_cannot_read_the_rules(
    finish_deployment: Callable[[dict[str, Any]], None], capsys: pytest.CaptureFixture[str]
) -> None:
    finish_deployment(describe(OWN | HARMLESS))
    assert "listener" not in capsys.readouterr().err
    finish_deployment({"fail": {DESCRIBE: "AccessDenied"}})
    assert "warning: cannot check whether another listener rule" in capsys.readouterr().err
