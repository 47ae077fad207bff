"""The `Database` construct, and `[cloud.aws.database]`."""

import json
import re
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, Testing
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cryptography import x509
from stack_json import render_app
from synthesis import synthesized_stacks

from aether_infra import aws
from aether_infra.aws.config import AwsConfig
from aether_infra.aws.database_settings import POOL, read_root_certificates
from aether_infra.aws.regions import REGIONS
from aether_infra.clouds import SECTIONS, load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.config.show import show_values
from aether_infra.errors import ConfigError
from aether_infra.review.losses import review_plan
from aether_infra.review.predict import predict_plans

WITHOUT = f'cloud.image = "{DEFAULT_IMAGE}"\ncluster.name = "my-shop"\ncloud.aws.plain_http = false\n'
TOPIC = "arn:aws:sns:us-west-2:111122223333:oncall"
CONFIG = f"{WITHOUT}[cloud.aws.database]\n"
OWN_IMAGE = f'cluster.version = "1.0.0-alpha"\n{CONFIG}'.replace("pragmaticalabs", "acme")
JDBC_URL = "jdbc:postgresql://${env:DB_HOST}:5432/${env:DB_NAME}?sslmode=verify-full"


def read_datasource(text: str) -> Any:
    config = load_config_text(text)
    assert config.warnings == ()
    return config.section(AwsConfig).node_settings["database"]


def review(old: str, new: str) -> str:
    [plan] = predict_plans(synthesized_stacks(old), synthesized_stacks(new)).values()
    return "\n".join(f"{each.kind}: {each.message}" for each in review_plan(plan))


def test_every_region_has_its_own_self_signed_root() -> None:
    roots = read_root_certificates()
    assert roots.keys() == REGIONS.keys()
    for region, text in roots.items():
        [certificate] = x509.load_pem_x509_certificates(text.encode())
        assert f"CN=Amazon RDS {region} Root CA RSA2048 G1" in certificate.subject.rfc4514_string()
        certificate.verify_directly_issued_by(certificate)


def test_the_empty_table_connects_the_nodes_to_a_protected_database(synthesize: Callable[[str], Any]) -> None:
    stack = synthesize(CONFIG)
    [(name, instance)] = stack.resources("db_instance").items()
    assert all(instance[each] for each in ("storage_encrypted", "multi_az", "deletion_protection"))
    assert (instance["identifier"], instance["db_name"]) == ("my-shop", "aether"), (
        "RDS reserves some names of clusters"
    )
    assert (instance["backup_retention_period"], instance["skip_final_snapshot"]) == (7, False)
    assert f"aws_db_instance.{name}" in stack.document["resource"]["terraform_data"]["protected"]["for_each"]
    for task in stack.resources("ecs_task_definition").values():
        text = task["container_definitions"]
        [node] = json.loads(text[text.index("[") : text.rindex("]") + 1])
        variables = {each["name"]: each["value"] for each in node["environment"]}
        assert variables["DB_HOST"] == f"${{aws_db_instance.{name}.address}}"
        assert variables["DB_NAME"] == f"${{aws_db_instance.{name}.db_name}}"
        assert f"{name}.password_wo_version" in variables["DB_PASSWORD_VERSION"]
        assert "DB_PASSWORD" in [each["name"] for each in node["secrets"]]
        table = tomllib.loads(variables["NODE_SETTINGS"])["database"]
        assert table["async_url"].endswith("?sslmode=verify-full")
        assert table["properties"] == {"ca_certificates": read_root_certificates()["us-west-2"]}
    rules = stack.resources("vpc_security_group_ingress_rule").values()
    [rule] = [each for each in rules if [each["security_group_id"]] == instance["vpc_security_group_ids"]]
    assert (rule["from_port"], "nodes" in rule["referenced_security_group_id"]) == (5432, True)


def test_the_database_has_alarms_through_the_topic_of_the_cluster(synthesize: Callable[[str], Any]) -> None:
    alarms = (
        synthesize(f'cloud.aws.alarm_topic_arn = "{TOPIC}"\n{CONFIG}')
        .resources("cloudwatch_metric_alarm")
        .values()
    )
    found = {each["metric_name"]: each for each in alarms if each.get("namespace") == "AWS/RDS"}
    assert {name: each["comparison_operator"][0] for name, each in found.items()} == {
        "FreeStorageSpace": "L",
        "DatabaseConnections": "G",
        "CPUUtilization": "G",
        "FreeableMemory": "L",
    }
    assert found["DatabaseConnections"]["threshold"] == 320
    assert all(each["alarm_actions"] == [TOPIC] for each in found.values())
    assert all(each["dimensions"]["DBInstanceIdentifier"].endswith(".identifier}") for each in found.values())


