"""`init`, `deploy` and `destroy` from an installed wheel, with real Terraform and real providers."""

import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from uuid import uuid4

import boto3
import pytest
from attrs import define
from botocore.exceptions import ClientError
from control_plane import connect, control_plane, wait_until
from doc_pages import blocks
from emulators import run_emulator
from installation import README, Computer, find_uv, read_commands
from pipeline_policies import find_denied_requests, print_policies, read_calls, read_requests
from provider_mirror import FAST_PLUGINS
from real_terraform import find_mirror
from running_provider import run_aws_provider

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from kubernetes import client

SECONDS = 3600
"""Deadline of a test, and of any one command: the acceptance test deploys and destroys in a single command."""
pytestmark = pytest.mark.timeout(SECONDS)
ROOT = Path(__file__).parents[3]
DEFAULT_REGION = "us-west-2"
EC2 = f"""
cluster.name = "shop"
cloud.image = "{DEFAULT_IMAGE}"
[cloud.aws]
compute = "ec2"
max_nodes = 10
availability_zones = 2
nat = "single"
flow_logs = false
allowed_cidrs = []
"""
STAGES = """
cluster.name = "shop-${env:STAGE}"
cloud.state = { backend = "s3", bucket = "states", region = "us-east-1", use_path_style = true }
cloud.aws = { availability_zones = 2, nat = "single", flow_logs = false, alarms = false }
"""
ROLLOUT_CALLS = {"ecs:CreateService", "ec2:RunInstances", "lambda:Invoke", "ssm:CreateAssociation"}


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The `bin` directory of an environment with the wheel. Its dependencies come from this environment."""
    uv = find_uv()
    directory = tmp_path_factory.mktemp("wheel")
    venv = directory / "venv"

    def run(*arguments: str | Path) -> None:
        subprocess.run([uv, "--quiet", *arguments], check=True, timeout=SECONDS)

    run("build", "--wheel", "--out-dir", directory, ROOT)
    run("venv", "--python", sys.executable, venv)
    run("pip", "install", "--no-deps", "--python", venv, *directory.glob("*.whl"))
    (packages,) = venv.glob("lib/*/site-packages")
    (packages / "_dependencies.pth").write_text(sysconfig.get_path("purelib"), "utf-8")
    return venv / "bin"


@define
class Project:
    """An operator's directory."""

    directory: Path
    environment: dict[str, str]

    def run(self, line: str, code: int = 0) -> str:
        """Run a command, check its exit code, and return its output."""
        done = subprocess.run(
            line.split(),
            cwd=self.directory,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        print(f"$ {line}\n{done.stdout[-3000:]}")  # noqa: T201 - pytest shows it after a failure
        assert done.returncode == code
        return done.stdout

    def edit(self, old: str, new: str) -> None:
        """Change `aether.toml`."""
        path = self.directory / "aether.toml"
        assert old in path.read_text("utf-8")
        path.write_text(path.read_text("utf-8").replace(old, new), "utf-8")

    def override(self, stack: str, document: object) -> None:
        """Adapt a stack to the test's servers with one of Terraform's override files."""
        path = self.directory / "cdktf.out/stacks" / stack / "override.tf.json"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(document), "utf-8")


@pytest.fixture
def project(installed: Path, tmp_path: Path) -> Project:
    (tmp_path / "project").mkdir()
    ours = ("AETHER_", "AWS_", "CDKTF_", "KUBECONFIG", "PYTHONPATH", "TF_")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(ours)}
    directories = [
        installed,
        os.environ.get("KUBERNETES_BIN"),
        Path(sys.executable).parent,
        ROOT / "node_modules/.bin",
    ]
    environment |= FAST_PLUGINS | {
        "PATH": os.pathsep.join([*map(str, filter(None, directories)), os.environ["PATH"]]),
        "CHECKPOINT_DISABLE": "1",
        "TF_CLI_ARGS_init": f"-plugin-dir={find_mirror('hashicorp/*')}",
        "TF_CLI_ARGS_providers_lock": f"-fs-mirror={find_mirror('hashicorp/*')}",  # cdktf runs it
        "TF_CLI_ARGS_apply": "-parallelism=64",
    }
    return Project(tmp_path / "project", environment)


