"""Fake ECS clients for the rollout gate. Each is also its clock: time passes only while the gate sleeps."""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

from attrs import define, field
from botocore.exceptions import ClientError

from aether_infra.aws.deployed.fargate.services import Services
from aether_infra.aws.deployed.fargate.update import wait_until_may_stop, wait_until_rejoined

START = datetime(2026, 12, 1, tzinfo=UTC)


@define
class Task:
    """A task that starts, joins the cluster some time later, and eventually stops."""

    arn: str
    definition: str
    deployment: str
    started: int
    joins_after: int
    stopped: int | None = None
    reason: str = ""
    exits_after: int = 0
    """How long the task keeps running after ECS has decided to stop it."""
    has_containers: bool = True
    """False if ECS could not start them. They then have no exit code."""
    log: tuple[str, ...] | None = ()
    """The lines of its node; None if the gate may not read them."""

    def has_exited(self, now: int) -> bool:
        return self.stopped is not None and now >= self.stopped + self.exits_after

    def healthy(self, now: int) -> bool:
        return self.stopped is None and now >= self.started + self.joins_after


@define
class Ecs:
    """A fake ECS client and clock, with one service for each core node."""

    size: int = 3
    delay: Callable[[], int] = lambda: 30
    now: int = 0
    tasks: dict[str, list[Task]] = field(factory=dict)
    deployments: dict[str, list[dict[str, Any]]] = field(factory=dict)
    events: dict[str, list[str]] = field(factory=dict)
    """The messages of each service, newest first."""
    launch_failure: str = ""
    """While this is set, ECS creates no task, and reports only this event."""
    errors: list[Exception] = field(factory=list)
    most_down: int = 0
    scheduled: dict[int, Callable[[], object]] = field(factory=dict)
    """Changes that the API shows only from a later time."""

    @property
    def names(self) -> list[str]:
        return [f"node-{number}" for number in range(1, self.size + 1)]

    def update(self, name: str, *, joins_after: int | None = None) -> str:
        """Create or update a service: the old task stops, and then a new one starts."""
        self.stop(name)
        tasks = self.tasks.setdefault(name, [])
        number = sum(map(len, self.tasks.values()))
        definition = f"task-definition/{name}:{number}"
        starts = self.now + (self.delay() if tasks else 0)
        delay = self.delay() if joins_after is None else joins_after
        if self.launch_failure:
            starts = 10**9
        tasks.append(Task(f"task-{number}", definition, f"deployment-{number}", starts, delay))
        self.report(name, self.launch_failure or f"has started 1 tasks: (task task-{number}).")
        for deployment in self.deployments.setdefault(name, []):
            deployment["status"] = "ACTIVE"
        primary = {"id": f"deployment-{number}", "status": "PRIMARY", "taskDefinition": definition}
        self.deployments[name].insert(0, primary)
        return definition

    def report(self, name: str, text: str) -> None:
        """Add an event. ECS omits a repeated message.

        Source: https://docs.aws.amazon.com/AmazonECS/latest/developerguide/service-event-messages.html (as of 2027-01).
        """
        events, message = self.events.setdefault(name, []), f"(service {name}) {text}"
        if events[:1] != [message]:
            events.insert(0, message)

    def stop(self, name: str, reason: str = "Scaling activity") -> None:
        for task in self.tasks.get(name, []):
            if task.stopped is None:
                task.stopped, task.reason = self.now, reason

    def healthy(self) -> set[str]:
        return {name for name, tasks in self.tasks.items() if any(task.healthy(self.now) for task in tasks)}

    def form(self) -> None:
        """Start all nodes and wait until the cluster is healthy."""
        for name in self.names:
            self.update(name)
        self.sleep(1000)
        for name in self.names:
            self.report(name, "has reached a steady state.")
        self.most_down = 0

    def wait(self, name: str, definition: str, **more: object) -> Any:
        event = {**more, "cluster": "cluster", "service": name, "task_definition": definition}
        return wait_until_rejoined(event, Services("cluster", self, None, self), self, timeout_seconds=880)

    def wait_before_rollout(self, **event: object) -> Any:
        current = {name: each[0]["taskDefinition"] for name, each in self.deployments.items()}
        nodes = {"cluster": "cluster", "core_services": self.names, "task_definitions": current}
        return wait_until_may_stop(nodes | event, Services("cluster", self, None), self, timeout_seconds=880)

    # the module `time`

    def monotonic(self) -> int:
        return self.now

    def sleep(self, seconds: int) -> None:
        for _ in range(seconds):
            self.now += 1
            if change := self.scheduled.pop(self.now, None):
                change()
            self.most_down = max(self.most_down, self.size - len(self.healthy()))

    # boto3's client

    def describe_services(self, *, cluster: str, services: list[str]) -> dict[str, Any]:
        del cluster
        if self.errors:
            raise self.errors.pop()
        found = [name for name in services if name in self.deployments]
        return {
            "services": [
                {
                    "serviceName": name,
                    "status": "ACTIVE",
                    "deployments": self.deployments[name],
                    "events": [{"message": each} for each in self.events.get(name, ())],
                }
                for name in found
            ]
        }

    def update_service(self, *, cluster: str, service: str, **given: Any) -> None:
        assert cluster
        assert given["forceNewDeployment"]
        definition = given.get("taskDefinition") or self.deployments[service][0]["taskDefinition"]
        self.update(service)
        self.deployments[service][0]["taskDefinition"] = self.tasks[service][-1].definition = definition

    def describe_task_definition(self, **_: str) -> dict[str, Any]:
        options = {"awslogs-group": "/aether/shop", "awslogs-stream-prefix": "node"}
        node = {"name": "aether", "logConfiguration": {"logDriver": "awslogs", "options": options}}
        return {"taskDefinition": {"containerDefinitions": [node]}}

    def get_log_events(self, **given: Any) -> dict[str, Any]:
        tasks = (task for each in self.tasks.values() for task in each)
        [log] = (task.log for task in tasks if given["logStreamName"] == f"node/aether/{task.arn}")
        if log is None:
            raise ClientError({"Error": {"Code": "AccessDeniedException"}}, "GetLogEvents")
        return {"events": [{"message": line} for line in log[-given["limit"] :]]}

    def list_tasks(self, *, cluster: str, serviceName: str, desiredStatus: str) -> dict[str, Any]:  # noqa: N803
        del cluster
        tasks = [task for task in self.tasks[serviceName] if task.started <= self.now]
        return {
            "taskArns": [task.arn for task in tasks if (task.stopped is None) == (desiredStatus == "RUNNING")]
        }

    def describe_tasks(self, *, cluster: str, tasks: list[str]) -> dict[str, Any]:
        del cluster
        assert tasks, "ECS rejects an empty list"
        found = [task for each in self.tasks.values() for task in each if task.arn in tasks]
        return {
            "tasks": [
                {
                    "taskArn": task.arn,
                    "taskDefinitionArn": task.definition,
                    "startedBy": task.deployment,
                    "lastStatus": "STOPPED" if task.has_exited(self.now) else "RUNNING",
                    "healthStatus": "HEALTHY" if task.healthy(self.now) else "UNKNOWN",
                    "stoppedReason": task.reason,
                    "containers": [
                        {"name": "aether"} | ({"exitCode": 1} if task.reason and task.has_containers else {})
                    ],
                }
                for task in found
            ]
        }


