"""What a team adds to the nodes' Fargate tasks: sidecars, log drivers, dependencies and shared volumes.

This module checks what ECS would reject during the apply, and what would keep a node from running. Sources:
`ContainerDependency`, `FirelensConfiguration` and `LogConfiguration` in the API reference of ECS (as of 2026-12).
"""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any, Final, Literal

from attrs import define, field, frozen

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.task import NON_BLOCKING, container
from aether_infra.aws.limits import TASK_CONTAINERS
from aether_infra.aws.sizes import MAX_TASK_MIB
from aether_infra.cluster.node_settings import DATA_PATH
from aether_infra.cluster.tokens import contains_unknown
from aether_infra.config.checks import number, string
from aether_infra.terraform.argument_checks import (
    find_item_problems,
    find_references,
    find_value_problems,
    reject,
)
from aether_infra.terraform.unknown_maps import list_entries

type LogDriver = Literal["awsfirelens", "awslogs", "splunk"]
type LogRouter = Literal["fluentbit", "fluentd"]
type DependencyCondition = Literal["START", "HEALTHY", "COMPLETE", "SUCCESS"]

NODE: Final = "aether"
"""Name of the node's container."""
NAME: Final = string(r"[A-Za-z0-9][\w-]{0,62}", "letters, digits, _ and -", "otel")
MOUNT_PATH: Final = string(r"(?:/(?!\.\.?(?:/|$))[^/]+)+/?", "an absolute path", "/shared")
NODE_DIRECTORIES: Final = ("/app", DATA_PATH, "/tmp")  # noqa: S108 - a path in the container
STREAM_OPTIONS: Final = ("awslogs-group", "awslogs-region", "awslogs-stream-prefix")
"""The options by which the CLI finds a container's log."""
EXITS: Final = frozenset({"COMPLETE", "SUCCESS"})
MIN_RESTART_PERIOD_SECONDS: Final = 60
"""ECS does not restart a container that exits sooner; default: 300. Source: `ContainerRestartPolicy` in its API."""


@frozen(kw_only=True)
class Sidecar:
    """The arguments of `FargateCluster.add_sidecar`."""

    name: str
    image: str
    command: Sequence[str] = ()
    environment: Mapping[str, str] = field(factory=dict)
    secrets: Mapping[str, str] = field(factory=dict)
    memory_mib: int | None = None
    health_check: Sequence[str] = ()
    firelens: LogRouter | None = None
    firelens_options: Mapping[str, str] = field(factory=dict)

    def find_problems(self) -> Iterator[str]:
        """Yield the invalid arguments."""
        yield from find_references(name=self.name, memory_mib=self.memory_mib)
        yield from find_value_problems("name", self.name, NAME)
        yield from find_value_problems("memory_mib", self.memory_mib or 6, number(6, MAX_TASK_MIB, "MiB"))
        yield from find_item_problems("secrets", self.secrets, AwsConfig.secret_reference)
        kind = self.health_check[:1]
        if kind and not contains_unknown(kind) and kind[0] not in {"CMD", "CMD-SHELL"}:
            yield 'health_check must start with "CMD" or "CMD-SHELL"'
        if self.firelens_options and not self.firelens:
            yield 'firelens_options has no effect without firelens: pass firelens="fluentbit"'
        if self.firelens_options.get("config-file-type") == "s3":
            yield 'firelens_options: Fargate cannot read the file from S3. Add it to the image, and use "file"'

    def render(self, *, restarts: bool) -> dict[str, Any]:
        """The container definition. It is never essential, because a faulty sidecar would stop all nodes at once."""
        definition = container(self.name, self.image, self.environment, self.secrets) | {"essential": False}
        if self.command:
            definition["command"] = list(self.command)
        if self.memory_mib:
            definition["memory"] = self.memory_mib
        if restarts:
            definition["restartPolicy"] = {
                "enabled": True,
                "restartAttemptPeriod": MIN_RESTART_PERIOD_SECONDS,
            }
        if self.health_check:
            timing = {"interval": 10, "timeout": 5, "retries": 3, "startPeriod": 60}
            definition["healthCheck"] = {"command": list(self.health_check), **timing}
        if self.firelens:
            options = {"options": self.firelens_options} if self.firelens_options else {}
            definition["firelensConfiguration"] = {"type": self.firelens, **options}
            # ECS would add this user by itself, and every plan would then replace the task definition. Source:
            # https://github.com/hashicorp/terraform-provider-aws/pull/41394 (as of 2026-12).
            definition["user"] = "0"
        return definition


