"""`listener_arn` and `rule_priority` in `aether.toml`: the stack, the other commands, and `doctor --account`."""

import json
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cloud_cli
import pytest
from synthesis import synthesized_stacks

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.remote.listener_checks import check_listener
from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text
from aether_infra.config.fleet import check_fleet
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.preflight import tolerate_failure

HOST = "shop.acme.dev"
LISTENER = "arn:aws:elasticloadbalancing:us-west-2:222222222222:listener/app/shared/50dc6c49/f2f7dc8e"
CONFIG = f"""
cluster.name = "shop"
[cloud]
domain = "{HOST}"
image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
[cloud.aws]
vpc_id = "vpc-0000000a"
private_subnet_ids = ["subnet-0000000a", "subnet-0000000b", "subnet-0000000c"]
listener_arn = "{LISTENER}"
"""
PRIORITY = "rule_priority = 40\n"


def list_warnings(text: str) -> list[str]:
    return [str(each) for each in load_config_text(text).warnings]


def test_no_certificate_is_expected() -> None:
    assert list_warnings(CONFIG) == []
    assert list_warnings(CONFIG.replace(HOST, f"{'a' * 60}.{HOST}")) == []
    assert list_warnings(f"{CONFIG}manage_dns = false\nidle_timeout_seconds = 300") == []


def test_without_applications_the_keys_have_no_effect() -> None:
    assert list_warnings(f"{CONFIG}{PRIORITY}[app-http]\nenabled = false") == [
        f"cloud.aws.{name}: has no effect while app-http is disabled (remove it)"
        for name in ("listener_arn", "rule_priority")
    ]


def test_two_files_cannot_share_a_host_name_or_a_priority() -> None:
    first = load_config_text(CONFIG + PRIORITY)
    second = CONFIG.replace('"shop"', '"other"') + PRIORITY
    [error] = check_fleet([first, load_config_text(second)])
    assert [each.path for each in error.problems] == ["cloud.domain", "cloud.aws.rule_priority"]
    for remedy in (
        second.replace(HOST, "other.acme.dev").replace("= 40", "= 41"),
        second.replace("f2f7", "0000") + "manage_dns = false",
    ):
        assert check_fleet([first, load_config_text(remedy)]) == []


@pytest.mark.further
@pytest.mark.parametrize("compute", ["", 'compute = "ec2"', 'compute = "eks"'])
def test_the_stack_adds_only_a_rule_and_a_record(compute: str) -> None:
    stacks = synthesized_stacks(CONFIG + PRIORITY + compute)
    resources = stacks["aws"]["resource"]
    assert not resources.keys() & {"aws_acm_certificate", "aws_lb", "aws_lb_listener"}
    assert all("bundle" in name for name in resources.get("aws_s3_bucket", ()))
    [rule] = resources["aws_lb_listener_rule"].values()
    assert (rule["listener_arn"], rule["priority"]) == (LISTENER, 40)
    assert rule["condition"] == [{"host_header": {"values": [HOST]}}]
    [alias] = [each["alias"] for each in resources["aws_route53_record"].values() if each["name"] == HOST]
    assert alias["name"].startswith("${data.aws_lb.")
    assert f"://{HOST}" in stacks["aws"]["output"]["application_url"]["value"]
    if "eks" in compute:
        [group] = resources["aws_lb_target_group"].values()
        services = stacks["aws-workload"]["resource"]["kubernetes_service_v1"].values()
        [exposed] = [each["spec"] for each in services if each["spec"].get("type") == "NodePort"]
        assert [each["node_port"] for each in exposed["port"]] == [group["port"]]


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("aether.toml").write_text(CONFIG + PRIORITY, "utf-8")


