"""`aether-infra doctor`: check the prerequisites for deploying a configuration."""

import os
import re
import shutil
from collections.abc import Iterator, Mapping
from http.client import HTTPException
from pathlib import Path
from typing import Any, Final

import click

from aether_infra.aws.remote.credentials import AwsCredentials
from aether_infra.azure.remote.preflight import LOGIN_FILES
from aether_infra.cli.doctor_state import list_state_lookups
from aether_infra.cli.install_cdktf import protects_states
from aether_infra.cli.options import config_option, enter_project, load_files, load_preflight
from aether_infra.clouds import CLOUDS
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.problems import join_words
from aether_infra.config.section import CloudSection
from aether_infra.config.state import BACKENDS, StateConfig
from aether_infra.errors import AetherInfraError
from aether_infra.kubernetes.remote.api_server import KUBECTL
from aether_infra.provisioning.terraform import terraform
from aether_infra.remote.executables import AccessError, Executable
from aether_infra.remote.existing_resources import check_lookups
from aether_infra.remote.preflight import CheckResult, Credentials, Preflight, recommend, require
from aether_infra.synth import FleetError, render_stacks
from aether_infra.toolkit.fast_cdktf import nodejs
from aether_infra.toolkit.selection import find_extra

MIN_TERRAFORM: Final = (1, 11)
"""The first version with write-only arguments, which keep API keys out of the state."""
MIN_FOR_AWS_LOGIN: Final = {"Terraform": (1, 15), "OpenTofu": (1, 12)}
"""The first versions whose S3 backend can use the session of `aws login`. Sources (as of 2027-01):
https://github.com/hashicorp/terraform/issues/37976 and https://github.com/opentofu/opentofu/pull/3767."""
MIN_NODE: Final = (26, 0)
_HCP: Final = Credentials(("TF_TOKEN_app_terraform_io",), ("~/.terraform.d/credentials.tfrc.json",))
STATE_CREDENTIALS: Final[Mapping[str, Credentials | str]] = {
    "azurerm": Credentials(("ARM_ACCESS_KEY", "ARM_SAS_TOKEN", "ARM_CLIENT_ID", "ARM_USE_MSI"), LOGIN_FILES),
    "cloud": _HCP,
    "consul": Credentials(("CONSUL_HTTP_TOKEN",)),
    "cos": Credentials(("TENCENTCLOUD_SECRET_ID",)),
    "gcs": "gcp",
    "http": Credentials(("TF_HTTP_USERNAME", "TF_HTTP_PASSWORD")),
    "oss": Credentials(("ALICLOUD_ACCESS_KEY",)),
    "pg": Credentials(("PG_CONN_STR", "PGPASSWORD")),
    "remote": _HCP,
}
"""Where each state backend looks for credentials, or the cloud whose provider looks in the same places."""


@click.command("doctor")
@config_option
@click.option(
    "--account",
    is_flag=True,
    help="Also query the cloud account for permissions, quotas, versions and the resources that the file names.",
)
def command(files: tuple[str, ...], *, account: bool) -> int:
    r"""Check the prerequisites for a deployment, and explain how to fix any that are missing.

    \b
    aether-infra doctor
    aether-infra doctor orders.toml --account

    Without --account, only the API server of an existing Kubernetes cluster is contacted. Missing credentials are only
    a warning, because they can come from sources that doctor does not inspect. The exit code is 1 if anything else is
    missing.
    """
    results = [check_terraform(), check_node(), *check_clis()]
    try:
        configs = load_files(files)
        enter_project(configs)
    except (FleetError, click.UsageError) as error:
        results.append(CheckResult("configuration", str(error)))
    else:
        results += [result for config in configs for result in check_config(config, account=account)]
    for result in dict.fromkeys(results):
        click.echo(result)
    return 1 if any(result.fix and result.needed for result in results) else 0