@frozen
class LogSettings:
    """The arguments of `FargateCluster.configure_logging`."""

    driver: LogDriver = "awslogs"
    options: Mapping[str, str] = field(factory=dict)
    secrets: Mapping[str, str] = field(factory=dict)

    def render(self, awslogs_options: Mapping[str, str]) -> dict[str, Any]:
        """The log configuration, with our defaults for the driver."""
        defaults = {"awslogs": awslogs_options, "splunk": NON_BLOCKING}.get(self.driver, {})
        if self.options.get("mode") == "blocking":  # This mode has no buffer, and rejects a size for it.
            defaults = {name: value for name, value in defaults.items() if name not in NON_BLOCKING}
        configuration = {
            "logDriver": self.driver,
            "options": {**defaults, **self.options},
            "secretOptions": list_entries(self.secrets, "name", "valueFrom"),
        }
        return {name: value for name, value in configuration.items() if value}


@define
class _Additions:
    """What the team has added to one container."""

    logs: LogSettings | None = None
    dependencies: dict[str, DependencyCondition] = field(factory=dict)
    volumes: dict[PurePosixPath, str] = field(factory=dict)


class TaskContainers:
    """The containers of each task of a cluster. A method that raises a `ValueError` has changed nothing."""

    def __init__(self) -> None:
        self.sidecars: dict[str, Sidecar] = {}
        self.volumes: list[str] = []
        self._additions: dict[str, _Additions] = defaultdict(_Additions)

    @property
    def _router(self) -> str | None:
        return next((name for name, each in self.sidecars.items() if each.firelens), None)

    def check_sidecar(self, sidecar: Sidecar) -> None:
        """Reject a sidecar that cannot be added to `sidecars`."""
        problems = list(sidecar.find_problems())
        if sidecar.name in {NODE, *self.sidecars}:
            problems.append(f"the tasks already have a container {sidecar.name!r}: use another name")
        if sidecar.firelens and self._router:
            problems.append(f"the tasks already have the log router {self._router!r}: remove firelens=")
        reject(problems)
        TASK_CONTAINERS.enforce(f"sidecar {sidecar.name}", len([NODE, *self.sidecars, sidecar.name]))

    def configure_logging(self, name: str, logs: LogSettings) -> None:
        """Set the log driver of a container."""
        reject([*self._find_unknown(name), *self._find_logging_problems(name, logs)])
        self._additions[name].logs = logs

    def add_dependency(self, name: str, other: str, condition: DependencyCondition) -> None:
        """Make a container wait for another one."""
        reject([*self._find_unknown(name, other), *self._find_dependency_problems(name, other, condition)])
        self._additions[name].dependencies[other] = condition

    def add_volume(self, name: str, mounts: Mapping[str, str]) -> None:
        """Add an ephemeral volume, with its path in each container."""
        reject([*self._find_unknown(*mounts), *self._find_volume_problems(name, mounts)])
        self.volumes.append(name)
        for owner, path in mounts.items():
            self._additions[owner].volumes[PurePosixPath(path)] = name

    def find_unused_router(self) -> Iterator[str]:
        """Yield a problem if no container uses the log router, which ECS rejects. Call it when the app is complete."""
        if self._router and not any(map(self._uses_router, [NODE, *self.sidecars])):
            yield f'no container uses the log router {self._router!r}: call configure_logging("awsfirelens", …)'

    def render(self, node: Mapping[str, Any], awslogs_options: Mapping[str, str]) -> list[dict[str, Any]]:
        """The container definitions of a task: that of its node, then the sidecars."""
        sidecars = [each.render(restarts=not self._must_exit(name)) for name, each in self.sidecars.items()]
        definitions = [dict(node), *sidecars]
        for definition in definitions:
            added = self._additions[definition["name"]]
            definition["logConfiguration"] = (added.logs or LogSettings()).render(awslogs_options)
            if awaited := self._list_awaited(definition["name"]):
                definition["dependsOn"] = list_entries(awaited, "containerName", "condition")
            for path, volume in added.volumes.items():
                mount = {"sourceVolume": volume, "containerPath": str(path)}
                definition["mountPoints"] = [*definition.get("mountPoints", ()), mount]
        return definitions

    def _uses_router(self, name: str) -> bool:
        logs = self._additions[name].logs
        return logs is not None and logs.driver == "awsfirelens"

    def _must_exit(self, name: str) -> bool:
        return any(each.dependencies.get(name) in EXITS for each in self._additions.values())

    def _list_awaited(self, name: str) -> dict[str, str]:
        """The dependencies of a container, including the one on its log router."""
        router = {self._router: "START"} if self._router and self._uses_router(name) else {}
        return {**router, **self._additions[name].dependencies}

    def _waits_for(self, name: str, other: str) -> bool:
        return name == other or any(self._waits_for(each, other) for each in self._list_awaited(name))

    def _find_unknown(self, *names: str) -> Iterator[str]:
        for name in names:
            if name not in {NODE, *self.sidecars}:
                yield f"the tasks have no container {name!r}: use {NODE!r} for the node, or call add_sidecar first"

    def _find_logging_problems(self, name: str, logs: LogSettings) -> Iterator[str]:
        yield from find_references(container=name, driver=logs.driver)
        yield from find_item_problems("secrets", logs.secrets, AwsConfig.secret_reference)
        if self._additions[name].logs:
            yield f"the logging of {name!r} is already configured: combine the calls"
        for option in filter(logs.options.get, STREAM_OPTIONS):
            yield f"options must not have {option}: to use another log group, pass logs= to the cluster"
        if logs.driver != "awsfirelens":
            return
        if not self._router:
            yield 'awsfirelens needs a log router: call add_sidecar(…, firelens="fluentbit") first'
        elif self._waits_for(self._router, name):
            yield f"{name!r} starts before the log router is running: use another driver for it"

    def _find_dependency_problems(self, name: str, other: str, condition: str) -> Iterator[str]:
        yield from find_references(container=name, on=other, condition=condition)
        if self._waits_for(other, name):
            yield f"{name!r} and {other!r} would wait for each other: remove one dependency"
        if other == NODE and condition != "START":
            # A node is healthy once it has joined, but its peers find it only after all containers have started.
            yield f'the task would never start if {name!r} waited for {condition} of the node: use "START"'
        if other == self._router and condition in EXITS:
            yield 'the log router must keep running: use "START" or "HEALTHY"'
        if condition == "HEALTHY" and other in self.sidecars and not self.sidecars[other].health_check:
            yield f"{other!r} has no health check: pass health_check= to add_sidecar"

    def _find_volume_problems(self, name: str, mounts: Mapping[str, str]) -> Iterator[str]:
        yield from find_references(name=name)
        yield from find_value_problems("name", name, NAME)
        yield from find_item_problems("mounts", mounts, MOUNT_PATH)
        if name in self.volumes or re.fullmatch(r"node-\d+", name):
            yield f"the tasks already have a volume {name!r}: use another name"
        if not mounts:
            yield "mounts must have the path of at least one container"
        for owner, path in mounts.items():
            is_reserved = owner == NODE and str(PurePosixPath(path)) in NODE_DIRECTORIES
            if is_reserved or PurePosixPath(path) in self._additions[owner].volumes:
                yield f"{owner!r} already uses {path}: mount the volume at another path"
