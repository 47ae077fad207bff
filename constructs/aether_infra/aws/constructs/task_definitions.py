"""The task definitions of a cluster on Fargate: one for each core node, and one for the workers."""

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final

from attrs import frozen
from cdktf import Annotations
from cdktf_cdktf_provider_aws.ecs_task_definition import EcsTaskDefinition, EcsTaskDefinitionVolume
from constructs import Construct

from aether_infra.aws.constructs.file_system import FileSystem
from aether_infra.aws.constructs.identity import ServiceRole
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.task import EXEC_LABEL, container, log_configuration, runtime_platform
from aether_infra.aws.constructs.task_containers import NODE, Sidecar, TaskContainers
from aether_infra.aws.limits import TASK_BYTES
from aether_infra.aws.sizes import TaskSize
from aether_infra.bundle.selection import node_environment
from aether_infra.bundle.start_command import start_command
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.node_settings import DATA_PATH, USER_ID
from aether_infra.cluster.scripts import read_script, strip_comments
from aether_infra.cluster.tags import Role, node_tags
from aether_infra.cluster.tokens import TOKEN
from aether_infra.config.section import Architecture
from aether_infra.terraform.derived_argument import DerivedArgument
from aether_infra.terraform.strings import encode_json
from aether_infra.terraform.tree import add_validation

DOWNLOAD: Final = strip_comments(read_script("download-bundle.sh", "aether_infra.aws.deployed"))
ARCHIVE: Final = "/tmp/bundle.tar"  # noqa: S108 - a path in the container
"""The file that `DOWNLOAD` writes."""


def task_tags(cluster: AetherCluster, node_id: str | None) -> dict[str, str]:
    """The tags of a core node's task definition and service, or without `node_id` those of the workers."""
    return node_tags(cluster.name, _role_of(node_id), cluster_port=cluster.ports.cluster, node_id=node_id)


def _role_of(node_id: str | None) -> Role:
    return "core" if node_id else "worker"


@frozen(kw_only=True)
class NodeContainer:
    """What the containers of all nodes have in common."""

    cluster: AetherCluster
    image: str
    peers: str
    secrets: Mapping[str, str]
    bundle_url: str
    region: str
    execute_command: bool
    stop_timeout_seconds: int

    def render(self, node_id: str | None, *, cpu_units: int, has_volume: bool) -> dict[str, Any]:
        """The definition for a core node or a worker."""
        cluster = self.cluster
        environment = node_environment(cluster, self.peers, node_id)
        # The container's cgroup does not show the task's limit, which the supervisor needs for its CPU metric.
        environment["AETHER_INFRA_CPU_UNITS"] = str(cpu_units)
        environment |= {"AETHER_INFRA_BUNDLE_URL": self.bundle_url, "AETHER_INFRA_BUNDLE_REGION": self.region}
        executable, *arguments = start_command(cluster, _role_of(node_id), archive=ARCHIVE, download=DOWNLOAD)
        return {
            **container(NODE, self.image, environment, self.secrets),
            **(EXEC_LABEL if self.execute_command else {}),
            "essential": True,
            "user": str(USER_ID),
            "entryPoint": [executable],
            "command": arguments,
            "portMappings": [
                {"containerPort": port} for port in (cluster.ports.application, cluster.ports.management)
            ],
            # Healthy means that the node has joined the cluster. The rollout gate waits for it.
            "healthCheck": {
                "command": ["CMD", *cluster.joined_command],
                "interval": 10,
                "timeout": 5,
                "retries": 10,
                "startPeriod": 300,
            },
            "mountPoints": [{"sourceVolume": node_id, "containerPath": DATA_PATH}] if has_volume else [],
            "stopTimeout": self.stop_timeout_seconds,
            "linuxParameters": {"initProcessEnabled": True},
            "ulimits": [{"name": "nofile", "softLimit": 65536, "hardLimit": 65536}],
        }


@frozen
class _Task:
    """A task definition, and the arguments that `update` rewrites unless the team has assigned them."""

    definition: EcsTaskDefinition
    containers: DerivedArgument
    memory: DerivedArgument


