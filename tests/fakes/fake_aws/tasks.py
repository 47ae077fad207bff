"""Simulates the tasks of ECS services, which moto does not.

Sources are paths under https://docs.aws.amazon.com (as of 2026-12).
"""

import os
import time
from datetime import UTC, datetime
from ipaddress import IPv4Address
from typing import Any
from uuid import uuid4

from attrs import define, field
from moto.core.responses import ActionResult
from moto.ecs.responses import EC2ContainerServiceResponse as Ecs
from moto.elbv2.responses import ELBV2Response
from moto.logs.models import logs_backends
from moto.secretsmanager.models import secretsmanager_backends

from fake_aws import bundles
from fake_aws.faults import FAULTS

START_SECONDS = float(os.environ.get("FAKE_AWS_START_SECONDS", "3"))
"""Time until a node is healthy, or has failed permanently. Set the variable to make nodes boot slowly."""
MISSING = "missing"
"""An image whose name contains this word does not exist. All others do."""
CANNOT_START = "aether-infra: the node cannot start: "
RESTARTS = (
    "forceNewDeployment",
    "loadBalancers",
    "networkConfiguration",
    "serviceRegistries",
    "taskDefinition",
)
"""Parameters of UpdateService that start a new deployment, according to botocore's model of ECS."""


@define
class Task:
    """A task of a service. A service has only one at a time, whatever its desired count."""

    ecs: Any
    service: Any
    definition: Any
    failure: str
    """Why it fails to start; empty if it does start."""
    previous: Any = None
    """The task definition of the service's last completed deployment."""
    reason: str = ""
    """The `rolloutStateReason` of its deployment."""
    subnets: tuple[str, ...] = ()
    """Those in which ECS may have placed it."""
    is_replaced: bool = False
    id: str = field(factory=lambda: uuid4().hex)
    created_at: datetime = field(factory=lambda: datetime.now(UTC))
    ready_at: float = field(factory=lambda: time.monotonic() + START_SECONDS)

    @property
    def arn(self) -> str:
        return f"{self.service.cluster_arn.replace(':cluster/', ':task/')}/{self.id}"

    @property
    def address(self) -> str:
        return str(IPv4Address("10.0.0.0") + int(self.id[:6], 16))

    @property
    def is_up(self) -> bool:
        return self.runs and not FAULTS.has(self.service.name, "cut-off")

    @property
    def failed(self) -> bool:
        return bool(self.failure) and time.monotonic() > self.ready_at

    @property
    def has_exited(self) -> bool:
        """Whether its node has failed, so that only its log has the cause."""
        return self.failed and self.failure.startswith(CANNOT_START)

    @property
    def is_stopped(self) -> bool:
        return (
            self.is_replaced
            or self.failed
            or self.service.status != "ACTIVE"
            or not self.service.desired_count
        )

    @property
    def runs(self) -> bool:
        return (
            not self.is_stopped
            and time.monotonic() > self.ready_at
            and not FAULTS.has(self.service.name, "crash", "crash-loop", "zone-outage")
            and FAULTS.lost_subnet not in self.subnets
        )

    @property
    def breaker(self) -> dict[str, bool]:
        return dict(getattr(self.service, "deployment_configuration", {}).get("deploymentCircuitBreaker", {}))

    def describe(self) -> dict[str, Any]:
        """Source: /AmazonECS/latest/developerguide/healthcheck.html (an essential container without a check)."""
        containers = self.definition.container_definitions
        healthy = self.runs and all(
            "healthCheck" in each for each in containers if each.get("essential", True)
        )
        reason = "Essential container in task exited" if self.has_exited else self.failure
        return {
            "taskArn": self.arn,
            "clusterArn": self.service.cluster_arn,
            "taskDefinitionArn": self.definition.arn,
            "group": f"service:{self.service.name}",
            "startedBy": f"ecs-svc/{self.id}",
            "createdAt": self.created_at,
            "desiredStatus": "STOPPED" if self.is_stopped else "RUNNING",
            "lastStatus": "RUNNING" if self.runs else "STOPPED" if self.is_stopped else "PENDING",
            "healthStatus": "HEALTHY" if healthy else "UNKNOWN",
            "enableExecuteCommand": bool(getattr(self.service, "enable_execute_command", False)),
            "containers": [
                {
                    "name": each["name"],
                    "exitCode": 1 if self.has_exited and each["name"] == "aether" else None,
                    "runtimeId": f"{self.id}-1",
                    "networkInterfaces": [{"privateIpv4Address": self.address}],
                }
                for each in containers
            ],
            "stoppedReason": (reason or "Stopped by the scheduler") if self.is_stopped else None,
        }

    def describe_deployment(self) -> dict[str, Any]:
        """Source: /AmazonECS/latest/developerguide/deployment-circuit-breaker.html (it starts no more tasks)."""
        failed = self.failed and self.breaker.get("enable")
        return {
            "id": f"ecs-svc/{self.id}",
            "status": "PRIMARY",
            "taskDefinition": self.definition.arn,
            "rolloutState": "FAILED" if failed else "COMPLETED" if self.runs else "IN_PROGRESS",
            "rolloutStateReason": self.reason,
        }


