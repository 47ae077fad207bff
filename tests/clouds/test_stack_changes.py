"""What teams do to a stack that is already deployed: unprotect a cluster, and repeat, reorder or add calls."""

import json
from collections.abc import Callable
from functools import partial
from tempfile import mkdtemp
from typing import Any

import pytest
from cdktf import App, TerraformResource, TerraformStack
from stack_json import render_app
from team_stacks import CLASSES, TeamStack, list_blocks, load

FAST = {("aws", "FargateCluster"), ("oracle", "VmCluster"), ("kubernetes", "AetherWorkload")}
every_class = pytest.mark.parametrize(
    ("cloud", "class_name"),
    [
        pytest.param(*each, marks=() if each in FAST else [pytest.mark.emulated, pytest.mark.weekly])
        for each in CLASSES
    ],
)


def synthesize(cloud: str, class_name: str, add: Callable[[TeamStack], object]) -> Any:
    app = App(outdir=mkdtemp())
    add(TeamStack(app, "shop", cloud, class_name))
    return render_app(app)["shop"]


def add_resource(stack: TerraformStack, type_: str) -> TerraformResource:
    return TerraformResource(stack, type_, terraform_resource_type=type_)


def add_two_clusters(stack: TeamStack, *, public: bool, protect: bool) -> None:
    """Add a protected cluster, and one with a manager that is protected on request."""
    parts = stack.add_parts("network")
    options: dict[str, Any] = {"public": public, "scaling": None, "kms_key_id": "ocid1.key.oc1..a"}
    if public:
        options["plain_http"] = True
    options = {name: value for name, value in options.items() if name in stack.parameters}
    nodes = stack.add_cluster("orders", protect=protect, **options, **parts)
    if "scaling" in options:
        load(f"aether_infra.{stack.cloud}.Manager")(nodes, "manager", nodes=nodes, image="m:1", runtime={})
    if stack.cloud == "kubernetes":
        nodes.expose("application", ["10.0.0.0/8"])
    stack.add_cluster("billing", **parts)


@pytest.mark.further
@every_class
@pytest.mark.parametrize(
    "public", [False, pytest.param(True, marks=[pytest.mark.emulated, pytest.mark.weekly])]
)
def test_one_of_two_clusters_can_be_unprotected(cloud: str, class_name: str, *, public: bool) -> None:
    old, new = (
        synthesize(cloud, class_name, partial(add_two_clusters, public=public, protect=protect))
        for protect in (True, False)
    )
    before, after = (set(each["resource"]["terraform_data"]["protected"]["for_each"]) for each in (old, new))
    assert after == {key for key in before if ".orders_" not in key} != before
    moves = {each["from"]: each["to"] for each in new["moved"]}
    assert len(moves) == len(new["moved"])
    for key in before - after:
        assert moves.get(f'terraform_data.protected["{key}"]') == f'terraform_data.unprotected["{key}"]'


def list_calls(stack: TeamStack, nodes: Any) -> list[Callable[[], object]]:
    """Distinct calls of `allow_to` and `grant`. Each reads its references again, which creates new tokens."""
    first, second = (add_resource(stack, type_) for type_ in ("test_first", "test_second"))
    references = [partial(each.get_string_attribute, "id") for each in (first, second)]
    targets: list[Any] = ["192.0.2.0/24"]
    match stack.cloud:
        case "aws":
            targets += ["sg-0db", *references]
            grants = [lambda each=each: nodes.grant(["sqs:SendMessage"], [each()]) for each in references]
        case "azure":
            types = ("azurerm_network_security_group", "azurerm_postgresql_flexible_server")
            targets = [add_resource(stack, type_) for type_ in types]
            grants = [lambda each=each: nodes.grant("Reader", each()) for each in references]
        case "digitalocean":
            targets, grants = ["cache", add_resource(stack, "digitalocean_database_cluster"), *references], []
        case "gcp":
            targets += references
            grants = [lambda each=each: nodes.grant("roles/storage.admin", each()) for each in references]
        case "oracle":
            targets += [add_resource(stack, "oci_core_network_security_group"), *references]
            grants = [lambda each=each: nodes.grant("read keys", f"id = '{each()}'") for each in references]
        case _:
            return [partial(nodes.grant, ["get"], ["pods"]), partial(nodes.allow_namespaces, "ingress")]
    return [
        lambda each=each, port=port: nodes.allow_to(each() if callable(each) else each, port)
        for each in targets
        for port in (5432, 6379)
    ] + grants


def call(stack: TeamStack, select: Callable[[list[Any]], list[Any]]) -> None:
    for each in select(list_calls(stack, stack.add_cluster("orders", **stack.add_parts()))):
        each()


@pytest.mark.further
@every_class
def test_repeating_allow_to_and_grant_changes_nothing(cloud: str, class_name: str) -> None:
    once = synthesize(cloud, class_name, partial(call, select=list))
    twice = synthesize(cloud, class_name, partial(call, select=lambda calls: calls * 2))
    assert dict(list_blocks(twice)) == dict(list_blocks(once))
    assert cloud == "kubernetes" or "test_second.test_second.id" in json.dumps(once)


@pytest.mark.emulated
@pytest.mark.parametrize("cloud", ["azure", "digitalocean", "gcp", "oracle"])
def test_reordering_allow_to_and_grant_changes_nothing(cloud: str) -> None:
    old, new = (synthesize(cloud, "VmCluster", partial(call, select=each)) for each in (list, reversed))
    assert dict(list_blocks(new)) == dict(list_blocks(old))


@pytest.mark.further
def test_an_id_that_two_stacks_have_is_rejected_instead_of_losing_a_rule() -> None:
    app = App(outdir=mkdtemp())
    class_ = load("cdktf_cdktf_provider_aws.security_group.SecurityGroup")
    nodes = TeamStack(app, "shop", "aws", "FargateCluster").add_cluster("orders")
    first, second = (class_(TerraformStack(app, region), "database") for region in ("eu", "us"))
    nodes.allow_to(first.id, 5432)
    with pytest.raises(ValueError, match="pass the security group instead of its id"):
        nodes.allow_to(second.id, 5432)


@pytest.mark.further
def test_resources_at_the_same_address_in_two_stacks_each_get_their_rule_and_grant() -> None:
    def add(stack: TeamStack) -> None:
        nodes = stack.add_cluster("orders")
        for region in ("eu", "us"):
            other = TeamStack(stack.node.root, region, "aws", "FargateCluster")
            group = load("cdktf_cdktf_provider_aws.security_group.SecurityGroup")(other, "database")
            nodes.allow_to(group, 5432)
            nodes.grant(["ec2:CreateTags"], [group.arn])

    document = synthesize("aws", "FargateCluster", add)
    rules = document["resource"]["aws_vpc_security_group_ingress_rule"].values()
    assert len({each["security_group_id"] for each in rules if each.get("to_port") == 5432}) == 2
    assert json.dumps(document["data"]).count("ec2:CreateTags") == 2
