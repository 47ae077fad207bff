"""On AWS, no path takes keys over plain HTTP without consent, and no apply breaks what an earlier one has connected."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformResourceLifecycle, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.db_instance import DbInstance
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.security_group import SecurityGroup
from cdktf_cdktf_provider_aws.vpc_security_group_ingress_rule import VpcSecurityGroupIngressRule
from real_terraform import terraform
from snapshot_format import decode
from stack_json import render_app
from synthesis import synthesized_stacks

from aether_infra import aws
from aether_infra.aws.constructs.security_group import ExistingSecurityGroup
from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.cluster.networks import NOBODY
from aether_infra.errors import ConfigError

CERTIFICATE = "arn:aws:acm:us-west-2:222222222222:certificate/a"
LISTENER = "arn:aws:elasticloadbalancing:us-west-2:222222222222:listener/app/shared/50dc6c49/f2f7dc8e"
SECRET = "arn:aws:secretsmanager:us-west-2:222222222222:secret:"  # noqa: S105 - the start of an ARN
PRIVATE = ["subnet-0000000a", "subnet-0000000b", "subnet-0000000c"]
PUBLIC = ["subnet-0000001a", "subnet-0000001b", "subnet-0000001c"]
VPC = f'[cloud.aws]\nvpc_id = "vpc-0000000a"\nprivate_subnet_ids = {PRIVATE}\n'
DOMAIN = 'cloud.domain = "shop.acme.dev"\n'
OFFICE = "198.51.100.0/24"


def new_stack(app: App | None = None, name: str = "shop") -> TerraformStack:
    stack = TerraformStack(app or App(), name)
    AwsProvider(stack, "aws", region="us-west-2")
    return stack


def add_network(stack: TerraformStack) -> aws.ExistingNetwork:
    return aws.ExistingNetwork(
        stack, "vpc", vpc_id="vpc-0000000a", private_subnet_ids=PRIVATE, public_subnet_ids=PUBLIC
    )


def add_cluster(stack: TerraformStack, **arguments: Any) -> aws.FargateCluster:
    return aws.FargateCluster(
        stack, "shop", image=DEFAULT_IMAGE, file_system=False, alarms=False, **arguments
    )


def behind(balancer: dict[str, Any], **arguments: Any) -> aws.FargateCluster:
    stack = new_stack()
    edge = aws.LoadBalancer(stack, "edge", name="edge", network=add_network(stack), **balancer)
    return add_cluster(stack, load_balancer=edge, **arguments)


def plan_checks(directory: Path, preconditions: Any, values: dict[str, Any]) -> str:
    """Let Terraform evaluate preconditions, with a value for each address that matches a pattern. Returns its error."""
    text = json.dumps(preconditions)
    for number, pattern in enumerate(values):
        text = re.sub(pattern, f"local.value{number}", text)
    document = {
        "locals": {f"value{number}": value for number, value in enumerate(values.values())},
        "resource": {"terraform_data": {"checks": {"lifecycle": {"precondition": json.loads(text)}}}},
    }
    (directory / "main.tf.json").write_text(json.dumps(document), "utf-8")
    try:
        terraform(directory, "plan", "-input=false")
    except AssertionError as error:
        return " ".join(str(error).split())
    return ""


@pytest.mark.further
def test_the_minimal_file_pulls_the_public_image_and_admits_nobody(synthesize: Any) -> None:
    stack = synthesize("[cloud.aws]")
    for definition in stack.resources("ecs_task_definition").values():
        assert decode(definition["container_definitions"])[0]["image"] == DEFAULT_IMAGE
    rules = stack.resources("vpc_security_group_ingress_rule").values()
    assert [each["cidr_ipv4"] for each in rules if each.get("to_port") == 80] == [NOBODY]
    assert not stack.only("lb")["internal"]


@pytest.mark.further
def test_administrators_are_not_asked_for_a_rule_that_admits_nobody(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "aether.toml").write_text(f"{VPC}public_subnet_ids = {PUBLIC}", "utf-8")
    assert run(["requirements", str(tmp_path / "aether.toml")]) == 0
    groups = {each["for"][0]: each for each in json.loads(capsys.readouterr().out)["security_groups"]}
    assert groups["cloud.aws.load_balancer_security_group"]["ingress"] == []


@pytest.mark.parametrize("keys", ["allowed_cidrs = []", "manage_dns = false", "[app-http]\nenabled = false"])
def test_a_domain_without_a_certificate_does_not_encrypt_the_management_api(keys: str) -> None:
    start = f'{DOMAIN}[cloud.aws]\nmanagement_cidrs = ["{OFFICE}"]\n'
    with pytest.raises(
        ConfigError, match=r"management_cidrs: admits .* Or set certificate_arn in \[cloud.aws\]"
    ):
        load_config_text(start + keys)
    load_config_text(f'{start}certificate_arn = "{CERTIFICATE}"\n{keys}')


def test_the_error_says_what_the_tunnel_needs() -> None:
    with pytest.raises(ConfigError, match="uses a tunnel, which needs execute_command = true"):
        load_config_text(f'[cloud.aws]\nmanagement_cidrs = ["{OFFICE}"]\nexecute_command = false')
    with pytest.raises(ValueError, match="uses a tunnel, which needs execute_command=True"):
        behind({"public": True}, management_cidrs=[OFFICE], plain_http=True)


def test_a_file_cannot_close_an_existing_security_group() -> None:
    config = f'{VPC}public_subnet_ids = {PUBLIC}\nload_balancer_security_group = "sg-0000000a"\n'
    with pytest.raises(ConfigError, match="load_balancer_security_group: can admit the internet"):
        load_config_text(config)
    for remedy in (DOMAIN + config, f'{config}allowed_cidrs = ["10.0.0.0/8"]', f"{config}plain_http = true"):
        load_config_text(remedy)


@pytest.mark.further
@pytest.mark.parametrize(
    ("balancer", "cluster"),
    [({}, {"allowed_cidrs": [OFFICE]}), ({"security_group": "sg-0000000a"}, {})],
    ids=["public range", "existing group"],
)
def test_a_teams_public_load_balancer_needs_tls_or_consent(balancer: Any, cluster: Any) -> None:
    with pytest.raises(
        ValueError, match=r"plain HTTP.*pass certificate_arn=, or a Domain as host_name=, to the Load"
    ):
        behind(balancer | {"public": True}, **cluster)
    encrypted = behind(balancer | {"public": True, "certificate_arn": CERTIFICATE}, **cluster)
    assert encrypted.application_url.startswith("https:")
    assert behind(balancer | {"public": True}, plain_http=True, **cluster).application_url.startswith("http:")
    assert behind(balancer, **cluster).application_url.startswith("http:")


@pytest.mark.emulated
def test_a_public_http_listener_stops_the_plan(tmp_path: Path) -> None:
    config = f'{DOMAIN}{VPC}listener_arn = "{LISTENER}"\n'
    [rule] = synthesized_stacks(config)["aws"]["resource"]["aws_lb_listener_rule"].values()

    def plan(protocol: str, *, internal: bool) -> str:
        values = {
            r"data\.aws_lb_listener\.[\w-]+": {"protocol": protocol},
            r"data\.aws_lb\.[\w-]+": {"internal": internal},
        }
        return plan_checks(tmp_path, rule["lifecycle"]["precondition"], values)

    assert "or set plain_http = true in [cloud.aws] to accept that" in plan("HTTP", internal=False)
    assert plan("HTTPS", internal=False) == plan("HTTP", internal=True) == ""
    config += "plain_http = true"
    assert load_config_text(config).warnings == ()
    [rule] = synthesized_stacks(config)["aws"]["resource"]["aws_lb_listener_rule"].values()
    assert "precondition" not in rule.get("lifecycle", {})


@pytest.mark.further
@pytest.mark.parametrize("plain_http", [False, True])
def test_a_construct_checks_an_existing_listener_too(build: Any, *, plain_http: bool) -> None:
    def add(stack: TerraformStack) -> None:
        edge = aws.ExistingLoadBalancer(stack, "edge", listener_arn=LISTENER, network=add_network(stack))
        add_cluster(
            stack, load_balancer=edge, host_name="shop.acme.dev", rule_priority=1, plain_http=plain_http
        )

    stack = build(add)
    assert ("pass plain_http=True" in str(stack.only("lb_listener_rule"))) != plain_http
    assert stack.warnings == []


def test_a_file_rejects_a_password_that_rds_rotates() -> None:
    with pytest.raises(ConfigError, match="DB_PASSWORD: is a password that RDS rotates"):
        load_config_text(f'cloud.secrets.DB_PASSWORD = "{SECRET}rds!db-1234-AbCdEf:password::"\n[cloud.aws]')
    load_config_text(f'cloud.secrets.DB_PASSWORD = "{SECRET}shop/db-AbCdEf"\n[cloud.aws]')


@pytest.mark.emulated
def test_a_construct_rejects_a_password_that_rds_rotates(tmp_path: Path) -> None:
    def add_database(stack: TerraformStack) -> str:
        database = DbInstance(stack, "db", instance_class="db.t4g.micro", manage_master_user_password=True)
        return database.master_user_secret.get(0).secret_arn

    error = r"secrets\['PASSWORD'\] is a password that RDS rotates"
    stack = new_stack()
    with pytest.raises(ValueError, match=error):
        add_cluster(stack, secrets={"PASSWORD": f"{add_database(stack)}:password::"})
    stack = new_stack(app := App(outdir=str(tmp_path / "out")))
    managed = add_database(stack)
    cluster = add_cluster(stack, secrets={"PASSWORD": TerraformVariable(stack, "password").string_value})
    with pytest.raises(ValueError, match=error):
        cluster.add_sidecar("proxy", image="proxy:1", secrets={"PASSWORD": managed})
    cluster.add_sidecar("proxy", image="proxy:1", secrets={"USER": f"{managed}:username::"})

    blocks = render_app(app)["shop"]["resource"]["terraform_data"]
    [checks] = (
        each["lifecycle"]["precondition"] for name, each in blocks.items() if "variable-checks" in name
    )
    rotated = plan_checks(tmp_path, checks, {r"var\.password": f"{SECRET}rds!db-1234-AbCdEf:password::"})
    assert "passwords that RDS rotates, but a node reads its secrets only when it starts: PASSWORD" in rotated
    assert plan_checks(tmp_path, checks, {r"var\.password": f"{SECRET}shop/db-AbCdEf"}) == ""


INLINE = [{"protocol": "tcp", "from_port": 9187, "to_port": 9187, "cidr_blocks": ["10.9.0.0/24"]}]


@pytest.mark.further
@pytest.mark.parametrize("through", ["group", "id", "database"])
def test_allow_to_rejects_a_group_with_inline_rules(through: str, tmp_path: Path) -> None:
    stack = new_stack(app := App(outdir=str(tmp_path)))
    group = SecurityGroup(stack, "database-access", ingress=INLINE)
    database = DbInstance(stack, "database", instance_class="db.t4g.micro", vpc_security_group_ids=[group.id])
    targets: dict[str, Any] = {"group": group, "id": group.id, "database": database}
    add_cluster(stack, network=add_network(stack), allowed_cidrs=[]).allow_to(targets[through], 5432)
    with pytest.raises(RuntimeError, match="shop/database-access has inline ingress rules"):
        app.synth()


@pytest.mark.parametrize("is_apart", [False, True], ids=["one stack", "two stacks"])
def test_the_remedies_for_inline_rules_work(tmp_path: Path, *, is_apart: bool) -> None:
    def synthesize(**arguments: Any) -> None:
        stack = new_stack(app := App(outdir=str(tmp_path)))
        home = new_stack(app, "base") if is_apart else stack
        SecurityGroup(home, "database-old", ingress=INLINE)
        group = SecurityGroup(home, "database", **arguments)
        if not arguments:
            VpcSecurityGroupIngressRule(
                home, "rule", security_group_id=group.id, ip_protocol="-1", cidr_ipv4=OFFICE
            )
        nodes = aws.SecurityGroup(stack, "nodes", name="nodes", vpc_id="vpc-0000000a")
        nodes.allow_to(ExistingSecurityGroup(id=group.id, name="database"), port=5432)
        app.synth()

    for rules in (INLINE, []):
        with pytest.raises(RuntimeError, match=r"/database has inline ingress rules"):
            synthesize(ingress=rules)
    synthesize()
    synthesize(egress=INLINE)
    synthesize(ingress=INLINE, lifecycle=TerraformResourceLifecycle(ignore_changes=["ingress"]))
