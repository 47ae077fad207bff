"""A platform for `update_sequences`: a team's stack on the AWS emulator, applied with plain Terraform."""

import json
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import mkdtemp
from typing import Any
from urllib.request import urlopen

import boto3
import jsii
import pytest
from attrs import define, field
from cdktf import App, Aspects, IAspect, TerraformResource, TerraformStack
from cdktf_cdktf_provider_aws.provider import AwsProvider
from control_plane import wait_until
from emulators import run_emulator
from real_terraform import TIMEOUT_SECONDS, find_mirror, terraform, terraform_environment, write_for_emulator
from running_provider import run_aws_provider
from update_sequences import Config, Fault

from aether_infra.aws import Ec2Cluster, FargateCluster, Network
from configs import ROOT

REGION = "us-west-2"
INSTANCE_TYPES = {False: "m6i.large", True: "m6i.xlarge"}
"""By whether the stack has the override."""


@jsii.implements(IAspect)
class TeamAspect:
    """Tags the nodes and their security group, and overrides what restarts them."""

    def __init__(self, tag: str, *, has_override: bool) -> None:
        self.tag = tag
        self.has_override = has_override

    def visit(self, node: Any) -> None:
        type_ = node.terraform_resource_type if isinstance(node, TerraformResource) else ""
        if type_ in {"aws_ecs_service", "aws_ecs_task_definition", "aws_instance", "aws_security_group"}:
            node.add_override("tags.team", self.tag)
        if type_ == "aws_security_group":
            node.add_override("lifecycle.ignore_changes", ['tags["Owner"]'])
        if type_ == "aws_instance":
            node.add_override("instance_type", INSTANCE_TYPES[self.has_override])
        if type_ == "aws_ecs_service":
            node.add_override("network_configuration.assign_public_ip", self.has_override)