TASKS: list[Task] = []
"""The tasks of all accounts and regions, oldest first."""


def current_tasks(ecs: Any) -> list[Task]:
    """The newest task of each service in one account and region."""
    return [task for task in TASKS if task.ecs is ecs and not task.is_replaced]


def find_up_nodes() -> list[str]:
    """The core nodes that run, in all accounts and regions."""
    return [task.service.name for task in TASKS if task.is_up and task.service.name.startswith("node-")]


def describe_nodes() -> dict[str, Any]:
    """The core nodes, for `faults.py`."""
    return {
        task.service.name: {
            "id": task.id,
            "is_up": task.is_up,
            "subnets": task.subnets,
            "is_starting": time.monotonic() <= task.ready_at,
            "settings": [
                task.definition.container_definitions[0]["image"],
                task.service.network_configuration["awsvpcConfiguration"]["assignPublicIp"],
            ],
        }
        for task in TASKS
        if task.service.name.startswith("node-")
    }


def report_target_health() -> None:
    """ECS registers its tasks as targets. Source: /AmazonECS/latest/developerguide/service-load-balancing.html."""
    describe = ELBV2Response.describe_target_health

    def describe_target_health(self: Any) -> Any:
        addresses = [each["Id"] for each in self._get_param("Targets") or ()]
        for task in TASKS:
            if addresses == [task.address]:
                passes = task.is_up and not FAULTS.has(task.service.name, "check-fails")
                health = {"State": "healthy" if passes else "unhealthy"}
                return ActionResult({"TargetHealthDescriptions": [{"TargetHealth": health}]})
        return describe(self)

    ELBV2Response.describe_target_health = describe_target_health


def find_failure(ecs: Any, definition: Any) -> str:
    """A task fails if its image is missing, a secret has no value, or it cannot get its bundle.

    Secrets outside this account are ignored.

    Sources: /AmazonECS/latest/developerguide/task_cannot_pull_image.html, and secrets-envvar-secrets-manager.html.
    """
    secrets = secretsmanager_backends[ecs.account_id][ecs.region_name].secrets
    for container in definition.container_definitions:
        if MISSING in container["image"]:
            return f"CannotPullContainerError: {container['image']}: not found"
        for reference in container.get("secrets", []):
            arn = ":".join(reference["valueFrom"].split(":")[:7])
            if ":secretsmanager:" in arn and arn in secrets and not secrets[arn].versions:
                return f"{arn} has no value"
    cause = bundles.find_failure(ecs.account_id, definition)
    return cause and CANNOT_START + cause


