"""Reads the state of the core nodes from ECS and the load balancers. Each core node has its own ECS service."""

from __future__ import annotations

import re
from typing import Final, Literal, Unpack

from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]

from aether_infra.aws.deployed.fargate.api import (
    ContainerDefinition,
    Deployment,
    EcsClient,
    ElbClient,
    LogsClient,
    Service,
    ServiceChanges,
    Target,
    Task,
)
from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP

SMALLEST_CLUSTER: Final = 3
NODE: Final = "aether"
"""Name of the node's container."""
LAST_LINES: Final = 50
LAUNCH_FAILURE: Final = re.compile("unable to place a task|failed to launch a task|being throttled")


class Services:
    """The services of an ECS cluster.

    Attributes:
        cluster: the ECS cluster's ARN.
        outside_zones: the services that `observe` has found in a zone that their load balancer does not use.
    """

    def __init__(self, cluster: str, ecs: EcsClient, elb: ElbClient, logs: LogsClient | None = None) -> None:
        self.cluster = cluster
        self.ecs = ecs
        self.elb = elb
        self.logs = logs
        self.outside_zones: set[str] = set()

    def find(self, names: list[str]) -> dict[str, Service]:
        """The services by name, including those that were deleted recently."""
        found = self.ecs.describe_services(cluster=self.cluster, services=names)["services"]
        return {service["serviceName"]: service for service in found}

    def find_tasks(self, name: str, status: Literal["RUNNING", "STOPPED"]) -> list[Task]:
        """The tasks of a service that have a desired status."""
        arns = self.ecs.list_tasks(cluster=self.cluster, serviceName=name, desiredStatus=status)["taskArns"]
        return self.ecs.describe_tasks(cluster=self.cluster, tasks=arns)["tasks"] if arns else []

    def start_deployment(self, name: str, **changes: Unpack[ServiceChanges]) -> None:
        """Make ECS replace a service's task, or launch one."""
        self.ecs.update_service(cluster=self.cluster, service=name, forceNewDeployment=True, **changes)

    def observe(self, names: list[str]) -> dict[str, str]:
        """The state of each core node that the running cluster expects. `names` are all core nodes, in order."""
        services = self.find(names)
        states = {name: self.observe_node(services.get(name)) for name in names}
        created = max((names.index(name) + 1 for name in services), default=0)
        if created < SMALLEST_CLUSTER:  # The first deployment has not reached the other nodes.
            return states | dict.fromkeys(names[created:], DOWN)
        if created < len(names):  # The cluster grows, or its last services were deleted long ago.
            running = filter(None, map(find_primary, services.values()))
            names = names[: max(created, min(map(self.read_cluster_size, running), default=0))]
        return {name: states[name] for name in names}

    def observe_node(self, service: Service | None) -> str:
        """The state of a service's node."""
        primary = find_primary(service)
        if not service or not primary:
            return UNKNOWN
        tasks = self.find_tasks(service["serviceName"], "RUNNING")
        if all(task["lastStatus"] != "RUNNING" or task.get("healthStatus") == "UNHEALTHY" for task in tasks):
            return DOWN
        has_joined = all(is_healthy(task) and task.get("startedBy") == primary["id"] for task in tasks)
        return UP if has_joined and self.passes_checks(service, tasks[0]) else UNKNOWN

    def passes_checks(self, service: Service, task: Task) -> bool:
        """Whether a task passes the checks of its load balancers, if it has any.

        ECS keeps reporting a task as healthy after its node is cut off, or after its agent has disconnected.
        """
        for balancer in service.get("loadBalancers", ()):
            address = task["containers"][0]["networkInterfaces"][0]["privateIpv4Address"]
            target: Target = {"Id": address, "Port": balancer["containerPort"]}
            try:
                found = self.elb.describe_target_health(
                    TargetGroupArn=balancer["targetGroupArn"], Targets=[target]
                )
            except ClientError as error:
                # This update may have deleted the group. A permissions boundary may not allow the request.
                if error.response["Error"]["Code"] not in {"TargetGroupNotFound", "AccessDenied"}:
                    raise
                print(error)  # noqa: T201 - Lambda writes it to the log
                continue
            health = found["TargetHealthDescriptions"][0]["TargetHealth"]
            if "Availability Zone" in health.get("Description", ""):  # It has no reason code of its own.
                self.outside_zones.add(service["serviceName"])
            # Nothing is checked in such a zone, or without a listener. An unregistered target is also `unused`.
            if health["State"] != "healthy" and health.get("Reason") != "Target.NotInUse":
                return False
        return True

    def read_cluster_size(self, deployment: Deployment) -> int:
        """The number of core nodes that a deployment's node expects."""
        node = self._read_node(deployment["taskDefinition"])
        return next(int(each["value"]) for each in node["environment"] if each["name"] == "CORE_MAX")

    def read_start_failure(self, task: Task) -> str:
        """The line with which a task's node has exited because it cannot start; empty if none can be read."""
        if not self.logs or not any(
            each["name"] == NODE and each.get("exitCode") == 1 for each in task["containers"]
        ):
            return ""
        try:
            configuration = self._read_node(task["taskDefinitionArn"]).get("logConfiguration")
            if not configuration or configuration["logDriver"] != "awslogs":
                return ""
            options = configuration["options"]
            stream = f"{options['awslogs-stream-prefix']}/{NODE}/{task['taskArn'].rpartition('/')[2]}"
            # It returns the end of the stream.
            events = self.logs.get_log_events(
                logGroupName=options["awslogs-group"], logStreamName=stream, limit=LAST_LINES
            )["events"]
        except (BotoCoreError, ClientError) as error:
            print(error)  # noqa: T201 - Lambda writes it to the log
            return ""
        log = "\n".join(each["message"] for each in events)
        return "".join(re.findall("aether-infra: (the node cannot start: .*)", log)[-1:]).rstrip(".")

    def _read_node(self, task_definition: str) -> ContainerDefinition:
        found = self.ecs.describe_task_definition(taskDefinition=task_definition)
        (node,) = (each for each in found["taskDefinition"]["containerDefinitions"] if each["name"] == NODE)
        return node


def find_primary(service: Service | None) -> Deployment | None:
    """The newest deployment of a service; None if the service does not exist."""
    if not service or service["status"] != "ACTIVE":
        return None
    return next((each for each in service["deployments"] if each["status"] == "PRIMARY"), None)


def find_launch_failure(service: Service, *, is_rolling_back: bool) -> str:
    """Why ECS cannot launch a deployment's task; empty if it has started one since its last failure.

    Such a failure, like an exceeded quota, may leave no stopped task. The newest event comes first. Its age says
    nothing, because ECS repeats a message only after six hours. Source:
    https://docs.aws.amazon.com/AmazonECS/latest/developerguide/service-event-messages.html (as of 2027-01).
    """
    for message in (each["message"] for each in service.get("events", ())):
        # A rollback starts a task of the previous deployment.
        if "has reached a steady state" in message or ("has started" in message and not is_rolling_back):
            break
        if LAUNCH_FAILURE.search(message):
            return message.rstrip(".")
    return ""


def has_run(task: Task) -> bool:
    """Whether a task's node has started, and so has logs."""
    has_exited = any(each["name"] == NODE and "exitCode" in each for each in task["containers"])
    return has_exited or task["lastStatus"] == "RUNNING"


def is_healthy(task: Task) -> bool:
    """Whether a task is running and its health check passes."""
    return task["lastStatus"] == "RUNNING" and task.get("healthStatus") == "HEALTHY"
