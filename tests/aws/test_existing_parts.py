"""Existing roles, security groups and repositories, and the documents from which administrators create them."""

import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable, Testing
from cdktf_cdktf_provider_aws.kms_key import KmsKey
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.s3_bucket import S3Bucket
from printed_requirements import allows, fill
from synthesis import synthesized_stacks

from aether_infra import aws
from aether_infra.aws.config import AwsConfig
from aether_infra.aws.remote.preflight import AwsPreflight
from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text
from aether_infra.review.changes import review_change
from aether_infra.review.finding import Finding

ACCOUNT = "123456789012"
HERE = f"eu-west-1:{ACCOUNT}"
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
MANAGED = re.compile(r"aws_iam_|aws_ecr_|\w*security_group")
"""Matches the resource types that such a team may not create."""
ROLES = {
    path: f"arn:aws:iam::{ACCOUNT}:role/teams/{path.replace('/', '-')}"
    for path in (
        *("shop/execution-role", "shop/task-role", "shop/rollout-gate/role"),
        *("manager/execution-role", "manager/task-role"),
    )
}
GROUPS = {
    path: f"sg-0000000{number}"
    for number, path in enumerate((
        *("shop/access/nodes", "front/security-group", "data/security-group"),
        *("manager/security-group", "manager/journal/security-group"),
    ))
}  # fmt: skip
DATABASE = "sg-0123456789abcdef0"
SUFFIX = "20270103120000123400000001"
"""An example of what the provider appends to a `name_prefix`."""
DEPLOYED = {
    r"data\.aws_partition\..*": "aws",
    r"data\.aws_region\..*": "eu-west-1",
    r"data\.aws_caller_identity\..*": ACCOUNT,
    r"data\.aws_vpc\..*": "10.0.0.0/16",
    r"aws_cloudwatch_log_group\..*": f"arn:aws:logs:{HERE}:log-group:/aether/shop",
    r"aws_ecs_cluster\..*\.arn": f"arn:aws:ecs:{HERE}:cluster/aether-shop",
    r"aws_ecs_cluster\..*\.name": "aether-shop",
    r"aws_ecs_service\..*": f"arn:aws:ecs:{HERE}:service/aether-shop/workers",
    r"aws_ecs_task_definition\..*": "shop-workers",
    r"aws_efs_file_system\..*": f"arn:aws:elasticfilesystem:{HERE}:file-system/fs-0123456789abcdef0",
    r"aws_kms_key\..*": f"arn:aws:kms:{HERE}:key/1234abcd",
    r"aws_lb_target_group\..*": f"arn:aws:elasticloadbalancing:{HERE}:targetgroup/shop-{SUFFIX}/73e2d6bc24d8a067",
    r"aws_s3_bucket\..*bundle.*": f"arn:aws:s3:::shop-bundle-{SUFFIX}",
    r"aws_s3_bucket\..*": f"arn:aws:s3:::invoices-{SUFFIX}",
    r"aws_secretsmanager.*client-key.*": f"arn:aws:secretsmanager:{HERE}:secret:client-key-shop-{SUFFIX}-AbCdEf",
    r"aws_secretsmanager.*": f"arn:aws:secretsmanager:{HERE}:secret:aether-shop-{SUFFIX}-AbCdEf",
    r"var\.queue": f"arn:aws:sqs:{HERE}:orders",
}
"""The values that references would have after a deployment."""
PLACEHOLDERS = {
    "<ACCOUNT_ID>": ACCOUNT,
    "<VPC_CIDR>": "10.0.0.0/16",
    "<KEY_ARN>": f"arn:aws:kms:{HERE}:key/1234abcd",
    "<QUEUE>": f"arn:aws:sqs:{HERE}:orders",
    **{f"<STACK_{re.sub('[/-]', '_', path).upper()}_ARN>": arn for path, arn in ROLES.items()},
    **{f"<STACK_{re.sub('[/-]', '_', path).upper()}_ID>": id_ for path, id_ in GROUPS.items()},
}


def new_stack(**provider: Any) -> TerraformStack:
    stack = TerraformStack(App(), "stack")
    AwsProvider(stack, "aws", **provider)
    return stack


