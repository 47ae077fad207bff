"""Lists, restarts and stops the ECS tasks of a cluster."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from attrs import evolve, field, frozen

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.cluster.membership import quorum_of
from aether_infra.errors import KeyEdit, Remedy
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, ExecutableError
from aether_infra.remote.inventory import (
    RECOVERY_PAGE,
    Inventory,
    NodeRestart,
    PlatformNode,
    Role,
    add_missing_core_nodes,
)
from aether_infra.remote.polling import wait_until
from aether_infra.remote.restarts import SCRIPT_SECONDS, Restarter, wait_for_replacement
from aether_infra.remote.teardown import DELETE_SECONDS, ManagerWorkers

TASK_ROLES: Final[Mapping[str, Role]] = {"manager": "manager", "workers": "worker"}
"""Roles by the suffix of a task definition family. The other families belong to core nodes."""
MAX_TASKS: Final = 100
"""Maximum number of tasks per DescribeTasks call."""


@frozen
class _NetworkInterface:
    private_ipv4_address: str = ""


@frozen
class _Container:
    name: str = ""
    runtime_id: str = ""
    reason: str = ""
    exit_code: int = 0
    network_interfaces: list[_NetworkInterface] = field(factory=list)


@frozen
class _Task:
    task_arn: str
    cluster_arn: str
    task_definition_arn: str
    last_status: str
    health_status: str = "UNKNOWN"
    group: str = ""
    created_at: str = ""
    execution_stopped_at: str = ""
    """ISO 8601, or seconds since the epoch, depending on the CLI's `cli_timestamp_format`."""
    stop_code: str = ""
    stopped_reason: str = ""
    enable_execute_command: bool = False
    containers: list[_Container] = field(factory=list)

    @property
    def id(self) -> str:
        return self.task_arn.rpartition("/")[2]

    @property
    def address(self) -> str:
        interfaces = (each for container in self.containers for each in container.network_interfaces)
        return next(interfaces, _NetworkInterface()).private_ipv4_address

    def describe(self, family: str) -> PlatformNode:
        role = TASK_ROLES.get(family, "core")
        node = PlatformNode(
            role, self.id if role == "worker" else family, self.task_arn, address=self.address
        )
        if self.last_status in {"PROVISIONING", "PENDING", "ACTIVATING"}:
            return node.starting(self.last_status)
        if self.last_status != "RUNNING":
            return node.down(self.last_status)
        if self.health_status != "HEALTHY":
            return evolve(node.down(f"RUNNING, but its health is {self.health_status}"), is_running=True)
        return node

    @property
    def is_planned_stop(self) -> bool:
        return self.stop_code == "UserInitiated" or self.stopped_reason.startswith("Scaling activity")

    def find_failure_time(self) -> datetime | None:
        """When the task stopped running, unless a deployment, scaling or a user stopped it.

        Source: https://docs.aws.amazon.com/AmazonECS/latest/APIReference/API_Task.html
        """
        if self.is_planned_stop or not self.execution_stopped_at:
            return None
        if "T" in self.execution_stopped_at:
            return datetime.fromisoformat(self.execution_stopped_at).astimezone(UTC)
        return datetime.fromtimestamp(float(self.execution_stopped_at), UTC)

    def explain_stop(self) -> str:
        causes = [self.stopped_reason]
        for each in self.containers:
            causes += [each.reason, f"exit code {each.exit_code}" if each.exit_code else ""]
        return ", ".join(filter(None, causes))


@frozen
class _Event:
    message: str


@frozen
class _Deployment:
    status: str
    desired_count: int = 0
    running_count: int = 0
    failed_tasks: int = 0
    """How many tasks in a row have failed to start."""

    @property
    def is_stuck(self) -> bool:
        """Whether the newest deployment lacks tasks because they fail.

        Source: https://docs.aws.amazon.com/AmazonECS/latest/APIReference/API_Deployment.html
        """
        return self.status == "PRIMARY" and self.failed_tasks > 0 and self.running_count < self.desired_count


@frozen
class _ServiceStatus:
    deployments: list[_Deployment] = field(factory=list)
    events: list[_Event] = field(factory=list)
    """The newest is first."""


@frozen
class _Service:
    cluster: str
    name: str

    @property
    def options(self) -> str:
        return f"--cluster {self.cluster} --service {self.name}"


