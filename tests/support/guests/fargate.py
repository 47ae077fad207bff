"""Runs an ECS task definition with the Docker of a guest.

Each field becomes the option of `docker run` that AWS documents for it, and an unknown field is an error. Source:
https://docs.aws.amazon.com/AmazonECS/latest/APIReference/API_ContainerDefinition.html
"""

import json
import re
import shlex
from collections.abc import Iterator
from typing import Any

from vm_services import GATEWAY_ADDRESS, KEYS, S3_HOST, TASK_CREDENTIALS

from guests.guest import Guest
from guests.seeds import CLUSTER, VmStack, localize

SUBNET = GATEWAY_ADDRESS.removesuffix(".1")
ADDRESSES = {
    name: f"{SUBNET}.{number}" for number, name in enumerate(("node-1", "node-2", "node-3", "manager"), 10)
}
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
BUNDLE_OPTIONS = (
    f"--env=AWS_CONTAINER_CREDENTIALS_RELATIVE_URI={TASK_CREDENTIALS}",
    f"--add-host={S3_HOST}:{GATEWAY_ADDRESS}",
    f"--volume={CERTIFICATES}:{CERTIFICATES}:ro",
)
"""They give a node its task role, and make it reach and trust the fake of S3."""
ITEMS = {
    "environment": "--env={name}={value}",
    "mountPoints": "--volume=/efs/{sourceVolume}:{containerPath}",
    "secrets": "--env={name}={secret}",
    "ulimits": "--ulimit={name}={softLimit}:{hardLimit}",
}
"""The option for each item of a list."""
WITHOUT_OPTION = {"name", "image", "command", "essential", "portMappings", "healthCheck"}
"""A task has its own address, so ports are not mapped. `docker run` could only run a health check in a shell."""


class Task:
    """The task of a core node or of the manager. Its volume outlives its containers."""

    def __init__(self, guest: Guest, stack: VmStack, name: str) -> None:
        self.guest = guest
        self.name = name
        self.address = ADDRESSES[name]
        self.definition = stack.find("aws_ecs_task_definition", name)
        [self.container] = json.loads(stack.evaluate(self.definition["container_definitions"]))
        guest.store(stack.list_objects())
        guest.run(f"docker network inspect vpc || docker network create --subnet {SUBNET}.0/24 vpc")
        for volume in self.definition.get("volume", ()):
            root = stack.find("aws_efs_access_point", volume["name"])["root_directory"]["creation_info"]
            owner = f"-o {root['owner_uid']} -g {root['owner_gid']} -m {root['permissions']}"
            guest.run(f"install -d {owner} /efs/{volume['name']}")

    def start(self) -> None:
        container = self.container
        options = [f"--name={self.name}", "--network=vpc", f"--ip={self.address}", *self._limit_size()]
        options += [f"--add-host={name}.{CLUSTER}.internal:{address}" for name, address in ADDRESSES.items()]
        if self.name != "manager":
            options += BUNDLE_OPTIONS
        for field in sorted(container.keys() - WITHOUT_OPTION):
            options += _translate(field, container[field])
        command = ["docker", "run", "--detach", *options, container["image"], *container.get("command", ())]
        self.guest.run(localize(shlex.join(command)).replace("169.254.170.2", GATEWAY_ADDRESS))

    def _limit_size(self) -> list[str]:
        """On a host with cgroup v1, a guest has no controllers. `read_anonymous_mib` still measures the memory."""
        if "false" in self.guest.run("docker info --format '{{.MemoryLimit}} {{.CPUCfsQuota}}'"):
            return []
        memory = self.definition["memory"]
        return [
            f"--memory={memory}m",
            f"--memory-swap={memory}m",
            f"--cpus={int(self.definition['cpu']) / 1024}",
        ]

    @property
    def health_check(self) -> str:
        """A command that runs the health check."""
        kind, *command = self.container["healthCheck"]["command"]
        assert kind == "CMD"
        return shlex.join(["docker", "exec", self.name, *command])

    def wait_until_healthy(self) -> None:
        """Wait for the health check, but fail as soon as the container exits."""
        state = f"docker inspect --format '{{{{.State.Status}}}}' {self.name}"
        result = self.guest.wait_until(f"{self.health_check} || {{ sleep 5; {state} | grep exited; }}")
        assert "exited" not in result, self.guest.run(f"docker logs {self.name} 2>&1")

    def read_anonymous_mib(self) -> int:
        """The memory of all processes, without the Java heap, which ZGC keeps in shared memory."""
        status = self.guest.run(f"docker exec {self.name} sh -c 'cat /proc/[0-9]*/status; true'")
        return sum(map(int, re.findall(r"RssAnon:\s+(\d+)", status))) // 1024

    def stop(self) -> int:
        """Stop and delete the container, and return its exit status. It is 137 if `stopTimeout` was too short."""
        name = self.name
        return int(self.guest.run(f"docker stop {name} >&2; docker wait {name}; docker rm {name} >&2"))


def _translate(field: str, value: Any) -> Iterator[str]:
    match field, value:
        case "user", _:
            yield f"--user={value}"
        case "stopTimeout", _:
            yield f"--stop-timeout={value}"
        case "entryPoint", [executable]:
            yield f"--entrypoint={executable}"
        case "linuxParameters", _ if value == {"initProcessEnabled": True}:
            yield "--init"
        case "dockerLabels", _:
            yield from (f"--label={name}={text}" for name, text in value.items())
        case "logConfiguration", _:
            yield f"--log-driver={value['logDriver']}"
            for name, setting in value["options"].items():
                yield f"--log-opt={name.removesuffix('-prefix')}={setting}"  # ECS names the stream
        case _, list() if field in ITEMS:
            yield from (ITEMS[field].format(**each, secret=KEYS.get(each.get("name"))) for each in value)
        case _:
            raise AssertionError(f"{field} has no translation")