class TaskDefinitions:
    """Creates the task definitions, and keeps them up to date while a team adds to the tasks.

    Args:
        scope: the cluster's construct, which gets the warnings.
        node: the nodes' container.
        size: the size of a task without sidecars.
        architecture: CPU architecture of the images.
        execution_role: the role with which ECS starts the tasks.
        task_role: the role of the applications.
        logs: the containers' default log group.
        file_system: the file system with the core nodes' volumes.

    Attributes:
        containers: what the team has added. Call `update` after a change.
        size: the present size of a task.
    """

    def __init__(
        self,
        scope: Construct,
        node: NodeContainer,
        *,
        size: TaskSize,
        architecture: Architecture,
        execution_role: ServiceRole,
        task_role: ServiceRole,
        logs: Logs,
        file_system: FileSystem | None,
    ) -> None:
        self.containers = TaskContainers()
        self.size = size
        self._scope = scope
        self._node = node
        self._architecture = architecture
        self._execution_role = execution_role
        self._task_role = task_role
        self._logs = logs
        self._file_system = file_system
        self._tasks: dict[str | None, _Task] = {}

    def add(self, scope: Construct, node_id: str | None) -> EcsTaskDefinition:
        """Add the task definition of a core node, or without `node_id` that of the workers."""
        cluster = self._node.cluster
        volumes = None
        if self._file_system and node_id:
            volumes = [self._file_system.add_volume(node_id, user_id=USER_ID)]
        definition = EcsTaskDefinition(
            scope,
            "task-definition",
            family=f"{cluster.name}-{node_id or 'workers'}",
            requires_compatibilities=["FARGATE"],
            network_mode="awsvpc",
            cpu=str(self.size.cpu_units),
            memory=str(self.size.memory_mib),
            runtime_platform=runtime_platform(self._architecture),
            execution_role_arn=self._execution_role.arn,
            task_role_arn=self._task_role.arn,
            container_definitions=self._render_containers(node_id),
            volume=volumes,
            skip_destroy=True,  # ECS rolls a failed deployment back to the previous revision
            tags=task_tags(cluster, node_id),
        )
        self._tasks[node_id] = _Task(
            definition,
            DerivedArgument(definition, "container_definitions"),
            DerivedArgument(definition, "memory"),
        )
        return definition

    def add_sidecar(self, sidecar: Sidecar) -> None:
        """Add a sidecar, and grow the tasks until it fits. A `ValueError` means that nothing has changed."""
        self.containers.check_sidecar(sidecar)
        if sidecar.memory_mib and self.size.is_known:
            self.size = self.size.with_sidecar(sidecar.memory_mib)
            self._check_assigned_memory()
        self.containers.sidecars[sidecar.name] = sidecar
        if sidecar.firelens:
            add_validation(self._scope, self.containers.find_unused_router)

    def add_volume(self, name: str, mounts: Mapping[str, str]) -> None:
        """Add an ephemeral volume, with its path in each container."""
        self.containers.add_volume(name, mounts)
        for task in self._tasks.values():
            volumes: Any = task.definition.volume_input or ()
            task.definition.put_volume([*volumes, EcsTaskDefinitionVolume(name=name)])

    def update(self, method: str) -> None:
        """Write the changes of a public method into the task definitions. Warn if a team's assignment hides them."""
        for node_id, task in self._tasks.items():
            task.containers.update(self._render_containers(node_id))
            task.memory.update(str(self.size.memory_mib))
        if assigned := [id_ or "workers" for id_, task in self._tasks.items() if task.containers.is_assigned]:
            Annotations.of(self._scope).add_warning(
                f"{method} does not change the container_definitions that you have assigned for "
                f"{', '.join(assigned)}: assign them after this call"
            )

    def _render_containers(self, node_id: str | None) -> str:
        name = node_id or "workers"
        has_volume = bool(self._file_system and node_id)
        node = self._node.render(node_id, cpu_units=self.size.cpu_units, has_volume=has_volume)
        log_options = log_configuration(self._scope, self._logs, name)["logConfiguration"]["options"]
        containers = self.containers.render(node, log_options)
        TASK_BYTES.enforce(self._scope.node.path, _measure(containers))
        return encode_json(containers)

    def _check_assigned_memory(self) -> None:
        least = self.size.least_mib
        assigned = (task.memory.value for task in self._tasks.values() if task.memory.is_assigned)
        if any(each.isdecimal() and int(each) < least for each in assigned):
            Annotations.of(self._scope).add_warning(
                f"node and sidecars need {least} MiB: raise the memory that you have assigned"
            )


def _measure(containers: Sequence[Mapping[str, Any]]) -> int:
    """The bytes of container definitions, without the values that are unknown until apply."""
    text = json.dumps(containers, separators=(",", ":"), ensure_ascii=False, default=str)
    return len(TOKEN.sub("", text).encode())