@pytest.mark.further
@pytest.mark.usefixtures("project")
@pytest.mark.parametrize(
    ("new", "dangers"),
    [
        (f"{CONFIG}rule_priority = 41", []),
        (CONFIG.replace("f2f7", "0000") + PRIORITY, ["(gap): aws_lb_listener_rule", "(refused)"]),
        (
            CONFIG.partition("listener_arn")[0] + 'allowed_cidrs = ["10.0.0.0/8"]',
            ["(gap): aws_lb_listener_rule", "(refused)"],
        ),
    ],
    ids=["priority", "other listener", "own load balancer"],
)
def test_diff_reports_a_move_as_downtime(
    new: str, dangers: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    Path("new.toml").write_text(new, "utf-8")
    assert run(["diff", "aether.toml", "new.toml"]) == 0
    output = capsys.readouterr().out
    assert ("DANGER" in output) == bool(dangers)
    assert [each for each in dangers if f"DANGER {each}" not in output] == []


@pytest.mark.further
@pytest.mark.usefixtures("project")
def test_an_exported_module_has_variables_for_the_rule() -> None:
    assert run(["export", "-o", "module"]) == 0
    main, variables, outputs = (
        Path(f"module/{each}.tf").read_text("utf-8") for each in ("main", "variables", "outputs")
    )
    assert "listener_arn = var.listener_arn" in main
    assert "= var.rule_priority" in main
    assert "allowed_cidrs" not in variables
    assert "://${var.domain}${" in outputs


@pytest.mark.further
@pytest.mark.usefixtures("project")
def test_requirements_has_the_rules_of_the_load_balancers_group(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["requirements"]) == 0
    groups = {each["for"][0]: each for each in json.loads(capsys.readouterr().out)["security_groups"]}
    assert "cloud.aws.load_balancer_security_group" not in groups
    assert sorted(each["FromPort"] for each in groups["load-balancer"]["egress"]) == [8070, 8071]
    assert groups["load-balancer"]["ingress"] == []


type Doctor = Callable[..., list[str]]
EVERYTHING = {"Field": "path-pattern", "Values": ["/*"]}
SAME_HOST = {"Field": "host-header", "Values": [HOST]}
OTHER_HOST = {"Field": "host-header", "Values": ["blog.acme.dev"]}


@pytest.fixture
def doctor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Doctor:
    """A function that returns the lines that are not `ok`."""
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")

    def check(keys: str, rules: dict[int, Any], owner: str = "other", **answers: Any) -> list[str]:
        listed = [
            {"RuleArn": f"rule/{priority}", "Priority": f"{priority}", "Conditions": [each]}
            for priority, each in rules.items()
        ]
        defaults = {
            "aws elbv2 describe-listeners": {"Listeners": [{"LoadBalancerArn": "lb", "Protocol": "HTTPS"}]},
            "aws elbv2 describe-load-balancers": {"LoadBalancers": [{"VpcId": "vpc-0000000a"}]},
            "aws elbv2 describe-rules": {"Rules": listed},
            "aws elbv2 describe-tags": {
                "TagDescriptions": [{"Tags": [{"Key": "aether-cluster", "Value": owner}]}]
            },
        }
        cloud_cli.install(tmp_path, defaults | answers)
        section = load_config_text(CONFIG + keys).section(AwsConfig)
        results = tolerate_failure(
            "listener", lambda: check_listener(AwsCli(DeployedCluster.of(section)), section)
        )
        return [str(each) for each in results if each.fix]

    return check


@pytest.mark.parametrize(("keys", "verdict"), [("", "MISSING"), ("plain_http = true", "warning")])
def test_a_public_listener_needs_tls(keys: str, verdict: str, doctor: Doctor) -> None:
    vpc_id = load_config_text(CONFIG).section(AwsConfig).vpc_id
    answers = {
        "aws elbv2 describe-listeners": {"Listeners": [{"LoadBalancerArn": "lb", "Protocol": "HTTP"}]},
        "aws elbv2 describe-load-balancers": {
            "LoadBalancers": [{"VpcId": vpc_id, "Scheme": "internet-facing"}]
        },
    }
    [problem] = doctor(keys, {}, **answers)
    assert problem.startswith(f"{verdict}  TLS on the listener")


def test_doctor_names_a_priority_before_a_catch_all_rule(doctor: Doctor) -> None:
    rules = {19: OTHER_HOST, 20: EVERYTHING}
    [problem] = doctor("", rules)
    assert problem.startswith("MISSING")
    assert problem.endswith("Set cloud.aws.rule_priority = 18, and deploy")
    assert doctor("rule_priority = 18", rules) == []


@pytest.mark.parametrize(
    ("keys", "rules", "start"),
    [
        (PRIORITY, {40: OTHER_HOST}, "MISSING  rule priority 40: it is not free"),
        ("", {50_000: OTHER_HOST}, "MISSING  rule priority 50001: it is not free"),
        (
            PRIORITY,
            {50: SAME_HOST},
            f"MISSING  requests for {HOST}/*: the listener rule with priority 50 already serves",
        ),
        ("", {1: {"Field": "path-pattern", "Values": ["/api/*"]}}, "warning  requests for"),
    ],
)
def test_doctor_reports_the_rules_of_others(
    keys: str, rules: dict[int, Any], start: str, doctor: Doctor
) -> None:
    [problem] = doctor(keys, rules)
    assert problem.startswith(start)


@pytest.mark.parametrize("keys", ["", PRIORITY, "rule_priority = 41"])
def test_doctor_accepts_the_clusters_own_rule(keys: str, doctor: Doctor) -> None:
    assert doctor(keys, {40: SAME_HOST, 100: EVERYTHING}, owner="shop") == []


@pytest.mark.parametrize(
    ("answers", "start"),
    [
        (
            {"fail": {"aws elbv2 describe-listeners": "An error occurred (ListenerNotFound)"}},
            "MISSING  listener: ",
        ),
        ({"fail": {"aws elbv2 describe-listeners": "AccessDenied"}}, "warning  listener: not checked"),
        (
            {"aws elbv2 describe-load-balancers": {"LoadBalancers": [{"VpcId": "vpc-b"}]}},
            "MISSING  listener in vpc-",
        ),
        (
            {"aws elbv2 describe-listeners": {"Listeners": [{"LoadBalancerArn": "lb", "Protocol": "HTTP"}]}},
            "warning  TLS on the listener",
        ),
    ],
)
def test_doctor_checks_the_listener(answers: dict[str, Any], start: str, doctor: Doctor) -> None:
    [problem] = doctor("", {}, **answers)
    assert problem.startswith(start)