def add_shop(stack: TerraformStack, roles: dict[str, str], groups: dict[str, str]) -> None:
    """A cluster with everything that adds a permission or a rule."""
    subnets = [f"subnet-0123456789abcde1{end}" for end in "123"]
    network = aws.ExistingNetwork(
        stack, "network", vpc_id="vpc-0123456789abcdef0", private_subnet_ids=subnets
    )
    domain = aws.Domain(stack, "domain", name="shop.example.com", zone_id="Z0123456789ABCDEFGHIJ")
    front = aws.LoadBalancer(
        stack, "front", name="shop", network=network, security_group=groups.get("front/security-group")
    )
    front.security_group.add_ingress_rule("edge", prefix_list_id="pl-82a045eb", port=80)
    front.security_group.add_ingress_rule("office", cidr="2001:db8::/32", port=80)
    data = aws.FileSystem(
        stack, "data", name="shop-data", network=network, security_group=groups.get("data/security-group")
    )
    shop = aws.FargateCluster(
        stack,
        "shop",
        name="shop",
        image=IMAGE,
        max_nodes=5,
        scaling=None,
        load_balancer=front,
        file_system=data,
        registry=aws.ExistingRegistry(
            stack, "images", repository_arn=f"arn:aws:ecr:{HERE}:repository/a/shop"
        ),
        management_cidrs=["10.1.0.0/24"],
        secrets={"TOKEN": f"arn:aws:secretsmanager:{HERE}:secret:token"},
        kms_key_arn=KmsKey(stack, "key").arn,
        execute_command=True,
        execution_role=roles.get("shop/execution-role"),
        task_role=roles.get("shop/task-role"),
        rollout_role=roles.get("shop/rollout-gate/role"),
        security_group=groups.get("shop/access/nodes"),
    )
    shop.grant(["s3:GetObject"], [S3Bucket(stack, "invoices", bucket_prefix="invoices-")])
    shop.grant(["sqs:SendMessage"], [TerraformVariable(stack, "queue").string_value])
    shop.allow_to(DATABASE, 5432)
    shop.allow_to("192.0.2.0/28", 25)
    shop.add_sidecar(
        "otel",
        image="210987654321.dkr.ecr.eu-west-1.amazonaws.com/otel:1",
        secrets={"LICENSE": f"arn:aws:ssm:{HERE}:parameter/license"},
    )
    aws.Manager(
        stack,
        "manager",
        nodes=shop,
        image="ghcr.io/acme/aether-manager:1.0.0",
        runtime={},
        allowed_cidrs=["10.2.0.0/24"],
        domain=domain,
        execution_role=roles.get("manager/execution-role"),
        task_role=roles.get("manager/task-role"),
        security_group=groups.get("manager/security-group"),
        file_system_security_group=groups.get("manager/journal/security-group"),
    )


@pytest.fixture(scope="module")
def shops() -> dict[str, tuple[Any, Any]]:
    """The Terraform JSON and the printed document, with our `own` roles and groups and with `existing` ones."""
    results = {}
    for name, parts in {"own": ({}, {}), "existing": (ROLES, GROUPS)}.items():
        stack = new_stack(region="eu-west-1")
        add_shop(stack, *parts)
        printed = json.loads(json.dumps(aws.describe_requirements(stack)))
        results[name] = json.loads(Testing.synth(stack, True)), printed  # noqa: FBT003 - runs the validations
    return results


def deploy(stack: dict[str, Any], value: Any) -> Any:
    """Replace the references in a part of a stack with the values that they would have."""

    def evaluate(found: re.Match[str]) -> str:
        type_, _, name = found[1].rpartition(".")[0].partition(".")
        if type_ in {"aws_iam_role", "aws_security_group"}:
            path = next(each for each in ROLES | GROUPS if name.startswith(each.replace("/", "_") + "_"))
            assert name in stack["resource"][type_]
            return (ROLES | GROUPS)[path]
        return next(each for pattern, each in DEPLOYED.items() if re.fullmatch(pattern, found[1]))

    return json.loads(re.sub(r"\$\{([^{}]+)}", evaluate, json.dumps(value)))


