"""Invariants of every AWS stack, which a snapshot update must not change."""

import ipaddress
import json
import re
from collections import Counter
from pathlib import Path
from typing import Any

import pytest
from snapshot_format import decode

from aether_infra.clouds import load_config
from configs import configs_of

CONFIGS = configs_of("aws")
EXAMPLES = {path.stem: path for path in CONFIGS}
each_config = pytest.mark.parametrize("config", CONFIGS, ids=lambda path: path.stem)
outside_kubernetes = pytest.mark.parametrize(
    "config",
    [path for path in CONFIGS if load_config(path).section("aws").compute != "eks"],
    ids=lambda path: path.stem,
)
IN_ECR = 'cloud.image = "123456789012.dkr.ecr.us-west-2.amazonaws.com/node:1.0.0-alpha"\n'
ISOLATED = f'{IN_ECR}[app-http]\nenabled = false\n[cloud.aws]\nnat = "none"'
MAX_SECONDS = 2**31 - 1
ON_ANY_RESOURCE = {
    "autoscaling:DescribeAutoScalingGroups",
    "ec2:DescribeInstances",
    "ec2:RunInstances",  # only from the workers' launch template
    "ec2:TerminateInstances",  # only with the cluster's tag
    "ecr:GetAuthorizationToken",
    "ecs:ListTasks",  # only in the ECS cluster
    "elasticloadbalancing:DescribeTargetHealth",  # has no resource-level permissions
    "logs:CreateLogGroup",  # denied
    "logs:DescribeLogGroups",
    "ssm:DescribeInstanceAssociationsStatus",  # the instances do not exist yet
    "ssmmessages:CreateControlChannel",
}
"""One action from each statement that cannot be restricted to specific resources."""


# Access


def access(stack: Any) -> set[tuple[str, str, int | None]]:
    """Every allowed connection, as source (a security group or CIDR range), target group and port (None for all)."""
    cluster = stack.document["output"]["cluster_name"]["value"]
    names = {
        f"${{aws_security_group.{address}.id}}": group["name_prefix"].removeprefix(f"{cluster}-").rstrip("-")
        for address, group in stack.resources("security_group").items()
        if "name_prefix" in group  # excludes the placeholder that rejects states from before 0.1.0
    }
    return {
        (
            rule.get("cidr_ipv4") or names.get(rule["referenced_security_group_id"], "control-plane"),
            names.get(rule["security_group_id"], "control-plane"),
            rule.get("from_port"),
        )
        for rule in stack.resources("vpc_security_group_ingress_rule").values()
    }


@each_config
def test_only_these_connections_are_allowed(config: Path, synthesize: Any) -> None:
    loaded = load_config(config)
    aws, ports, manager = loaded.section("aws"), loaded.cluster.ports, loaded.cloud.manager
    eks = aws.compute == "eks"
    application, management = (30070, 30080) if eks else (loaded.app_http.port, ports.management)
    private = [cidr for cidr in aws.authorized_cidrs if cidr.startswith("10.")]
    allowed = {
        ("nodes", "nodes", None),
        ("load-balancer", "nodes", application),
        ("load-balancer", "nodes", management),
        *([] if eks else [("load-balancer", "nodes", loaded.app_http.port + 1)]),  # the readiness check
        ("manager", "nodes", ports.management),
        ("manager", "nodes", loaded.app_http.port + 1),
        ("nodes", "data", 2049),
        ("nodes", "database", 5432),
        ("manager", "manager", 2049),  # the journal
        ("control-plane", "nodes", None),
        ("nodes", "control-plane", 443),
        (aws.vpc_cidr, "endpoints", 443),
        *((cidr, "load-balancer", port) for cidr in aws.allowed_cidrs for port in (80, 443)),
        *((cidr, "load-balancer", ports.management) for cidr in aws.management_cidrs),
        *((cidr, "manager", manager.port) for cidr in manager.allowed_cidrs),
        *((cidr, "control-plane", 443) for cidr in private),
    }
    found = access(synthesize(config))
    [(scrapers, *_)] = metrics = [
        each for each in found - allowed if each[1:] == ("nodes", loaded.app_http.port + 1)
    ]
    assert scrapers.startswith("${data.aws_vpc.") if aws.vpc_id else scrapers == aws.vpc_cidr
    assert found <= {*allowed, *metrics}
    assert ("nodes", "nodes", None) in found


