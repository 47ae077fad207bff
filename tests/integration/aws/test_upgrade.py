"""The real provider upgrades the clusters of earlier versions.

`tests/aws/test_released_state.py` describes the state of version 0.1.0.
"""

import json
import lzma
import os
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from moto.server import ThreadedMotoServer
from real_terraform import terraform
from released_stack import NEEDS_RELEASE, synthesize_with_release
from synthesis import synthesized_directories
from twin_clusters import aws_accounts

from aether_infra.cli.main import run
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.output.directory import stack_directory
from aether_infra.provisioning.terraform import stream_terraform

RELEASED = Path(__file__).parents[2] / "aws"
DISPOSABLE_TYPES = {
    "aws_ecr_lifecycle_policy",  # it expired images that nodes still ran
    "aws_ecs_task_definition",  # each change is a new revision
    "aws_lambda_invocation",  # the rollout waits for each node again
    "terraform_data",  # one resource now protects all others
}
IMAGE = f'cloud.image = "{DEFAULT_IMAGE}"\n'
CLUSTER = """
cluster.name = "shop"
[cloud.aws]
availability_zones = 2
nat = "single"
data = "ephemeral"
access_logs = false
flow_logs = false
"""


@pytest.fixture
def session(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """The emulator's account that the current directory deploys to."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MOTO_ACM_VALIDATION_WAIT", "0")
    monkeypatch.setenv("TF_CLI_ARGS_apply", "-parallelism=64")
    with aws_accounts(tmp_path, monkeypatch) as (own, _):
        for name, value in own.environment.items():
            monkeypatch.setenv(name, value)
        yield boto3.Session(region_name="us-west-2")


def run_terraform(*arguments: str, succeeds: bool = True) -> str:
    """Run plain Terraform in the stack's directory, and return its output as one line."""
    lines: list[str] = []
    result = stream_terraform(
        stack_directory("aws"), *arguments, "-input=false", "-no-color", on_line=lines.append
    )
    assert result == succeeds, "\n".join(lines[-100:])
    return " ".join(" ".join(lines).split())


def synthesize(config: str) -> None:
    Path("aether.toml").write_text(config, "utf-8")
    assert run(["synth"]) == 0


def read_outages() -> list[str]:
    return re.findall(r"outages: (.*)", Path("emulator.log").read_text("utf-8"))


@NEEDS_RELEASE
@pytest.mark.weekly
@pytest.mark.timeout(2400)
def test_a_cluster_that_is_open_in_plain_http_stops_until_its_file_chooses(session: Any) -> None:
    elb = session.client("elbv2", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
    route53 = session.client("route53", endpoint_url=os.environ["AWS_ENDPOINT_URL"])

    def list_balancers() -> list[tuple[str, str]]:
        return [
            (each["LoadBalancerArn"], each["DNSName"])
            for each in elb.describe_load_balancers()["LoadBalancers"]
        ]

    route53.create_hosted_zone(Name="example.com", CallerReference="1")
    Path("aether.toml").write_text(IMAGE + CLUSTER, "utf-8")
    synthesize_with_release(Path.cwd())
    run_terraform("init")
    run_terraform("apply", "-auto-approve")
    balancers, outages = list_balancers(), read_outages()
    assert outages[-1].startswith("[]"), "a client on the internet gets a response"

    synthesize(IMAGE + CLUSTER)
    error = run_terraform("plan", "-refresh=false", succeeds=False)
    assert "set plain_http = true in [cloud.aws]" in error
    assert "default image" not in error
    synthesize(f"cloud.protect = false{CLUSTER}")
    error = run_terraform("plan", "-refresh=false", succeeds=False)
    assert "set plain_http = true in [cloud.aws]" in error
    assert f"now {DEFAULT_IMAGE}, but this cluster was created when it was REGISTRY:latest" in error

    with_domain = f'{IMAGE}cloud.domain = "shop.example.com"{CLUSTER}'
    synthesize(with_domain)
    assert not re.search(
        r"# aws_lb\.\S+ (must be replaced|will be destroyed)", run_terraform("plan", "-refresh=false")
    )

    for config in (f"{IMAGE}{CLUSTER}plain_http = true", with_domain):
        synthesize(config)
        run_terraform("apply", "-auto-approve", "-refresh=false")
        assert list_balancers() == balancers
        assert read_outages() == outages
    [(arn, _)] = balancers
    listeners = elb.describe_listeners(LoadBalancerArn=arn)["Listeners"]
    assert {each["Port"]: each["DefaultActions"][0]["Type"] for each in listeners} == {
        80: "redirect",
        443: "forward",
    }

    # This file fails a safeguard, and both checks of the former defaults.
    Path("aether.toml").write_text(f'{CLUSTER}management_cidrs = ["198.51.100.0/24"]', "utf-8")
    assert run(["synth"]) == 2
    assert run(["destroy", "--confirm", "shop"]) == 0
    assert list_balancers() == []


@pytest.mark.weekly
def test_the_upgrade_deletes_nothing_stateful(
    connect: Callable[[str], str], tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)  # for the data sources
    server.start()
    request.addfinalizer(server.stop)
    url = f"http://127.0.0.1:{server.get_host_and_port()[1]}"
    config = (RELEASED / "config-0.1.0.toml").read_text("utf-8") + "plain_http = true"
    stack = shutil.copytree(synthesized_directories(config)["aws"], tmp_path / "stack")
    document = json.loads((stack / "cdk.tf.json").read_text("utf-8"))
    document["terraform"] = {"required_providers": {"aws": {"source": "registry.terraform.io/hashicorp/aws"}}}
    document["provider"]["aws"][0] |= {"access_key": "test", "secret_key": "test"}
    (stack / "cdk.tf.json").write_text(json.dumps(document), "utf-8")
    (stack / "terraform.tfstate").write_bytes(
        lzma.decompress((RELEASED / "state-0.1.0.json.xz").read_bytes())
    )

    mirror = connect(url)
    terraform(stack, "init", f"-plugin-dir={mirror}")
    terraform(stack, "plan", "-refresh=false", "-out=plan")
    changes = json.loads(terraform(stack, "show", "-json", "plan"))["resource_changes"]
    deleted = [each for each in changes if "delete" in each["change"]["actions"]]
    lost = [each["address"] for each in deleted if each["type"] not in DISPOSABLE_TYPES]
    assert [address for address in lost if "negative-ttl" not in address] == []  # a stateless function
    services = [each["change"]["actions"] for each in changes if each["type"] == "aws_ecs_service"]
    assert services == [["update"]] * 4
