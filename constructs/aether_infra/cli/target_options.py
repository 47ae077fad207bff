"""The options that select a deployed cluster: a configuration, or a team's own stack."""

import os
from collections.abc import Callable, Sequence
from functools import wraps
from pathlib import Path
from typing import Any

import click
from attrs import frozen

from aether_infra.cli.options import cloud_option, config_option, files_option, load_one
from aether_infra.output.directory import stack_directory
from aether_infra.provisioning.deployed import read_cluster
from aether_infra.provisioning.project_directory import find_parent_config
from aether_infra.provisioning.team_stacks import find_team_stacks, is_team_stack, read_team_cluster
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.synth import DEFAULT_CONFIG


@frozen
class Target:
    """The values of `--config`, `--cloud`, `--stack` and `--cluster`."""

    files: Sequence[str] = ()
    cloud: str | None = None
    stack: str | None = None
    cluster: str | None = None

    @property
    def arguments(self) -> list[str]:
        """The options that select the same cluster in another command."""
        others = {"--cloud": self.cloud, "--stack": self.stack, "--cluster": self.cluster}
        options = [*(("-c", file) for file in self.files), *others.items()]
        return [word for flag, value in options if value for word in (flag, value)]

    @property
    def _has_config(self) -> bool:
        if self.files or os.environ.get("AETHER_CONFIG") or DEFAULT_CONFIG.exists():
            return True
        return bool(find_parent_config() and not find_team_stacks())

    def selects_cluster(self) -> bool:
        """Check whether the options or the current directory select a cluster."""
        return bool(self._has_config or self.stack or self.cluster or find_team_stacks())

    def find(self) -> DeployedCluster:
        """Find the cluster of a configuration. Without one, find the cluster in the team's own stacks."""
        if self.stack and (self.files or self.cloud):
            raise click.UsageError("--stack replaces the configuration and --cloud: use one or the other")
        if self.stack or (not self._has_config and find_team_stacks()):
            return read_team_cluster(self.stack, self.cluster)
        section = load_one(self.files, self.cloud, safeguards=False)
        source = section.config.source
        name = section.config.cluster.name
        if self.cluster not in {None, name}:
            message = f"{source} describes {name}. For your own stack, add --stack"
            raise click.BadParameter(message, param_hint="--cluster")
        return read_cluster(section)

    def find_name(self) -> str:
        """Return the cluster's name, without reading the state if there is a configuration."""
        if self._has_config and not (self.stack or self.cluster):
            return load_one(self.files, self.cloud, safeguards=False).config.cluster.name
        return self.find().name

    def find_configured_stack(self) -> Path | None:
        """Return the directory of `--stack`, if that stack was synthesized from a configuration."""
        directory = stack_directory(self.stack or "")
        return directory if self.stack and directory.is_dir() and not is_team_stack(directory) else None


def target_options(function: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that select a cluster, which the command receives as `target`."""
    option = files_option(
        "files", help="Configuration file. Default: $AETHER_CONFIG or the nearest aether.toml."
    )
    return option(_pass_target(function))


def target_arguments(function: Callable[..., Any]) -> Callable[..., Any]:
    """Like `target_options`, but the configuration can also be an argument."""
    return config_option(_pass_target(function))


def _pass_target(function: Callable[..., Any]) -> Callable[..., Any]:
    @cloud_option
    @click.option("--stack", help="Name or directory of your own stack, instead of a configuration.")
    @click.option("--cluster", help="Name of the cluster, if your own stacks contain several.")
    @wraps(function)
    def callback(files: Sequence[str], cloud: str, stack: str, cluster: str, **others: Any) -> Any:
        return function(target=Target(files, cloud, stack, cluster), **others)

    return callback