@each_config
def test_nothing_has_a_public_address(config: Path, synthesize: Any) -> None:
    stack = synthesize(config)
    for service in stack.resources("ecs_service").values():
        assert not service["network_configuration"].get("assign_public_ip")
    for instance in stack.resources("instance").values():
        assert instance["associate_public_ip_address"] is False
    for template in stack.resources("launch_template").values():
        assert template["network_interfaces"][0]["associate_public_ip_address"] == "false"


@each_config
def test_roles_have_least_privilege(config: Path, synthesize: Any) -> None:
    stack = synthesize(config)
    for statement in stack.statements:
        if statement["effect"] == "Allow":
            assert not any(action.endswith(":*") for action in statement["actions"])
        if statement["effect"] == "Allow" and statement.get("resources") == ["*"]:
            assert ON_ANY_RESOURCE & set(statement["actions"]), statement["sid"]
    boundary = load_config(config).section("aws").permissions_boundary_arn
    for role in stack.resources("iam_role").values():
        assert len(role["name_prefix"]) <= 38, "the provider adds 26 characters, and AWS allows 64"
        assert role.get("permissions_boundary") == boundary


@each_config
def test_the_stack_contains_no_key(config: Path, synthesize: Any) -> None:
    stack = synthesize(config)
    for version in stack.resources("secretsmanager_secret_version").values():
        assert "secret_string" not in version
        assert "uuid()" in version["secret_string_wo"]
    if load_config(config).section("aws").compute != "eks":
        assert stack.resources("secretsmanager_secret_version")


# Core nodes


def core_nodes(stack: Any) -> dict[str, Any]:
    """The ECS service or instance of each core node, by node id."""
    resources = {**stack.resources("ecs_service"), **stack.resources("instance")}
    nodes = {
        f"aws_{'instance' if 'ami' in each else 'ecs_service'}.{name}": each
        for name, each in resources.items()
    }
    return {
        each["tags"]["aether-node-id"]: each | {"address": address}
        for address, each in nodes.items()
        if "aether-node-id" in each.get("tags", {})
    }


@outside_kubernetes
def test_core_nodes_are_updated_one_at_a_time(config: Path, synthesize: Any) -> None:
    stack = synthesize(config)
    nodes = core_nodes(stack)
    assert len(nodes) == load_config(config).section("aws").core_nodes
    checks = {
        f"aws_{type_}.{name}": each
        for type_ in ("lambda_invocation", "ssm_association")
        for name, each in stack.resources(type_).items()
        if "_check_" not in name
    }
    for number in range(2, len(nodes) + 1):
        before, node = nodes[f"node-{number - 1}"], nodes[f"node-{number}"]
        (check,) = set(node["depends_on"]) & checks.keys()
        if "_before-" in check:
            (check,) = checks[check]["depends_on"]
        assert before["address"] in json.dumps(checks[check]), "the gate must wait for the previous node"


@outside_kubernetes
def test_the_quorum_survives_the_loss_of_any_zone(config: Path, synthesize: Any) -> None:
    nodes = core_nodes(synthesize(config)).values()
    subnets = Counter(
        node["subnet_id"] if "ami" in node else node["network_configuration"]["subnets"][0] for node in nodes
    )
    if load_config(config).section("aws").zone_count >= 3:
        assert max(subnets.values()) <= len(nodes) // 2


@outside_kubernetes
def test_ecs_never_runs_a_core_node_twice_and_never_moves_it(config: Path, synthesize: Any) -> None:
    for service in core_nodes(synthesize(config)).values():
        if "ami" not in service:
            assert (service["desired_count"], service["deployment_maximum_percent"]) == (1, 100)
            assert service["availability_zone_rebalancing"] == "DISABLED"
            assert service["launch_type"] == "FARGATE", "never on spot capacity"
            assert service["health_check_grace_period_seconds"] == MAX_SECONDS