def log_failure(task: Task) -> None:
    """Source: /AmazonECS/latest/developerguide/specify-log-config.html (the name of the stream)."""
    node = task.definition.container_definitions[0]
    options = node["logConfiguration"]["options"]
    logs = logs_backends[task.ecs.account_id][task.ecs.region_name]
    stream = (options["awslogs-group"], f"{options['awslogs-stream-prefix']}/{node['name']}/{task.id}")
    logs.create_log_stream(*stream)
    logs.put_log_events(*stream, [{"timestamp": int(1000 * time.time()), "message": task.failure}])


def deploy(ecs: Any, service: Any, reason: str = "") -> None:
    """Replace the task of a service."""
    previous = None
    definition = ecs.describe_task_definition(service.task_definition)
    for task in current_tasks(ecs):
        if task.service is service:
            previous = task.definition if task.runs else task.previous
            FAULTS.stop(service.name, find_up_nodes(), has_new_settings=definition is not task.definition)
            task.is_replaced = True
    subnets = (service.network_configuration or {}).get("awsvpcConfiguration", {}).get("subnets", ())
    task = Task(ecs, service, definition, find_failure(ecs, definition), previous, reason, tuple(subnets))
    if task.failure.startswith(CANNOT_START):
        log_failure(task)
    TASKS.append(task)


def roll_back(ecs: Any) -> None:
    """Return each service whose deployment has failed to its last completed one, if it has one.

    Source: /AmazonECS/latest/developerguide/deployment-circuit-breaker.html.
    """
    for task in current_tasks(ecs):
        if task.failed and task.breaker.get("rollback") and task.previous not in {None, task.definition}:
            task.service.task_definition = task.previous.arn
            deploy(
                ecs, task.service, "ECS deployment circuit breaker: rolling back to the previous deployment."
            )


def install() -> None:
    """Give each service a task."""
    create, update, describe = Ecs.create_service, Ecs.update_service, Ecs.describe_services

    def change_service(self: Any, change: Any) -> ActionResult:
        FAULTS.interrupt((self._get_param("service") or "new").rpartition("/")[2])
        response: ActionResult = change(self)
        if any(self._get_param(name) not in (None, False) for name in RESTARTS):
            deploy(self.ecs_backend, response.result["service"])
        return response

    def describe_services(self: Any) -> Any:
        roll_back(self.ecs_backend)
        for task in current_tasks(self.ecs_backend):
            task.service.deployments = [task.describe_deployment()]
        return describe(self)

    def find_tasks(self: Any) -> list[Task]:
        roll_back(self.ecs_backend)
        name = (self._get_param("cluster") or "default").rpartition("/")[2]
        return [
            task
            for task in TASKS
            if task.ecs is self.ecs_backend and task.service.cluster_arn.endswith(f"/{name}")
        ]

    def list_tasks(self: Any) -> ActionResult:
        name, stopped = self._get_param("serviceName"), self._get_param("desiredStatus") == "STOPPED"
        found = [task for task in find_tasks(self) if name in {None, task.service.name}]
        return ActionResult({"taskArns": [task.arn for task in found if task.is_stopped == stopped]})

    def describe_tasks(self: Any) -> ActionResult:
        ids = {arn.rpartition("/")[2] for arn in self._get_param("tasks")}
        return ActionResult({"tasks": [task.describe() for task in find_tasks(self) if task.id in ids]})

    def stop_task(self: Any) -> ActionResult:
        (task,) = (task for task in find_tasks(self) if self._get_param("task").endswith(task.id))
        if not task.is_stopped:
            deploy(self.ecs_backend, task.service)
        return ActionResult({"task": task.describe()})

    Ecs.create_service = lambda self: change_service(self, create)
    Ecs.update_service = lambda self: change_service(self, update)
    Ecs.describe_services, Ecs.list_tasks, Ecs.describe_tasks = describe_services, list_tasks, describe_tasks
    Ecs.stop_task = stop_task
    report_target_health()