class RetiringEcs:
    """A fake ECS client and clock. It has three services, whose new tasks become healthy after 200 seconds."""

    def __init__(self, broken: str = "") -> None:
        self.now, self.broken = 0, broken
        self.created = {"node-1": -5000, "node-2": -9000, "node-3": -7000}
        self.replaced: list[str] = []

    def monotonic(self) -> int:
        return self.now

    def sleep(self, seconds: int) -> None:
        self.now += seconds

    def is_healthy(self, name: str) -> bool:
        return name != self.broken and self.now >= self.created[name] + 200

    def describe_services(self, services: list[str], **_: Any) -> Any:
        service = {"status": "ACTIVE", "deployments": [{"id": "1", "status": "PRIMARY"}]}
        return {"services": [{"serviceName": name, **service} for name in services]}

    def list_tasks(self, **given: Any) -> Any:
        return {"taskArns": [given["serviceName"]]}

    def describe_tasks(self, tasks: list[str], **_: Any) -> Any:
        health = "HEALTHY" if self.is_healthy(tasks[0]) else "UNKNOWN"
        created_at = START + timedelta(seconds=self.created[tasks[0]])
        return {
            "tasks": [
                {"lastStatus": "RUNNING", "healthStatus": health, "createdAt": created_at, "startedBy": "1"}
            ]
        }

    def update_service(self, service: str, **_: Any) -> None:
        assert all(map(self.is_healthy, self.created)), "two core nodes would be down"
        self.created[service] = self.now
        self.replaced.append(service)