@outside_kubernetes
def test_a_failed_first_deployment_can_be_retried(config: Path, synthesize: Any) -> None:
    """ECS reports a task's health only if every essential container has a health check. After a failed first
    deployment, the circuit breaker launches no more tasks, so the rollout gate must retry it. Sources:
    https://docs.aws.amazon.com/AmazonECS/latest/developerguide/healthcheck.html and deployment-circuit-breaker.html."""
    stack = synthesize(config)
    gates = json.dumps(stack.resources("lambda_invocation"))
    for name, service in stack.resources("ecs_service").items():
        if service.get("deployment_circuit_breaker", {}).get("enable"):
            assert f"aws_ecs_service.{name}." in gates
    for definition in stack.resources("ecs_task_definition").values():
        containers = decode(definition["container_definitions"])
        assert all("healthCheck" in each for each in containers if each.get("essential", True))


@each_config
def test_the_load_balancer_and_registry_have_deletion_protection(config: Path, synthesize: Any) -> None:
    stack, protect = synthesize(config), load_config(config).cloud.protect
    assert {each["enable_deletion_protection"] for each in stack.resources("lb").values()} <= {protect}
    assert stack.only("ecr_repository")["force_delete"] is not protect


# Network


@pytest.mark.further
@pytest.mark.parametrize(
    ("fewer", "more"),
    [("2", "3"), ('["us-west-2c", "us-west-2a"]', '["us-west-2a", "us-west-2b", "us-west-2c"]')],
)
def test_another_zone_does_not_change_the_existing_subnets(synthesize: Any, fewer: str, more: str) -> None:
    before, after = (
        synthesize(f"[cloud.aws]\navailability_zones = {zones}").resources("subnet")
        for zones in (fewer, more)
    )
    assert len(before) < len(after)
    assert {name: after[name] for name in before} == before
    networks = [ipaddress.ip_network(subnet["cidr_block"]) for subnet in after.values()]
    assert not any(one.overlaps(other) for one in networks for other in networks if one is not other)


@pytest.mark.further
@pytest.mark.parametrize(("nat", "gateways"), [("", 3), ('\nnat = "single"', 1), ('\nnat = "none"', 0)])
def test_nat_gateways(synthesize: Any, nat: str, gateways: int) -> None:
    stack = synthesize(f"{IN_ECR}[cloud.aws]{nat}")
    assert len(stack.resources("nat_gateway")) == gateways
    assert len(stack.resources("vpc_endpoint")) == (1 if gateways else 7)
    private = [name for name in stack.resources("route") if "private" in name]
    assert len(private) == (3 if gateways else 0)


def test_logs_and_data_are_not_open_to_anonymous_clients(synthesize: Any) -> None:
    stack = synthesize(EXAMPLES["aws"])
    blocks = stack.resources("s3_bucket_public_access_block").values()
    assert [value for each in blocks for value in each.values() if isinstance(value, bool)] == [True] * 8
    assert (
        [each["sid"] for each in stack.statements].count("DenyPlainHttp")
        == len(stack.resources("s3_bucket"))
        == 2
    )
    document = stack.only("efs_file_system_policy")["policy"].split(".")[2]
    statements = stack.document["data"]["aws_iam_policy_document"][document]["statement"]
    assert [each["effect"] for each in statements] == ["Deny"]
    [shell] = [
        {action for statement in each["statement"] for action in statement["actions"]}
        for name, each in stack.document["data"]["aws_iam_policy_document"].items()
        if "open-shell" in name
    ]
    assert {"logs:PutLogEvents", "logs:DescribeLogStreams"} <= shell, "ECS Exec sessions must be logged"


@outside_kubernetes
def test_only_the_rollout_gate_and_certificates_have_lambda_functions(config: Path, synthesize: Any) -> None:
    """Each function can fail an apply. Cloud Map's default negative TTL needs no function to shorten it."""
    stack = synthesize(config)
    functions = stack.resources("lambda_function").values()
    after_restore = [each["handler"] for each in functions if "count" in each]
    assert after_restore == (["database_retirement.handler"] if stack.resources("db_instance") else [])
    handlers = sorted(each["handler"] for each in functions if "count" not in each)
    assert handlers[0].endswith("_gate.handler")
    assert handlers[1:] == (["validation_record.handler"] if stack.resources("acm_certificate") else [])


@pytest.mark.parametrize(
    "example",
    [
        "minimal",
        "design",
        "aws",
        "aws-existing-vpc",
        "aws-manager",
        "aws-private",
        "aws-spot-arm",
        "aws-staging",
    ],
)
def test_the_cli_can_tunnel_to_examples_with_a_private_management_api(example: str, synthesize: Any) -> None:
    services = synthesize(EXAMPLES[example]).resources("ecs_service").values()
    assert {service["enable_execute_command"] for service in services} == {True}


