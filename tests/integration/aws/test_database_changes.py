"""Upgrades, restores and imports of a database, with the real provider on the emulator.

The provider waits 80 s for each creation, change and deletion of an RDS instance, so only the plans run in CI.
"""

import gzip
import json
import re
from base64 import b64decode
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import boto3
import pytest
from attrs import define, field
from cdktf import App, TerraformStack
from cdktf_cdktf_provider_aws.provider import AwsProvider
from emulators import run_emulator
from fake_aws.simulator import applies
from pipeline_policies import find_denied_requests, print_policies, read_requests
from previous_release import NO_HISTORY, has_release
from real_terraform import assert_unchanged, terraform, write_for_emulator
from released_stack import synthesize_with_release
from synthesis import synthesized_directories

from aether_infra import aws
from aether_infra.review.losses import review_plan
from aether_infra.review.plan import list_changes, parse_plan

pytestmark = pytest.mark.timeout(3600)
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
REGION = "us-west-2"
OPTIONS = ("-input=false", "-parallelism=64")
OVERRIDE = "-var=aether_allow_destructive=true"
TIME = "2027-01-09T09:30:00Z"
CONFIG = """
cluster.name = "shop"
app-http.enabled = false
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
cloud.state = { backend = "s3", bucket = "states" }
[cloud.aws]
availability_zones = 2
nat = "single"
data = "ephemeral"
flow_logs = false
[cloud.aws.database]
"""


@define
class Account:
    """An account on the emulator, and a working directory."""

    url: str
    mirror: str
    directory: Path
    calls: list[tuple[str, str]] = field(factory=list)
    """Those of Terraform, without the test's own."""

    def client(self, service: str) -> Any:
        return boto3.Session("test", "test", region_name=REGION).client(service, endpoint_url=self.url)

    def use(self, stack: Path) -> None:
        write_for_emulator(stack, self.directory, url=self.url, mirror=self.mirror)
        if not (self.directory / ".terraform").exists():
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={self.mirror}")

    def use_file(self, keys: str = "") -> None:
        self.use(synthesized_directories(CONFIG + keys)["aws"])

    def use_database(self, imported: str = "", **arguments: Any) -> None:
        """Use a team's stack that has only a database."""
        out = self.directory.with_name("out")
        app = App(outdir=str(out))
        stack = TerraformStack(app, "team")
        AwsProvider(stack, "aws", region=REGION)
        network = aws.Network(stack, "network", zones=2, nat_gateways=0)
        database = aws.Database(stack, "database", network=network, **{"name": "shop", **arguments})
        if imported:
            database.instance.import_from(imported)
        app.synth()
        self.use(out / "stacks/team")

    def run(self, command: str, *options: str) -> str:
        log = self.directory.with_name("emulator.log")
        seen = len(read_requests(log))
        try:
            approval = [] if command == "plan" else ["-auto-approve"]
            return terraform(self.directory, command, *OPTIONS, *approval, *options)
        finally:
            self.calls += read_requests(log)[seen:]

    def fails(self, message: str, command: str = "plan", *options: str) -> None:
        with pytest.raises(AssertionError, match=r"\s+".join(map(re.escape, message.split()))):
            self.run(command, *options)

    def review(self, *options: str) -> list[str]:
        """The destructive findings of the real plan."""
        self.run("plan", "-out=saved", *options)
        plan = parse_plan(terraform(self.directory, "show", "-json", "saved"))
        assert list_changes(plan)
        return [each.message for each in review_plan(plan) if each.is_destructive]

    def set_faults(self, **faults: str) -> dict[str, Any]:
        with urlopen(f"{self.url}/_faults", json.dumps(faults).encode(), timeout=60) as response:  # noqa: S310
            return dict(json.load(response))

    def list_instances(self) -> dict[str, Any]:
        found = self.client("rds").describe_db_instances()["DBInstances"]
        return {each["DBInstanceIdentifier"]: each for each in found}

    def list_final_snapshots(self) -> list[str]:
        """The instance of each."""
        found = self.client("rds").describe_db_snapshots(SnapshotType="manual")["DBSnapshots"]
        return sorted(
            each["DBInstanceIdentifier"] for each in found if "-final-" in each["DBSnapshotIdentifier"]
        )

    def take_snapshot(self, instance: str, name: str) -> None:
        self.client("rds").create_db_snapshot(DBInstanceIdentifier=instance, DBSnapshotIdentifier=name)

    def read_variables(self) -> dict[str, str]:
        """The variables of the database, which all nodes must agree on."""
        ecs = self.client("ecs")
        services = ecs.describe_services(cluster="aether-shop", services=["node-1", "node-2", "node-3"])
        found = []
        for service in services["services"]:
            task = ecs.describe_task_definition(taskDefinition=service["taskDefinition"])["taskDefinition"]
            [node] = task["containerDefinitions"]
            variables = {each["name"]: each["value"] for each in node["environment"]}
            variables |= {each["name"]: each["valueFrom"] for each in node["secrets"]}
            found.append({name: value for name, value in variables.items() if name.startswith("DB_")})
        assert found == [found[0]] * 3
        return found[0]

    def assert_connected(self) -> str:
        """Check that the nodes can use the only instance, and return its identifier."""
        [(identifier, instance)] = self.list_instances().items()
        variables, faults = self.read_variables(), self.set_faults()
        assert (variables["DB_HOST"], variables["DB_NAME"]) == (
            instance["Endpoint"]["Address"],
            instance["DBName"],
        )
        secret = self.client("secretsmanager").get_secret_value(SecretId=variables["DB_PASSWORD"])
        assert faults["database_passwords"][identifier] == secret["SecretString"]
        assert secret["SecretString"] not in (self.directory / "terraform.tfstate").read_text("utf-8")
        assert faults["losses"] == []
        assert instance["DeletionProtection"]
        return identifier

    def may_delete(self, identifier: str) -> bool:
        """Whether the function of the restore may delete an instance."""
        iam = self.client("iam")
        [role] = (each["RoleName"] for each in iam.list_roles()["Roles"] if "-restore-" in each["RoleName"])
        policy = iam.get_role_policy(RoleName=role, PolicyName="delete-replaced")["PolicyDocument"]
        arn = f"arn:aws:rds:{REGION}:123456789012:db:{identifier}"
        applying = (each for each in policy["Statement"] if applies(each, "rds:DeleteDBInstance", arn, {}))
        return {each["Effect"] for each in applying} == {"Allow"}


