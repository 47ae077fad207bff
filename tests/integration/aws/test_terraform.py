"""Applies the AWS stacks to the emulator with real Terraform and the real provider."""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from attrs import define
from emulators import run_emulator
from fake_aws.account import create_prerequisites
from pipeline_policies import find_denied_requests, print_policies, read_requests
from real_plans import assert_predicted
from real_terraform import (
    apply_and_check,
    assert_unchanged,
    drop_newer_arguments_of_module,
    export_module,
    has_pinned_aws_provider,
    read_unprotected,
    terraform,
    write_for_emulator,
)
from synthesis import synthesized_directories, synthesized_stacks

pytestmark = pytest.mark.timeout(1800)
ROOT = Path(__file__).parents[3]
EXAMPLES = sorted(path.stem for path in ROOT.glob("apps/examples/aws*.toml"))
CONFIG = """
cluster.name = "orders"
[cloud]
image = "123456789012.dkr.ecr.us-west-2.amazonaws.com/orders-node:1.0.0-alpha"
tags = { team = "shop" }
[cloud.aws]
availability_zones = 2
min_nodes = 4
allowed_cidrs = ["198.51.100.0/24"]
plain_http = true
access_logs = false
flow_logs = false
"""
MANAGER = 'manager = { enabled = true, image = "ghcr.io/acme/aether-manager:1.0.0" }'
DOMAIN = 'domain = "shop.example.com"'
LONG_LIVED_TYPES = """
aws_autoscaling_group aws_ebs_volume aws_ecr_repository aws_ecs_cluster aws_ecs_service aws_efs_file_system aws_eip
aws_eks_cluster aws_eks_node_group aws_instance aws_lb aws_subnet aws_vpc
""".split()  # noqa: SIM905 - shorter than a list literal
UNATTENDED = ("-input=false", "-auto-approve", "-parallelism=64")


@define
class Cluster:
    """A configuration that is deployed to the emulator."""

    mirror: str
    url: str
    directory: Path
    config: str = ""

    def apply(self, stack: Path) -> str:
        """Apply the stack in a synthesized directory, and return Terraform's output."""
        self._write(stack)
        if not (self.directory / ".terraform").exists():
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={self.mirror}")
        return apply_and_check(self.directory, *UNATTENDED)

    def deploy(self, config: str) -> str:
        self.config = config
        return self.apply(synthesized_directories(config)["aws"])

    def change(self, *changes: tuple[str, str], deleted: int = 0) -> None:
        """Deploy changes, and assert that `diff` predicts them, they cause no outage, and the next plan is empty.

        Args:
            changes: substrings of the configuration, each with its replacement.
            deleted: the number of long-lived resources that the changes delete.
        """
        ids, seen = self._find_long_lived_ids(), len(self.read_outages())
        old = synthesized_stacks(self.config)["aws"]
        output = self.deploy(self._replace(*changes))
        assert_predicted(old, synthesized_stacks(self.config)["aws"], output)
        assert self.read_outages()[seen:] == []
        assert len(ids - self._find_long_lived_ids()) == deleted
        assert_unchanged(self.directory)

    def assert_rejected(
        self, old: str, new: str, message: str = "cannot be destroyed|postcondition failed"
    ) -> None:
        self._write(synthesized_directories(self._replace((old, new)))["aws"])
        with pytest.raises(AssertionError, match=message):
            terraform(self.directory, "plan", "-input=false", "-refresh=false")

    def export(self) -> Path:
        """Export the configuration as a Terraform module that has a copy of the state."""
        module, config = self.directory.with_name("module"), self.directory.with_name("aether.toml")
        config.write_text(self.config, "utf-8")
        export_module(config, module)
        if not has_pinned_aws_provider(self.mirror):
            drop_newer_arguments_of_module(module)
        document = json.loads((self.directory / "main.tf.json").read_text("utf-8"))
        settings = {
            "terraform": document["terraform"] | {"backend": {"local": {}}},
            "provider": document["provider"],
        }
        (module / "override.tf.json").write_text(json.dumps(settings), "utf-8")
        shutil.copy(self.directory / "terraform.tfstate", module)
        terraform(module, "init", "-input=false", f"-plugin-dir={self.mirror}")
        return module

    def destroy(self) -> None:
        # The state is up to date, so a refresh would only cost time.
        terraform(self.directory, "destroy", *UNATTENDED, "-refresh=false")
        assert not self.read_state()

    def read_outages(self) -> list[str]:
        """The emulator's log of outages, with one entry for each change of status. `[]` means that there is none."""
        return re.findall(r"outages: (.*)", self.directory.with_name("emulator.log").read_text("utf-8"))

    def read_state(self, *types: str) -> list[dict[str, Any]]:
        """The attributes of the resources of some types, or of all resources."""
        resources = json.loads((self.directory / "terraform.tfstate").read_text("utf-8"))["resources"]
        found = [each for each in resources if not types or each["type"] in types]
        return [instance["attributes"] for each in found for instance in each["instances"]]

    def client(self, service: str) -> Any:
        return boto3.Session("test", "test", region_name="us-west-2").client(service, endpoint_url=self.url)

    def _find_long_lived_ids(self) -> set[str]:
        return {each["id"] for each in self.read_state(*LONG_LIVED_TYPES)}

    def _replace(self, *changes: tuple[str, str]) -> str:
        config = self.config
        for old, new in changes:
            assert old in config
            config = config.replace(old, new)
        return config

    def _write(self, stack: Path) -> None:
        write_for_emulator(stack, self.directory, url=self.url, mirror=self.mirror)