@pytest.mark.further
def test_private_networks_need_no_public_load_balancer(synthesize: Any) -> None:
    stack = synthesize('[cloud.aws]\nallowed_cidrs = ["10.0.0.0/8"]')
    assert stack.only("lb")["internal"] is True


@pytest.mark.further
def test_there_is_no_load_balancer_without_allowed_cidrs(synthesize: Any) -> None:
    stack = synthesize(ISOLATED)
    assert not stack.resources("lb")
    assert stack.document["output"]["application_url"]["value"] == ""


@pytest.mark.further
def test_a_domain_gets_a_certificate_and_a_record(synthesize: Any) -> None:
    stack = synthesize('[cloud]\ndomain = "aether.example.com"\n[cloud.aws]')
    assert stack.document["output"]["application_url"]["value"] == "https://aether.example.com"
    assert stack.only("acm_certificate")["domain_name"] == "aether.example.com"
    ports = {listener["port"]: listener["protocol"] for listener in stack.resources("lb_listener").values()}
    assert ports == {80: "HTTP", 443: "HTTPS"}
    [redirect] = (name for name, each in stack.resources("lb_listener").items() if each["port"] == 80)
    assert stack.resources("lb_listener")[redirect]["default_action"][0]["type"] == "redirect"
    [rule] = (
        each
        for each in stack.resources("vpc_security_group_ingress_rule").values()
        if each.get("to_port") == 80
    )
    assert rule["depends_on"] == [f"aws_lb_listener.{redirect}"], "port 80 opens only once it redirects"


@pytest.mark.further
def test_ec2_needs_no_ec2messages_endpoint(synthesize: Any) -> None:
    """Regions launched since 2024 lack the service, and the SSM agent uses `ssmmessages` instead."""
    endpoints = synthesize(EXAMPLES["ec2-private"]).resources("vpc_endpoint").values()
    services = {endpoint["service_name"].rpartition(".")[2] for endpoint in endpoints}
    assert services & {"ec2messages", "ssm", "ssmmessages"} == {"ssm", "ssmmessages"}


@pytest.mark.further
def test_some_endpoints_have_another_name_in_china(synthesize: Any) -> None:
    endpoints = synthesize(f'{IN_ECR}[cloud.aws]\nnat = "none"').resources("vpc_endpoint").values()
    names = {endpoint["service_name"].rpartition("}")[2]: endpoint["service_name"] for endpoint in endpoints}
    special = {service for service, name in names.items() if "startswith(" in name and '"cn." : ""' in name}
    assert special == {".ecr.api", ".ecr.dkr"}


@pytest.mark.further
def test_no_existing_ecs_cluster_is_adopted(synthesize: Any) -> None:
    """CreateCluster returns an existing cluster of the same name, so the log group must fail first."""
    stack = synthesize(EXAMPLES["aws-production"])
    cluster = stack.only("ecs_cluster")
    (dependency,) = cluster["depends_on"]
    log_group = stack.resources("cloudwatch_log_group")[dependency.removeprefix("aws_cloudwatch_log_group.")]
    assert (cluster["name"], log_group["name"]) == ("aether-shop", "/aether/shop")


@pytest.mark.further
def test_nodes_can_use_an_ecr_pull_through_cache(synthesize: Any) -> None:
    image = "123456789012.dkr.ecr.us-west-2.amazonaws.com/ghcr/pragmaticalabs/aether-node:1.0.0-alpha"
    stack = synthesize(f'cloud.image = "{image}"\n[cloud.aws]')
    (statement,) = (each for each in stack.statements if each["sid"] == "PullNodeImage")
    assert {"ecr:BatchImportUpstreamImage", "ecr:CreateRepository"} <= set(statement["actions"])


# Non-destructive changes


