"""Follows "An environment for each branch" in the manual, with real Terraform against the emulator.

The emulator runs no nodes, so the step `app deploy` is left out.
"""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from attrs import define, field
from branch_pipeline import BASH, CONFIG, identify, list_commands, print_role
from emulators import run_emulator
from fake_aws.account import create_prerequisites
from pipeline_policies import find_denied_requests, read_requests
from provider_mirror import FAST_PLUGINS

SECONDS = 3600
pytestmark = [pytest.mark.weekly, pytest.mark.timeout(SECONDS), pytest.mark.needs("aws")]
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
BUCKET = "acme-branches-state"
NOT_FOUND = [
    {"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "404", "ContentType": "text/plain"}}
]
DEPLOY, _ = list_commands("push")
(DESTROY,) = list_commands("delete")


@define
class Account:
    """What the manual says to create once, and a runner for the pipeline's commands."""

    url: str
    directory: Path
    listener: str = ""
    group: str = ""
    calls: list[tuple[str, str]] = field(factory=list)
    """Those of the commands, without the test's own."""

    def client(self, service: str) -> Any:
        return boto3.Session("test", "test", region_name="us-west-2").client(service, endpoint_url=self.url)

    def prepare(self) -> None:
        config = create_prerequisites(CONFIG, self.url)
        ec2, elb = self.client("ec2"), self.client("elbv2")
        [vpc_id] = re.findall(r"vpc-\w+", config)
        self.group = ec2.create_security_group(GroupName="shared", Description="any", VpcId=vpc_id)["GroupId"]
        subnets = re.findall(r"subnet-\w+", config)
        [balancer] = elb.create_load_balancer(
            Name="shared", Scheme="internal", Subnets=subnets, SecurityGroups=[self.group]
        )["LoadBalancers"]
        certificate = create_prerequisites('region = "us-west-2"\narn:aws:acm:any', self.url).split()[-1]
        [listener] = elb.create_listener(
            LoadBalancerArn=balancer["LoadBalancerArn"],
            Protocol="HTTPS",
            Port=443,
            Certificates=[{"CertificateArn": certificate}],
            DefaultActions=NOT_FOUND,
        )["Listeners"]
        self.listener = listener["ListenerArn"]
        location = {"LocationConstraint": "us-west-2"}
        self.client("s3").create_bucket(Bucket=BUCKET, CreateBucketConfiguration=location)
        config = re.sub(r"arn:aws:elasticloadbalancing:[^\"]+", self.listener, config)
        (self.directory / "branch.toml").write_text(config, "utf-8")

    def run(self, command: str, variables: dict[str, str], code: int = 0) -> str:
        """Run a command as on a new runner. The stack's directory stays, because the provider runs in it."""
        stack = self.directory / "cdktf.out/stacks/aws"
        for each in stack.iterdir():
            shutil.rmtree(each) if each.is_dir() else each.unlink()
        keys = {"access_key": "test", "secret_key": "test"}  # The provider does not see this environment.
        (stack / "override.tf.json").write_text(json.dumps({"provider": {"aws": [keys]}}), "utf-8")
        log = self.directory / "emulator.log"
        seen = len(read_requests(log))
        done = subprocess.run(
            [*BASH, command],
            cwd=self.directory,
            env={**os.environ, **variables},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        self.calls += read_requests(log)[seen:]
        print(f"$ {command}\n{done.stdout[-3000:]}")  # noqa: T201 - pytest shows it after a failure
        assert done.returncode == code
        return done.stdout

    def list_rules(self) -> dict[str, str]:
        """The priority of each cluster's rule, by the cluster's name."""
        rules = self.client("elbv2").describe_rules(ListenerArn=self.listener)["Rules"]
        return {
            each["Conditions"][0]["HostHeaderConfig"]["Values"][0].partition(".")[0]: each["Priority"]
            for each in rules
            if each["Actions"][0]["Type"] == "forward"
        }

    def describe_shared(self) -> list[Any]:
        """The listener, the load balancer, its rules and its security group."""
        elb = self.client("elbv2")
        return [
            elb.describe_listeners(ListenerArns=[self.listener])["Listeners"],
            elb.describe_load_balancers()["LoadBalancers"],
            elb.describe_target_groups()["TargetGroups"],
            self.list_rules(),
            self.client("ec2").describe_security_groups(GroupIds=[self.group])["SecurityGroups"],
        ]

    def list_tasks(self, cluster: str) -> list[str]:
        return sorted(self.client("ecs").list_tasks(cluster=f"aether-{cluster}")["taskArns"])


@pytest.fixture
def account(
    connect: Callable[[str], str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Account]:
    stack = tmp_path / "cdktf.out/stacks/aws"
    stack.mkdir(parents=True)
    (tmp_path / "stack").symlink_to(stack)
    monkeypatch.setenv("MOTO_ACM_VALIDATION_WAIT", "0")  # By default, a certificate takes a minute.
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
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
        monkeypatch.setenv("TF_CLI_ARGS_init", f"-plugin-dir={connect(url)}")
        account = Account(url, tmp_path)
        account.prepare()
        yield account


@pytest.mark.parametrize("cli", ["newest"])
def test_two_branches_share_a_listener(cli: str, account: Account, tmp_path: Path) -> None:  # noqa: ARG001
    first, second = (identify(each, tmp_path) for each in ("Fix/Größe-$(id)", "fix/größe-$(id)"))
    elb = account.client("elbv2")
    without_branches = account.describe_shared()

    output = account.run(DEPLOY, first)
    assert f"Application URL: https://{first['CLUSTER']}.preview.example.com\n" in output
    account.run(DEPLOY, second)
    assert account.list_rules() == {first["CLUSTER"]: "1", second["CLUSTER"]: "2"}
    tasks = account.list_tasks(second["CLUSTER"])
    assert len(tasks) == 3

    # The emulator lacks the quotas that `doctor` also reads, so only its lines about the listener count.
    seen = len(account.calls)
    report = account.run(
        "aether-infra doctor branch.toml --account | grep -E 'listener|priority|requests for' || true", second
    )
    assert [line.split()[0] for line in report.splitlines() if not line.startswith("warning:")] == ["ok"] * 5
    del account.calls[seen:]  # The pipeline does not run `doctor`, so its role need not allow those reads.

    # A copy of the file that keeps the first branch's host name.
    text = (tmp_path / "branch.toml").read_text("utf-8")
    copy = text.replace("${env:CLUSTER}.preview", f"{first['CLUSTER']}.preview")
    (tmp_path / "copy.toml").write_text(f"{copy}rule_priority = 50\n", "utf-8")
    output = account.run(DEPLOY.replace("branch.toml", "copy.toml"), identify("copy", tmp_path), 3)
    assert "the listener rule with priority 1 already serves" in output

    # A third branch whose hash starts like that of the second.
    with_both = account.describe_shared()
    twin = second | {"BRANCH_ID": f"{second['BRANCH_ID'][:16]}{'0' * 48}"}
    assert "the state is empty, but a cluster named" in account.run(DEPLOY, twin, 3)
    assert "the state is empty, but a cluster named" in account.run(DESTROY, twin, 1)
    assert account.describe_shared() == with_both

    assert "Found no remaining resources" in account.run(DESTROY, first)
    assert account.list_rules() == {second["CLUSTER"]: "2"}
    assert account.list_tasks(second["CLUSTER"]) == tasks

    everything = [{"Field": "path-pattern", "Values": ["/*"]}]
    [catch_all] = elb.create_rule(
        ListenerArn=account.listener, Priority=1, Conditions=everything, Actions=NOT_FOUND
    )["Rules"]
    output = account.run(DEPLOY, second, 1)
    assert "no changes" in output, "destroying the first branch has changed nothing of the second"
    assert "the listener rule with priority 1 (*/*) takes the requests" in output
    elb.set_rule_priorities(RulePriorities=[{"RuleArn": catch_all["RuleArn"], "Priority": 100}])
    with (tmp_path / "branch.toml").open("a", encoding="utf-8") as file:
        file.write("rule_priority = 99\n")
    account.run(DEPLOY, second)
    assert account.list_rules() == {second["CLUSTER"]: "99"}

    seen = len(account.calls)
    account.run(
        "aether-infra deploy branch.toml --plan-only",
        second | {"TF_CLI_ARGS_plan": "-refresh=false -lock=false"},
    )
    config = (tmp_path / "branch.toml").read_text("utf-8")
    assert find_denied_requests(print_role(config, ["plan"]), account.calls[seen:]) == set()

    account.run(DESTROY, second)
    assert account.describe_shared() == without_branches
    assert find_denied_requests(print_role(config), account.calls) == set()
    s3 = account.client("s3")
    for each in s3.list_objects_v2(Bucket=BUCKET)["Contents"]:
        assert json.load(s3.get_object(Bucket=BUCKET, Key=each["Key"])["Body"])["resources"] == []
