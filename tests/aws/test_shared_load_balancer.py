"""The rules and alarms of a cluster whose load balancer also serves others."""

from fnmatch import fnmatchcase
from itertools import product
from pathlib import Path
from random import Random
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.provider import AwsProvider
from stack_json import render_app
from team_stacks import IMAGE

from aether_infra import AetherCluster, aws
from aether_infra.aws.routes import Route

LISTENER = "arn:aws:elasticloadbalancing:eu-west-1:123456789012:listener/app/shared/50dc6c49/f2f7dc8e"
HOST = "shop.example.com"


def add_balancer(stack: Any, kind: str) -> Any:
    network = aws.ExistingNetwork(stack, "vpc", vpc_id="vpc-1", private_subnet_ids=["subnet-a", "subnet-b"])
    if kind == "existing":
        return aws.ExistingLoadBalancer(stack, "lb", listener_arn=LISTENER, network=network)
    return aws.LoadBalancer(stack, "lb", name="shared", network=network)


def share(stack: Any, kind: str, *routes: dict[str, Any]) -> Any:
    """Add only the access and the alarms of a cluster for each route."""
    balancer = add_balancer(stack, kind)
    for name, route in zip(("first", "second"), routes, strict=False):
        cluster = AetherCluster(name=name)
        arguments = {"network": balancer.network, "load_balancer": balancer, "host_name": HOST} | route
        access = aws.NodeAccess(stack, name, cluster=cluster, **arguments)
        aws.Alarms(stack, f"{name}-alarms", cluster=cluster, core_metrics={}, access=access)
    return balancer


def test_routes_compare_as_their_requests_do() -> None:
    random = Random(1)  # noqa: S311 - seeded test data
    requests = ["/" + "".join(each) for length in range(7) for each in product("ab", repeat=length)]
    for _ in range(500):
        patterns = ["/" + "".join(random.choices("ab*?", k=random.randrange(4))) for _ in range(2)]
        first, second = (Route([], [each]) for each in patterns)
        taken, wanted = ({path for path in requests if fnmatchcase(path, each)} for each in patterns)
        assert first.overlaps(second) == bool(taken & wanted), patterns
        assert first.shadows(first)
        assert wanted <= taken or not first.shadows(second), patterns


@pytest.mark.further
def test_a_rule_without_a_priority_warns_and_keeps_its_place(build: Any) -> None:
    stack = build(lambda stack: share(stack, "existing", {}))
    assert "priority" not in stack.only("lb_listener_rule")
    [warning] = stack.warnings
    assert warning.startswith(f"rule_priority: is not set, so the rule for {HOST}")
    assert not build(lambda stack: share(stack, "existing", {}).rules[0].add_override("priority", 7)).warnings


def test_the_priority_and_the_paths_can_be_references(build: Any) -> None:
    def add(stack: Any) -> None:
        paths, priority = (TerraformVariable(stack, name) for name in ("paths", "priority"))
        share(stack, "existing", {"rule_paths": paths.list_value, "rule_priority": priority.number_value})

    rule = build(add).only("lb_listener_rule")
    assert rule["priority"] == "${var.priority}"
    assert rule["condition"][1] == {"path_pattern": {"values": "${var.paths}"}}


@pytest.mark.further
@pytest.mark.parametrize("kind", ["existing", "new"])
def test_two_clusters_divide_a_host_by_path(build: Any, kind: str) -> None:
    def divide(priority: int | None) -> Any:
        narrow = {"rule_paths": ["/returns/*"], "rule_priority": priority}
        return build(lambda stack: share(stack, kind, {"rule_priority": 20}, narrow))

    for priority in (30, None):
        with pytest.raises(
            RuntimeError, match=rf"can take the requests for {HOST}/returns/\* \(set it for both"
        ):
            divide(priority)
    assert divide(10).warnings == []


@pytest.mark.parametrize("kind", ["existing", "new"])
@pytest.mark.parametrize(
    ("second", "message"),
    [({}, "its own host_name="), ({"host_name": "b.example.com"}, "same rule_priority")],
)
def test_conflicting_rules_are_rejected(build: Any, kind: str, second: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        build(lambda stack: share(stack, kind, {"rule_priority": 5}, {"rule_priority": 5} | second))


def test_one_error_lists_all_problems_of_a_rule(build: Any) -> None:
    paths = ["orders", "/a", "/b", "/c", "/d"]
    expected = r"(?s)rule_priority must be .*rule_paths\[0\] must be .*AWS allows 4.*rule_paths has no effect"
    with pytest.raises(ValueError, match=expected):
        build(lambda stack: aws.FargateCluster(stack, "a", image=IMAGE, rule_priority=0, rule_paths=paths))


@pytest.mark.further
@pytest.mark.parametrize(
    ("kind", "routes", "is_shared"),
    [("existing", [{}], True), ("new", [{"host_name": None}, {}], True), ("new", [{}], False)],
)
def test_alarms_count_only_the_requests_of_the_cluster(
    build: Any, kind: str, routes: Any, *, is_shared: bool
) -> None:
    stack = build(lambda stack: share(stack, kind, *routes))
    alarms = {each["alarm_name"]: each for each in stack.resources("cloudwatch_metric_alarm").values()}
    expected = alarms["first-few-healthy-nodes"]["dimensions"]
    if not is_shared:
        del expected["TargetGroup"]
    assert alarms["first-node-errors"]["dimensions"] == expected
    assert alarms["first-load-balancer-errors"]["dimensions"] == expected
    metric = "TargetConnectionErrorCount" if is_shared else "HTTPCode_ELB_5XX_Count"
    assert alarms["first-load-balancer-errors"]["metric_name"] == metric


@pytest.mark.further
def test_the_zones_of_a_load_balancer_in_another_stack_are_checked(tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    base, shop = TerraformStack(app, "base"), TerraformStack(app, "shop")
    for stack in (base, shop):
        AwsProvider(stack, "aws", region="eu-west-1")
    balancer = add_balancer(base, "existing")
    aws.FargateCluster(shop, "orders", image=IMAGE, load_balancer=balancer, host_name=HOST)
    stacks = render_app(app)
    assert not base.dependencies
    [check] = [each for name, each in stacks["shop"]["check"].items() if "zones" in name]
    assert check["assert"][0]["condition"].count("? data.terraform_remote_state.") == 2
    for lookup in stacks["shop"]["data"]["aws_subnets"].values():
        assert all("terraform_remote_state" in str(each["values"]) for each in lookup["filter"])