@define
class EmulatedPlatform:
    """Three core nodes on Fargate or EC2."""

    compute: str
    directory: Path
    mirror: str
    url: str
    tag: str = "shop"
    options: dict[str, Any] = field(factory=dict)
    """More arguments of the cluster."""
    arguments: tuple[str, ...] = ()
    """More arguments of `terraform apply`."""
    edit: Callable[[dict[str, Any]], None] = lambda _: None
    """Changes the synthesized stack."""
    _stacks: dict[tuple[str, str, bool], Path] = field(factory=dict)

    nodes = ("node-1", "node-2", "node-3")
    faults = ("crash", "crash-loop", "cut-off", "check-fails", "drift", "stop")

    def apply(self, config: Config, *, interrupt_at: str = "") -> str:
        write_for_emulator(self._synthesize(config), self.directory, url=self.url, mirror=self.mirror)
        file = self.directory / "main.tf.json"
        document = json.loads(file.read_text("utf-8").replace(Config().image, config.image))
        for function in document["resource"]["aws_lambda_function"].values():
            function["timeout"] = 240  # A gate polls until then for a node that stays down.
        self.edit(document)
        file.write_text(json.dumps(document, indent=2), "utf-8")
        if not (self.directory / ".terraform").exists():
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={self.mirror}")
        self.request(interrupt_at=interrupt_at)
        done = subprocess.run(
            [
                "terraform",
                "apply",
                "-input=false",
                "-auto-approve",
                "-no-color",
                "-parallelism=64",
                *self.arguments,
            ],
            cwd=self.directory,
            env=terraform_environment(),
            capture_output=True,
            text=True,
            check=False,
            timeout=TIMEOUT_SECONDS,
        )
        print(config, *re.findall(r"(?m)^Plan: .*|^No changes", done.stdout), done.stderr)  # noqa: T201
        self.request(interrupt_at="")
        self._settle()
        return " ".join(done.stderr.split()) if done.returncode else ""

    def _synthesize(self, config: Config) -> Path:
        key = (self.tag, repr(self.options), config.has_override)
        if key not in self._stacks:
            app = App(outdir=mkdtemp(dir=self.directory.parent))
            stack = TerraformStack(app, "team")
            AwsProvider(stack, "aws", region=REGION)
            network = Network(stack, "network", zones=3, nat_gateways=1)
            cluster = FargateCluster if self.compute == "fargate" else Ec2Cluster
            cluster(
                stack,
                "shop",
                image=Config().image,
                network=network,
                max_nodes=3,
                alarms=False,
                **self.options,
            )
            Aspects.of(stack).add(TeamAspect(self.tag, has_override=config.has_override))
            app.synth()
            self._stacks[key] = Path(app.outdir, "stacks/team")
        return self._stacks[key]

    def request(self, **changes: object) -> dict[str, Any]:
        """Change fields of the emulator's `NodeFaults`, and return all of them, and the `nodes`."""
        with urlopen(f"{self.url}/_faults", json.dumps(changes).encode(), timeout=60) as response:  # noqa: S310
            return json.load(response)

    def _settle(self) -> None:
        wait_until(lambda: not any(each["is_starting"] for each in self.request()["nodes"].values()), 60)

    def _client(self, service: str) -> Any:
        return boto3.Session("test", "test", region_name=REGION).client(service, endpoint_url=self.url)

    def fail(self, node: str, fault: Fault) -> None:
        before = self.request()
        id_ = before["nodes"][node]["id"]
        match fault, self.compute:
            case "stop", "fargate":
                self._client("ecs").update_service(cluster="aether-shop", service=node, desiredCount=0)
            case "stop", "ec2":
                self._client("ec2").stop_instances(InstanceIds=[id_])
            case "drift", "fargate":
                ecs = self._client("ecs")
                (service,) = ecs.describe_services(cluster="aether-shop", services=[node])["services"]
                network = service["networkConfiguration"]
                network["awsvpcConfiguration"]["securityGroups"].append("sg-0123456789abcdef0")
                ecs.update_service(cluster="aether-shop", service=node, networkConfiguration=network)
            case "drift", "ec2":
                self._client("ec2").modify_instance_attribute(
                    InstanceId=id_, InstanceType={"Value": "m6i.2xlarge"}
                )
            case _:
                self.request(faults={**before["faults"], node: fault})
        self.request(losses=before["losses"])  # A change by hand is not ours.
        self._settle()

    def follow(self, message: str, config: Config) -> None:
        del config
        for group, key, value in re.findall(
            r"`aws ec2 create-tags --region \S+ --resources (sg-\w+) --tags Key=(\S+),Value=(\S+)`", message
        ):
            self._client("ec2").create_tags(Resources=[group], Tags=[{"Key": key, "Value": value}])
        if ids := re.findall(r"(?:start-instances .*? |Make sure that )(i-\w+)", message):
            self._client("ec2").start_instances(InstanceIds=ids)
        if found := re.search(r"(?i)because (.*?)(?:fix the cause|make sure)", message):
            faults = self.request()["faults"]
            self.request(faults={node: each for node, each in faults.items() if node not in found[0]})
        self._settle()

    def repair(self) -> None:
        nodes = self.request(faults={}, fails_next="")["nodes"]
        if self.compute == "ec2":
            self._client("ec2").start_instances(InstanceIds=[each["id"] for each in nodes.values()])
        self._settle()

    def find_voters(self) -> set[str]:
        return {name for name, each in self.request()["nodes"].items() if each["is_up"]}

    def find_outdated(self, config: Config) -> set[str]:
        public_ip = "ENABLED" if config.has_override else "DISABLED"
        wanted = [config.image, INSTANCE_TYPES[config.has_override] if self.compute == "ec2" else public_ip]
        nodes = self.request()["nodes"]
        return {name for name in self.nodes if nodes[name]["settings"] != wanted}

    def find_losses(self) -> list[str]:
        return self.request()["losses"]


@contextmanager
def run_platform(compute: str, directory: Path) -> Iterator[EmulatedPlatform]:
    """Run the emulator and the provider, and deploy a cluster."""
    mirror = find_mirror("hashicorp/aws")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("FAKE_AWS_START_SECONDS", "0.5")
        patch.setenv("FAKE_AWS_FUNCTION_SPEED", "50")
        with (
            run_emulator(ROOT / "tests/fakes/fake_aws/emulator.py", directory / "emulator.log") as url,
            run_aws_provider(
                terraform=shutil.which("terraform"),
                package=max(Path(mirror).glob("*/hashicorp/aws/*")),
                stack=directory / "stack",
                environment=terraform_environment() | {"AWS_ENDPOINT_URL": url},
                wrapper=directory / "bin/terraform",
            ),
        ):
            patch.setenv("PATH", str(directory / "bin"), prepend=":")
            platform = EmulatedPlatform(compute, directory / "stack", mirror, url)
            assert platform.apply(Config()) == ""
            platform.request(denies_delete_tags=True)
            yield platform