def test_the_password_comes_from_the_secret_and_only_during_an_apply(
    synthesize: Callable[[str], Any],
) -> None:
    stack = synthesize(CONFIG)
    [(name, read)] = stack.document["ephemeral"]["aws_secretsmanager_secret_version"].items()
    instance = stack.only("db_instance")
    assert instance["password_wo"] == f"${{ephemeral.aws_secretsmanager_secret_version.{name}.secret_string}}"
    assert "timestamp()" in read["secret_id"]
    assert read["version_id"].strip("${}") in instance["password_wo_version"]
    assert not instance.keys() & {"password", "manage_master_user_password"}


@pytest.mark.further
def test_instances_get_the_same_connection(synthesize: Callable[[str], Any]) -> None:
    stack = synthesize(f'cloud.aws.compute = "ec2"\n{CONFIG}')
    text = json.dumps([stack.document["locals"], stack.resources("ssm_document")])
    assert all(
        each in text for each in ("DB_HOST", "DB_PASSWORD", "sslmode=verify-full", "BEGIN CERTIFICATE")
    )
    assert "aws_secretsmanager_secret.database_password" in json.dumps(stack.statements)


@pytest.mark.further
def test_a_branch_leaves_nothing_behind(synthesize: Callable[[str], Any]) -> None:
    stack = synthesize(
        f"cloud.protect = false\ncloud.aws.backups = false\ncloud.aws.alarms = false\n{CONFIG}"
    )
    instance = stack.only("db_instance")
    assert (instance["backup_retention_period"], instance["skip_final_snapshot"]) == (0, True)
    assert not stack.resources("efs_backup_policy")
    assert not stack.resources("cloudwatch_metric_alarm")


def test_a_database_table_changes_the_pool_or_the_driver() -> None:
    table = read_datasource(f"{CONFIG}[database]\npool_config.max_connections = 4")
    assert table["pool_config"] == POOL | {"max_connections": 4}
    table = read_datasource(f'{OWN_IMAGE}[database]\njdbc_url = "{JDBC_URL}"')
    assert table.keys() == {"jdbc_url", "username", "password", "pool_config", "ca_certificates"}
    assert "ca_certificates" not in read_datasource(
        f'{OWN_IMAGE}[database]\njdbc_url = "{JDBC_URL}&sslrootcert=/ca"'
    )


ROOT = f'database.ca_certificates = """{read_root_certificates()["us-east-1"]}"""'
NEW_REGION = 'cloud.aws.region = "eu-east-9"\ncloud.aws.availability_zones = ["eu-east-9a", "eu-east-9b"]'
SUBNETS = 'cloud.aws.vpc_id = "vpc-0123abcd"\ncloud.aws.allowed_cidrs = []\ncloud.aws.private_subnet_ids = '


@pytest.mark.parametrize(
    ("settings", "path", "remedy"),
    [
        ('database.username = "shop"', "database.username", ""),
        ('cloud.environment.DB_HOST = "a"', "cloud.environment.DB_HOST", 'cloud.environment.HOST = "a"'),
        (
            'database.async_url = "postgresql://a/b?sslmode=verify-full"',
            "database.async_url",
            'database.reports.async_url = "postgresql://a/b?sslmode=require"',
        ),
        (
            'database.async_url = "postgresql://${env:DB_HOST}/b?sslmode=require"',
            "database.async_url",
            'database.async_url = "postgresql://${env:DB_HOST}/b?sslmode=verify-full"',
        ),
        (NEW_REGION, "database.ca_certificates", f"{NEW_REGION}\n{ROOT}"),
        (
            f'{SUBNETS}["subnet-0123abcd"]',
            "cloud.aws.private_subnet_ids",
            f'{SUBNETS}["subnet-0123abcd", "subnet-0123abce"]',
        ),
        (
            "cloud.aws.backups = false",
            "cloud.aws.backups",
            "cloud.aws.backups = false\ncloud.protect = false",
        ),
        ('cloud.aws.compute = "eks"', "cloud.aws.database", 'cloud.aws.compute = "ec2"'),
        (f'other.text = "{"a" * 11_000}"', "", 'other.text = "a"'),
    ],
    ids=lambda text: text[:20],
)
def test_a_conflict_is_an_error_with_a_remedy(settings: str, path: str, remedy: str) -> None:
    with pytest.raises(ConfigError) as caught:
        load_config_text(f"{settings}\n{CONFIG}")
    assert [each.path for each in caught.value.problems] == [path]
    load_config_text(f"{remedy}\n{CONFIG}")