def read_statements(stack: dict[str, Any], reference: str) -> list[dict[str, Any]]:
    """The statements of a policy document, with their conditions as IAM writes them."""
    statements = deploy(stack, stack["data"]["aws_iam_policy_document"][reference.split(".")[2]]["statement"])
    for statement in statements:
        for each in statement.pop("condition", ()):
            statement.setdefault("Condition", {}).setdefault(each["test"], {})[each["variable"]] = each[
                "values"
            ]
    return list(statements)


def list_permissions(stack: dict[str, Any], role_arn: str) -> Iterator[tuple[str, str, Any]]:
    """Each action, resource and condition that one of our own roles allows."""
    for policy in stack["resource"]["aws_iam_role_policy"].values():
        if deploy(stack, policy["role"]) == role_arn:
            for each in read_statements(stack, policy["policy"]):
                for action in each["actions"]:
                    yield from ((action, resource, each.get("Condition")) for resource in each["resources"])


@pytest.mark.further
@pytest.mark.parametrize("printed_with", ["own", "existing"])
def test_the_printed_policies_allow_what_our_own_roles_allow(shops: Any, printed_with: str) -> None:
    stack = shops["own"][0]
    printed = {each["arn"]: each for each in fill(shops[printed_with][1], PLACEHOLDERS)["roles"]}
    assert len(printed) == len(stack["resource"]["aws_iam_role"]) == len(ROLES)
    for name, role in stack["resource"]["aws_iam_role"].items():
        arn = deploy(stack, f"${{aws_iam_role.{name}.arn}}")
        policy = printed[arn]["permissions_policy"]
        own = list(list_permissions(stack, arn))
        assert [each for each in own if not allows(policy, *each)] == []
        assert {action for each in policy["Statement"] for action in each["Action"]} == {
            each[0] for each in own
        }
        sids = [each["Sid"] for each in policy["Statement"]]
        assert len(set(sids)) == len(sids)

        [trust] = read_statements(stack, role["assume_role_policy"])
        [printed_trust] = printed[arn]["trust_policy"]["Statement"]
        assert printed_trust["Principal"] == {"Service": trust["principals"][0]["identifiers"]}
        assert (printed_trust["Action"], printed_trust["Condition"]) == (trust["actions"], trust["Condition"])


@pytest.mark.further
def test_the_patterns_do_not_match_a_neighbor(shops: Any) -> None:
    roles = {
        each["arn"]: each["permissions_policy"] for each in fill(shops["existing"][1], PLACEHOLDERS)["roles"]
    }
    keys = f"arn:aws:secretsmanager:{HERE}:secret:aether-shop-2-{SUFFIX}-AbCdEf"
    assert not allows(roles[ROLES["shop/execution-role"]], "secretsmanager:GetSecretValue", keys)


@pytest.mark.further
@pytest.mark.parametrize("printed_with", ["own", "existing"])
def test_the_printed_rules_are_our_own_rules(shops: Any, printed_with: str) -> None:
    stack = shops["own"][0]
    peers = ("cidr_ipv4", "cidr_ipv6", "prefix_list_id", "referenced_security_group_id")
    own = [
        (
            rule["security_group_id"],
            direction,
            rule["ip_protocol"],
            rule.get("from_port"),
            rule.get("to_port"),
            peer,
        )
        for direction in ("ingress", "egress")
        for rule in deploy(stack, stack["resource"][f"aws_vpc_security_group_{direction}_rule"]).values()
        for peer in filter(None, map(rule.get, peers))
    ]
    sources = {"IpRanges": "CidrIp", "Ipv6Ranges": "CidrIpv6", "PrefixListIds": "PrefixListId"}
    printed = [
        (group["id"], direction, rule["IpProtocol"], rule.get("FromPort"), rule.get("ToPort"), source[field])
        for group in fill(shops[printed_with][1], PLACEHOLDERS)["security_groups"]
        for direction in ("ingress", "egress")
        for rule in group[direction]
        for key, field in (sources | {"UserIdGroupPairs": "GroupId"}).items()
        for source in rule.get(key, ())
    ]
    assert (DATABASE, "ingress", "tcp", 5432, 5432, GROUPS["shop/access/nodes"]) in own
    assert sorted(printed, key=str) == sorted(own, key=str)


