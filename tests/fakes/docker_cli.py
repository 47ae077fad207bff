"""A fake of Docker's or Podman's CLI, and of a registry with immutable tags.

Its state is `docker.json`, next to the executable. `tests/integration/image/` makes the same calls with the real ones.
Sources:
    https://docs.docker.com/reference/cli/docker/
    https://docs.docker.com/build/builders/drivers/
    https://docs.podman.io/en/latest/markdown/podman-push.1.html
    https://github.com/awslabs/amazon-ecr-credential-helper
    https://docs.aws.amazon.com/AmazonECR/latest/userguide/image-tag-mutability.html
"""

import json
import os
import sys
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path
from typing import Any, TextIO

PASSWORD = "registry-token"  # noqa: S105 - of this fake
DEFAULTS = {
    "running": True,
    "platforms": ["linux/amd64"],  # without any, Buildx is not installed
    "is_podman": False,
    "driver": "docker",  # that of the selected builder
    "helper_key": None,  # with `ecr-login` as the credential helper, the access key that may push
    "offline": False,
    "may_push": True,
    "images": {},
    "logins": {},
    "pushed": {},
    "calls": [],
}


class Docker:
    """Installs the fake, and reads and changes its state."""

    def __init__(self, directory: Path) -> None:
        from direct_cli import call_directly
        from python_executable import write_python_executable

        directory.mkdir(exist_ok=True)
        self.executable = directory / "docker"
        write_python_executable(self.executable, "import docker_cli\ndocker_cli.main()\n")
        call_directly(self.executable, respond)
        self._file = directory / "docker.json"
        self._file.write_text(json.dumps(DEFAULTS), "utf-8")

    def __getitem__(self, name: str) -> Any:
        return json.loads(self._file.read_bytes())[name]

    def change(self, **changes: Any) -> None:
        self._file.write_text(json.dumps(json.loads(self._file.read_bytes()) | changes), "utf-8")


def describe_image(platform: str, entry_point: list[str] | None = None, **facts: Any) -> dict[str, Any]:
    system, architecture = platform.split("/")
    return {"Os": system, "Architecture": architecture, "Config": {"Entrypoint": entry_point}, **facts}


def _build(state: dict[str, Any], options: list[str], directory: str) -> None:
    values = dict(option.partition("=")[::2] for option in options)
    assert values.keys() <= {"--build-arg", "--load", "--no-cache", "--platform", "--pull", "--tag"}
    argument, _, value = values["--build-arg"].partition("=")
    assert f"ARG {argument}" in Path(directory, "Dockerfile").read_text("utf-8")
    if state["offline"]:
        sys.exit("ERROR: failed to solve: failed to resolve source metadata")
    if values["--platform"] not in {"linux/amd64", *state["platforms"]}:
        sys.exit("exec /bin/sh: exec format error")
    if state["driver"] == "docker" or "--load" in values:
        state["images"][values["--tag"]] = describe_image(values["--platform"], Base=value)


def _push(state: dict[str, Any], name: str, environment: Mapping[str, str]) -> str:
    has_helper_key = state["helper_key"] == environment.get("AWS_ACCESS_KEY_ID", "")
    if name not in state["images"]:
        sys.exit(f"An image does not exist locally with the tag: {name}")
    if name.partition("/")[0] not in state["logins"] and not has_helper_key:
        sys.exit("no basic auth credentials")
    if not state["may_push"]:
        sys.exit("denied: User is not authorized to perform: ecr:InitiateLayerUpload")
    if name in state["pushed"]:
        sys.exit("tag invalid: The image tag already exists and cannot be overwritten")
    digest = f"sha256:{sha256(json.dumps(state['images'][name]).encode()).hexdigest()}"
    state["pushed"][name] = digest
    if state["is_podman"]:
        return ""
    return f"5f70bf18a086: Pushed\n{name.rpartition(':')[2]}: digest: {digest} size: 1234"


def _answer(state: dict[str, Any], arguments: list[str], stdin: str, environment: Mapping[str, str]) -> str:  # noqa: C901, PLR0911, PLR0912 - a case for each command
    match arguments:
        case _ if not state["running"]:
            sys.exit("Cannot connect to the Docker daemon at unix:///var/run/docker.sock.")
        case ["version", "--format", "{{json .}}"] if state["is_podman"]:
            return json.dumps({"Client": {"Os": "linux", "OsArch": "linux/amd64"}})
        case ["push", "--digestfile", file, name] if state["is_podman"]:
            _push(state, name, environment)
            Path(file).write_text(state["pushed"][name], "utf-8")
        case ["buildx", "version"] if state["platforms"]:
            return "github.com/docker/buildx v0.13.1"
        case ["buildx", "build", *options, directory] if state["platforms"]:
            _build(state, options, directory)
        case ["login", *_] if state["helper_key"]:
            sys.exit("error storing credentials - err: exit status 1, out: `not implemented`")
        case ["version", "--format", "{{json .}}"]:
            return json.dumps({"Server": {"Os": "linux", "Arch": "amd64"}})
        case ["buildx", "inspect", "--bootstrap"] if state["platforms"]:
            return f"Name: default\nPlatforms: {', '.join(state['platforms'])}"
        case ["image", "inspect", name]:
            return json.dumps([state["images"].get(name) or sys.exit(f"No such image: {name}")])
        case ["login", "--username", user, "--password-stdin", host]:
            state["logins"][host] = user if stdin.strip() == PASSWORD else sys.exit("401 Unauthorized")
        case ["login", host]:
            if host not in state["logins"]:
                sys.exit("Error: Cannot perform an interactive login from a non TTY device")
        case ["build", *options, directory] if state["platforms"] or "--load" not in options:
            _build(state, options, directory)
        case ["tag", source, name]:
            state["images"][name] = state["images"][source]
        case ["push", name]:
            return _push(state, name, environment)
        case _:
            sys.exit(f"docker: unknown arguments: {arguments}")
    return "Succeeded"


def respond(argv: list[str], stdin: str, environment: Mapping[str, str], stdout: TextIO) -> None:
    """Run one command. A failure raises `SystemExit`."""
    file = Path(argv[0]).with_name("docker.json")
    state = json.loads(file.read_bytes())
    state["calls"].append(argv[1:])
    try:
        print(_answer(state, argv[1:], stdin, environment), file=stdout)
    finally:
        file.write_text(json.dumps(state), "utf-8")


def main() -> None:
    respond(sys.argv, sys.stdin.read() if "--password-stdin" in sys.argv else "", os.environ, sys.stdout)
