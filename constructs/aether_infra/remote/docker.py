"""Builds and pushes container images with the user's Docker or Podman."""

import re
import shlex
import shutil
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from attrs import evolve, frozen

from aether_infra.errors import CommandError, Remedy, UsageError
from aether_infra.remote.executables import AccessError, Executable, ExecutableError, child_environment

DOCKER: Final = Executable(
    "docker",
    "https://docs.docker.com/get-started/get-docker/, or install Podman",
    json_options=("--format", "{{json .}}"),
)
PODMAN: Final = evolve(DOCKER, name="podman")
PLATFORMS: Final = {"x86_64": "linux/amd64", "arm64": "linux/arm64"}
"""Docker's name for each CPU architecture."""
INSTALL_EMULATOR: Final = "docker run --privileged --rm tonistiigi/binfmt --install"
"""Source: https://docs.docker.com/build/building/multi-platform/#install-qemu-manually (as of 2026-12)."""
READ_ONLY_HELPER: Final = re.compile(r"(?i)credential.*(?:not |un)implemented")
"""The error of a login if the credential helper fetches its own credentials and stores none, as `ecr-login` does."""
STANDARD_ERROR: Final = 2


@frozen
class LocalImage:
    """An image in the engine's store."""

    platform: str
    entry_point: tuple[str, ...]


def find_engine() -> Engine:
    """Return Docker, or else Podman. The executable `docker` can be either.

    Raises:
        UsageError: neither is installed, or the engine does not respond.
    """
    executable = PODMAN if not shutil.which(DOCKER.name) and shutil.which(PODMAN.name) else DOCKER
    try:
        version = executable.query("version")
    except ExecutableError as error:
        title = executable.name.title()
        purpose = f"Start {title}, or get access to its socket, until this succeeds"
        remedy = Remedy(purpose, [f"{executable.name} version"])
        raise UsageError(f"{title} does not respond: {error.output}", remedies=[remedy]) from None
    except AccessError as error:
        raise UsageError(error.message) from None
    match version:
        case {"Server": {"Os": system, "Arch": architecture}}:
            return Engine(executable, f"{system}/{architecture}", is_podman=False)
        case {"Server": {"OsArch": platform}} | {
            "Client": {"OsArch": platform}
        }:  # On Linux, it has no server.
            return Engine(executable, platform, is_podman=True)
    raise UsageError(f"`{executable.name} version` describes neither Docker nor Podman. Install one of them")


@frozen
class Engine:
    """Docker or Podman."""

    executable: Executable
    platform: str
    """Its own platform, such as `linux/amd64`."""
    is_podman: bool

    @property
    def title(self) -> str:
        """The product's name, for messages."""
        return "Podman" if self.is_podman else "Docker"

    def format_command(self, *arguments: str) -> str:
        """Return a command for the user to run."""
        return shlex.join([self.executable.name, *arguments])

    def require_emulator(self, platform: str) -> None:
        """Raise a `UsageError` if Docker cannot run the steps of a build for a platform. Podman cannot tell."""
        if platform == self.platform or self.is_podman:
            return
        try:
            builder = self.executable.run("buildx inspect --bootstrap")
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

    def inspect_image(self, name: str, platform: str) -> LocalImage:
        """Describe a local image.

        Raises:
            UsageError: the engine does not have the image for this platform.
        """
        try:
            image = self._inspect(name)
        except ExecutableError as error:
            message = f"{self.title} does not have the image {name}: {error.output}"
            raise self._explain_missing(message, name, platform) from None
        if image.platform != platform:
            # An image can have several platforms. Only recent versions of Docker can describe another than their own.
            with suppress(ExecutableError):
                image = self._inspect(name, "--platform", platform)
        if image.platform != platform:
            message = f"{name} is for {image.platform}, but the nodes need {platform}"
            raise self._explain_missing(message, name, platform)
        return image

    def _inspect(self, name: str, *options: str) -> LocalImage:
        # With `--format`, Docker would print an object, and Podman a list.
        found, *_ = evolve(self.executable, json_options=()).query("image inspect", *options, name)
        entry_point = (found.get("Config") or {}).get("Entrypoint") or ()
        return LocalImage(f"{found['Os']}/{found['Architecture']}", tuple(entry_point))

    def _explain_missing(self, message: str, name: str, platform: str) -> UsageError:
        build = self.format_command(*self._find_build_command(), "--platform", platform, "--tag", name, ".")
        pull = self.format_command("pull", "--platform", platform, name)
        return UsageError(
            message, remedies=[Remedy("To build it", [build]), Remedy("To download it", [pull])]
        )

    def _find_build_command(self) -> list[str]:
        """A builder in a container keeps its result to itself without `--load`, which only Buildx accepts.

        Source: https://docs.docker.com/build/builders/drivers/#loading-to-local-image-store (as of 2027-01).
        """
        if not self.is_podman:
            with suppress(ExecutableError):
                self.executable.run("buildx version")
                return ["buildx", "build", "--load"]
        return ["build"]

    def build(self, directory: Path, name: str, platform: str, arguments: Mapping[str, str]) -> None:
        """Build an image without any cache, so that it gets the current security fixes."""
        options = [f"--build-arg={argument}={value}" for argument, value in arguments.items()]
        options += [f"--platform={platform}", "--pull", "--no-cache", f"--tag={name}"]
        if self.run_visibly(*self._find_build_command(), *options, str(directory)):
            return
        message = (
            f"`{self.executable.name} build` failed: see its output above. It downloads from GitHub's registry, "
            "Docker Hub, Ubuntu's package mirrors and Maven Central"
        )
        if self.is_podman and platform != self.platform:
            message += f". To build for {platform}, Podman also needs the package qemu-user-static"
        raise CommandError(message)

    def log_in(self, host: str, user: str, password: str) -> None:
        """Store the credentials for a registry."""
        self.executable.run("login --username", user, "--password-stdin", host, stdin=password)

    def push(self, name: str, environment: Mapping[str, str]) -> str:
        """Push an image, and return the digest that the registry has for it.

        Args:
            name: the image.
            environment: further variables, for a credential helper.
        """
        executable = self.executable.bind(**environment)
        if self.is_podman:
            with TemporaryDirectory() as directory:
                file = Path(directory, "digest")
                executable.run("push --digestfile", str(file), name, timeout=None)
                return file.read_text("utf-8").strip()
        if found := re.search(
            r"\bdigest: (sha256:[0-9a-f]{64})\b", executable.run("push", name, timeout=None)
        ):
            return found[1]
        raise CommandError(f"`docker push {name}` did not print a digest")

    def run_visibly(self, *arguments: str) -> bool:
        """Run a command that can prompt, and show its output on standard error. Return whether it succeeded."""
        # With attestations, a registry would list each build as three images.
        environment = child_environment({"BUILDX_NO_DEFAULT_ATTESTATIONS": "1"})
        command = [self.executable.find(), *arguments]
        return not subprocess.call(command, env=environment, stdout=STANDARD_ERROR)  # noqa: S603 - the user's own engine