@pytest.fixture
def account(
    cli: str,  # noqa: ARG001 - `connect` reads it
    connect: Callable[[str], str],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[Account]:
    monkeypatch.setenv("FAKE_AWS_START_SECONDS", "0.5")
    monkeypatch.setenv("FAKE_AWS_FUNCTION_SPEED", "50")
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        yield Account(url, connect(url), tmp_path / "stack")


@pytest.mark.parametrize("cli", ["newest"])
def test_terraform_blocks_what_cannot_be_undone(account: Account) -> None:
    account.use_database(version=17)
    (account.directory / "own.tf").write_text('resource "terraform_data" "own" {}', "utf-8")
    terraform(account.directory, "import", "terraform_data.own", "before-the-first-deployment")
    account.run("apply")
    for arguments, message in (
        ({"version": 18}, "it upgrades the database shop from PostgreSQL 17.6 to 18"),
        ({"version": 16}, "Set version to 17"),
        ({"restore_from": "monday"}, "it replaces the database with one from monday"),
    ):
        account.use_database(**arguments)
        account.fails(message, "plan", "-refresh=false")
    [finding] = account.review("-refresh=false", OVERRIDE)
    assert "is restored from monday" in finding


@pytest.mark.weekly
@pytest.mark.skipif(not has_release("0.15.0"), reason=NO_HISTORY)
@pytest.mark.parametrize("cli", ["newest"])
def test_a_protected_database_of_the_previous_release_is_upgraded_and_restored(
    account: Account, tmp_path: Path
) -> None:
    (tmp_path / "aether.toml").write_text(CONFIG, "utf-8")
    account.use(synthesize_with_release(tmp_path, "0.15.0"))
    account.run("apply")
    before = account.list_instances()["shop"]
    account.calls.clear()

    account.use_file()
    assert account.review() == []
    account.run("apply")
    assert account.list_instances()[account.assert_connected()]["DbiResourceId"] == before["DbiResourceId"]
    assert not [each for each in account.client("iam").list_roles()["Roles"] if "restore" in each["RoleName"]]

    account.use_file('restore_from = "misspelled"')
    account.fails("DBSnapshotNotFound", "apply", OVERRIDE)
    assert account.assert_connected() == "shop"

    account.client("rds").modify_db_instance(DBInstanceIdentifier="shop", AllocatedStorage=50)
    account.take_snapshot("shop", "monday")
    replaced = ["shop"]
    for source in ("monday", TIME):
        account.use_file(f'restore_from = "{source}"')
        account.run("apply", OVERRIDE)
        current = account.assert_connected()
        assert account.read_variables()["DB_NAME"] == "shop", "a new database would be named aether"
        assert account.list_final_snapshots() == replaced
        assert (account.may_delete(replaced[-1]), account.may_delete(current)) == (True, False)
        assert_unchanged(account.directory)
        account.use_file()
        assert_unchanged(account.directory)
        replaced.append(current)

    old = account.read_variables()["DB_PASSWORD_VERSION"]
    [version] = re.findall(r"\S+secret_version.database\S+", terraform(account.directory, "state", "list"))
    account.run("apply", f"-replace={version}")
    account.assert_connected()
    assert account.read_variables()["DB_PASSWORD_VERSION"] != old

    policies = print_policies(f'{CONFIG}restore_from = "monday"', "deploy", "database")
    denied = find_denied_requests(policies, account.calls)
    assert [each for each in denied if not each.endswith(":misspelled")] == []


@pytest.mark.weekly
@pytest.mark.parametrize("cli", ["newest"])
def test_instances_get_the_address_of_the_restored_database(account: Account) -> None:
    config = CONFIG.replace('data = "ephemeral"', 'compute = "ec2"')
    account.use(synthesized_directories(config)["aws"])
    account.run("apply")
    account.take_snapshot("shop", "monday")
    account.use(synthesized_directories(f'{config}restore_from = "monday"')["aws"])
    account.run("apply", OVERRIDE)
    [restored] = account.list_instances().values()
    assert account.list_final_snapshots() == ["shop"]
    resources = json.loads((account.directory / "terraform.tfstate").read_bytes())["resources"]
    documents = json.dumps([each for each in resources if each["type"] == "aws_ssm_document"])
    [script] = (gzip.decompress(b64decode(each)) for each in re.findall(r"H4sI[\w+/=]+", documents))
    assert restored["Endpoint"]["Address"].encode() in script


@pytest.mark.weekly
@pytest.mark.parametrize("cli", ["oldest", "opentofu"])
def test_a_restore_that_fails_halfway_loses_nothing_even_without_backups(account: Account) -> None:
    disposable = {"protect": False, "backups": False}
    account.use_database(**disposable)
    account.run("apply")
    account.take_snapshot("shop", "monday")

    account.use_database(restore_from="monday", **disposable)
    account.set_faults(interrupt_at="database")
    account.fails("InsufficientDBInstanceCapacity", "apply")
    account.set_faults(interrupt_at="")
    unfinished = sorted(account.list_instances())
    assert unfinished[0] == "shop"

    account.use_database(**disposable)
    account.fails("If the restore has failed, set restore_from again")
    account.use_database(name="store", restore_from="monday", **disposable)
    account.fails("A restore cannot rename the database shop")
    account.use_database(restore_from="monday", **disposable)
    account.run("apply")
    [restored] = account.list_instances()
    assert restored in account.set_faults()["database_passwords"]
    assert account.list_final_snapshots() == unfinished
    account.use_database(**disposable)
    assert_unchanged(account.directory)


@pytest.mark.weekly
@pytest.mark.parametrize("cli", ["newest"])
def test_a_new_stack_starts_from_a_snapshot_and_leaves_its_source_alone(account: Account) -> None:
    """The other instance has the same name, and a later version than a new database would get."""
    create_instance(account, "shop", version="18")
    account.take_snapshot("shop", "monday")
    account.use_database(restore_from="monday")
    account.run("apply")
    [copy] = account.list_instances().keys() - {"shop"}
    account.use_database()
    assert_unchanged(account.directory)

    for time in (TIME, TIME.replace("30", "31")):
        account.use_database(restore_from=time)
        account.run("apply", OVERRIDE)
        assert copy in account.list_final_snapshots()
        [copy] = account.list_instances().keys() - {"shop"}
    assert "shop" not in account.list_final_snapshots()
    assert account.list_instances()[copy]["EngineVersion"] == "18.6"
    assert_unchanged(account.directory)


@pytest.mark.weekly
@pytest.mark.parametrize("cli", ["newest"])
def test_an_imported_database_is_upgraded_and_destroyed(account: Account) -> None:
    create_instance(account, "shop-copy", version="17")
    account.use_database(imported="shop-copy", protect=False)
    account.fails("The RDS instance is named shop-copy, not shop")
    account.use_database(imported="shop-copy", name="shop-copy", version=18)
    account.fails("it upgrades the database shop-copy")
    account.use_database(imported="shop-copy", name="shop-copy", version=18, protect=False)
    account.run("apply")
    [instance] = account.list_instances().values()
    assert (instance["DBName"], instance["EngineVersion"]) == ("orders", "18.6")
    assert_unchanged(account.directory)
    account.run("destroy", "-refresh=false")
    assert account.list_final_snapshots() == ["shop-copy"]


def create_instance(account: Account, identifier: str, *, version: str) -> None:
    """Create an instance outside Terraform."""
    account.client("rds").create_db_instance(
        DBInstanceIdentifier=identifier,
        DBName="orders",
        Engine="postgres",
        EngineVersion=version,
        DBInstanceClass="db.t4g.medium",
        AllocatedStorage=20,
        StorageEncrypted=True,
        MasterUsername="aether",
        MasterUserPassword="of-the-snapshot",
    )
