"""Parts of ECS task definitions that the nodes, their sidecars and the manager share."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

from cdktf import Fn
from constructs import Construct

from aether_infra.aws.constructs.account import region
from aether_infra.aws.constructs.identity import ServiceRole, Statement
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.limits import TASK_BYTES
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.terraform.strings import TOKEN, contains_unknown
from aether_infra.terraform.unknown_maps import expand_key_names, list_entries

MAX_PLAIN_CONTAINER_BYTES: Final = TASK_BYTES.maximum - 6 * 1024
"""Above this size, the supervisor is compressed. The rest is for other fields, and for ids and ARNs."""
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
    # In blocking mode, which can be the account's default, an outage of CloudWatch Logs would stall the container.
    options |= {"mode": "non-blocking", "max-buffer-size": "10m"}
    return {"logConfiguration": {"logDriver": "awslogs", "options": options}}


def needs_compression(
    cluster: AetherCluster, secrets: Mapping[str, str], containers: Sequence[Mapping[str, Any]]
) -> bool:
    """Whether the supervisor must be compressed to leave room in a task definition. The image then needs `gzip`.

    A value that is unknown until apply may have any size, unless it is the ARN of one secret.

    Args:
        cluster: the settings of the nodes.
        secrets: their secret references.
        containers: the node's container with the plain supervisor, then its sidecars.
    """
    sidecars = [(each.get("environment"), each.get("command")) for each in containers[1:]]
    if contains_unknown(
        cluster.variables, cluster.settings, cluster.java_options, cluster.command, [*secrets], sidecars
    ):
        return True
    return len(json.dumps(containers, separators=(",", ":"), default=str)) > MAX_PLAIN_CONTAINER_BYTES


def check_task_size(scope: Construct, containers: Sequence[Mapping[str, Any]]) -> None:
    """Reject containers that do not fit into a task definition, even if every unknown value is empty."""
    text = json.dumps(containers, separators=(",", ":"), ensure_ascii=False, default=str)
    TASK_BYTES.enforce(scope.node.path, len(TOKEN.sub("", text).encode()))