@pytest.mark.further
def test_nothing_that_exists_is_created_or_changed(shops: Any) -> None:
    stack = shops["existing"][0]
    assert list(filter(MANAGED.match, stack["resource"])) == []
    [interface] = stack["resource"]["aws_network_interface"]
    tagged = {each["resource_id"] for each in stack["resource"]["aws_ec2_tag"].values()}
    assert [stack["locals"][each[len("${local.") : -1]] for each in tagged] == [
        f"${{aws_network_interface.{interface}.id}}"
    ]
    assert "aws_network_interface" not in shops["own"][0]["resource"]


@pytest.mark.further
def test_without_a_policy_to_wait_for_the_gate_and_the_manager_wait_for_the_log_group(shops: Any) -> None:
    resources = shops["existing"][0]["resource"]
    [log_group] = resources["aws_cloudwatch_log_group"]
    [function] = resources["aws_lambda_function"].values()
    [manager] = (each for each in resources["aws_ecs_service"].values() if each["name"] == "manager")
    for each in (function, manager):
        assert f"aws_cloudwatch_log_group.{log_group}" in each["depends_on"]


def test_one_role_or_group_can_serve_several_parts() -> None:
    stack = new_stack(region="eu-west-1")
    arn = ROLES["shop/task-role"]
    for number, service in enumerate(("ecs-tasks", "lambda")):
        role = aws.ServiceRole(stack, service, name="any", service=f"{service}.amazonaws.com", existing=arn)
        role.grant(["sqs:SendMessage"], [f"arn:aws:sqs:{HERE}:queue-{number}"])
        group = aws.SecurityGroup(stack, f"group-{number}", name=service, vpc_id="vpc-1", existing=DATABASE)
        group.add_egress_rule(f"https-{number}", cidr="0.0.0.0/0", port=443)
    printed = aws.describe_requirements(stack)
    [role_entry] = printed["roles"]
    assert [each["Sid"] for each in role_entry["permissions_policy"]["Statement"]] == ["Grant1", "Grant12"]
    assert len(role_entry["trust_policy"]["Statement"]) == 2
    assert printed["deployer_policy"]["Statement"][0]["Resource"] == [arn]
    [group_entry] = printed["security_groups"]
    assert (group_entry["for"], len(group_entry["egress"])) == (["stack/group-0", "stack/group-1"], 1)


def test_unknown_values_get_named_placeholders() -> None:
    stack = new_stack()
    arn, port, cidrs = (TerraformVariable(stack, name) for name in ("role", "port", "offices"))
    new = aws.ServiceRole(stack, "new", name="new", service="ecs-tasks.amazonaws.com")
    role = aws.ServiceRole(
        stack, "old", name="old", service="lambda.amazonaws.com", existing=arn.string_value
    )
    role.grant(["iam:PassRole"], [new.arn])
    role.grant(["s3:GetObject"], [S3Bucket(stack, "unnamed"), "arn:aws:s3:::home/$${aws:userid}"])
    registry = aws.ExistingRegistry(
        stack, "images", repository_arn=TerraformVariable(stack, "ecr").string_value
    )
    role.add_policy("logs", [aws.Logs(stack, "logs", name="/shop").write_statement])
    role.add_policy("pull", registry.pull_statements(f"{registry.url}:1")[1:])
    group = aws.SecurityGroup(stack, "group", name="group", vpc_id="vpc-1", existing=DATABASE)
    assert group.add_ingress_rule("offices", cidr=cidrs.list_value[0], port=port.number_value) is None

    printed = aws.describe_requirements(stack)
    assert printed["roles"][1]["arn"] == "<ROLE>"
    assert [each["Resource"] for each in printed["roles"][1]["permissions_policy"]["Statement"]] == [
        [f"arn:<PARTITION>:iam::<ACCOUNT_ID>:role/new-{'?' * len(SUFFIX)}"],
        ["<UNNAMED_ARN>", "<UNNAMED_ARN>/*", "arn:aws:s3:::home/${aws:userid}"],
        ["arn:<PARTITION>:logs:<REGION>:<ACCOUNT_ID>:log-group:/shop:*"],
        ["<ECR>"],
    ]
    [rule] = printed["security_groups"][0]["ingress"]
    assert (rule["FromPort"], rule["IpRanges"][0]["CidrIp"]) == ("<PORT>", "<OFFICES>")
    assert printed["placeholders"]["<PORT>"] == "the value of var.port in the Terraform stack"


