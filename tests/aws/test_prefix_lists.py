"""Prefix lists as the clients of a load balancer, as for CloudFront."""

from typing import Any

import pytest
from synthesis import synthesized_stacks

from aether_infra import AetherCluster, aws
from aether_infra.clouds import load_config_text
from aether_infra.errors import ConfigError
from aether_infra.review.changes import review_change
from aether_infra.review.report import describe_review

LIST = "pl-82a045eb"
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
KEY = f'[cloud.aws]\nallowed_prefix_list_ids = ["{LIST}"]\n'
ONLY_LIST = f'cloud.domain = "origin.example.com"\n{KEY}'
CERTIFICATE = "arn:aws:acm:eu-west-1:123456789012:certificate/a"


def list_clients(stack: Any) -> dict[str, tuple[str, int]]:
    """The source and port of each ingress rule of the load balancer."""
    return {
        name: (rule.get("prefix_list_id") or rule["cidr_ipv4"], rule["from_port"])
        for name, rule in stack.resources("vpc_security_group_ingress_rule").items()
        if "load-balancer_security-group" in rule["security_group_id"]
    }


@pytest.mark.further
def test_a_file_admits_only_the_list_and_on_one_port(synthesize: Any) -> None:
    stack = synthesize(ONLY_LIST)
    assert list(list_clients(stack).values()) == [(LIST, 443)]
    [rule] = list_clients(stack)  # It exists before the rule of a range is deleted.
    assert rule in str(stack.document["resource"]["terraform_data"]["handover"]["depends_on"])
    assert not stack.only("lb")["internal"]
    assert stack.document["output"]["application_url"]["value"] == "https://origin.example.com"
    assert any(each["type"] == "A" for each in stack.resources("route53_record").values())


@pytest.mark.further
def test_diff_names_the_list_and_the_rule_that_it_replaces() -> None:
    [review] = review_change(
        synthesized_stacks("cloud.aws.plain_http = true"), synthesized_stacks(ONLY_LIST)
    ).values()
    report = "\n".join(describe_review("aws", review))
    assert f"prefix_list_id: {LIST}" in report
    assert "cidr_ipv4: 0.0.0.0/0" in report
    [review] = review_change({}, synthesized_stacks(ONLY_LIST)).values()
    lines = list(describe_review("aws", review))
    assert any("allowed_prefix_list_ids" in line and LIST in line for line in lines)


def test_a_list_does_not_make_an_internal_load_balancer_public() -> None:
    assert not load_config_text(f'{KEY}allowed_cidrs = ["10.0.0.0/8"]').section("aws").is_internet_facing


def test_a_list_beside_everyone_is_an_error() -> None:
    with pytest.raises(ConfigError, match=r"admits everyone \(remove allowed_cidrs\)"):
        load_config_text(f'{KEY}allowed_cidrs = ["0.0.0.0/0"]\nplain_http = true')
    section = load_config_text(KEY).section("aws")
    assert (section.application_clients, section.is_internet_facing) == ((LIST,), True)
    assert not section.is_closed_by_default


def test_a_list_without_applications_gets_a_warning() -> None:
    config = load_config_text(f"app-http.enabled = false\n{KEY}allowed_cidrs = []")
    assert "cloud.aws.allowed_prefix_list_ids" in [each.path for each in config.warnings]
    assert not config.section("aws").client_networks


@pytest.mark.parametrize(("ranges", "warns"), [(5, False), (6, True)])
def test_cloudfront_leaves_room_for_five_rules(ranges: int, *, warns: bool) -> None:
    cidrs = [f"203.0.113.{number}/32" for number in range(ranges)]
    warnings = load_config_text(f"{ONLY_LIST}management_cidrs = {cidrs}").warnings
    assert any("needs 61 security group rules" in each.message for each in warnings) == warns
    assert any("security group rules" in each.message for each in warnings) == warns


@pytest.mark.further
def test_a_public_construct_admits_only_the_list(build: Any) -> None:
    stack = build(
        lambda scope: aws.FargateCluster(
            scope, "shop", image=IMAGE, public=True, allowed_prefix_list_ids=[LIST]
        )
    )
    assert list(list_clients(stack).values()) == [(LIST, 80)]
    assert not stack.only("lb")["internal"]
    assert stack.warnings == []


def join(scope: Any, *clusters: dict[str, Any], **arguments: Any) -> None:
    network = aws.ExistingNetwork(
        scope, "network", vpc_id="vpc-1", private_subnet_ids=["subnet-1", "subnet-2"]
    )
    balancer = aws.LoadBalancer(scope, "load-balancer", name="edge", network=network, **arguments)
    for number, each in enumerate(clusters):
        cluster = AetherCluster(name=f"shop{number}")
        each = {"allowed_prefix_list_ids": [LIST], **each}  # noqa: PLW2901
        aws.NodeAccess(scope, cluster.name, cluster=cluster, network=network, load_balancer=balancer, **each)


@pytest.mark.further
def test_enabling_https_updates_the_rule_in_place(build: Any) -> None:
    plain = list_clients(build(lambda scope: join(scope, {})))
    encrypted = list_clients(build(lambda scope: join(scope, {}, certificate_arn=CERTIFICATE)))
    [name] = plain
    assert (plain, encrypted) == ({name: (LIST, 80)}, {name: (LIST, 443)})


@pytest.mark.further
def test_clusters_on_one_port_share_the_rule(build: Any) -> None:
    stack = build(lambda scope: join(scope, {}, {"host_name": "b.example.com"}))
    assert list(list_clients(stack).values()) == [(LIST, 80)]
    other = {"host_name": "b.example.com", "allowed_prefix_list_ids": ["pl-00000001"]}
    with pytest.raises(
        ValueError, match="allowed_prefix_list_ids must be the same for all clusters on port 80"
    ):
        build(lambda scope: join(scope, {}, other))


@pytest.mark.further
def test_a_second_port_may_exceed_the_quota(build: Any) -> None:
    [warning] = build(lambda scope: join(scope, {}, {"listener_port": 81})).warnings
    assert "needs 110 security group rules" in warning


def test_every_problem_of_the_argument_is_reported(build: Any) -> None:
    arguments: dict[str, Any] = {"allowed_prefix_list_ids": ["cloudfront"], "allowed_cidrs": ["0.0.0.0/0"]}
    with pytest.raises(ValueError, match=r"(?s)\[0\] must be an ID.*admits everyone"):
        build(lambda scope: aws.FargateCluster(scope, "shop", image=IMAGE, **arguments))
