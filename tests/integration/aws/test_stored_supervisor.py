"""The secret with the supervisor of Fargate tasks, with the real provider."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import boto3
import pytest
from aether_infra.cluster.repairs import SERVICE, WEB
from aether_infra.terraform.omitted_repairs import OmittedRepairs
from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.ecs_task_definition import EcsTaskDefinition
from cdktf_cdktf_provider_aws.provider import AwsProvider
from emulators import run_emulator
from ordinary_settings import list_ordinary_secrets
from real_terraform import assert_unchanged, terraform, write_for_emulator
from stored_programs import assert_program_is_stored

from aether_infra.aws.constructs.identity import ServiceRole, Statement
from aether_infra.aws.constructs.task_draft import TaskDraft
from aether_infra.aws.constructs.task_store import START_POLICY, ProgramStore
from aether_infra.aws.constructs.task_supervisor import TaskSupervisor
from aether_infra.cli.main import run
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.markers import REPAIRS_VARIABLE, SUPERVISOR_VARIABLE
from aether_infra.cluster.releases import DEFAULT_IMAGE
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.strings import encode_json
from aether_infra.terraform.summary import record_summary

pytestmark = pytest.mark.timeout(1200)
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
REGION = "eu-west-1"


def synthesize(directory: Path, *, has_proxy: bool, has_generated_keys: bool = True) -> Path:
    """A stack with a stored supervisor. A resource takes the place of the node, and fails with the proxy."""
    app = App(outdir=str(directory))
    stack = TerraformStack(app, "shop")
    AwsProvider(stack, "aws", region=REGION)
    role = ServiceRole(stack, "role", name="shop", service="ecs-tasks.amazonaws.com")
    role.add_policy(START_POLICY, [Statement("LogIn", ["ecr:GetAuthorizationToken"], ["*"])])
    cluster = AetherCluster(name="shop", max_concurrent_requests=32 if has_proxy else None, repairs=True)
    store = ProgramStore(
        stack,
        "shop",
        execution_role=role,
        kms_key_arn=None,
        has_generated_keys=has_generated_keys,
        release=lambda: False,
    )
    supervisor = TaskSupervisor(stack, cluster, store, OmittedRepairs(stack, cluster, None))
    containers = [{"environment": [{"name": "LARGE", "value": "x" * 40_000}]}]
    (container,) = supervisor.complete(
        TaskDraft(name="node-1", role="core", cluster=cluster, containers=containers, secrets={})
    )
    secrets = {each["name"]: each["valueFrom"] for each in container["secrets"]}
    start = {
        "script": container["command"][1],
        "reference": secrets[SUPERVISOR_VARIABLE],
        "repairs": secrets[REPAIRS_VARIABLE],
    }
    node = DataResource(stack, "node", triggers_replace=start)
    node.add_override("provisioner", [{"local-exec": {"command": f"exit {int(has_proxy)}"}}])
    app.synth()
    return directory / "stacks/shop"


def read_node(stack: Path) -> Any:
    resources = json.loads((stack / "terraform.tfstate").read_bytes())["resources"]
    (node,) = (each["instances"][0] for each in resources if each["name"] == "node")
    return node["attributes"]["triggers_replace"]["value"]


def test_a_stored_supervisor_survives_a_failed_update_and_its_revert(
    connect: Callable[[str], str], tmp_path: Path
) -> None:
    stack = tmp_path / "stack"
    stack.mkdir()
    before = synthesize(tmp_path / "before", has_proxy=False)
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        mirror = connect(url)
        client = boto3.Session("test", "test", region_name=REGION).client("secretsmanager", endpoint_url=url)

        def assert_starts(node: dict[str, str]) -> None:
            for name in ("reference", "repairs"):
                assert_program_is_stored(client, node[name], node["script"])

        write_for_emulator(before, stack, url=url, mirror=mirror)
        terraform(stack, "init", "-input=false", f"-plugin-dir={mirror}")
        terraform(stack, "apply", "-auto-approve")
        original = read_node(stack)

        write_for_emulator(synthesize(tmp_path / "after", has_proxy=True), stack, url=url, mirror=mirror)
        plan = terraform(stack, "plan")
        with pytest.raises(AssertionError, match="local-exec"):
            terraform(stack, "apply", "-auto-approve")
        assert read_node(stack)["reference"] in plan, (
            "an unknown or sensitive value would hide all containers"
        )
        assert_starts(original)
        assert_starts(read_node(stack))

        write_for_emulator(before, stack, url=url, mirror=mirror)
        terraform(stack, "apply", "-auto-approve")
        assert read_node(stack) == original
        assert_starts(original)
        assert_unchanged(stack)

        # With its own keys, a stack stores the same programs in another kind of version.
        own_keys = synthesize(tmp_path / "own-keys", has_proxy=False, has_generated_keys=False)
        for each in (own_keys, before):
            write_for_emulator(each, stack, url=url, mirror=mirror)
            terraform(stack, "apply", "-auto-approve")
            assert_starts(read_node(stack))


def synthesize_with_reference(directory: Path) -> Path:
    """A task definition with 30 secrets and a variable whose size is unknown until apply."""
    app = App(outdir=str(directory))
    stack = TerraformStack(app, "shop")
    AwsProvider(stack, "aws", region=REGION)
    role = ServiceRole(stack, "role", name="shop", service="ecs-tasks.amazonaws.com")
    role.add_policy(START_POLICY, [Statement("LogIn", ["ecr:GetAuthorizationToken"], ["*"])])
    value = TerraformVariable(stack, "value").string_value
    cluster = AetherCluster(name="shop", variables={"VALUE": value})
    store = ProgramStore(
        stack, "shop", execution_role=role, kms_key_arn=None, has_generated_keys=True, release=lambda: False
    )
    summary = record_summary(stack, cluster, DEFAULT_IMAGE, {}, runs_nodes=True)
    supervisor = TaskSupervisor(stack, cluster, store, OmittedRepairs(stack, cluster, summary))
    node = {
        "name": "aether",
        "image": DEFAULT_IMAGE,
        "memory": 512,
        "environment": [{"name": "VALUE", "value": value}],
    }
    task = TaskDraft(
        name="node-1", role="core", cluster=cluster, containers=[node], secrets=list_ordinary_secrets("aws")
    )
    containers = encode_json(supervisor.complete(task))
    EcsTaskDefinition(
        stack, "task", family="shop", execution_role_arn=role.arn, container_definitions=containers
    )
    app.synth()
    return directory / "stacks/shop"


@pytest.mark.weekly
def test_the_review_blocks_a_reference_that_takes_the_room_of_an_archive(
    connect: Callable[[str], str], tmp_path: Path
) -> None:
    stack = tmp_path / "stack"
    stack.mkdir()

    def review(size: int) -> int:
        terraform(stack, "plan", "-out=plan", f"-var=value={'x' * size}")
        (stack / "plan.json").write_text(terraform(stack, "show", "-json", "plan"), "utf-8")
        return run(["diff", "--plan", str(stack / "plan.json"), "--check"])

    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        mirror = connect(url)
        ecs = boto3.Session("test", "test", region_name=REGION).client("ecs", endpoint_url=url)

        def apply() -> list[bool]:
            terraform(stack, "apply", "plan")
            task = ecs.describe_task_definition(taskDefinition="shop")["taskDefinition"]
            return [
                each.assignment in task["containerDefinitions"][0]["command"][1] for each in (WEB, SERVICE)
            ]

        write_for_emulator(synthesize_with_reference(tmp_path / "app"), stack, url=url, mirror=mirror)
        terraform(stack, "init", "-input=false", f"-plugin-dir={mirror}")
        assert (review(8000), apply()) == (0, [True, True])
        assert (review(22_000), apply()) == (3, [True, False])
        assert review(22_001) == 0
