"""The rules for the size, architecture and placement of tasks and instances."""

import json
from collections.abc import Iterator
from typing import Final

from aether_infra.aws.relocation import RELOCATION_WARNING, find_relocation_problems
from aether_infra.aws.sizes import MAX_TASK_CPU, find_memory_problems, is_arm, smallest_task
from aether_infra.aws.table import AwsTable
from aether_infra.aws.user_data import describe_oversized_settings
from aether_infra.config.keys import rule, warning
from aether_infra.config.problems import show
from aether_infra.errors import Problem

MAX_FARGATE_CHECK_SECONDS: Final = 60
"""Maximum timeout of a container health check. Source:
https://docs.aws.amazon.com/AmazonECS/latest/APIReference/API_HealthCheck.html (as of 2026-11)."""

MAX_TASK_SETTINGS_BYTES: Final = 56 * 1024
"""The part of a task definition that is for the user's values. The rest is for the node's command and our variables."""


@rule
def _check_architecture(aws: AwsTable) -> Iterator[Problem]:
    if aws.compute != "fargate" and (aws.architecture == "arm64") != is_arm(aws.instance_type):
        message = f"is {show(aws.architecture)}, but {aws.instance_type} has a different architecture"
        yield aws.problem("architecture", message, "remove it")


@rule
def _check_fargate(aws: AwsTable) -> Iterator[Problem]:
    if aws.compute != "fargate":
        return
    resources = aws.config.node.resources
    for message in find_memory_problems(aws.cpu, aws.memory_mib):
        yield aws.problem("memory_mib", message)
    if not aws.has_key("memory_mib") and aws.memory_mib < resources.memory_mib:
        message = f"exceeds the maximum of {aws.memory_mib} MiB for a task with {aws.cpu} CPU units"
        yield Problem("node.resources.memory_limit", message, 'increase cpu, or use compute = "ec2"')
    if resources.millicores * 1024 > MAX_TASK_CPU * 1000 and not aws.has_key("cpu"):
        message = f"must be at most {MAX_TASK_CPU // 1024} vCPUs on Fargate"
        yield Problem("node.resources.cpu_limit", f"{message}, got {show(resources.cpu_limit)}")
    if aws.config.cloud.health.timeout_seconds > MAX_FARGATE_CHECK_SECONDS:
        message = f"must be at most {MAX_FARGATE_CHECK_SECONDS} on Fargate"
        yield Problem("cloud.health.timeout_seconds", message)


@rule
def _check_relocation(aws: AwsTable) -> Iterator[Problem]:
    for message in find_relocation_problems(
        aws.relocated_nodes, core_nodes=aws.core_nodes, zones=aws.zone_count
    ):
        yield aws.problem("relocated_nodes", message)


@warning
def _warn_of_relocation(aws: AwsTable) -> Iterator[Problem]:
    if aws.relocated_nodes:
        yield aws.problem("relocated_nodes", RELOCATION_WARNING)


@rule
def _check_task_definition(aws: AwsTable) -> Iterator[Problem]:
    if aws.compute != "fargate":
        return
    cloud = aws.config.cloud
    variables = [{"name": name, "value": value} for name, value in cloud.configured_variables.items()]
    secrets = [{"name": name, "valueFrom": arn_} for name, arn_ in aws.secrets.items()]
    size = _json_bytes([aws.node_settings, variables, secrets, cloud.java_opts, cloud.command])
    if size > MAX_TASK_SETTINGS_BYTES:
        message = (
            f"the nodes' settings, environment and secret references take {size} bytes, "
            f"but a Fargate task definition has room for {MAX_TASK_SETTINGS_BYTES}"
        )
        yield Problem("", message, "move long values to [cloud.secrets] or into the image")


@rule
def _check_user_data(aws: AwsTable) -> Iterator[Problem]:
    if aws.compute != "ec2":
        return
    cloud = aws.config.cloud
    settings = (aws.node_settings, cloud.configured_variables, cloud.java_opts, aws.secrets)
    if message := describe_oversized_settings(*settings):
        yield Problem("", message, "move long values to [cloud.secrets] or into the image")


@rule
def _check_manager_size(aws: AwsTable) -> Iterator[Problem]:
    manager = aws.config.cloud.manager
    if (
        aws.has_manager
        and not aws.in_kubernetes
        and not smallest_task(manager.millicores, manager.memory_mib)
    ):
        yield Problem(
            "cloud.manager", "cpu and memory must fit in a Fargate task: at most 32 vCPUs and 244Gi"
        )


def _json_bytes(value: object) -> int:
    return len(
        json.dumps(value, separators=(",", ":"), ensure_ascii=False, default=str).encode(errors="replace")
    )
