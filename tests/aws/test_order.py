"""AWS requires some resources to exist before others.

Terraform creates independent resources in any order, so the dependency graph alone must guarantee this.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

import pytest
from stack_order import Graph, find_dependencies

from aether_infra.cluster.markers import RETAINED_POLICY
from configs import configs_of

CONFIGS = configs_of("aws")
each_config = pytest.mark.parametrize("config", CONFIGS, ids=lambda path: path.stem)
ON_EC2 = [path for path in CONFIGS if 'compute = "ec2"' in path.read_text(encoding="utf-8")]
FOR_MANAGER = ("autoscaling", "ec2", "ecs", "elasticloadbalancing")
"""VPC endpoints that only the runtime manager needs."""


def of_type(graph: Graph, *types: str) -> Iterator[str]:
    """The addresses of resources of some types."""
    return (address for address in graph if address.startswith(tuple(f"aws_{type_}." for type_ in types)))


def role_policies(stack: Any, role: str) -> set[str]:
    """The policies that a role needs from the start."""
    return {
        f"aws_{type_}.{name}"
        for type_ in ("iam_role_policy", "iam_role_policy_attachment")
        for name, policy in stack.resources(type_).items()
        if role in policy["role"] and policy.get("name") != RETAINED_POLICY
    }


@pytest.mark.further(except_first=True)
@each_config
def test_public_addresses_depend_on_the_internet_gateway(config: Any, synthesize: Any) -> None:
    """AWS rejects a public load balancer or NAT gateway in a VPC without an internet gateway."""
    stack = synthesize(config)
    graph = find_dependencies(stack.document)
    gateways = {*of_type(graph, "internet_gateway")}
    public = [name for name, each in stack.resources("lb").items() if not each["internal"]]
    for address in [*(f"aws_lb.{name}" for name in public), *of_type(graph, "nat_gateway")]:
        assert gateways <= graph[address]
        assert any("public-default-route" in each for each in graph[address]) or not gateways


@pytest.mark.parametrize(
    "config", [*ON_EC2, *(c for c in CONFIGS if "eks" in c.stem)], ids=lambda path: path.stem
)
def test_instances_depend_on_their_egress_routes(config: Any, synthesize: Any) -> None:
    """Without egress at launch, an instance's SSM agent hibernates, and a node group fails."""
    graph = find_dependencies(synthesize(config).document)
    egress = {
        address
        for address in of_type(graph, "route", "route_table_association", "vpc_endpoint")
        if "public" not in address and not any(f"_{each}-endpoint" in address for each in FOR_MANAGER)
    }
    instances = [*of_type(graph, "instance", "eks_node_group", "autoscaling_group")]
    assert instances
    for address in instances:
        assert egress <= graph[address]


@pytest.mark.further
@each_config
def test_resources_depend_on_the_policies_of_their_roles(config: Any, synthesize: Any) -> None:
    stack = synthesize(config)
    graph = find_dependencies(stack.document)
    parts = ("ecs_task_definition", "iam_instance_profile", "lambda_function", "launch_template")
    for type_, named in stack.document["resource"].items():
        for name, resource in named.items():
            address = f"{type_}.{name}"
            if type_.removeprefix("aws_") in (*parts, "iam_role_policy", "iam_role_policy_attachment"):
                continue
            texts = [json.dumps(resource)]
            texts += [
                json.dumps(stack.document["resource"][part][each])
                for part, each in (found.split(".") for found in of_type(graph, *parts) if found in texts[0])
            ]
            for role in set(re.findall(r'role(?:_arn)?": "\$\{(aws_iam_role\.[\w-]+)', " ".join(texts))):
                assert role_policies(stack, role) <= graph[address], address
    for name, balancer in stack.resources("lb").items():
        if "aws_s3_bucket" in json.dumps(balancer.get("access_logs")):
            assert any(
                "access-logs" in each
                for each in {*of_type(graph, "s3_bucket_policy")} & graph[f"aws_lb.{name}"]
            )


@pytest.mark.parametrize("config", [c for c in CONFIGS if "eks" not in c.stem], ids=lambda path: path.stem)
def test_nodes_keep_their_previous_permissions_until_all_are_updated(config: Any, synthesize: Any) -> None:
    stack = synthesize(config)
    graph = find_dependencies(stack.document)
    policies = stack.resources("iam_role_policy")

    def permissions(policy: dict[str, Any]) -> list[Any]:
        document = stack.document["data"]["aws_iam_policy_document"][policy["policy"].split(".")[2]]
        needed = (
            each for each in document["statement"] if re.match("LogInToEcr|Pull|Read|Decrypt", each["sid"])
        )
        # A task starts without GuardDuty's agent, and no setting revokes the access to it or to AWS's documents.
        constant = {"PullGuardDuty", "ReadOtherDocuments"}
        return [each | {"sid": ""} for each in needed if each["sid"] not in constant]

    early = [
        each for each in policies.values() if each["name"] in {"run-nodes", "start-tasks", "read-bundle"}
    ]
    early = [each for each in early if "manager" not in each["role"]]
    rollout = {
        each
        for each in of_type(graph, "lambda_invocation", "ecs_service", "autoscaling_group")
        if not any(other in each for other in ("manager", "validation-function", "database_restore"))
    }
    assert len(early) == 2
    for policy in early:
        [(id_, retained)] = (
            (id_, each)
            for id_, each in policies.items()
            if (each["name"], each["role"]) == (RETAINED_POLICY, policy["role"])
        )
        needed = [each for other in early if other["role"] == policy["role"] for each in permissions(other)]
        assert sorted(map(str, permissions(retained))) == sorted(map(str, needed)) != []
        assert rollout <= graph[f"aws_iam_role_policy.{id_}"]
    for version in stack.resources("secretsmanager_secret_version").values():
        assert version["lifecycle"]["create_before_destroy"]


@each_config
def test_listeners_have_a_valid_certificate(config: Any, synthesize: Any) -> None:
    stack = synthesize(config)
    graph = find_dependencies(stack.document)
    for name, listener in stack.resources("lb_listener").items():
        if "aws_acm" in json.dumps(listener):
            assert {*of_type(graph, "acm_certificate_validation", "route53_record")} & graph[
                f"aws_lb_listener.{name}"
            ]
        if listener["default_action"][0]["type"] == "redirect":
            assert any("listener-443" in each for each in graph[f"aws_lb_listener.{name}"]), (
                "HTTP must keep serving until HTTPS works"
            )


@each_config
def test_nodes_depend_on_the_https_egress_rule(config: Any, synthesize: Any) -> None:
    graph = find_dependencies(synthesize(config).document)
    (rule,) = (address for address in graph if "nodes_to-https-services" in address)
    for address in of_type(graph, "instance", "eks_node_group", "autoscaling_group", "ecs_service"):
        assert rule in graph[address] or "manager" in address


def test_capacity_providers_wait_for_the_service_linked_role(synthesize: Any) -> None:
    """In a new account, the provider waits for the service-linked role only when it creates a service."""
    graph = find_dependencies(synthesize("[cloud.aws]\nmax_nodes = 10").document)
    (providers,) = of_type(graph, "ecs_cluster_capacity_providers")
    assert graph[providers] & {*of_type(graph, "ecs_service")}