def test_the_size_of_the_instance_limits_the_pools() -> None:
    workers = f'cloud.worker_mode = "standalone"\n{CONFIG}'
    assert load_config_text(workers).warnings == ()
    [warning] = load_config_text(f'{workers}instance_class = "db.t4g.micro"').warnings
    assert (
        "7 more during an update, which makes 170 connections, but the database accepts about 80"
        in warning.message
    )


def test_the_shown_defaults_do_not_add_a_database() -> None:
    assert "database" not in show_values(load_config_text(WITHOUT), SECTIONS)["cloud"]["aws"]
    assert show_values(load_config_text(CONFIG), SECTIONS)["cloud"]["aws"]["database"]["standby"] is True


@pytest.mark.parametrize("changed", [WITHOUT, f'{CONFIG}name = "store"'], ids=["removed", "renamed"])
def test_the_review_calls_its_deletion_a_loss_that_terraform_rejects(changed: str) -> None:
    findings = review(CONFIG, changed)
    assert "you lose all data in the database" in findings
    assert "cloud.protect covers aws_db_instance.database" in findings


@pytest.mark.further
def test_terraform_rejects_a_switch_to_an_existing_security_group() -> None:
    """Terraform could delete the rule that admits the nodes before the instance has its new group."""
    network = (
        'cloud.aws.allowed_cidrs = []\ncloud.aws.vpc_id = "vpc-01234567"\n'
        'cloud.aws.private_subnet_ids = ["subnet-01234567", "subnet-01234568", "subnet-01234569"]\n'
    )
    findings = review(
        network + CONFIG, f'{network}cloud.aws.database_security_group = "sg-01234567"\n{CONFIG}'
    )
    assert "cloud.protect covers aws_db_instance.database" in findings


@pytest.mark.further
def test_the_review_announces_a_restart_of_the_database() -> None:
    [finding] = review(CONFIG, f'{CONFIG}instance_class = "db.m7g.large"').splitlines()
    assert finding.startswith("note:")
    assert "restarts for its new instance_class" in finding


@pytest.mark.further
def test_the_construct_uses_its_provider_for_the_certificate_and_the_password() -> None:
    stack = TerraformStack(App(), "shop")
    AwsProvider(stack, "aws", region="us-west-2")
    europe = AwsProvider(stack, "europe", alias="europe", region="eu-west-1")
    network = aws.Network(stack, "network", provider=europe)
    database = aws.Database(stack, "database", name="shop", network=network, provider=europe)
    cluster = aws.FargateCluster(stack, "shop", image=DEFAULT_IMAGE, database=database, provider=europe)
    assert cluster.network is network
    assert cluster.cluster.settings["database"]["ca_certificates"] == read_root_certificates()["eu-west-1"]
    [read] = json.loads(Testing.synth(stack))["ephemeral"]["aws_secretsmanager_secret_version"].values()
    assert read["provider"] == "aws.europe"


@pytest.mark.further
def test_terraform_selects_the_certificate_of_an_unknown_region_for_another_stack(tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    data, nodes = (TerraformStack(app, name) for name in ("data", "nodes"))
    for stack in (data, nodes):
        AwsProvider(stack, "aws")
    database = aws.Database(data, "database", name="shop", network=aws.Network(data, "network"))
    aws.FargateCluster(nodes, "shop", image=DEFAULT_IMAGE, database=database)
    stacks = render_app(app)
    assert any(set(each) == set(REGIONS) for each in stacks["data"]["locals"].values())
    task = json.dumps(stacks["nodes"]["resource"]["aws_ecs_task_definition"])
    assert re.search(r"ca_certificates = [^$]{,20}\$\{data\.terraform_remote_state\S+root-certificate", task)
    assert "ephemeral" not in stacks["nodes"]


def test_the_construct_lists_every_problem() -> None:
    stack = TerraformStack(App(), "shop")
    network = aws.ExistingNetwork(
        stack, "network", vpc_id="vpc-0123abcd", private_subnet_ids=["subnet-0123abcd"]
    )
    with pytest.raises(ValueError, match=r"(?s)name must be.*two zones.*needs protect=False"):
        aws.Database(stack, "database", name="My_Shop", network=network, backups=False)
    database = aws.Database(stack, "database", name="shop", network=aws.Network(stack, "other"))
    with pytest.raises(ValueError, match=r"(?s)settings: database\.username.*environment\.DB_HOST"):
        aws.FargateCluster(
            stack,
            "shop",
            image=DEFAULT_IMAGE,
            database=database,
            environment={"DB_HOST": "a"},
            settings={"database": {"username": "shop"}},
        )
    with pytest.raises(ValueError, match="database needs Fargate or EC2"):
        aws.EksCluster(stack, "shop", image=DEFAULT_IMAGE, database=database)