def check_terraform() -> CheckResult:
    """Check the version of Terraform or OpenTofu."""
    version = read_version(terraform())
    fix = (
        "install 1.11 or later from https://developer.hashicorp.com/terraform/install, "
        "or OpenTofu and set TERRAFORM_BINARY_NAME=tofu"
    )
    return require(version or terraform().name, _major_minor(version) >= MIN_TERRAFORM, fix)


def check_node() -> CheckResult:
    """Check the version of Node.js, which runs CDKTF."""
    version = read_version(Executable(nodejs.find_node()))
    fix = f"26 or later is needed. {nodejs.advise_on_node()}"
    return require(f"Node.js {version}".strip(), _major_minor(version) >= MIN_NODE, fix)


def check_clis() -> Iterator[CheckResult]:
    """Say what the CLIs of CDKTF and CDK Terrain risk, unless `install-cdktf` has installed them."""
    risks = (
        "an interrupt can lose resources from the state and leave it locked, and after a change of the backend, its "
        "advice to migrate can overwrite another stage's state"
    )
    remedy = "Deploy with aether-infra deploy"
    if os.name != "nt":
        remedy += ", or run aether-infra install-cdktf and use that cdktf"
    for path in filter(None, map(shutil.which, ("cdktf", "cdktn"))):
        yield recommend(path, protects_states(Path(path)), f"with this CLI, {risks}. {remedy}")


