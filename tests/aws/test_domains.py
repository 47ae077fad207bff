"""Host names on AWS: their zones, records and certificates, and what the review says about them."""

from typing import Any

import iam
import pytest
from cdktf import TerraformVariable

from aether_infra import AetherCluster, aws
from aether_infra.clouds import load_config_text
from aether_infra.review.changes import review_change
from aether_infra.review.finding import Finding

HOST = "shop.example.com"
ROLE = "arn:aws:iam::210987654321:role/other"
LONG = "feature-checkout-redesign-1234.orders.preview.eu-west-1.example.com"
LISTENER = "arn:aws:elasticloadbalancing:eu-west-1:123456789012:listener/app/shared/50dc6c49/f2f7dc8e"
CERTIFICATE = "arn:aws:acm:eu-west-1:123456789012:certificate/wildcard"


def add_network(stack: Any) -> aws.ExistingNetwork:
    subnets: Any = {
        "private_subnet_ids": ["subnet-a", "subnet-b"],
        "public_subnet_ids": ["subnet-c", "subnet-d"],
    }
    return aws.ExistingNetwork(stack, "vpc", vpc_id="vpc-1", **subnets)


def serve(*, public: bool = True, certificate_arn: str | None = None, **domain: Any) -> Any:
    """A function that adds a load balancer with a domain, and the access to one cluster."""

    def add(stack: Any) -> None:
        network = add_network(stack)
        balancer = aws.LoadBalancer(
            stack,
            "lb",
            name="shop",
            network=network,
            public=public,
            host_name=aws.Domain(stack, "domain", **{"name": HOST} | domain),
            certificate_arn=certificate_arn,
        )
        access: Any = {"network": network, "load_balancer": balancer, "management_cidrs": ["10.0.0.0/8"]}
        aws.NodeAccess(stack, "access", cluster=AetherCluster(name="shop"), **access)

    return add


def list_aliases(stack: Any) -> set[tuple[str, str]]:
    records = stack.resources("route53_record").values()
    return {(each["name"], each["zone_id"]) for each in records if each["type"] == "A"}


def review(build: Any, old: Any, new: Any) -> list[Finding]:
    (found,) = review_change({"stack": build(old).document}, {"stack": build(new).document}).values()
    return list(found.findings)


@pytest.mark.further
def test_each_name_has_records_and_a_certificate_on_every_https_listener(build: Any) -> None:
    names = [f"*.{HOST}", "example.org", "*.example.org"]
    zones = {"example.org": "Z2", "*.example.org": "Z2"}
    stack = build(
        serve(zone_id="Z1", private_zone_id="Z3", additional_names=names, additional_zone_ids=zones)
    )
    in_both = {(name, zone) for name in (HOST, f"*.{HOST}") for zone in ("Z1", "Z3")}
    assert list_aliases(stack) == in_both | set(zones.items())
    assert {each["domain_name"] for each in stack.resources("acm_certificate").values()} == {HOST, *names}
    assert len(stack.resources("lb_listener_certificate")) == 2 * len(names)
    assert len(stack.resources("lambda_invocation")) == 1 + len(names)
    assert {each["type"] for each in stack.resources("route53_record").values()} == {"A"}
    stack = build(
        serve(zone_id="Z1", additional_names=names, additional_zone_ids=zones, keep_validation_records=False)
    )
    assert not stack.resources("lambda_function")
    validating = [each for each in stack.resources("route53_record").values() if each["type"] != "A"]
    assert sorted(each["zone_id"] for each in validating) == ["Z1", "Z2"], (
        "a name shares one with its wildcard"
    )
    assert "aws_route53_zones" not in stack.document["data"]


@pytest.mark.further
def test_an_existing_certificate_serves_all_names(build: Any) -> None:
    stack = build(serve(name=LONG, zone_id="Z1", additional_names=[HOST], certificate_arn=CERTIFICATE))
    assert list_aliases(stack) == {(LONG, "Z1"), (HOST, "Z1")}
    assert not stack.resources("acm_certificate")


