"""A cluster in a team's stack: shared constructs, existing resources, and the usual integrations."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.db_instance import DbInstance
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.s3_bucket import S3Bucket
from snapshot_format import decode
from stack_order import find_dependencies

from aether_infra import aws

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
LISTENER = "arn:aws:elasticloadbalancing:eu-west-1:123456789012:listener/app/shared/50dc6c49/f2f7dc8e"
BOUNDARY = "arn:aws:iam::123456789012:policy/boundary"
QUEUE = "arn:aws:sqs:eu-west-1:123456789012:orders"
KEY = "arn:aws:kms:us-west-2:123456789012:key/1234abcd"
type Build = Callable[..., Any]


def fargate(scope: Any, name: str = "orders", **arguments: Any) -> aws.FargateCluster:
    return aws.FargateCluster(scope, name, image=IMAGE, **arguments)


def balancer(scope: Any, **arguments: Any) -> aws.LoadBalancer:
    return aws.LoadBalancer(scope, "lb", name="shared", network=aws.Network(scope, "vpc"), **arguments)


@pytest.mark.further
def test_constructs_have_the_same_defaults_as_the_configuration_file(build: Build, synthesize: Any) -> None:
    own, configured = build(fargate), synthesize("[cloud.aws]\nmax_nodes = 3")
    assert own.document["resource"].keys() == configured.document["resource"].keys()
    assert len(own.resources("cloudwatch_metric_alarm")) == len(
        configured.resources("cloudwatch_metric_alarm")
    )
    for stack, has_exec in (
        (own, False),
        (configured, True),
    ):  # Only a file is sure to be operated by the CLI.
        assert {each["enable_execute_command"] for each in stack.resources("ecs_service").values()} == {
            has_exec
        }


@pytest.mark.further
def test_own_alarms_replace_the_default_ones(build: Build) -> None:
    def add(stack: Any) -> None:
        nodes = fargate(stack, file_system=False)
        parts: Any = {"cluster": nodes.cluster, "core_metrics": nodes.core_metrics, "access": nodes.access}
        aws.Alarms(stack, "alarms", topic_arn="arn:aws:sns:eu-west-1:123456789012:oncall", **parts)

    stack = build(add)
    alarms = stack.resources("cloudwatch_metric_alarm").values()
    assert len({each["alarm_name"] for each in alarms if each["alarm_actions"]}) == len(alarms) == 6
    assert not stack.resources("efs_file_system")


@pytest.mark.further
def test_database_bucket_sidecar_and_roles(build: Build) -> None:
    def add(stack: Any) -> None:
        database = DbInstance(stack, "db", instance_class="db.t4g.micro", vpc_security_group_ids=["sg-0db"])
        nodes = fargate(stack, max_nodes=4, permissions_boundary_arn=BOUNDARY, role_path="/platform/")
        nodes.allow_to(database, 5432)
        nodes.allow_to("sg-0db", 5432)  # the same rule
        nodes.grant(["s3:GetObject"], [S3Bucket(stack, "bucket")])
        nodes.grant(["sqs:SendMessage"], TerraformVariable(stack, "queues", type="list(string)").list_value)
        nodes.add_sidecar("otel", image="otel:1", environment={"A": 'x"y'}, memory_mib=512)

    stack = build(add)
    ingress = stack.resources("vpc_security_group_ingress_rule")
    [(name, rule)] = [(name, each) for name, each in ingress.items() if each.get("from_port") == 5432]
    assert rule["security_group_id"] == "sg-0db"
    assert "access_nodes" in rule["referenced_security_group_id"]
    assert [each["resources"] for each in stack.statements if each["sid"].startswith("Grant")] == [
        ["${aws_s3_bucket.bucket.arn}", "${aws_s3_bucket.bucket.arn}/*"],
        "${var.queues}",
    ]
    for address, dependencies in find_dependencies(stack.document).items():
        if address.startswith("aws_ecs_service."):
            assert f"aws_vpc_security_group_ingress_rule.{name}" in dependencies
            assert any("task-role_grants" in each for each in dependencies)
    assert len(stack.resources("ecs_task_definition")) == 4
    for definition in stack.resources("ecs_task_definition").values():
        _, sidecar = decode(definition["container_definitions"])
        assert (sidecar["essential"], sidecar["environment"]) == (False, [{"name": "A", "value": 'x"y'}])
        assert definition["memory"] == "3072"
    roles = stack.resources("iam_role").values()
    assert {(each["path"], each["permissions_boundary"]) for each in roles} == {("/platform/", BOUNDARY)}


@pytest.mark.further
@pytest.mark.parametrize(
    ("class_", "node_type", "identity_type"),
    [
        (aws.Ec2Cluster, "aws_instance", "iam_instance_profile"),
        (aws.EksCluster, "aws_eks_node_group", "eks_pod_identity_association"),
    ],
)
def test_allow_to_and_grant_on_instances(
    build: Build, class_: Any, node_type: str, identity_type: str
) -> None:
    def add(stack: Any) -> None:
        nodes = class_(stack, "orders", image=IMAGE)
        nodes.allow_to("sg-0db", 5432)
        nodes.allow_to("192.0.2.0/24", 6379)
        nodes.grant(["sqs:SendMessage"], [QUEUE])

    stack = build(add)
    ingress, egress = (stack.resources(f"vpc_security_group_{way}_rule") for way in ("ingress", "egress"))
    [(name, rule)] = [(name, each) for name, each in ingress.items() if each.get("from_port") == 5432]
    assert rule["security_group_id"] == "sg-0db"
    nodes_group = rule["referenced_security_group_id"]
    assert nodes_group in json.dumps([stack.resources("launch_template"), stack.resources("instance")])
    assert {
        (each["security_group_id"], each.get("cidr_ipv4") or each["referenced_security_group_id"])
        for each in egress.values()
        if each.get("from_port") in {5432, 6379}
    } == {(nodes_group, "sg-0db"), (nodes_group, "192.0.2.0/24")}

    assert [each["resources"] for each in stack.statements if each["sid"] == "Grant1"] == [[QUEUE]]
    [policy] = [each for each in stack.resources("iam_role_policy").values() if each["name"] == "grants"]
    assert policy["role"].removesuffix("name}") in json.dumps(stack.resources(identity_type))
    if node_type == "aws_instance":  # on EKS, the pods start in a later stack
        graph = find_dependencies(stack.document)
        for address in (each for each in graph if each.startswith(f"{node_type}.")):
            assert f"aws_vpc_security_group_ingress_rule.{name}" in graph[address]


@pytest.mark.further
def test_clusters_share_a_load_balancer_by_host_name_and_by_port(build: Build) -> None:
    urls = []

    def add(stack: Any) -> None:
        shared = balancer(stack)
        for name, route in {"a": {"host_name": "a.example.com"}, "b": {}, "c": {"listener_port": 81}}.items():
            urls.append(
                fargate(stack, name, load_balancer=shared, file_system=False, **route).application_url
            )

    stack = build(add)
    assert (urls[0], urls[2][-3:], len(stack.resources("vpc"))) == ("http://a.example.com", ":81", 1)
    rule = stack.only("lb_listener_rule")
    assert rule["condition"][0]["host_header"]["values"] == ["a.example.com"]
    actions = [
        *rule["action"],
        *(each["default_action"][0] for each in stack.resources("lb_listener").values()),
    ]
    assert len({each["target_group_arn"] for each in actions}) == 3


@pytest.mark.further
def test_an_existing_listener_and_ecs_cluster_are_not_modified(build: Build) -> None:
    def add(stack: Any) -> None:
        shared = aws.ExistingLoadBalancer(
            stack, "lb", listener_arn=LISTENER, network=aws.Network(stack, "vpc")
        )
        fargate(stack, load_balancer=shared, host_name="a.example.com", ecs_cluster="platform", max_nodes=4)

    stack = build(add)
    for type_ in ("lb", "lb_listener", "ecs_cluster", "ecs_cluster_capacity_providers"):
        assert not stack.resources(type_)
    assert stack.only("lb_listener_rule")["listener_arn"] == LISTENER
    names = {each["name"] for each in stack.resources("ecs_service").values()}
    assert names == {"orders-node-1", "orders-node-2", "orders-node-3", "orders-workers"}
    events = "".join(each["input"] for each in stack.resources("lambda_invocation").values())
    assert {name for name in names if f'"service":"{name}"' in events} == names - {"orders-workers"}


@pytest.mark.further
def test_constructs_in_another_stack_do_not_depend_on_the_cluster(tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    base, shop = TerraformStack(app, "base"), TerraformStack(app, "shop")
    shared = balancer(base)
    data = aws.FileSystem(base, "data", name="data", network=shared.network)
    group = aws.SecurityGroup(base, "db", name="db", vpc_id=shared.network.vpc_id)
    nodes = fargate(shop, load_balancer=shared, file_system=data, host_name="a.example.com")
    nodes.allow_to(group, 5432)
    nodes.allow_to(group.security_group, 6379)
    for stack in (base, shop):
        AwsProvider(stack, "aws", region="eu-west-1")
    app.synth()
    assert not base.dependencies


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("add", "message"),
    [
        (
            lambda s: fargate(s, load_balancer=balancer(s), public=True),
            "public=True contradicts load_balancer",
        ),
        (lambda s: fargate(s, load_balancer=balancer(s), network=aws.Network(s, "n")), "in different VPCs"),
        (
            lambda s: fargate(s, secrets={"DB_HOST": "db.example.com"}),
            r"secrets\['DB_HOST'\] must be the ARN",
        ),
        (lambda s: fargate(s, allowed_cidrs=["10.0.0.1"]), r"allowed_cidrs\[0\] must be"),
        (lambda s: fargate(s, load_balancer=LISTENER), "ExistingLoadBalancer"),
        (lambda s: fargate(s, memory_mib=2000), "use 2048"),
        (lambda s: fargate(s, role_path="platform"), "role_path must be a path"),
        (
            lambda s: [fargate(s, n, load_balancer=b) for b in [balancer(s)] for n in "ab"],
            "its own host_name=",
        ),
    ],
)
def test_contradictions_name_the_argument(build: Build, add: Callable[[Any], object], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        build(add)


@pytest.mark.further
def test_enabling_ecs_exec_replaces_the_tasks_and_reaches_the_manager(synthesize: Any) -> None:
    config = 'cloud.manager = { enabled = true, image = "ghcr.io/acme/aether-manager:1.0.0" }\n[cloud.aws]'
    on, off = synthesize(config), synthesize(f"{config}\nexecute_command = false")
    assert all(each["enable_execute_command"] for each in on.resources("ecs_service").values())
    assert not any(each["enable_execute_command"] for each in off.resources("ecs_service").values())
    for name, definition in on.resources("ecs_task_definition").items():
        assert definition != off.resources("ecs_task_definition")[name]


@pytest.mark.further
def test_a_corporate_account(synthesize: Any) -> None:
    stack = synthesize(f"""[cloud.aws]
        role_path = "/teams/retail/"
        ignore_tags = ["scanner:"]
        assume_role = "arn:aws:iam::210987654321:role/deploy"
        allowed_account_ids = ["210987654321"]
        kms_key_arn = "{KEY}"
    """)
    [provider] = stack.document["provider"]["aws"]
    assert provider["assume_role"] == [{"role_arn": "arn:aws:iam::210987654321:role/deploy"}]
    assert provider["ignore_tags"] == [{"key_prefixes": ["scanner:"]}]
    assert provider["allowed_account_ids"] == ["210987654321"]
    assert {each["path"] for each in stack.resources("iam_role").values()} == {"/teams/retail/"}
    for document in stack.document["data"]["aws_iam_policy_document"].values():
        text = json.dumps(document)
        assert ("logs:PutLogEvents" in text) == ("kms:GenerateDataKey" in text)