@pytest.fixture
def cluster(
    connect: Callable[[str], str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Cluster]:
    monkeypatch.setenv("MOTO_IAM_LOAD_MANAGED_POLICIES", "true")
    monkeypatch.setenv("MOTO_ACM_VALIDATION_WAIT", "0")
    with run_emulator(ROOT / "tests/fakes/fake_aws/emulator.py", tmp_path / "emulator.log") as url:
        yield Cluster(connect(url), url, tmp_path / "stack")


def add(table: str, line: str) -> tuple[str, str]:
    """The change that adds a line to a table."""
    return f"[{table}]\n", f"[{table}]\n{line}\n"


@pytest.mark.parametrize(
    ("example", "cli"),
    [
        ("aws", "opentofu"),
        *(pytest.param(name, "newest", marks=pytest.mark.weekly) for name in EXAMPLES if name != "aws"),
    ],
)
def test_apply_and_destroy(example: str, cli: str, cluster: Cluster) -> None:  # noqa: ARG001 - `connect` reads it
    cluster.deploy(create_prerequisites(read_unprotected(example), cluster.url))
    keys = cluster.read_state("aws_secretsmanager_secret_version")
    if "eks" in example:  # the nodes and their secrets belong to the workload stack
        assert not keys
    else:
        assert cluster.read_outages()[-1].startswith(("[]", '["the firewall blocks the client"]'))
        assert keys
        assert not any(key["secret_string"] or key["secret_string_wo"] for key in keys)
    # The export takes over the state. Only the paths of the functions' archives differ.
    plan = terraform(cluster.export(), "plan", "-input=false", "-parallelism=64", "-var-file=aether.tfvars")
    assert set(re.findall(r"(?m)^  # (\w+)\..* (.+)$", plan)) <= {("aws_lambda_function", "in-place")}, plan[
        -8000:
    ]
    assert "Changes to Outputs" not in plan, plan[-8000:]
    cluster.destroy()
    if example == "aws":
        requests = read_requests(cluster.directory.with_name("emulator.log"))
        assert find_denied_requests(print_policies(cluster.config, "deploy"), requests) == set()


@pytest.mark.weekly
@pytest.mark.parametrize("cli", ["newest"])
def test_complete_example(cli: str, cluster: Cluster, tmp_path: Path) -> None:  # noqa: ARG001 - `connect` reads it
    environment = os.environ | {"CDKTF_OUTDIR": str(tmp_path / "out"), "PROTECT": "false"}
    subprocess.run([sys.executable, ROOT / "apps/shop_stack.py"], env=environment, check=True, timeout=300)
    cluster.directory.mkdir(exist_ok=True)
    (cluster.directory / "terraform.tfvars").write_text('host_name = "shop.example.com"', "utf-8")
    cluster.client("route53").create_hosted_zone(Name="example.com", CallerReference="1")
    cluster.apply(tmp_path / "out/stacks/shop")
    assert cluster.read_outages()[-1].startswith("[]")

    [database] = cluster.client("rds").describe_db_instances()["DBInstances"]
    response = cluster.client("ecs").describe_task_definition(taskDefinition="shop-node-1")
    node, sidecar = response["taskDefinition"]["containerDefinitions"]
    environment = {each["name"]: each["value"] for each in node["environment"]}
    assert environment["DB_HOST"] == database["Endpoint"]["Address"]
    assert "MasterUserSecret" not in database, "RDS would rotate the password"
    [secret] = [each["valueFrom"] for each in node["secrets"] if each["name"] == "DB_PASSWORD"]
    password = cluster.client("secretsmanager").get_secret_value(SecretId=secret)["SecretString"]
    assert password not in (cluster.directory / "terraform.tfstate").read_text("utf-8")
    cluster.client("s3").head_bucket(Bucket=environment["INVOICE_BUCKET"])
    assert sidecar["name"] == "otel"
    group_id = database["VpcSecurityGroups"][0]["VpcSecurityGroupId"]
    [group] = cluster.client("ec2").describe_security_groups(GroupIds=[group_id])["SecurityGroups"]
    assert [rule["FromPort"] for rule in group["IpPermissions"]] == [5432]
    cluster.destroy()


@pytest.mark.weekly
def test_fargate_recovers_from_a_failed_deployment_and_changes_without_downtime(cluster: Cluster) -> None:
    secrets = cluster.client("secretsmanager")
    secret = secrets.create_secret(Name="database")["ARN"]
    cluster.client("route53").create_hosted_zone(Name="example.com", CallerReference="1")
    with pytest.raises(AssertionError, match=r"(?s)deployment\s+of\s+node-1\s+failed.*no\s+value"):
        cluster.deploy(f'{CONFIG}nat = "none"\n[cloud.secrets]\nPASSWORD = "{secret}"')
    secrets.put_secret_value(SecretId=secret, SecretString="any")
    cluster.deploy(cluster.config)
    assert cluster.read_outages()[-1].startswith("[]")

    cluster.change(  # ECS replaces the tasks, although no task definition changes
        ("zones = 2", 'zones = ["us-west-2a", "us-west-2b"]'),
        ('"none"', '"per_az"'),
        ("100.0/24", "100.0/25"),
        add("cloud", DOMAIN),
        add("cloud.aws", 'management_cidrs = ["203.0.113.0/24"]'),
    )
    cluster.change(
        ('"us-west-2b"', '"us-west-2b", "us-west-2c"'),
        ('"per_az"', '"single"'),
        (DOMAIN, MANAGER),
        ('"203.0.113.0/24"', '"10.9.0.0/24"'),  # Without HTTPS, the management API cannot be public.
        ('"shop"', '"web"'),
        ("1.0.0-alpha", "1.0.0-beta"),
        ("min_nodes = 4", "min_nodes = 5"),
        add("cloud", "log_retention_days = 90"),
        add("cloud.aws", "cpu = 4096\nidle_timeout_seconds = 120"),
        deleted=1,  # the Elastic IP of the second NAT gateway
    )
    response = cluster.client("ecs").describe_services(cluster="aether-orders", services=["workers"])
    assert [service["desiredCount"] for service in response["services"]] == [1]
    cluster.change(('management_cidrs = ["10.9.0.0/24"]', ""))

    cluster.assert_rejected(*add("cloud.aws", 'data = "ephemeral"'))
    cluster.assert_rejected(*add("cloud.aws", 'vpc_cidr = "172.16.0.0/16"'))
    cluster.assert_rejected(', "us-west-2c"]', "]")
    cluster.assert_rejected("[cloud]\n", "app-http.port = 9000\n[cloud]\n")


@pytest.mark.weekly
def test_ec2_changes_without_downtime(cluster: Cluster) -> None:
    cluster.deploy(f'{CONFIG}compute = "ec2"\nnat = "single"')
    assert cluster.read_outages()[-1].startswith("[]")
    cluster.assert_rejected('"single"', '"none"')
    cluster.change(("zones = 2", "zones = 3"), ('"single"', '"per_az"'), add("cloud", MANAGER))
    (workers,) = cluster.client("autoscaling").describe_auto_scaling_groups()["AutoScalingGroups"]
    assert workers["DesiredCapacity"] == 1


@pytest.mark.weekly
def test_eks_scales_core_nodes_and_adds_a_zone_without_replacing_node_groups(cluster: Cluster) -> None:
    def autoscale(size: int) -> None:
        """Resize the first zone's node group, as the cluster autoscaler would."""
        eks = cluster.client("eks")
        for name in eks.list_nodegroups(clusterName="orders")["nodegroups"]:
            group = {"clusterName": "orders", "nodegroupName": name}
            limits = eks.describe_nodegroup(**group)["nodegroup"]["scalingConfig"]
            if "jvm" in name and limits["minSize"]:
                eks.update_nodegroup_config(**group, scalingConfig=limits | {"desiredSize": size})

    three = f'cluster.nodes = 3{CONFIG}compute = "eks"\nnat = "single"'
    three = three.replace("min_nodes = 4", "max_nodes = 3").replace("zones = 2", "zones = 3")
    five = three.replace("nodes = 3", "nodes = 5")
    cluster.deploy(three)
    cluster.change((three, five))
    autoscale(5)
    cluster.deploy(five.replace(*add("cloud", "retiring_nodes = 2")))
    cluster.assert_rejected(cluster.config, three, r"has 5 \w+, not 3")
    autoscale(3)
    cluster.change((cluster.config, three))
    cluster.change(("zones = 3", "zones = 4"), ("max_nodes = 3", "min_nodes = 6\nmax_nodes = 12"))


@pytest.mark.weekly
def test_migration_to_another_kind_of_compute_and_load_balancer(cluster: Cluster) -> None:
    """The target groups must be replaced while the load balancer still uses the old ones."""
    cluster.client("route53").create_hosted_zone(Name="example.com", CallerReference="1")
    cluster.deploy(CONFIG.replace(*add("cloud", DOMAIN)))
    cluster.deploy(cluster.config.replace(*add("cloud", "protect = false")) + 'compute = "ec2"')
    cluster.deploy(cluster.config.replace("198.51.100.0/24", "10.0.0.0/8"))
    assert_unchanged(cluster.directory)


@pytest.mark.weekly
def test_a_failed_switch_to_another_kind_of_load_balancer_and_secret_can_be_reverted(
    cluster: Cluster,
) -> None:
    def read_policies() -> str:
        return " ".join(each["policy"] for each in cluster.read_state("aws_iam_role_policy"))

    cluster.client("route53").create_hosted_zone(Name="example.com", CallerReference="1")
    old, new = (
        cluster.client("secretsmanager").create_secret(Name=name, SecretString="any")["ARN"]
        for name in ("old", "new")
    )
    config = CONFIG.replace(*add("cloud", f"{DOMAIN}\nprotect = false"))
    config += f'nat = "single"\n[cloud.secrets]\nPASSWORD = "{old}"'
    cluster.deploy(config)
    update = config.replace(old, new).replace("198.51.100.0/24", "10.0.0.0/8")
    with pytest.raises(AssertionError, match="CannotPullContainerError"):
        cluster.deploy(update.replace("orders-node:", "missing-node:"))
    assert len(cluster.client("elbv2").describe_load_balancers()["LoadBalancers"]) == 2
    assert old in read_policies(), "the nodes that were not updated must still start"

    cluster.deploy(config)
    assert len(cluster.client("elbv2").describe_load_balancers()["LoadBalancers"]) == 1
    assert [each["internal"] for each in cluster.read_state("aws_lb")] == [False]
    assert new not in read_policies()
    assert_unchanged(cluster.directory)