@pytest.mark.further
@pytest.mark.parametrize("kind", ["existing", "new"])
def test_a_listener_rule_matches_all_names(kind: str, build: Any) -> None:
    def share(stack: Any, **routes: Any) -> None:
        network = add_network(stack)
        balancer: Any = (
            aws.ExistingLoadBalancer(stack, "lb", listener_arn=LISTENER, network=network)
            if kind == "existing"
            else aws.LoadBalancer(stack, "lb", name="shared", network=network, certificate_arn=CERTIFICATE)
        )
        for name, additional in routes.items():
            domain = aws.Domain(
                stack, name, name=f"{name}.example.com", zone_id="Z1", additional_names=additional
            )
            access: Any = {"network": network, "load_balancer": balancer, "host_name": domain}
            aws.NodeAccess(stack, f"{name}-access", cluster=AetherCluster(name=name), **access)

    stack = build(lambda stack: share(stack, shop=["*.example.org"]))
    assert stack.only("lb_listener_rule")["condition"] == [
        {"host_header": {"values": [HOST, "*.example.org"]}}
    ]
    assert len(stack.resources("lb_listener_certificate")) == (0 if kind == "existing" else 2)
    with pytest.raises(ValueError, match="to another cluster"):
        build(lambda stack: share(stack, shop=[], blog=[HOST]))
    with pytest.raises(ValueError, match="needs 6 host names and paths"):
        build(lambda stack: share(stack, shop=[f"{each}.example.org" for each in "abcde"]))


def test_one_error_lists_all_problems_of_the_names(build: Any) -> None:
    with pytest.raises(ValueError, match=r"(?s)\[0\] must be a lowercase.*must not repeat.*not one of the"):
        build(serve(additional_names=["a.*.com", HOST], additional_zone_ids={"example.org": "Z2"}))
    with pytest.raises(ValueError, match="must differ from zone_id"):
        build(serve(zone_id="Z1", private_zone_id="Z1"))
    with pytest.raises(ValueError, match=r"has 67 characters.*pass certificate_arn="):
        build(serve(name=LONG))
    with pytest.raises(ValueError, match="additional_names must be known at synthesis"):
        build(lambda stack: serve(additional_names=TerraformVariable(stack, "names").list_value)(stack))


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "checks"),
    [
        ({}, ["private-zones", "record_zone"]),
        ({"private_zone_id": "Z3"}, ["record_zone"]),
        ({"zone_id": "Z1"}, []),
        ({"zone_id": "Z1", "public": False}, ["public-zone"]),
        ({"zone_id": "Z1", "public": False, "private_zone_id": "Z3"}, []),
        ({"zone_id": "Z1", "public": False, "certificate_arn": CERTIFICATE}, []),
    ],
)
def test_checks_need_no_lookup_and_end_with_their_remedy(
    arguments: dict[str, Any], checks: list[str], build: Any
) -> None:
    stack = build(serve(**arguments))
    found = {
        name: each for name, each in stack.document.get("check", {}).items() if name.startswith("domain_")
    }
    assert [name.removeprefix("domain_").rpartition("_")[0] for name in sorted(found)] == checks
    assert not any("data" in each for each in found.values())
    for record in stack.resources("route53_record").values():
        is_searched = record["zone_id"].startswith("${data.")
        assert record["lifecycle"].get("ignore_changes") == (["zone_id"] if is_searched else None)


@pytest.mark.further
def test_adding_and_removing_a_name_leaves_the_others_alone(build: Any) -> None:
    plain, more = serve(), serve(additional_names=[f"*.{HOST}"])
    for old, new, action in ((plain, more, "create"), (more, plain, "delete")):
        (found,) = review_change({"stack": build(old).document}, {"stack": build(new).document}).values()
        changes = [each for each in found.plan.resource_changes if each.type != "aws_iam_role_policy"]
        assert {each.change.actions for each in changes} == {("no-op",), (action,)}
        assert not any(each.effect == "shared" or each.is_destructive for each in found.findings)


@pytest.mark.further
@pytest.mark.parametrize("change", [{"name": "www.example.com"}, {"certificate_arn": CERTIFICATE}])
def test_the_review_warns_of_a_deleted_validation_record(change: dict[str, Any], build: Any) -> None:
    assert not any(each.effect == "shared" for each in review(build, serve(), serve(**change)))
    old, new = (serve(keep_validation_records=False, **each) for each in ({}, change))
    [finding] = [each for each in review(build, old, new) if each.effect == "shared"]
    assert finding.label == "warning"
    assert f"terraform state rm {finding.addresses[0]} in" in finding.message
    assert "validation-record" in finding.addresses[0]