def _explain_missing_exec(cluster: DeployedCluster) -> AccessError:
    problem = "ECS Exec is disabled, so there is no tunnel"
    if cluster.section is None:
        return AccessError(
            f"{problem}. Pass execute_command=True or management_cidrs to the cluster, and deploy"
        )
    edit = KeyEdit(cluster.section.config.source, cluster.section.path("execute_command"), value=True)
    remedy = Remedy("To enable ECS Exec", [edit, cluster.command("deploy")])
    return AccessError(f"{problem}. Enable it, or add your CIDR range to management_cidrs", remedies=[remedy])


class Tasks(Inventory):
    """The tasks of a cluster. They are found by task definition family, because the ECS cluster may be shared."""

    def __init__(self, aws: AwsCli) -> None:
        self.aws = aws
        self.services = {
            each["name"].removeprefix(f"{aws.cluster.name}-"): _Service(each["cluster"], each["name"])
            for each in aws.cluster.find("aws_ecs_service")
        }
        """The services in the state, by the name of their node."""
        self.listed: dict[str, _Task] = {}
        """The latest description of each task that was listed, by `PlatformNode.target`."""

    def find(self, *roles: Role) -> list[PlatformNode]:
        """List the tasks, and the core nodes that have none."""
        names = (name for name in self.services if name.startswith("node-"))
        nodes = {name: PlatformNode("core", name, "").down("it has no task") for name in names}
        nodes |= {node.name: node for node in self._describe("RUNNING")}
        return sorted(node for node in nodes.values() if node.role in roles)

    def inspect(self, *roles: Role) -> list[PlatformNode]:
        """Add why a node's last task stopped, or else its service's last event, such as a missing quota."""
        nodes = self.find(*roles)
        if not all(node.ready for node in nodes):
            stopped = {node.name: self.listed[node.target] for node in self._describe("STOPPED")}
            nodes = [node if node.ready else self._explain(node, stopped.get(node.name)) for node in nodes]
        return add_missing_core_nodes(self.aws.cluster, nodes, roles)

    def find_remedies(self, down: Sequence[PlatformNode]) -> list[Remedy]:
        """Offer another zone to the nodes without a running task. ECS does not say whether their own is down."""
        cluster = self.aws.cluster
        running = {arn for arn, task in self.listed.items() if task.last_status == "RUNNING"}
        names = [node.name for node in down if node.name in self.services and node.target not in running]
        if not names or len(names) >= quorum_of(cluster.core_nodes):
            return []
        purpose = f"ECS replaces a lost task by itself. If the zone of {', '.join(names)} is down"
        section = cluster.section
        if not isinstance(section, AwsConfig):
            return [Remedy(f"{purpose}, add {names} to relocated_nodes of the cluster. See", [RECOVERY_PAGE])]
        relocated = sorted({*section.relocated_nodes, *names})
        edit = KeyEdit(section.config.source, section.path("relocated_nodes"), relocated)
        return [Remedy(f"{purpose}, use another", [edit, cluster.command("deploy")])]

    def find_stuck_workers(self) -> list[str]:
        """Report a deployment of the workers' service whose tasks fail to start."""
        service = self.services.get("workers")
        if service is None or not any(each.is_stuck for each in self._read_status(service).deployments):
            return []
        stopped = [self.listed[node.target] for node in self._describe("STOPPED") if node.role == "worker"]
        cause = f": {stopped[-1].explain_stop()}" if stopped else ""
        return [f"the new tasks of {service.name} do not start{cause}"]

    def find_restarts(self) -> list[NodeRestart]:
        """List the tasks that have failed. ECS keeps a stopped task for about an hour."""
        restarts = []
        for node in self._describe("STOPPED"):
            task = self.listed[node.target]
            if time := task.find_failure_time():
                restarts.append(NodeRestart(time, node.name, task.explain_stop()))
        return restarts

    def find_live(self, role: Role) -> list[PlatformNode]:
        """List the tasks that have not stopped. Those that are stopping are not `ready`."""
        found = {
            node.target: evolve(node, ready=status == "RUNNING")
            for status in ("RUNNING", "STOPPED")
            for node in self._describe(status)
            if node.role == role
        }
        return [node for arn, node in found.items() if self.listed[arn].last_status != "STOPPED"]

    def stop(self, node: PlatformNode) -> None:
        """Request that a task stops."""
        self.aws(f"ecs stop-task --cluster {self.listed[node.target].cluster_arn} --task {node.target}")

    def session_target(self, node: PlatformNode) -> str:
        """Return the name of a task's container in Session Manager."""
        task = self.listed[node.target]
        if not task.enable_execute_command:
            raise _explain_missing_exec(self.aws.cluster)
        ids = {container.name: container.runtime_id for container in task.containers}
        return (
            f"ecs:{task.cluster_arn.rpartition('/')[2]}_{task.id}_{ids.get('aether') or ids.get('manager')}"
        )

    def stream_prefix(self, node: PlatformNode) -> str:
        """Return the prefix of a task's log streams."""
        return f"workers/aether/{node.name}" if node.role == "worker" else f"{node.name}/"

    def _explain(self, node: PlatformNode, stopped: _Task | None) -> PlatformNode:
        if stopped:
            reason = f"{node.reason}. Its last task stopped: {stopped.explain_stop()}"
            if stopped.is_planned_stop:  # That does not explain why the task has no successor.
                with suppress(AccessError):
                    reason += self._quote_event(node)
            return node.failed(reason) if stopped.stop_code == "TaskFailedToStart" else node.down(reason)
        event = self._quote_event(node)
        return node.down(node.reason + event) if event else node

    def _quote_event(self, node: PlatformNode) -> str:
        """The newest event of a node's service, as the suffix of a message."""
        service = self.services.get(node.name)
        events = self._read_status(service).events if service else []
        return f". {events[0].message}" if events else ""

    def _read_status(self, service: _Service) -> _ServiceStatus:
        command = f"ecs describe-services --cluster {service.cluster} --services {service.name}"
        return next(iter(self.aws.read(list[_ServiceStatus], command, at="services")), _ServiceStatus())

    def _describe(self, desired_status: str) -> Iterator[PlatformNode]:
        family = rf"/{re.escape(self.aws.cluster.name)}-(node-\d+|workers|manager):\d+$"
        for task in sorted(self._list(desired_status), key=lambda task: task.created_at):
            if match := re.search(family, task.task_definition_arn):
                self.listed[task.task_arn] = task
                yield task.describe(match[1])

    def _list(self, desired_status: str) -> Iterator[_Task]:
        clusters = {each.cluster for each in self.services.values()}
        clusters |= {each["arn"] for each in self.aws.cluster.find("aws_ecs_cluster")}
        for cluster in sorted(clusters):
            command = f"ecs list-tasks --cluster {cluster} --desired-status {desired_status}"
            try:
                arns = self.aws.read(list[str], command, at="taskArns")
            except ExecutableError as error:
                if "ClusterNotFoundException" not in error.output:
                    raise
                continue
            for start in range(0, len(arns), MAX_TASKS):
                command = f"ecs describe-tasks --cluster {cluster} --tasks"
                yield from self.aws.read(list[_Task], command, *arns[start : start + MAX_TASKS], at="tasks")


