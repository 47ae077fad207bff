"""`aether-infra image`: build the patched image of the nodes, and push images to a cluster's registry."""

import secrets
import shlex
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Final

import click

from aether_infra.cli.bundled import NODE_IMAGE
from aether_infra.cli.options import cloud_option, files_option, load_one
from aether_infra.clouds import CLOUDS
from aether_infra.cluster.aether_versions import (
    DEFAULT_IMAGE,
    DEFAULT_RELEASE,
    DEFAULT_VERSION,
    official_tag,
    release_of_image,
)
from aether_infra.config.registry_login import RegistryLogin
from aether_infra.config.section import CloudSection
from aether_infra.errors import CommandError, Remedy, UsageError
from aether_infra.messages.progress import report
from aether_infra.provisioning.deployed import read_cluster
from aether_infra.remote import docker
from aether_infra.remote.deployment import DeployedCluster, NotDeployedError
from aether_infra.remote.executables import Executable, ExecutableError

MANAGER_ENTRY_POINT: Final = ("aether-infra",)


@click.group("image")
def command() -> None:
    """Build and push container images."""


@command.command("push")
@click.argument("image", required=False)
@files_option("files", help="Configuration file. Default: $AETHER_CONFIG or the nearest aether.toml.")
@cloud_option
def push(image: str | None, files: tuple[str, ...], cloud: str | None) -> None:
    r"""Push an image to the cluster's registry, and print its keys for aether.toml.

    \b
    aether-infra image push
    aether-infra image push my-node:1.0.0

    Without IMAGE, the command builds the patched image for the nodes' CPU architecture: Aether with the current JDK
    and Netty, and a JDBC driver. It needs Docker or Podman, and the cloud's CLI. The cluster's first deployment
    creates the registry.
    """
    section = load_one(files, cloud, safeguards=False)
    platform = docker.PLATFORMS[section.architecture]
    login = _find_login(section, platform)
    engine = docker.find_engine()
    if not image:
        engine.require_emulator(platform)
    is_manager = bool(image and engine.inspect_image(image, platform).entry_point == MANAGER_ENTRY_POINT)
    cluster = _read_registry(section)
    registry = cluster.outputs["registry_url"]
    is_logged_in = _log_in(engine, login, cluster, registry.partition("/")[0])

    # Tags are immutable on AWS and Google Cloud, so every run uses a new one.
    name = f"{registry}:{datetime.now(UTC):%Y%m%d-%H%M%S}-{secrets.token_hex(3)}"
    official = _find_official_image(section)
    if image:
        engine.executable.run("tag", image, name)
    else:
        report(f"Building the patched image of {official} for {platform}")
        engine.build(NODE_IMAGE, name, platform, {"AETHER_IMAGE": official})
    # The helper must use the role that Terraform assumes. A session from before the build could have expired.
    helper_variables = {} if is_logged_in else _find_cli(cluster).environment
    pushed = f"{registry}@{_push(engine, name, cluster, helper_variables)}"

    report(f"Set these keys in {section.config.source}, and run `{cluster.command('deploy')}`:")
    if is_manager:
        click.echo(f'[cloud.manager]\nimage = "{pushed}"')
    else:
        version = official_tag(image if image and release_of_image(image) else official)
        click.echo(f'[cluster]\nversion = "{version}"\n\n[cloud]\nimage = "{pushed}"')


def _find_login(section: CloudSection, platform: str) -> RegistryLogin:
    if section.registry_login:
        return section.registry_login
    steps = [
        f'docker build --platform {platform} --pull --no-cache --tag "$IMAGE" {shlex.quote(str(NODE_IMAGE))}',
        'docker push "$IMAGE"',
    ]
    raise UsageError(
        f"Aether Infra creates no registry for {CLOUDS[section.cloud].title}",
        remedies=[Remedy("To use your own registry, set IMAGE to a name in it, and run", steps)],
    )


def _read_registry(section: CloudSection) -> DeployedCluster:
    """Read the cluster, which must have the output `registry_url`."""
    try:
        cluster = read_cluster(section)
    except NotDeployedError as error:
        cause = error.message
    else:
        if cluster.outputs.get("registry_url"):
            return cluster
        cause = "the cluster's first deployment has not finished"
    remedies = [
        DeployedCluster.of(section).remedy("To create the registry with the cluster", "deploy"),
        Remedy("If the nodes cannot start without your image, see", ["aether-infra docs image"]),
    ]
    raise NotDeployedError(f"there is no registry, because {cause}", remedies=remedies)


def _log_in(engine: docker.Engine, login: RegistryLogin, cluster: DeployedCluster, host: str) -> bool:
    """Return whether the login was stored. Otherwise a credential helper fetches its own."""
    report(f"Logging in to {host}")
    failure = f"{engine.title} cannot log in to {host}"
    if not login.command:
        report(f"If {engine.title} prompts, log in {login.hint}")
        if not engine.run_visibly("login", host):
            remedy = Remedy(f"In a terminal, log in {login.hint}", [engine.format_command("login", host)])
            raise CommandError(failure, remedies=[remedy])
        return True
    try:
        password = _find_cli(cluster).run("", *login.arguments(host)).strip()
        if login.user:
            engine.log_in(host, login.user, password)
    except ExecutableError as error:
        if not docker.READ_ONLY_HELPER.search(error.output):
            remedy = cluster.remedy("To check your credentials", "doctor --account")
            raise CommandError(f"{failure}: {error}", remedies=[remedy]) from None
        report("note: your credential helper stores no login, so the push uses the helper's credentials")
        return False
    return True


def _find_cli(cluster: DeployedCluster) -> Executable:
    cli: Executable = CLOUDS[cluster.cloud].load_module("remote.access").registry_cli(cluster)
    return cli


def _find_official_image(section: CloudSection) -> str:
    """Return Aether's own image of the version that the nodes run, so that patching never changes the version."""
    if section.config.cloud.image and release_of_image(section.image):
        return section.image
    if section.config.release.name == DEFAULT_RELEASE.name:
        return DEFAULT_IMAGE
    return DEFAULT_IMAGE.replace(DEFAULT_VERSION, str(section.config.cluster.version).removeprefix("v"))


def _push(engine: docker.Engine, name: str, cluster: DeployedCluster, variables: Mapping[str, str]) -> str:
    report(f"Pushing {name}")
    try:
        return engine.push(name, variables)
    except ExecutableError as error:
        remedies = [
            cluster.remedy("If you lack the permission to push, get it, and continue", f"image push {name}"),
            cluster.remedy("If the registry was deleted, create it again", "deploy"),
        ]
        raise CommandError(error.message, remedies=remedies) from None