def test_a_record_that_terraform_has_managed_is_forgotten_and_nothing_is_deleted(build: Any) -> None:
    names = [f"*.{HOST}", "example.org", "*.example.org"]
    old, new = (
        build(serve(zone_id="Z1", additional_names=names, keep_validation_records=each))
        for each in (False, True)
    )
    (found,) = review_change({"stack": old.document}, {"stack": new.document}).values()
    actions = [each.change.actions for each in found.plan.resource_changes]
    assert set(actions) == {("no-op",), ("create",), ("forget",)}
    assert actions.count(("forget",)) == 2
    assert not found.findings


def test_the_function_may_only_create_the_validation_records_of_its_names(build: Any) -> None:
    stack = build(serve(zone_id="Z1", additional_names=[f"*.{HOST}", "example.org"]))
    [[statement]] = [each for name, each in iam.policies(stack.document).items() if "create-records" in name]
    conditions = {each["variable"].partition("Sets")[2]: each["values"] for each in statement["condition"]}
    assert conditions == {
        "Actions": ["CREATE"],
        "RecordTypes": ["CNAME"],
        "NormalizedRecordNames": [f"_*.{HOST}", "_*.example.org"],
    }


@pytest.mark.further
def test_a_stack_with_existing_roles_is_warned_of_the_new_one(build: Any) -> None:
    def list_warnings(**arguments: Any) -> list[str]:
        domains = []

        def add(stack: Any) -> None:
            aws.ServiceRole(stack, "role", name="own", service="ecs.amazonaws.com", existing=ROLE)
            domains.append(aws.Domain(stack, "domain", name=HOST, zone_id="Z1", **arguments))
            domains[0].add_certificate()

        build(add)
        notes = (note for each in domains[0].node.find_all() for note in each.node.metadata)
        return [each.data for each in notes if each.type == "@cdktf/warn"]

    assert "pass keep_validation_records=False" in list_warnings()[0]
    assert list_warnings(keep_validation_records=False) == []


@pytest.mark.further
def test_the_review_announces_another_zone(build: Any) -> None:
    findings = review(build, serve(zone_id="Z1"), serve(zone_id="Z2"))
    assert sum("moves to another zone" in each.message for each in findings) == 1


@pytest.mark.further
def test_the_review_blocks_a_name_that_moves_between_records(build: Any) -> None:
    renamed = serve(name="www.example.com")
    swapped = serve(name="www.example.com", additional_names=[HOST])
    [finding] = [each for each in review(build, serve(), swapped) if each.is_destructive]
    assert finding.message.startswith(f"{HOST} moves from")
    for old, new in ((serve(), renamed), (renamed, swapped)):  # the remedy
        assert not any(each.is_destructive for each in review(build, old, new))


@pytest.mark.further
def test_a_file_reaches_its_zone_through_the_deploying_role(synthesize: Any) -> None:
    roles = [f"arn:aws:iam::{account}:role/deploy" for account in ("123456789012", "210987654321")]
    stack = synthesize(
        f'cloud.domain = "{HOST}"\n[cloud.aws]\nassume_role = "{roles[0]}"\nhosted_zone_role_arn = "{roles[1]}"'
    )
    [central] = [each for each in stack.document["provider"]["aws"] if each.get("alias") == "dns"]
    assert central["assume_role"] == [{"role_arn": each} for each in roles]
    blocks = stack.document["resource"] | stack.document["data"]
    in_central = {type_ for type_, named in blocks.items() for each in named.values() if "provider" in each}
    assert in_central == {"aws_route53_record", "aws_route53_zone", "aws_route53_zones"}
    assert stack.document["output"]["runtime"]["value"].get("dns_zone_id") is None


def test_clusters_of_a_fleet_warn_of_a_shared_validation_record_that_terraform_deletes() -> None:
    def load(domain: str, key: str = "") -> Any:
        return load_config_text(f'cloud.domain = "{domain}"\n[cloud.aws]\n{key}').section("aws")

    second = load("blog.example.com", f'additional_domains = ["*.{HOST}"]')
    assert list(load(HOST).find_shared_access(second)) == []
    first = load(HOST, f'hosted_zone_role_arn = "{ROLE}"')
    assert [each.path for each in first.find_shared_access(second)] == ["cloud.domain"]
    assert [each.path for each in second.find_shared_access(first)] == ["cloud.aws.additional_domains"]