@pytest.mark.further
def test_switching_between_a_zone_count_and_zone_names_keeps_the_subnets(synthesize: Any) -> None:
    numbers = synthesize("[cloud.aws]\navailability_zones = 3").document
    names = synthesize(
        '[cloud.aws]\navailability_zones = ["us-west-2a", "us-west-2b", "us-west-2c"]'
    ).document
    for old, new in ((numbers, names), (names, numbers)):
        moved = {move["to"]: move["from"] for move in new["moved"]}
        for type_ in (
            "subnet",
            "nat_gateway",
            "eip",
            "route",
            "route_table",
            "route_table_association",
            "efs_mount_target",
        ):
            before = {f"aws_{type_}.{name}" for name in old["resource"][f"aws_{type_}"]}
            after = {f"aws_{type_}.{name}" for name in new["resource"][f"aws_{type_}"]}
            assert {moved.get(address, address) for address in after} == before


def test_an_instance_stays_with_its_volume_when_zones_are_added(synthesize: Any) -> None:
    stack = synthesize('[cloud.aws]\ncompute = "ec2"')
    for instance in stack.resources("instance").values():
        (volume,) = set(re.findall(r"aws_ebs_volume\.[\w-]+", instance["subnet_id"]))
        assert stack.resources("ebs_volume")[volume.partition(".")[2]]["tags"] == instance["tags"]


def test_eks_node_groups_stay_in_their_zones(synthesize: Any) -> None:
    stack = synthesize(EXAMPLES["aws-eks"])
    for group in stack.resources("eks_node_group").values():
        assert "subnet_ids" in group["lifecycle"]["ignore_changes"]
        assert "no longer listed" in group["lifecycle"]["postcondition"][0]["error_message"]


# AWS constraints


@pytest.mark.further
def test_the_egress_rule_for_the_vpc_is_not_duplicated(synthesize: Any) -> None:
    stack = synthesize('[cloud.aws]\negress_cidrs = ["10.0.0.0/16", "10.0.0.0/8"]')
    rules = stack.resources("vpc_security_group_egress_rule").values()
    own = [
        (rule["security_group_id"], rule["cidr_ipv4"])
        for rule in rules
        if rule.get("cidr_ipv4") and not rule.get("from_port")
    ]
    assert len(set(own)) == len(own)
    assert {cidr for _, cidr in own} == {"10.0.0.0/16", "10.0.0.0/8"}


@pytest.mark.further
def test_an_isolated_vpc_has_no_internet_gateway(synthesize: Any) -> None:
    assert not synthesize(ISOLATED).resources("internet_gateway")


def test_an_instance_changes_only_after_a_check_of_the_other_core_nodes(synthesize: Any) -> None:
    """Terraform stops an instance to change its type, before any script runs on it."""
    stack = synthesize(EXAMPLES["ec2-private"])
    for node_id, node in core_nodes(stack).items():
        (name,) = (each for each in stack.resources("lambda_invocation") if f"_{node_id}_check_" in each)
        assert f"aws_lambda_invocation.{name}" in node["depends_on"]
        revision = stack.resources("lambda_invocation")[name]["triggers"]["revision"].split(".")[1]
        document = stack.document["resource"]["terraform_data"][revision]["triggers_replace"][
            "document"
        ].split(".")[1]
        assert node["instance_type"] in stack.resources("ssm_document")[document]["name"]


def test_ec2_nodes_wait_for_the_gate_of_the_previous_instance(synthesize: Any) -> None:
    """An SSM association reports success before a new instance has registered."""
    stack = synthesize(EXAMPLES["ec2-private"])
    gates = {
        f"aws_lambda_invocation.{name}" for name in stack.resources("lambda_invocation") if "_gate_" in name
    }
    nodes = core_nodes(stack)
    assert len(gates) == len(nodes)
    assert [len(gates & set(nodes[name]["depends_on"])) for name in ("node-2", "node-3")] == [1, 1]


@pytest.mark.further
def test_a_relocated_node_keeps_its_service_and_may_run_in_any_other_zone(synthesize: Any) -> None:
    home, away = (
        synthesize(f"[cloud.aws]\n{line}").resources("ecs_service")
        for line in ("", 'relocated_nodes = ["node-1"]')
    )
    first, *others = sorted(name for name in home if "node-" in name)
    subnets = [home[name]["network_configuration"]["subnets"][0] for name in others]
    network = home[first]["network_configuration"] | {"subnets": subnets}
    assert away == home | {first: home[first] | {"network_configuration": network}}
    assert away[first]["deployment_maximum_percent"] == 100