@frozen
class TaskRestarter(Restarter):
    """Replaces tasks."""

    aws: AwsCli
    tasks: Tasks

    def restart(self, node: PlatformNode) -> None:
        """Replace the task. A core node is redeployed: after StopTask, ECS could overlap it with its successor."""
        before = self.tasks.find(node.role)
        if node.role == "worker":
            self.tasks.stop(node)
            cluster = self.tasks.listed[node.target].cluster_arn
            command = f"ecs wait tasks-stopped --cluster {cluster} --tasks {node.target}"
            self.aws.executable().run(command, timeout=SCRIPT_SECONDS)
        else:
            self._redeploy(node)
        wait_for_replacement(self.tasks, node, before)

    def _redeploy(self, node: PlatformNode) -> None:
        service = self.tasks.services.get(node.name)
        if service is None:  # the manager in a team's stack
            task = self.tasks.listed[node.target]
            service = _Service(task.cluster_arn, task.group.removeprefix("service:"))
        self.aws(f"ecs update-service {service.options} --force-new-deployment")


@frozen
class ManagerTasks(ManagerWorkers):
    """The workers' tasks that belong to no service."""

    aws: AwsCli
    tasks: Tasks

    def stop_manager(self) -> None:
        """Scale the manager's service to zero."""
        if not (service := self.tasks.services.get("manager")):
            return
        try:
            self.aws(f"ecs update-service {service.options} --desired-count 0")
        except ExecutableError as error:
            if not re.search("(?:Cluster|Service)Not(?:Found|Active)Exception", error.output):
                raise
        wait_until(
            lambda: "the manager has not stopped" if self.tasks.find_live("manager") else "", DELETE_SECONDS
        )

    def find(self) -> list[PlatformNode]:
        """List the tasks by their group."""
        workers = self.tasks.find_live("worker")
        return [node for node in workers if not self.tasks.listed[node.target].group.startswith("service:")]

    def terminate(self, workers: Sequence[PlatformNode]) -> None:
        """Stop tasks."""
        for node in workers:
            self.tasks.stop(node)
