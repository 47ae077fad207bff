"""Parts of ECS task definitions that the nodes, their sidecars and the manager share."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from cdktf import Fn
from constructs import Construct

from aether_infra.aws.constructs.account import partition, region
from aether_infra.aws.constructs.identity import ServiceRole, Statement
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.registry import PULL
from aether_infra.cluster.tokens import contains_unknown
from aether_infra.terraform.unknown_maps import expand_key_names, list_entries

NON_BLOCKING: Final = {"mode": "non-blocking", "max-buffer-size": "10m"}
"""In blocking mode, which can be the account's default, an outage of the log service would stall the container."""
OPEN_SHELL: Final = Statement(
    "OpenShell",
    [
        "ssmmessages:CreateControlChannel",
        "ssmmessages:CreateDataChannel",
        "ssmmessages:OpenControlChannel",
        "ssmmessages:OpenDataChannel",
    ],
    ["*"],
)
"""Permissions for ECS Exec. Source: https://docs.aws.amazon.com/AmazonECS/latest/developerguide/ecs-exec.html."""
EXEC_LABEL: Final = {"dockerLabels": {"aether-execute-command": "true"}}
"""ECS Exec applies only to new tasks. This label changes the task definition, so enabling it replaces the tasks."""


def allow_exec(task_role: ServiceRole, logs: Logs) -> None:
    """Allow tasks to accept ECS Exec sessions, and record them in the log group of their containers."""
    task_role.add_policy("open-shell", [OPEN_SHELL, *logs.write_statements, *logs.describe_statements])


def allow_start(execution_role: ServiceRole, name: str, statements: Sequence[Statement]) -> None:
    """Add the policy with which ECS starts tasks. If the role has room, also allow pulling GuardDuty's agent.

    The agent's image is in an AWS-owned account that differs by region. Source:
    https://docs.aws.amazon.com/guardduty/latest/ug/prereq-runtime-monitoring-ecs-support.html (as of 2026-12).
    """
    location = f"{partition(execution_role)}:ecr:{region(execution_role)}"
    agent = Statement("PullGuardDuty", PULL, [f"arn:{location}:*:repository/aws-guardduty-agent-fargate"])
    execution_role.add_policy(name, statements)
    execution_role.add_optional(name, agent)


def container(
    name: str, image: str, environment: Mapping[str, str], secrets: Mapping[str, str]
) -> dict[str, Any]:
    """The basic fields of a container definition. `secrets` maps variable names to ARNs."""
    return {
        "name": name,
        "image": image,
        "environment": list_entries(expand_key_names(environment), "name", "value"),
        "secrets": list_entries(dict(sorted(secrets.items())), "name", "valueFrom"),
    }


def runtime_platform(architecture: str) -> dict[str, str]:
    """The platform of a task definition. `architecture` can be a reference."""
    name = Fn.upper(architecture) if contains_unknown(architecture) else architecture.upper()
    return {"operating_system_family": "LINUX", "cpu_architecture": name}


def log_configuration(scope: Construct, logs: Logs, prefix: str) -> dict[str, Any]:
    """The part of a container definition that sends its output to the stream `<prefix>/<container>/<task>`."""
    options = {"awslogs-group": logs.name, "awslogs-region": region(scope), "awslogs-stream-prefix": prefix}
    return {"logConfiguration": {"logDriver": "awslogs", "options": options | NON_BLOCKING}}