def test_an_existing_group_cannot_name_a_new_one(build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        old = aws.SecurityGroup(stack, "old", name="old", vpc_id="vpc-1", existing=DATABASE)
        assert len(old.allow_to(aws.SecurityGroup(stack, "new", name="new", vpc_id="vpc-1"), port=80)) == 1

    stack = build(add)
    assert stack.only("vpc_security_group_ingress_rule")["referenced_security_group_id"] == DATABASE
    assert not stack.resources("vpc_security_group_egress_rule")
    [warning] = stack.warnings
    assert "the existing security group old needs a rule for new" in warning


def test_invalid_arguments_are_reported_together() -> None:
    stack = new_stack(region="eu-west-1")
    with pytest.raises(ValueError, match=r"task_role must be an ARN.*\nsecurity_group must be an ID"):
        aws.FargateCluster(stack, "shop", image=IMAGE, task_role="shop", security_group="shop")
    with pytest.raises(ValueError, match="flow_logs_role has no effect without flow_logs"):
        aws.Network(stack, "network", flow_logs_role=ROLES["shop/task-role"])


OWN = """
cluster.name = "shop"
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
cloud.manager = { enabled = true, image = "ghcr.io/acme/aether-manager:1.0.0" }
[cloud.aws]
vpc_id = "vpc-0a1b2c3d4e5f60718"
private_subnet_ids = ["subnet-0a1b2c3d4e5f60011", "subnet-0a1b2c3d4e5f60012", "subnet-0a1b2c3d4e5f60013"]
allowed_cidrs = ["10.0.0.0/8"]
"""
KEYS = {
    **{
        f"{name}_role": f"arn:aws:iam::{ACCOUNT}:role/{name}"
        for name in ("execution", "task", "rollout", "manager_execution", "manager_task")
    },
    **{
        f"{name}security_group": f"sg-0000000{number}"
        for number, name in enumerate(
            ("", "load_balancer_", "file_system_", "manager_", "manager_file_system_")
        )
    },
    "ecr_repository_arn": "arn:aws:ecr:eu-west-1:210987654321:repository/platform/shop",
}


def with_keys(*names: str, config: str = OWN) -> str:
    return config + "".join(f'{name} = "{KEYS[name]}"\n' for name in names)


def find_warnings(config: str) -> list[str]:
    found = map(str, load_config_text(config).warnings)
    return [each for each in found if re.match(r"cloud\.aws\.\w*(?:role|group|boundary)\w*:", each)]


def print_requirements(config: str, directory: Path, capsys: pytest.CaptureFixture[str]) -> dict[str, Any]:
    """The printed role or group of each key."""
    (directory / "aether.toml").write_text(config, "utf-8")
    assert run(["requirements", str(directory / "aether.toml")]) == 0
    printed = json.loads(capsys.readouterr().out)
    entries = [*printed["roles"], *printed["security_groups"]]
    return {
        key.removeprefix("cloud.aws."): each.get("arn") or each["id"]
        for each in entries
        for key in each["for"]
    }


@pytest.mark.further
def test_each_key_configures_the_part_that_is_printed_for_it(
    synthesize: Any, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    config = with_keys(*KEYS)
    assert print_requirements(config, tmp_path, capsys).items() == list_parts(KEYS).items()
    stack = synthesize(config).document
    names = [name for type_ in filter(MANAGED.match, stack["resource"]) for name in stack["resource"][type_]]
    assert names == []
    assert re.fullmatch(
        r"210987654321\.dkr\.ecr\.eu-west-1\..+/platform/shop", stack["output"]["registry_url"]["value"]
    )
    assert find_warnings(config) == []


def list_parts(keys: dict[str, str]) -> dict[str, str]:
    return {name: value for name, value in keys.items() if name != "ecr_repository_arn"}


@pytest.mark.further
def test_a_new_vpc_can_have_existing_roles_but_no_existing_groups(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    config = f'[cloud.aws]\nflow_logs_role = "{KEYS["task_role"]}"'
    assert print_requirements(config, tmp_path, capsys) == {
        "execution_role": "<EXECUTION_ROLE_ARN>",
        "task_role": "<TASK_ROLE_ARN>",
        "rollout_role": "<ROLLOUT_ROLE_ARN>",
        "flow_logs_role": KEYS["task_role"],
    }


@pytest.mark.parametrize("config", ['[cloud.aws]\ncompute = "ec2"', "[cloud.digitalocean]"])
def test_the_command_needs_fargate(config: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "aether.toml").write_text(config, "utf-8")
    assert run(["requirements", str(tmp_path / "aether.toml")]) == 2
    assert 'need [cloud.aws] with compute = "fargate"' in capsys.readouterr().err


@pytest.mark.parametrize(
    ("config", "warning"),
    [
        (
            with_keys("load_balancer_security_group"),
            "load_balancer_security_group: needs a rule for a security group that has no ID",
        ),
        (
            with_keys() + 'database_security_group = "sg-0123456789abcdef0"\n[cloud.aws.database]',
            "database_security_group: needs a rule for a security group that has no ID",
        ),
        (with_keys("manager_task_role", config="[cloud.aws]\n"), "has no effect without the runtime manager"),
        (
            with_keys("file_system_security_group") + 'data = "ephemeral"',
            'has no effect without data = "efs"',
        ),
        (
            with_keys(*KEYS) + 'role_path = "/teams/"',
            "role_path: has no effect, because all roles are existing",
        ),
        (
            with_keys("execution_role", "task_role", "rollout_role"),
            "also set manager_execution_role and manager_task_role",
        ),
    ],
    ids=["some groups", "database", "no manager", "no file system", "no new role", "some roles"],
)
def test_warnings(config: str, warning: str) -> None:
    [found] = find_warnings(config)
    assert warning in found


def test_doctor_asks_only_for_the_permissions_that_the_stack_uses() -> None:
    def list_needed(config: str) -> set[str]:
        return set(AwsPreflight(load_config_text(config).section(AwsConfig)).needed_permissions())

    own = list_needed(OWN)
    assert own - list_needed(with_keys(*KEYS)) == {
        "iam:CreateRole",
        "ec2:CreateSecurityGroup",
        "ecr:CreateRepository",
    }
    assert list_needed(with_keys("task_role", "security_group")) == own


def review(old: str, new: str) -> list[Finding]:
    [result] = review_change(synthesized_stacks(old), synthesized_stacks(new)).values()
    return list(result.findings)


@pytest.mark.further
@pytest.mark.parametrize(
    "old", [OWN, with_keys(*KEYS).replace("sg-00000000", "sg-00000009")], ids=["own", "other"]
)
def test_protection_blocks_moving_the_nodes_to_another_group(old: str) -> None:
    refusals = [each.message for each in review(old, with_keys(*KEYS)) if each.kind == "refused"]
    assert "nodes_access_nodes" in " ".join(refusals)


@pytest.mark.further
@pytest.mark.parametrize(
    ("key", "protected"),
    [("load_balancer_security_group", "aws_lb."), ("file_system_security_group", "aws_efs_file_system.")],
)
def test_protection_blocks_a_switch_that_would_interrupt_traffic(key: str, protected: str) -> None:
    """Terraform would delete the rules of our group while it is still in use."""
    new = with_keys(key)
    [refusal] = (each for each in review(OWN, new) if each.kind == "refused")
    assert f"cloud.protect covers {protected}" in refusal.message
    assert "refused" not in {each.kind for each in review(OWN, f"cloud.protect = false{new}")}


@pytest.mark.further
def test_the_review_notes_that_nodes_lose_the_role_that_an_existing_one_replaces() -> None:
    findings = review(OWN, with_keys("task_role"))
    assert not any(each.is_destructive for each in findings)
    assert [each.effect for each in findings if "lose the permissions of their role" in each.message] == [
        "removal"
    ]
