"""The production guide and its database, with the real provider on the emulator.

The provider waits more than a minute for each change of an RDS instance, so these scenarios are weekly.
"""

import json
import os
import re
import signal
import subprocess
import time
import tomllib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import boto3
import pytest
from attrs import define
from cdktf import App, TerraformOutput, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.provider import AwsProvider
from doc_pages import ROOT
from emulators import run_emulator
from installation import find_uv
from pipeline_policies import find_denied_requests, print_policies, read_requests
from production_guide import COMMANDS, REGION
from provider_mirror import FAST_PLUGINS
from real_terraform import assert_unchanged, terraform, write_for_emulator

from aether_infra import aws
from aether_infra.aws.database_settings import read_root_certificates
from aether_infra.review.plan import parse_plan

SECONDS = 1800
pytestmark = [pytest.mark.weekly, pytest.mark.timeout(2 * SECONDS)]
BUCKET = "acme-terraform-state"
STACK = "cdktf.out/stacks/aws"
APPLY = ("apply", "-input=false", "-auto-approve", "-parallelism=64")
READ_SECRET = "secretsmanager:GetSecretValue"  # noqa: S105 - an action


@define
class Account:
    """The emulator, and a project directory."""

    url: str
    mirror: str
    directory: Path

    def client(self, service: str) -> Any:
        return boto3.Session("test", "test", region_name=REGION).client(service, endpoint_url=self.url)

    @property
    def calls(self) -> list[tuple[str, str]]:
        return read_requests(self.directory / "emulator.log")

    def set_faults(self, **faults: str) -> dict[str, Any]:
        with urlopen(f"{self.url}/_faults", json.dumps(faults).encode(), timeout=60) as response:  # noqa: S310
            return dict(json.load(response))

    def read_agreed_password(self) -> str:
        """The password in the secret, which must be the one that RDS got."""
        secrets = self.client("secretsmanager")
        [arn] = [each["ARN"] for each in secrets.list_secrets()["SecretList"] if "database-" in each["Name"]]
        password: str = secrets.get_secret_value(SecretId=arn)["SecretString"]
        assert self.set_faults()["database_passwords"] == {"shop": password}
        return password

    def start(self, command: str, **variables: str) -> subprocess.Popen[bytes]:
        """Run a command in a terminal of its own, at which the user answers every question with yes."""
        keyboard, terminal = os.openpty()
        os.write(keyboard, b"y\n" * 3)
        with (self.directory / "output.log").open("wb") as output:
            return subprocess.Popen(
                ["bash", "-c", f"exec {command}"],
                cwd=self.directory,
                env=os.environ | variables,
                stdin=terminal,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    def finish(self, process: subprocess.Popen[bytes], code: int | None = 0) -> str:
        """Return the command's output. With `code=None`, it must fail."""
        process.wait(SECONDS)
        output = (self.directory / "output.log").read_text("utf-8")
        print(f"{process.args!r}\n{output[-4000:]}")  # noqa: T201 - pytest shows it after a failure
        assert process.returncode != 0 if code is None else process.returncode == code
        return " ".join(output.split())

    def run(self, command: str, code: int | None = 0, **variables: str) -> str:
        return self.finish(self.start(command, **variables), code)


@pytest.fixture
def account(
    cli: str, connect: Callable[[str], str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Account]:
    del cli  # `connect` reads it.
    (tmp_path / STACK).mkdir(parents=True)
    (tmp_path / "stack").symlink_to(tmp_path / STACK)
    monkeypatch.setenv("MOTO_ACM_VALIDATION_WAIT", "0")
    with run_emulator(ROOT / "tests/fakes/fake_aws/emulator.py", tmp_path / "emulator.log") as url:
        variables = FAST_PLUGINS | {
            "AWS_ENDPOINT_URL": url,
            "AWS_ACCESS_KEY_ID": "test",
            "AWS_SECRET_ACCESS_KEY": "test",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_EC2_METADATA_DISABLED": "true",
            "TF_CLI_ARGS_apply": "-parallelism=64",
        }
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        mirror = connect(url)
        monkeypatch.setenv("TF_CLI_ARGS_init", f"-plugin-dir={mirror}")
        yield Account(url, mirror, tmp_path)


def install_wheel(directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Put the wheel's `aether-infra` first on PATH. It uses the dependencies of this environment."""
    uv = find_uv()
    subprocess.run(
        [uv, "build", "--quiet", "--wheel", "--out-dir", directory, ROOT], check=True, timeout=SECONDS
    )
    install = [
        uv,
        "pip",
        "install",
        "--quiet",
        "--no-deps",
        "--python",
        ROOT / ".venv/bin/python",
        "--target",
    ]
    subprocess.run([*install, directory, *directory.glob("*.whl")], check=True, timeout=SECONDS)
    monkeypatch.setenv("PYTHONPATH", str(directory))
    monkeypatch.setenv("PATH", f"{directory / 'bin'}{os.pathsep}{os.environ['PATH']}")


def prepare_guide(account: Account) -> None:
    """Create what the guide lists under "Before you start"."""
    account.client("s3").create_bucket(
        Bucket=BUCKET, CreateBucketConfiguration={"LocationConstraint": REGION}
    )
    account.client("route53").create_hosted_zone(Name="example.com", CallerReference="1")
    account.client("sns").create_topic(Name="oncall")
    keys = {"access_key": "test", "secret_key": "test"}  # The provider does not see the test's environment.
    (account.directory / STACK / "override.tf.json").write_text(
        json.dumps({"provider": {"aws": [keys]}}), "utf-8"
    )


def deploy_with_interruptions(account: Account, deploy: str) -> None:
    """Stop once between the secret and the database, and press Ctrl-C once while RDS creates the database."""
    account.set_faults(interrupt_at="database")
    assert "InsufficientDBInstanceCapacity" in account.run(deploy, 1)
    account.set_faults(interrupt_at="")
    process = account.start(deploy)
    rds = account.client("rds")
    while process.poll() is None and not rds.describe_db_instances()["DBInstances"]:
        time.sleep(1)
    os.killpg(process.pid, signal.SIGINT)
    account.finish(process, None)
    output = account.run(deploy)
    assert "whose creation was interrupted" in output
    assert "Application URL: https://shop.example.com" in output


def assert_connected(account: Account) -> None:
    [database] = account.client("rds").describe_db_instances()["DBInstances"]
    assert all(database[name] for name in ("MultiAZ", "StorageEncrypted", "DeletionProtection"))
    assert not database["PubliclyAccessible"]
    ec2 = account.client("ec2")
    subnets = ec2.describe_subnets(
        SubnetIds=[each["SubnetIdentifier"] for each in database["DBSubnetGroup"]["Subnets"]]
    )
    assert sorted(each["CidrBlock"] for each in subnets["Subnets"]) == [
        "10.0.0.0/20",
        "10.0.16.0/20",
        "10.0.32.0/20",
    ]
    groups = {each["GroupId"]: each for each in ec2.describe_security_groups()["SecurityGroups"]}
    [rule] = groups[database["VpcSecurityGroups"][0]["VpcSecurityGroupId"]]["IpPermissions"]
    [source] = rule["UserIdGroupPairs"]
    assert (rule["FromPort"], groups[source["GroupId"]]["Description"]) == (5432, "Security group shop-nodes")
    task = account.client("ecs").describe_task_definition(taskDefinition="shop-node-1")["taskDefinition"]
    [node] = task["containerDefinitions"]
    environment = {each["name"]: each["value"] for each in node["environment"]}
    assert environment["DB_HOST"] == database["Endpoint"]["Address"]
    [secret] = [each["valueFrom"] for each in node["secrets"] if each["name"] == "DB_PASSWORD"]
    stored = account.client("secretsmanager").get_secret_value(SecretId=secret)["SecretString"]
    assert stored == account.read_agreed_password()


def assert_protected(account: Account) -> None:
    """Neither removing the table, nor renaming the database, nor `terraform destroy` gets past a plan."""
    file = account.directory / "aether.toml"
    text = file.read_text("utf-8")
    table = "[cloud.aws.database]\n"
    for changed in (
        text.replace(table, "").replace("\nversion = 17\n", "\n"),
        text.replace(table, f'{table}name = "store"\n'),
    ):
        file.write_text(changed, "utf-8")
        output = account.run("aether-infra deploy --allow-destructive", 3, TF_CLI_ARGS_plan="-refresh=false")
        assert "cloud.protect covers aws_db_instance.database" in output
    file.write_text(text, "utf-8")
    account.run("aether-infra synth")
    output = account.run(f"terraform -chdir={STACK} destroy -auto-approve -refresh=false -no-color", 1)
    assert "Instance cannot be destroyed" in output


@pytest.mark.needs("aws")
@pytest.mark.parametrize("cli", ["newest"])
def test_the_production_guide(account: Account, monkeypatch: pytest.MonkeyPatch) -> None:
    install_wheel(account.directory / "wheel", monkeypatch)
    prepare_guide(account)
    init, doctor, deploy, *_ = COMMANDS
    assert "the database adds about" in account.run(init)
    [zone_setting] = re.findall(r'hosted_zone_id = "\w+"', account.run(doctor))

    first = len(account.calls)
    deploy_with_interruptions(account, deploy)
    calls = account.calls[first:]
    assert sum(action == "rds:CreateDBInstance" and ":db:" in arn for action, arn in calls) == 2
    assert_connected(account)
    [key] = [each["Key"] for each in account.client("s3").list_objects_v2(Bucket=BUCKET)["Contents"]]
    state = account.client("s3").get_object(Bucket=BUCKET, Key=key)["Body"].read().decode()
    assert "aws_db_instance" in state
    assert account.read_agreed_password() not in state
    account.run(f"terraform -chdir={STACK} plan -detailed-exitcode -parallelism=64")

    first = len(account.calls)
    account.run("aether-infra deploy --plan-only", TF_CLI_ARGS_plan="-refresh=false -lock=false")
    config = (account.directory / "aether.toml").read_text("utf-8")
    assert find_denied_requests(print_policies(config, "plan"), account.calls[first:]) == set()
    assert_protected(account)

    first = len(account.calls)
    output = account.run("aether-infra destroy --confirm shop")
    pinned = config.replace("[cloud.aws]\n", f"[cloud.aws]\n{zone_setting}\n")
    policies = print_policies(pinned, "deploy", "domain", "database")
    assert find_denied_requests(policies, calls + account.calls[first:]) == set()
    assert "That includes the database shop. Only a final snapshot" in output
    [snapshot] = account.client("rds").describe_db_snapshots(SnapshotType="manual")["DBSnapshots"]
    assert f"database snapshot {snapshot['DBSnapshotIdentifier']}" in output


@pytest.mark.parametrize("cli", ["oldest", "opentofu"])
def test_the_database_follows_its_secret_which_no_plan_reads(account: Account, tmp_path: Path) -> None:
    """The region is a variable, so Terraform selects the root certificate."""
    app = App(outdir=str(tmp_path / "out"))
    stack = TerraformStack(app, "shop")
    AwsProvider(stack, "aws", region=TerraformVariable(stack, "region", default=REGION).string_value)
    network = aws.Network(stack, "network", zones=2, nat_gateways=0)
    database = aws.Database(stack, "database", name="shop", network=network, protect=False, backups=False)
    certificate = database._complete_datasource({})["ca_certificates"]  # noqa: SLF001
    TerraformOutput(stack, "table", value=f'ca = "{certificate}"')
    app.synth()
    directory = tmp_path / STACK
    write_for_emulator(tmp_path / "out/stacks/shop", directory, url=account.url, mirror=account.mirror)
    terraform(directory, "init", "-input=false", f"-plugin-dir={account.mirror}")
    terraform(directory, *APPLY)
    first = account.read_agreed_password()
    assert (
        tomllib.loads(terraform(directory, "output", "-raw", "table"))["ca"]
        == read_root_certificates()[REGION]
    )
    assert_unchanged(directory)

    [version] = [each for each in terraform(directory, "state", "list").split() if "secret_version" in each]
    reads = account.calls.count(READ_SECRET)
    terraform(directory, "plan", "-input=false", "-refresh=false", "-detailed-exitcode")
    terraform(directory, "plan", "-input=false", "-refresh=false", f"-replace={version}", "-out=saved")
    assert account.calls.count(READ_SECRET) == reads
    plan = terraform(directory, "show", "-json", "saved")
    assert not [each for each in parse_plan(plan).resource_changes if "ephemeral" in each.address]
    terraform(directory, "apply", "-input=false", "saved")
    second = account.read_agreed_password()
    assert second != first
    recorded = plan + (directory / "terraform.tfstate").read_text("utf-8")
    assert first not in recorded
    assert second not in recorded

    terraform(directory, "destroy", *APPLY[1:], "-refresh=false")
    assert not account.client("rds").describe_db_snapshots(SnapshotType="manual")["DBSnapshots"]
