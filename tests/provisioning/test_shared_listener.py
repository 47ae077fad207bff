"""`deploy` stops before its listener rule would take the host name of another service."""

import json
from typing import Any
from unittest.mock import Mock

import pytest
from attrs import define

from aether_infra.aws.remote.preflight import AwsPreflight
from aether_infra.cli.deploy import command
from aether_infra.clouds import load_config_text
from aether_infra.errors import BlockedError
from aether_infra.provisioning.deploy_stacks import Deployment
from aether_infra.remote.cli_output import parse
from aether_infra.remote.executables import AccessError
from aether_infra.review.plan import Plan, parse_plan

SHOP = "shop.acme.dev"
STAGING = "staging.acme.dev"
LISTENER = "arn:aws:elasticloadbalancing:us-west-2:222222222222:listener/app/shared/50dc6c49/f2f7dc8e"
KEYS = f"""
vpc_id = "vpc-0000000a"
private_subnet_ids = ["subnet-0000000a"]
listener_arn = "{LISTENER}"
manage_dns = false
"""
DEPLOY = "aether-infra deploy"


@define
class Listener:
    """Responds to `describe-rules` as the AWS CLI does. Each rule is a host name, which a path may follow."""

    rules: dict[int, str]
    is_readable: bool = True

    def read(self, type_: Any, line: str, arn: str, at: str) -> Any:
        assert (line, arn) == ("elbv2 describe-rules --listener-arn", LISTENER)
        if not self.is_readable:
            raise AccessError("AccessDenied")
        rules = []
        for priority, route in self.rules.items():
            host, *paths = route.split()
            conditions = [{"Field": "host-header", "Values": [host]}]
            conditions += [{"Field": "path-pattern", "Values": [each]} for each in paths]
            rules.append({"RuleArn": f"rule/{priority}", "Priority": f"{priority}", "Conditions": conditions})
        return parse(type_, {"Rules": rules}, line, at)


def rule(host: str, priority: int | None, **others: Any) -> dict[str, Any]:
    """The attributes in a plan, which leaves out a priority that is unknown until apply."""
    attributes = {"listener_arn": LISTENER, "condition": [{"host_header": [{"values": [host]}]}], **others}
    return attributes | {"priority": priority} if priority else attributes


def make_plan(after: dict[str, Any], before: dict[str, Any] | None) -> Plan:
    change = {"actions": ["create"], "after": after, "after_unknown": {"priority": "priority" not in after}}
    if before:
        arn = {"arn": f"rule/{before['priority']}"}
        change = {"actions": ["update"], "before": before | arn, "after": after | arn}
    resource = {"address": "aws_lb_listener_rule.a", "type": "aws_lb_listener_rule", "change": change}
    return parse_plan(json.dumps({"configuration": {"root_module": {}}, "resource_changes": [resource]}))


def deploy(
    listener: Any,
    after: dict[str, Any],
    before: dict[str, Any] | None = None,
    *,
    line: str = DEPLOY,
    keys: str = KEYS,
    confirm: Any = str,
) -> bool:
    """Deploy with the options of a command line, and return whether the plan was applied."""
    given = command.make_context("deploy", line.split()[2:]).params
    options = {name: value for name, value in given.items() if name.startswith(("allow_", "plan_"))}
    [host] = after["condition"][0]["host_header"][0]["values"]
    section = load_config_text(f'cloud.domain = "{host}"\n[cloud.aws]{keys}').section("aws")
    preflight = AwsPreflight(section)
    preflight.aws = listener
    stack = Mock(plan=lambda: make_plan(after, before), document={}, find_resources=list)
    stack.place.preflight = preflight
    stack.deployed.resources = []
    target = Mock(stacks=[stack], section=section)
    deployment = Deployment(target=target, show=Mock(), confirm=confirm, **options)
    plans = deployment.plan()
    if not deployment.plan_only:
        deployment.apply(plans)
    return bool(stack.apply.called)


def refuse(*arguments: Any, **options: Any) -> tuple[str, list[str]]:
    """Return the message and the commands of the remedies."""
    with pytest.raises(BlockedError) as raised:
        deploy(*arguments, **options)
    return raised.value.message, [str(step) for each in raised.value.remedies for step in each.steps]


@pytest.mark.parametrize(
    ("rules", "after", "before"),
    [
        pytest.param({100: SHOP}, rule(SHOP, 50), None, id="copied file"),
        pytest.param({100: SHOP}, rule(SHOP, None), None, id="no priority"),
        pytest.param({100: f"{SHOP} /orders/*"}, rule(SHOP, 50), None, id="hides some paths"),
        pytest.param({50: STAGING, 100: SHOP}, rule(SHOP, 50), rule(STAGING, 50), id="new host name"),
        pytest.param({100: SHOP, 150: SHOP}, rule(SHOP, 50), rule(SHOP, 150), id="new priority"),
    ],
)
def test_another_services_host_name_is_refused(rules: dict[int, str], after: Any, before: Any) -> None:
    for line in (DEPLOY, f"{DEPLOY} --plan-only", f"{DEPLOY} --allow-destructive"):
        message, _ = refuse(Listener(rules), after, before, line=line)
        assert message.startswith(f"the listener rule with priority 100 already serves {SHOP}/")


@pytest.mark.parametrize(
    ("rules", "after", "before"),
    [
        pytest.param({100: "*.acme.dev"}, rule(SHOP, 50), None, id="before a wildcard"),
        pytest.param({100: f"{SHOP} /orders/*"}, rule(SHOP, None), None, id="after some paths"),
        pytest.param({100: SHOP}, rule(SHOP, 50), rule(SHOP, 100), id="own rule"),
        pytest.param(
            {50: SHOP, 100: SHOP}, rule(SHOP, 50, tags={"a": "b"}), rule(SHOP, 50), id="after a move"
        ),
    ],
)
def test_a_plan_that_takes_no_host_name_is_applied(rules: dict[int, str], after: Any, before: Any) -> None:
    assert deploy(Listener(rules), after, before)


def test_each_remedy_leads_to_a_deployment() -> None:
    production = Listener({100: SHOP})
    _, (again, move) = refuse(production, rule(SHOP, 50), line=f"{DEPLOY} --allow-new-requirements")
    assert "--allow-new-requirements" in again
    assert deploy(production, rule(STAGING, 50), line=again)
    assert deploy(Listener({}), rule(SHOP, 50), line=again)
    assert deploy(production, rule(SHOP, 50), line=move)


def test_a_rule_that_appears_during_the_prompt_is_found() -> None:
    listener = Listener({})
    message, _ = refuse(listener, rule(SHOP, 50), confirm=lambda _: listener.rules.update({100: SHOP}))
    assert "already serves" in message


def test_unreadable_rules_need_the_confirmation(capsys: pytest.CaptureFixture[str]) -> None:
    listener = Listener({}, is_readable=False)
    message, [remedy] = refuse(listener, rule(SHOP, 50))
    assert "AccessDenied" in message
    assert deploy(listener, rule(SHOP, 50), line=remedy)
    assert not deploy(listener, rule(SHOP, 50), line=f"{DEPLOY} --plan-only")
    assert "warning: deploy will stop" in capsys.readouterr().err


def test_nothing_is_read_without_the_key() -> None:
    assert deploy(None, rule(SHOP, 50), keys="")