def _major_minor(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", version)[:2]))


def read_version(executable: Executable) -> str:
    """Return the line in which an executable reports its version; empty if there is none."""
    try:
        output = executable.run("--version")
    except AccessError:
        return ""
    return next((line for line in output.splitlines() if re.match(r"(?:\w+ )?v\d+\.\d", line)), "")


def check_config(config: AetherConfig, *, account: bool) -> Iterator[CheckResult]:
    """Check the prerequisites of a configuration's clouds and state backend."""
    yield CheckResult(f"{config.source}, cluster {config.cluster.name}")
    for section in config.sections.values():
        preflight = load_preflight(section)
        yield check_constructs(section.cloud)
        yield from check_credentials(preflight)
        yield from check_executables(section)
        yield from preflight.check_target()
        yield preflight.check_route()
        if account:
            yield from check_lookups(preflight.list_lookups())
            yield from check_account(preflight)
            yield check_permissions(preflight)
    yield from check_state_credentials(config.cloud.state)
    if account:
        yield from check_lookups(list_state_lookups(config))


def check_constructs(name: str) -> CheckResult:
    """Check that the bindings of a cloud's provider are installed."""
    cloud = CLOUDS[name]
    try:
        cloud.load_class("stack" if cloud.has_infrastructure else "workload", find_extra(cloud.extra))
    except AetherInfraError as error:
        return CheckResult(f"constructs for {name}", str(error))
    return CheckResult(f"constructs for {name}")


def check_credentials(preflight: Preflight[Any]) -> Iterator[CheckResult]:
    """Look for the credentials of the provider, and of the executable that gets it a Kubernetes token."""
    section = preflight.section
    yield recommend(f"credentials for {section.cloud}", preflight.find_credentials(), section.credentials)
    token = preflight.token_executable
    own = preflight.token_credentials
    if section.in_kubernetes and token and own:
        yield recommend(f"credentials for {token.name}", own.exist(), own.advice)


def check_state_credentials(state: StateConfig) -> Iterator[CheckResult]:
    """Look for the credentials of a state backend that needs any, and check that it can use them."""
    name = f"credentials for the state ({state.backend})"
    advice = BACKENDS[state.backend].credentials
    if state.backend == "s3":
        aws = AwsCredentials(profile=str(state.settings.get("profile", "")))
        yield _check_aws_login(name) if aws.come_from_login() else recommend(name, aws.exist(), advice)
    elif known := STATE_CREDENTIALS.get(state.backend):
        credentials = CLOUDS[known].load_class("preflight").credentials if isinstance(known, str) else known
        yield recommend(name, credentials.exist(), advice)
    if state.backend == "azurerm":
        yield _check_storage_access(state)


def _check_aws_login(name: str) -> CheckResult:
    version = read_version(terraform())
    product = "OpenTofu" if version.startswith("OpenTofu") else "Terraform"
    major, minor = MIN_FOR_AWS_LOGIN[product]
    fix = (
        f"the S3 backend cannot use aws login before {product} {major}.{minor}. Upgrade, or use a profile with "
        "`credential_process = aws configure export-credentials --profile LOGIN_PROFILE`"
    )
    return require(name, _major_minor(version) >= (major, minor), fix)


def _check_storage_access(state: StateConfig) -> CheckResult:
    """A login alone does not open a storage account. This is a warning, because `-backend-config` can add the setting.

    Source: `Configure` in Terraform's `internal/backend/remote-state/azure/backend.go` (as of 2027-01).
    """
    has_setting = any(map(state.settings.get, ("use_azuread_auth", "resource_group_name")))
    has_variable = any(map(os.environ.get, ("ARM_USE_AZUREAD", "ARM_ACCESS_KEY", "ARM_SAS_TOKEN")))
    fix = "set use_azuread_auth = true in [cloud.state], or resource_group_name to look up the account's key"
    return recommend("access to the state's storage account", has_setting or has_variable, fix)


def list_executables(section: CloudSection) -> dict[str, list[Executable]]:
    """Map each command that can operate a configuration's cluster to the executables that it runs."""
    preflight = load_preflight(section)
    common = preflight.executables() + ([KUBECTL] if section.in_kubernetes else [])
    tunnel = [] if section.in_kubernetes else preflight.tunnel_executables()
    api = tunnel if preflight.tunnels_to_api() else []
    restart = api + ([] if section.in_kubernetes else preflight.restart_executables())
    further = {"app": api, "status": api, "logs": [], "key": restart, "restart": restart, "tunnel": tunnel}
    if section.has_manager:  # The manager is reachable only through a tunnel.
        further |= {"node": tunnel, "destroy": tunnel}
    return {name: common + executables for name, executables in further.items()}


def check_executables(section: CloudSection) -> Iterator[CheckResult]:
    """Check that the executables are installed that Terraform and the commands run."""
    token = load_preflight(section).token_executable if section.in_kubernetes else None
    if token:
        fix = f"Terraform needs it to deploy {section.cloud}-workload: {token.install}"
        yield require(token.name, shutil.which(token.name), fix)
    commands = list_executables(section)
    for each in {each.name: each for used in commands.values() for each in used if each != token}.values():
        users = join_words((name for name, used in commands.items() if each in used), "and")
        yield recommend(
            each.name, shutil.which(each.name), f"needed for aether-infra {users}: {each.install}"
        )


def check_account(preflight: Preflight[Any]) -> Iterator[CheckResult]:
    """Query a cloud account. Terraform may use different credentials, so a rejected request is only a warning."""
    section = preflight.section
    try:
        if CLOUDS[section.cloud].has_infrastructure:
            preflight.stack = render_stacks([section.config], [section.cloud])[section.cloud]
        yield from preflight.check_account()
    except (AetherInfraError, LookupError, TypeError, ValueError) as error:
        reason = error if isinstance(error, AetherInfraError) else f"unexpected response, {error!r}"
        yield CheckResult(f"account on {section.cloud}", f"not checked completely: {reason}", needed=False)


def check_permissions(preflight: Preflight[Any]) -> CheckResult:
    """Query the caller's permissions. A missing one is only a warning: it may be granted per resource."""
    cloud = preflight.section.cloud
    needed = preflight.needed_permissions()
    name = f"main permissions on {cloud}"
    page = f"See `aether-infra docs clouds/{cloud}`"
    try:
        granted = preflight.find_granted(needed)
    except (AccessError, HTTPException, LookupError, OSError, TypeError, ValueError) as error:
        return CheckResult(name, f"not checked: {error}. {page}", needed=False)
    missing = [each for each in needed if each not in granted]
    sentences = (f"not granted: {', '.join(missing)}", preflight.advise_on_permissions(missing), page)
    return recommend(name, not missing, ". ".join(filter(None, sentences)))
