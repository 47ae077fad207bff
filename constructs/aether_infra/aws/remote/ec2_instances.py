"""Lists, restarts and terminates the EC2 instances of a cluster. Their manager is an ECS task."""

import json
from collections.abc import Sequence
from typing import Final

from attrs import field, frozen

from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.remote.ecs import ManagerTasks, TaskRestarter, Tasks
from aether_infra.cluster.tags import CLUSTER, is_manager_worker, node_id_of, role_of
from aether_infra.remote.inventory import Inventory, PlatformNode, Role, add_missing_core_nodes
from aether_infra.remote.polling import wait_until
from aether_infra.remote.restarts import SCRIPT_SECONDS, Restarter, SystemdRestarter
from aether_infra.remote.teardown import ManagerWorkers

UNFINISHED: Final = ("Pending", "InProgress", "Delayed")
"""The statuses of a command invocation that has not ended."""


@frozen
class _Tag:
    key: str
    value: str


@frozen
class _State:
    name: str = ""
    message: str = ""


@frozen
class _Instance:
    instance_id: str
    state: _State
    state_reason: _State = _State()
    private_dns_name: str = ""
    launch_time: str = ""
    tags: list[_Tag] = field(factory=list)

    @property
    def tag_values(self) -> dict[str, str]:
        return {tag.key: tag.value for tag in self.tags}

    def describe(self, cluster: str, role: Role) -> PlatformNode:
        name = node_id_of(cluster, self.instance_id, self.tag_values)
        node = PlatformNode(role, name, self.instance_id, started_at=self.launch_time)
        if self.state.name == "running":
            return node
        return node.down(f"{self.state.name} {self.state_reason.message}".strip())


@frozen
class _Reservation:
    instances: list[_Instance]


@frozen
class _Plugin:
    output: str = ""


@frozen
class _Invocation:
    status: str
    command_plugins: list[_Plugin] = field(factory=list)


def _describe_instances(aws: AwsCli, *options: str) -> list[_Instance]:
    reservations = aws.read(list[_Reservation], "ec2 describe-instances", *options, at="Reservations")
    return [instance for each in reservations for instance in each.instances]


def _list_instances(aws: AwsCli, states: str) -> list[_Instance]:
    """List the instances that have the cluster's tag and one of the state's security groups."""
    if not (groups := ",".join(each["id"] for each in aws.cluster.find("aws_security_group"))):
        return []
    return _describe_instances(
        aws,
        "--filters",
        f"Name=tag:{CLUSTER},Values={aws.cluster.name}",
        f"Name=instance.group-id,Values={groups}",
        f"Name=instance-state-name,Values={states}",
    )


def run_command(aws: AwsCli, node: PlatformNode, script: str) -> str:
    """Run a script through Run Command, and wait for its output."""
    parameters = json.dumps({"commands": script.splitlines(), "executionTimeout": [str(SCRIPT_SECONDS)]})
    send = f"ssm send-command --document-name AWS-RunShellScript --instance-ids {node.target} --parameters"
    command_id = aws.read(str, send, parameters, at="Command.CommandId")
    output: list[str] = []

    def problem() -> str:
        # Unlike GetCommandInvocation, this call does not fail while the command is still unknown.
        command = f"ssm list-command-invocations --command-id {command_id} --details"
        for each in aws.read(list[_Invocation], command, at="CommandInvocations"):
            if each.status not in UNFINISHED:
                output.extend([each.status, *(plugin.output for plugin in each.command_plugins)])
                return ""
        return f"Run Command {command_id} on {node.name} has not finished"

    wait_until(problem, SCRIPT_SECONDS)
    return "\n".join(output)


@frozen
class Instances(Inventory):
    """The instances of a cluster, and the task of its manager."""

    aws: AwsCli
    tasks: Tasks

    def find(self, *roles: Role) -> list[PlatformNode]:
        """List the instances and the task."""
        managers = self.tasks.find("manager") if "manager" in roles else []
        return sorted(managers + self._find_instances(roles))

    def inspect(self, *roles: Role) -> list[PlatformNode]:
        """Explain the manager's task. An instance's reason is already complete."""
        managers = self.tasks.inspect("manager") if "manager" in roles else []
        return add_missing_core_nodes(self.aws.cluster, managers + self._find_instances(roles), roles)

    def session_target(self, node: PlatformNode) -> str:
        """Return the name of a node in Session Manager."""
        return self.tasks.session_target(node) if node.role == "manager" else node.target

    def stream_prefix(self, node: PlatformNode) -> str:
        """Return the prefix of a node's log streams, which is the host name of an instance."""
        if node.role == "manager":
            return self.tasks.stream_prefix(node)
        [instance] = _describe_instances(self.aws, "--instance-ids", node.target)
        return f"{instance.private_dns_name.partition('.')[0]}."

    def _find_instances(self, roles: Sequence[Role]) -> list[PlatformNode]:
        instances = _list_instances(self.aws, "pending,running,stopped")
        cluster = self.aws.cluster.name
        return [
            each.describe(cluster, role)
            for role in roles
            for each in instances
            if role_of(cluster, each.tag_values) == role
        ]


@frozen
class InstanceRestarter(Restarter):
    """Restarts the service of a node, or the task of the manager."""

    instances: SystemdRestarter
    manager: TaskRestarter

    def check_reach(self, node: PlatformNode) -> None:
        """Check the route to an instance or to the task."""
        self._select(node).check_reach(node)

    def restart(self, node: PlatformNode) -> None:
        """Restart an instance's service or the task."""
        self._select(node).restart(node)

    def _select(self, node: PlatformNode) -> Restarter:
        return self.manager if node.role == "manager" else self.instances


@frozen
class ManagerInstances(ManagerWorkers):
    """The instances that have the manager's tags."""

    aws: AwsCli
    manager: ManagerTasks

    def stop_manager(self) -> None:
        """Stop the manager's task."""
        self.manager.stop_manager()

    def find(self) -> list[PlatformNode]:
        """List the instances that have not terminated."""
        return [
            PlatformNode(
                "worker", each.instance_id, each.instance_id, ready=each.state.name != "shutting-down"
            )
            for each in _list_instances(self.aws, "pending,running,stopping,stopped,shutting-down")
            if is_manager_worker(self.aws.cluster.name, each.tag_values)
        ]

    def terminate(self, workers: Sequence[PlatformNode]) -> None:
        """Terminate instances."""
        self.aws("ec2 terminate-instances --instance-ids", *(node.target for node in workers))
