"""Builds and pushes container images with the user's Docker."""

import re
import shlex
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import frozen

from aether_infra.errors import CommandError, Remedy, UsageError
from aether_infra.remote.executables import AccessError, Executable, ExecutableError, child_environment

DOCKER: Final = Executable(
    "docker", "https://docs.docker.com/get-started/get-docker/", json_options=("--format", "{{json .}}")
)
PLATFORMS: Final = {"x86_64": "linux/amd64", "arm64": "linux/arm64"}
"""Docker's name for each CPU architecture."""
INSTALL_EMULATOR: Final = "docker run --privileged --rm tonistiigi/binfmt --install"
"""Source: https://docs.docker.com/build/building/multi-platform/#install-qemu-manually (as of 2026-12)."""
STANDARD_ERROR: Final = 2


@frozen
class LocalImage:
    """An image in Docker's store."""

    platform: str
    entry_point: tuple[str, ...]


def find_platform() -> str:
    """Return the platform of Docker's daemon, such as `linux/amd64`.

    Raises:
        UsageError: Docker is not installed, or its daemon does not respond.
    """
    try:
        server = DOCKER.query("version")["Server"]
    except ExecutableError as error:
        remedy = Remedy("Start Docker, or get access to its socket, until this succeeds", ["docker version"])
        raise UsageError(f"Docker does not respond: {error.output}", remedies=[remedy]) from None
    except AccessError as error:
        raise UsageError(error.message) from None
    return f"{server['Os']}/{server['Arch']}"


def require_emulator(platform: str) -> None:
    """Raise a `UsageError` unless Docker can run the steps of a build for another platform than its own."""
    try:
        builder = DOCKER.run("buildx inspect --bootstrap")
    except ExecutableError as error:
        raise UsageError(
            f"Docker needs Buildx to build for {platform}, the platform of the nodes: {error.output}. "
            "Install it from https://github.com/docker/buildx#installing"
        ) from None
    if not re.search(rf"(?m)^Platforms:.*\b{platform}\b", builder):
        remedy = Remedy("To install QEMU", [f"{INSTALL_EMULATOR} {platform.removeprefix('linux/')}"])
        raise UsageError(
            f"Docker has no emulator for {platform}, the platform of the nodes", remedies=[remedy]
        )


def inspect_image(name: str, platform: str) -> LocalImage:
    """Describe a local image.

    Raises:
        UsageError: Docker does not have the image for this platform.
    """
    remedies = [
        Remedy("To build it", [shlex.join(["docker", "build", "--platform", platform, "--tag", name, "."])]),
        Remedy("To download it", [shlex.join(["docker", "pull", "--platform", platform, name])]),
    ]
    try:
        image = _inspect(name)
    except ExecutableError as error:
        raise UsageError(
            f"Docker does not have the image {name}: {error.output}", remedies=remedies
        ) from None
    if image.platform != platform:
        # An image can have several platforms. Docker describes its own, and only recent versions can select another.
        with suppress(ExecutableError):
            image = _inspect(name, "--platform", platform)
    if image.platform != platform:
        raise UsageError(f"{name} is for {image.platform}, but the nodes need {platform}", remedies=remedies)
    return image


def _inspect(name: str, *options: str) -> LocalImage:
    found = DOCKER.query("image inspect", *options, name)
    entry_point = (found.get("Config") or {}).get("Entrypoint") or ()
    return LocalImage(f"{found['Os']}/{found['Architecture']}", tuple(entry_point))


def build(directory: Path, name: str, platform: str, arguments: Mapping[str, str]) -> None:
    """Build an image without any cache, so that it gets the current security fixes."""
    options = [f"--build-arg={argument}={value}" for argument, value in arguments.items()]
    options += [f"--platform={platform}", "--pull", "--no-cache", f"--tag={name}"]
    if not run_visibly("build", *options, str(directory)):
        raise CommandError(
            "`docker build` failed: see its output above. It downloads from GitHub's registry, Docker Hub, "
            "Ubuntu's package mirrors and Maven Central"
        )


def push(name: str) -> str:
    """Push an image, and return the digest that the registry has for it."""
    output = DOCKER.run("push", name, timeout=None)
    if found := re.search(r"\bdigest: (sha256:[0-9a-f]{64})\b", output):
        return found[1]
    raise CommandError(f"`docker push {name}` did not print a digest")


def run_visibly(*arguments: str) -> bool:
    """Run a command that can prompt, and show its output on standard error. Return whether it succeeded."""
    # With attestations, a registry would list each build as three images.
    environment = child_environment({"BUILDX_NO_DEFAULT_ATTESTATIONS": "1"})
    command = [DOCKER.find(), *arguments]
    return not subprocess.call(command, env=environment, stdout=STANDARD_ERROR)  # noqa: S603 - the user's own Docker
