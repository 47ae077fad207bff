"""A deployer who may not change roles or security groups runs a cluster with those that administrators have made."""

import json
import os
import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import redirect_stdout
from io import StringIO
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import boto3
import pytest
from attrs import define
from botocore.exceptions import ClientError
from emulators import run_emulator
from fake_aws.account import create_prerequisites
from pipeline_policies import find_denied_requests, print_policies, read_requests
from printed_requirements import allows, fill, read_additions
from provider_mirror import FAST_PLUGINS
from real_terraform import apply_and_check, assert_unchanged, terraform, write_for_emulator
from synthesis import synthesized_directories

from aether_infra.cli.main import run

pytestmark = pytest.mark.timeout(1800)
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
UNATTENDED = ("-input=false", "-auto-approve", "-parallelism=64")
ACCOUNT = "123456789012"
DEPLOYER = "deployer"
EVERYTHING = {"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}
CONFIG = f"""
cluster.name = "orders"
[cloud]
image = "{ACCOUNT}.dkr.ecr.us-west-2.amazonaws.com/platform/orders:1.0.0-alpha"
manager = {{ enabled = true, image = "ghcr.io/acme/aether-manager:1.0.0" }}
protect = false
[cloud.aws]
region = "us-west-2"
vpc_id = "vpc-0a1b2c3d4e5f60718"
public_subnet_ids = ["subnet-0a1b2c3d4e5f60001", "subnet-0a1b2c3d4e5f60002", "subnet-0a1b2c3d4e5f60003"]
private_subnet_ids = ["subnet-0a1b2c3d4e5f60011", "subnet-0a1b2c3d4e5f60012", "subnet-0a1b2c3d4e5f60013"]
max_nodes = 4
allowed_cidrs = ["198.51.100.0/24"]
plain_http = true
access_logs = false
ecr_repository_arn = "arn:aws:ecr:us-west-2:{ACCOUNT}:repository/platform/orders"
"""


def write_policy(*statements: Any) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


@define
class Company:
    """An account on the emulator, and a team's working directory."""

    url: str
    mirror: str
    directory: Path
    config: str = ""

    @property
    def log(self) -> Path:
        return self.directory.with_name("emulator.log")

    def client(self, service: str) -> Any:
        return boto3.Session("test", "test", region_name="us-west-2").client(service, endpoint_url=self.url)

    def set_faults(self, **faults: Any) -> dict[str, str]:
        """Change the emulator's faults, and return the id of each core node's task."""
        with urlopen(f"{self.url}/_faults", json.dumps(faults).encode(), timeout=60) as response:  # noqa: S310
            return {name: node["id"] for name, node in json.load(response)["nodes"].items() if node["is_up"]}

    def create_from(self, printed: dict[str, Any]) -> None:
        """Do what the administrators do with the document, and set the keys that it names."""
        ec2, iam = self.client("ec2"), self.client("iam")
        [vpc_id] = re.findall(r"vpc-\w+", self.config)
        values = {"<ACCOUNT_ID>": ACCOUNT, "<VPC_CIDR>": "10.0.0.0/16"}
        for index, group in enumerate(printed["security_groups"]):
            created = ec2.create_security_group(GroupName=f"team-{index}", Description="any", VpcId=vpc_id)
            values[group["id"]] = created["GroupId"]
        for index, role in enumerate(printed["roles"]):
            values[role["arn"]] = f"arn:aws:iam::{ACCOUNT}:role/teams/team-{index}"
        document = fill(printed, values)
        for group in document["security_groups"]:
            ec2.revoke_security_group_egress(GroupId=group["id"], IpPermissions=[EVERYTHING])
            for direction in filter(group.get, ("ingress", "egress")):
                authorize = getattr(ec2, f"authorize_security_group_{direction}")
                authorize(GroupId=group["id"], IpPermissions=group[direction])
            self._set_key(group["for"], group["id"])
        for role in document["roles"]:
            name = role["arn"].rpartition("/")[2]
            trust, permissions = json.dumps(role["trust_policy"]), json.dumps(role["permissions_policy"])
            iam.create_role(RoleName=name, Path="/teams/", AssumeRolePolicyDocument=trust)
            iam.put_role_policy(RoleName=name, PolicyName="aether", PolicyDocument=permissions)
            self._set_key(role["for"], role["arn"])

    def add(self, additions: list[tuple[str, str, Any]]) -> None:
        """Do what the administrators do with the additions that `deploy` prints."""
        iam = self.client("iam")
        for part, target, item in additions:
            name = DEPLOYER if target == "the deploying principal" else target.rpartition("/")[2]
            if part in {"ingress", "egress"}:
                authorize = getattr(self.client("ec2"), f"authorize_security_group_{part}")
                authorize(GroupId=target, IpPermissions=[item])
            elif part == "trust":
                iam.update_assume_role_policy(RoleName=name, PolicyDocument=write_policy(item))
            else:
                has_policy = iam.list_role_policies(RoleName=name)["PolicyNames"]
                old = (
                    iam.get_role_policy(RoleName=name, PolicyName="aether")["PolicyDocument"]["Statement"]
                    if has_policy
                    else []
                )
                iam.put_role_policy(
                    RoleName=name, PolicyName="aether", PolicyDocument=write_policy(*old, item)
                )

    def create_empty(self, key: str) -> None:
        """Create a role or a group that allows nothing yet, and set its key."""
        if key.endswith("role"):
            role = self.client("iam").create_role(RoleName=key, AssumeRolePolicyDocument=write_policy())
            self._set_key([key], role["Role"]["Arn"])
            return
        ec2 = self.client("ec2")
        [vpc_id] = re.findall(r"vpc-\w+", self.config)
        group_id = ec2.create_security_group(GroupName=key, Description="any", VpcId=vpc_id)["GroupId"]
        ec2.revoke_security_group_egress(GroupId=group_id, IpPermissions=[EVERYTHING])
        self._set_key([key], group_id)

    def share_bucket(self) -> None:
        """Create a bucket for the bundle. Without access logs, the stack then needs none of its own."""
        s3 = self.client("s3")
        s3.create_bucket(Bucket="artifacts", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
        s3.put_bucket_versioning(Bucket="artifacts", VersioningConfiguration={"Status": "Enabled"})
        self._set_key(["bundle_bucket"], "artifacts")

    def _set_key(self, keys: list[str], value: str) -> None:
        self.config += "".join(f'{key.removeprefix("cloud.aws.")} = "{value}"\n' for key in keys)

    def read_existing(self) -> list[Any]:
        """Everything that belongs to the administrators."""
        return [
            self.client("ec2").describe_security_groups()["SecurityGroups"],
            self.client("iam").get_account_authorization_details(Filter=["Role"])["RoleDetailList"],
            self.client("ecr").describe_repositories()["repositories"],
        ]

    def deploy(self) -> None:
        stack = synthesized_directories(self.config)["aws"]
        write_for_emulator(stack, self.directory, url=self.url, mirror=self.mirror)
        if not (self.directory / ".terraform").exists():
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={self.mirror}")
        apply_and_check(self.directory, *UNATTENDED)

    def print_policies(self, *names: str) -> list[dict[str, Any]]:
        """The statements of some published policies, and of the one that `requirements` prints for the deployer."""
        file = self.directory.with_name("requirements.toml")
        file.write_text(self.config, "utf-8")
        with redirect_stdout(StringIO()) as output:
            assert run(["requirements", str(file)]) == 0
        passing = json.loads(output.getvalue())["deployer_policy"]["Statement"][0]
        return [*print_policies(self.config, *names), passing]

    def read_outages(self) -> list[str]:
        return re.findall(r"outages: (.*)", self.log.read_text("utf-8"))


@pytest.fixture
def company(
    connect: Callable[[str], str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> Iterator[Company]:
    """The administrators have created what the command has printed, and now deny any change to it."""
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        company = Company(url, connect(url), tmp_path / "stack", create_prerequisites(CONFIG, url))
        company.client("ecr").create_repository(repositoryName="platform/orders")
        company.share_bucket()
        (tmp_path / "aether.toml").write_text(company.config, "utf-8")
        assert run(["requirements", str(tmp_path / "aether.toml")]) == 0
        company.create_from(json.loads(capsys.readouterr().out))
        company.set_faults(denies_access_changes=True)
        yield company


def assert_denied(company: Company) -> None:
    ec2, iam = company.client("ec2"), company.client("iam")
    group_id = re.findall(r"sg-\w+", company.config)[0]
    for change in (
        lambda: iam.create_role(RoleName="own", AssumeRolePolicyDocument="{}"),
        lambda: iam.put_role_policy(RoleName="team-0", PolicyName="own", PolicyDocument="{}"),
        lambda: ec2.create_security_group(GroupName="own", Description="own"),
        lambda: ec2.authorize_security_group_ingress(GroupId=group_id, IpProtocol="-1", CidrIp="10.0.0.0/8"),
        lambda: ec2.create_tags(Resources=[group_id], Tags=[{"Key": "own", "Value": "own"}]),
        lambda: company.client("ecr").create_repository(repositoryName="own"),
    ):
        with pytest.raises(ClientError, match="explicit deny"):
            change()


def assert_tasks_may_start(
    company: Company, families: tuple[str, ...] = ("node-1", "workers", "manager")
) -> None:
    """The emulator does not authorize ECS itself, so compare the patterns with the names that were generated."""
    ecs, iam = company.client("ecs"), company.client("iam")
    for family in families:
        definition = ecs.describe_task_definition(taskDefinition=f"orders-{family}")["taskDefinition"]
        role = definition["executionRoleArn"].rpartition("/")[2]
        policy = iam.get_role_policy(RoleName=role, PolicyName="aether")["PolicyDocument"]
        [container] = definition["containerDefinitions"]
        secrets = {":".join(each["valueFrom"].split(":")[:7]) for each in container["secrets"]}
        assert secrets
        assert [each for each in secrets if not allows(policy, "secretsmanager:GetSecretValue", each)] == []
        log_group = container["logConfiguration"]["options"]["awslogs-group"]
        stream = f"arn:aws:logs:us-west-2:{ACCOUNT}:log-group:{log_group}:log-stream:any"
        assert allows(policy, "logs:PutLogEvents", stream)


@pytest.mark.parametrize("cli", ["newest"])
def test_deploy_update_and_destroy(cli: str, company: Company) -> None:  # noqa: ARG001 - `connect` reads it
    assert_denied(company)
    existing = company.read_existing()
    earlier_calls = len(read_requests(company.log))

    company.deploy()
    assert company.read_outages()[-1].startswith("[]"), "the printed rules let a client reach the nodes"
    requests = read_requests(company.log)[earlier_calls:]
    assert_tasks_may_start(company)
    earlier_calls = len(read_requests(company.log))

    old_tasks, seen = company.set_faults(), len(company.read_outages())
    company.config = company.config.replace("1.0.0-alpha", "1.0.0-beta")
    company.deploy()
    new_tasks = company.set_faults()
    assert len(new_tasks) == 3
    assert set(new_tasks.values()).isdisjoint(old_tasks.values())
    assert company.read_outages()[seen:] == []
    assert_unchanged(company.directory)

    terraform(company.directory, "destroy", *UNATTENDED, "-refresh=false")
    assert json.loads((company.directory / "terraform.tfstate").read_bytes())["resources"] == []
    requests += read_requests(company.log)[earlier_calls:]
    policies = company.print_policies("deploy", "existing-vpc", "bundle-bucket")
    assert find_denied_requests(policies, requests) == set()
    assert "s3:CreateBucket" not in dict(requests)
    assert company.read_existing() == existing


@pytest.mark.weekly
@pytest.mark.parametrize("cli", ["newest"])
def test_a_protected_cluster_after_changes_outside_terraform(cli: str, company: Company) -> None:  # noqa: ARG001
    company.config = company.config.replace("protect = false", "protect = true")
    company.deploy()
    tasks = company.set_faults()
    ec2 = company.client("ec2")
    tagged = [{"Name": "tag-key", "Values": ["aether-updated-node-1"]}]
    [interface] = ec2.describe_network_interfaces(Filters=tagged)["NetworkInterfaces"]
    ec2.delete_network_interface(NetworkInterfaceId=interface["NetworkInterfaceId"])

    company.deploy()
    assert company.set_faults() == tasks, "replacing the interface restarts no node"

    ecs = company.client("ecs")
    [service] = ecs.describe_services(cluster="aether-orders", services=["node-2"])["services"]
    network = service["networkConfiguration"]
    network["awsvpcConfiguration"]["assignPublicIp"] = "ENABLED"
    ecs.update_service(cluster="aether-orders", service="node-2", networkConfiguration=network)
    with pytest.raises(AssertionError, match=r"node-2\s+was\s+changed\s+outside") as rejected:
        company.deploy()
    [(id_, key)] = set(
        re.findall(r"--resources\W+(eni-\w+)\W+--tags\W+Key=([\w-]+),Value=no", str(rejected.value))
    )
    ec2.create_tags(Resources=[id_], Tags=[{"Key": key, "Value": "no"}])
    company.deploy()
    assert_unchanged(company.directory)

    company.config = re.sub(r"(?m)^load_balancer_security_group = .*$", "", company.config)
    with pytest.raises(AssertionError, match="cannot be destroyed"):
        company.deploy()


@define
class Team:
    """Runs the CLI as a role that may not change roles or groups."""

    company: Company
    capsys: pytest.CaptureFixture[str]
    calls: list[tuple[str, str]]
    """The calls of its commands, without those of the administrators."""

    def run(self, line: str, code: int = 0) -> str:
        company = self.company
        Path("aether.toml").write_text(company.config, "utf-8")
        company.set_faults(denies_access_changes=True)
        seen = len(read_requests(company.log))
        result = run(line.split())
        self.calls += read_requests(company.log)[seen:]
        company.set_faults(denies_access_changes=False)
        output = "".join(self.capsys.readouterr())
        assert result == code, output
        return output

    def deploy_after_additions(self) -> list[tuple[str, str, Any]]:
        """`deploy` stops before it changes anything, until the last printed addition has been made."""
        company = self.company
        state = Path("terraform.orders-aws.tfstate").read_bytes()
        refusal = self.run("deploy --yes --allow-destructive", 3).partition("so it was not applied")[2]
        assert "Not checked" not in refusal
        additions = read_additions(refusal)
        company.add(additions[:-1])
        refusal = self.run("deploy --yes", 3).partition("so it was not applied")[2]
        assert read_additions(refusal) == additions[-1:]
        assert Path("terraform.orders-aws.tfstate").read_bytes() == state
        company.add(additions[-1:])

        seen = len(company.read_outages())
        assert "already allow what this change needs" in self.run("deploy --yes")
        assert company.read_outages()[seen:] == []
        assert company.read_outages()[-1].startswith("[]")
        return additions


@pytest.fixture
def team(
    connect: Callable[[str], str],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> Iterator[Team]:
    """A team with a deployed cluster that has neither a domain, nor secrets, nor the manager."""
    if not shutil.which("aws"):
        pytest.skip("needs the AWS CLI")
    stack = tmp_path / "cdktf.out/stacks/aws"
    stack.mkdir(parents=True)
    (tmp_path / "stack").symlink_to(stack)
    monkeypatch.chdir(tmp_path)
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        config = create_prerequisites(CONFIG.replace("enabled = true", "enabled = false"), url)
        company = Company(url, connect(url), stack.parents[2] / "stack", config)
        company.client("ecr").create_repository(repositoryName="platform/orders")
        company.client("route53").create_hosted_zone(Name="example.com", CallerReference="1")
        role = company.client("iam").create_role(RoleName=DEPLOYER, AssumeRolePolicyDocument=write_policy())
        session = company.client("sts").assume_role(RoleArn=role["Role"]["Arn"], RoleSessionName="team")
        keys = {"access_key": "test", "secret_key": "test"}
        (stack / "override.tf.json").write_text(json.dumps({"provider": {"aws": [keys]}}), "utf-8")
        variables = FAST_PLUGINS | {
            "AWS_ENDPOINT_URL": url,
            "AWS_ACCESS_KEY_ID": session["Credentials"]["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": session["Credentials"]["SecretAccessKey"],
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_EC2_METADATA_DISABLED": "true",
            "TF_CLI_ARGS_init": f"-plugin-dir={company.mirror}",
            "TF_CLI_ARGS_apply": "-parallelism=64",
        }
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        Path("aether.toml").write_text(config, "utf-8")
        assert run(["requirements"]) == 0
        company.create_from(json.loads(capsys.readouterr().out))
        team = Team(company, capsys, [])
        team.run("deploy --yes")
        yield team


@pytest.mark.weekly
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("cli", ["newest"])
def test_deploy_stops_before_each_change_that_needs_more(
    cli: str,  # noqa: ARG001
    team: Team,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    company = team.company
    company.config = company.config.replace("[cloud]\n", '[cloud]\ndomain = "orders.example.com"\n')
    company.config += 'additional_domains = ["www.example.com"]\n'
    [(part, _, rule)] = team.deploy_after_additions()
    assert (part, rule["FromPort"]) == ("ingress", 443)

    secret = company.client("secretsmanager").create_secret(Name="orders/db", SecretString="any")["ARN"]
    company.config = company.config.replace("[cloud]\n", f'[cloud]\nsecrets.DB_PASSWORD = "{secret}"\n')
    team.deploy_after_additions()
    assert secret in str(company.client("ecs").describe_task_definition(taskDefinition="orders-node-1"))
    assert_tasks_may_start(company, ("node-1", "workers"))

    # As in the pull request job of docs/how-to/pipeline.md.
    seen = len(team.calls)
    with monkeypatch.context() as pull_request:
        pull_request.setenv("TF_CLI_ARGS_plan", "-refresh=false -lock=false")
        assert "no changes" in team.run("deploy --plan-only")
    plan_calls = team.calls[seen:]

    [zone] = company.client("route53").list_hosted_zones_by_name(DNSName="example.com")["HostedZones"][:1]
    company.config += f'hosted_zone_id = "{zone["Id"].rpartition("/")[2]}"\n'
    company.config = company.config.replace("enabled = false", "enabled = true")
    for key in ("execution_role", "task_role", "security_group", "file_system_security_group"):
        company.create_empty(f"manager_{key}")
    team.deploy_after_additions()
    assert_tasks_may_start(company)

    team.run("destroy --confirm orders")
    assert (
        find_denied_requests(company.print_policies("deploy", "domain", "existing-vpc"), team.calls) == set()
    )
    assert find_denied_requests(print_policies(company.config, "plan"), plan_calls) == set()