@pytest.fixture
def aws(project: Project, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The URL of the AWS emulator, which the project uses."""
    package = next(Path(find_mirror("hashicorp/aws/5.100.0")).glob("*/hashicorp/aws/5.100.0"))
    terraform = shutil.which("terraform") or pytest.skip("needs Terraform")
    if not shutil.which("aws"):
        pytest.skip("needs the AWS CLI")
    monkeypatch.setenv("MOTO_IAM_LOAD_MANAGED_POLICIES", "true")
    with run_emulator(ROOT / "tests/fakes/fake_aws/emulator.py", tmp_path / "emulator.log") as url:
        project.environment |= {
            "AWS_ENDPOINT_URL": url,
            "AWS_ACCESS_KEY_ID": "test",
            "AWS_SECRET_ACCESS_KEY": "test",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_EC2_METADATA_DISABLED": "true",
            "PATH": f"{tmp_path / 'bin'}{os.pathsep}{project.environment['PATH']}",
        }
        provider = {"aws": {"source": "hashicorp/aws", "version": "5.100.0"}}
        project.override("aws", {"terraform": {"required_providers": provider}})
        with run_aws_provider(
            terraform=terraform,
            package=package,
            stack=project.directory / "cdktf.out/stacks/aws",
            environment=project.environment,
            wrapper=tmp_path / "bin/terraform",
        ):
            yield url


def fail_update(project: Project) -> str:
    """Deploy an image that does not exist, and return the output."""
    project.edit("aether-node:", "missing-node:")
    output = project.run("aether-infra deploy --yes", 1)
    started = re.findall(r"\[(node-\d)\] (?:updating ECS service|applying the settings)", output)
    assert set(started) == {"node-1"}
    return output


def revert(project: Project) -> None:
    project.edit("missing-node:", "aether-node:")
    project.run("aether-infra deploy --yes")
    project.run("terraform -chdir=cdktf.out/stacks/aws plan -detailed-exitcode")


def destroy(project: Project, url: str, log: Path) -> None:
    """Destroy the cluster, and assert that this runs no rollout and leaves nothing."""
    added = add_guardduty(url)
    seen = len(read_calls(log))
    output = project.run("aether-infra destroy --confirm shop")
    assert re.findall(r"deleting GuardDuty's .* (\S+)", output) == added
    assert "the remaining data stays unprotected" in output
    assert "Found no remaining resources" in output
    assert "ignore_changes" not in output
    assert not ROLLOUT_CALLS & set(read_calls(log)[seen:])
    assert json.loads((project.directory / "terraform.shop-aws.tfstate").read_bytes())["resources"] == []
    assert count_vpcs(url) == 0


def add_guardduty(url: str) -> list[str]:
    """Add what GuardDuty's automated agent adds to the cluster's VPC, and return the ids."""
    ec2 = connect_to_aws("ec2", url)
    [vpc] = [each["VpcId"] for each in ec2.describe_vpcs()["Vpcs"] if not each["IsDefault"]]
    name = f"GuardDutyManagedSecurityGroup-{vpc}"
    group = ec2.create_security_group(VpcId=vpc, GroupName=name, Description=name)["GroupId"]
    endpoint = ec2.create_vpc_endpoint(
        VpcId=vpc,
        VpcEndpointType="Interface",
        ServiceName=f"com.amazonaws.{DEFAULT_REGION}.guardduty-data",
        SecurityGroupIds=[group],
    )["VpcEndpoint"]["VpcEndpointId"]
    ec2.create_tags(Resources=[endpoint, group], Tags=[{"Key": "GuardDutyManaged", "Value": "true"}])
    return [endpoint, group]


def connect_to_aws(service: str, url: str, region: str = DEFAULT_REGION) -> Any:
    return boto3.Session("test", "test", region_name=region).client(service, endpoint_url=url)


def count_vpcs(url: str, region: str = DEFAULT_REGION) -> int:
    return sum(not each["IsDefault"] for each in connect_to_aws("ec2", url, region).describe_vpcs()["Vpcs"])


def test_fargate_survives_failed_updates_and_a_lost_state(project: Project, aws: str, tmp_path: Path) -> None:
    """The first deployment uses cdktf, whose stack the CLI then takes over."""
    efs, log = connect_to_aws("efs", aws), tmp_path / "emulator.log"
    options = "--access-logs=false --flow-logs=false --nat single --plain-http"
    project.run(f"aether-infra init --cloud aws --name shop {options} --yes")
    assert "url = http" in project.run("cdktf deploy aws --auto-approve").strip().splitlines()[-1]
    assert count_vpcs(aws) == 1

    output = fail_update(project)
    assert "node-1, node-2, node-3 restart" in output
    assert "CannotPullContainerError" in output
    revert(project)
    assert re.findall(r"outages: (\[.*\])", log.read_text("utf-8"))[-1] == "[]"

    # As in the pull request job of docs/how-to/pipeline.md.
    seen, environment = len(read_calls(log)), project.environment
    pull_request = Project(
        project.directory, environment | {"TF_CLI_ARGS_plan": "-refresh=false -lock=false"}
    )
    project.edit("[cloud.aws]", '[cloud.aws]\ndata = "ephemeral"')
    assert "DANGER (refused)" in pull_request.run("aether-infra deploy --plan-only", 3)
    project.edit('data = "ephemeral"', "")

    state = project.directory / "terraform.shop-aws.tfstate"
    saved = state.rename(project.directory / "saved")
    assert "a cluster named shop exists" in project.run("aether-infra deploy --yes", 3)
    config = (project.directory / "aether.toml").read_text("utf-8")
    assert find_denied_requests(print_policies(config, "plan"), read_requests(log)[seen:]) == set()
    assert (count_vpcs(aws), len(efs.describe_file_systems()["FileSystems"])) == (1, 1)
    saved.replace(state)

    fail_update(project)
    destroy(project, aws, log)
    assert efs.describe_file_systems()["FileSystems"] == []
    assert find_denied_requests(print_policies(config, "deploy"), read_requests(log)) == set()


@pytest.fixture
def computer(tmp_path: Path) -> Computer:
    """A computer on which README's commands have installed the wheel and cdktf."""
    computer = Computer(tmp_path / "computer", "uv", "wheel")
    computer.run(read_commands(README, "install-cdktf"))
    return computer


@pytest.mark.weekly
def test_cdktf_alone_creates_and_deletes_a_cluster(computer: Computer, project: Project, aws: str) -> None:
    computer.add_executable("terraform", shutil.which("terraform", path=project.environment["PATH"]))
    project.environment["PATH"] = computer.environment["PATH"]

    def list_resources() -> list[str]:
        state = json.loads((project.directory / "terraform.shop-aws.tfstate").read_bytes())
        managed = (each for each in state["resources"] if each["mode"] == "managed")
        return [each["name"] for each in managed if each["type"].startswith("aws_")]

    init, deploy = read_commands(README, "init --cloud aws").splitlines()
    project.run(init)
    project.run(read_commands(README, "cdktf synth"))
    project.edit("[cloud.aws]\n", '[cloud.aws]\narchitecture = "arm64"\n')
    assert [project.run("aether-infra diff cdktf.out")] == blocks(README, "text")
    ending = project.run(f"{deploy} --auto-approve").rpartition("url = http")[2]
    assert re.search(r"(?s)app deploy.*tunnel.*curl.*set domain[^\n]*\s*$", ending)
    assert count_vpcs(aws, "us-east-2") == 1
    deployed = list_resources()
    output = project.run("cdktf destroy aws --auto-approve", 1)
    assert output.count("Instance cannot be destroyed") == 1
    assert "aether-destroy-guard" in output[-1500:]
    project.edit("[cloud]\n", "[cloud]\nprotect = false\n")
    assert "Nothing was deleted" in project.run("cdktf destroy aws --auto-approve", 1)
    assert list_resources() == deployed
    for command in read_commands(README, "cdktf destroy").splitlines():
        project.run(f"{command} --auto-approve")
    assert (list_resources(), count_vpcs(aws, "us-east-2")) == ([], 0)


@pytest.mark.weekly
def test_two_stages_take_turns_with_cdktf_alone(project: Project, aws: str) -> None:
    s3 = connect_to_aws("s3", aws, "us-east-1")
    s3.create_bucket(Bucket="states")
    project.run("aether-infra init --cloud aws --name shop --yes")
    (project.directory / "aether.toml").write_text(STAGES, "utf-8")
    # One resource that has the cluster's name shows whose state it is.
    project.environment["TF_CLI_ARGS_apply"] = "-target=aws_ecs_cluster.nodes_BBE83504"

    def read_state(stage: str) -> str:
        return s3.get_object(Bucket="states", Key=f"aether/shop-{stage}/aws.tfstate")["Body"].read().decode()

    for turn, stage in enumerate(["staging", "prod"] * 2):
        project.environment["STAGE"] = stage
        other = "prod" if stage == "staging" else "staging"
        before = read_state(other) if turn else ""
        output = project.run("cdktf deploy aws --auto-approve --no-color")
        assert ("0 added, 0 changed, 0 destroyed" in output) == (turn > 1)
        assert f"shop-{stage}" in read_state(stage)
        assert f"shop-{other}" not in read_state(stage)
        assert not turn or read_state(other) == before
    assert len(connect_to_aws("ecs", aws).list_clusters()["clusterArns"]) == 2


@pytest.mark.weekly
def test_ec2_survives_failed_updates(project: Project, aws: str, tmp_path: Path) -> None:
    ec2, ssm = connect_to_aws("ec2", aws), connect_to_aws("ssm", aws)

    def list_documents() -> set[str]:
        found = ssm.list_documents(Filters=[{"Key": "Owner", "Values": ["Self"]}])["DocumentIdentifiers"]
        return {each["Name"] for each in found}

    (project.directory / "aether.toml").write_text(EC2, "utf-8")
    project.run("aether-infra deploy --yes --ignore-existing")
    documents = list_documents()
    fail_update(project)
    assert {name for name in documents if "worker" in name} & list_documents(), "new workers must still start"
    revert(project)
    assert len(list_documents()) == len(documents)

    fail_update(project)
    instances = [each["Instances"][0] for each in ec2.describe_instances()["Reservations"]]
    with pytest.raises(ClientError, match="OperationNotPermitted"):
        ec2.terminate_instances(InstanceIds=[instances[0]["InstanceId"]])
    destroy(project, aws, tmp_path / "emulator.log")
    assert list_documents() == set()


@pytest.mark.weekly
def test_deploy_and_destroy_on_kubernetes(project: Project, tmp_path: Path) -> None:
    find_mirror("hashicorp/kubernetes/2.38.0")
    with control_plane(tmp_path) as kubeconfig:
        core = client.CoreV1Api(connect(kubeconfig))
        # An existing namespace outlives the cluster, and so would the claims.
        core.create_namespace({"metadata": {"name": "aether"}})
        # The controller manager binds this volume, and can delete it because its path is below /tmp.
        volume = {
            "capacity": {"storage": "100Gi"},
            "accessModes": ["ReadWriteOnce"],
            "persistentVolumeReclaimPolicy": "Retain",
        }
        volume["hostPath"] = {"path": f"/tmp/aether-test-{uuid4()}"}  # noqa: S108 - never created
        metadata = {
            "name": "disk",
            "annotations": {"pv.kubernetes.io/provisioned-by": "kubernetes.io/host-path"},
        }
        core.create_persistent_volume({"metadata": metadata, "spec": volume})
        project.run(f"aether-infra init --cloud kubernetes --name shop --kubeconfig {kubeconfig} --yes")
        project.run("aether-infra synth")
        stack = json.loads(
            (project.directory / "cdktf.out/stacks/kubernetes-workload/cdk.tf.json").read_bytes()
        )
        # No pod becomes ready, because the control plane has no nodes.
        kind = "kubernetes_stateful_set_v1"
        resources = {kind: {name: {"wait_for_rollout": False} for name in stack["resource"][kind]}}
        provider = {"kubernetes": {"source": "hashicorp/kubernetes", "version": "2.38.0"}}
        project.override(
            "kubernetes-workload", {"resource": resources, "terraform": {"required_providers": provider}}
        )

        output = project.run("aether-infra deploy --yes", 1)
        assert "context production" in output
        assert "the plan was applied, but the cluster is unhealthy" in output
        assert "aether-node-0 as down: Pending: Unschedulable" in output
        wait_until(lambda: core.read_persistent_volume("disk").status.phase == "Bound")

        project.run("aether-infra destroy --confirm other", 2)
        assert "Found no remaining resources" in project.run("aether-infra destroy --confirm shop")
        assert not core.list_namespaced_persistent_volume_claim("aether").items
        assert not core.list_persistent_volume().items
        assert not core.list_namespaced_secret("aether").items
        assert not client.AppsV1Api(connect(kubeconfig)).list_stateful_set_for_all_namespaces().items


@pytest.mark.weekly
def test_the_acceptance_test_destroys_the_cluster_after_a_failure(project: Project, aws: str) -> None:
    """The emulator runs no nodes, so the test gets as far as `status`."""
    options = "--cloud aws --directory . --yes --access-logs=false --flow-logs=false --nat single"
    output = project.run(f"python {ROOT}/tools/acceptance.py {options}", 1)
    assert "[node-3] creating ECS service" in output
    assert "aether-infra status exited with 1" in output
    assert "Destroyed accept-" in output
    assert count_vpcs(aws) == 0
