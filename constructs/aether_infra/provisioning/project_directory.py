"""Finds `aether.toml` from any directory, and the directory that has its local state and its output."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.stack_state import state_settings
from aether_infra.output.directory import DEFAULT_OUTPUT
from aether_infra.output.local_states import CDKTF_CONFIG, find_state
from aether_infra.provisioning import refusals
from aether_infra.synth import DEFAULT_CONFIG

HERE: Final = Path()


def find_parent_config() -> Path | None:
    """Return the nearest `aether.toml` above the current directory, unless that directory has one itself.

    As with Git's repositories, a file of another user is not trusted: anyone can put one in `/tmp`.
    """
    if DEFAULT_CONFIG.exists():
        return None
    for parent in Path.cwd().parents:
        file = parent / DEFAULT_CONFIG
        if file.is_file():
            is_trusted = not hasattr(os, "geteuid") or file.stat().st_uid in {0, os.geteuid()}
            return Path(os.path.relpath(file)) if is_trusted else None
    return None


def find_project(configs: Sequence[AetherConfig]) -> Path:
    """Return the directory that contains the output directory of configurations, and their local states.

    That is the files' own project. But versions up to 0.7.0 always used the current directory, as cdktf does, so it is
    kept if it has the state or, without any local state, if it has been used for this.

    Raises:
        UsageError: both directories have a state.
    """
    home = _find_home(configs)
    if home.resolve() == HERE.resolve():
        return HERE
    states_here = _list_states(HERE, configs)
    states_at_home = _list_states(home, configs)
    if states_here and states_at_home:
        if {each.resolve() for each in states_here} != {each.resolve() for each in states_at_home}:
            raise refusals.two_states(states_here, states_at_home)
    elif states_here or states_at_home:
        return HERE if states_here else home
    is_used = (HERE / CDKTF_CONFIG).exists() or (HERE / DEFAULT_OUTPUT / "stacks").exists()
    return home if _is_project(home) and not is_used else HERE


def _is_project(directory: Path) -> bool:
    return (directory / DEFAULT_CONFIG).exists() or (directory / CDKTF_CONFIG).exists()


def _find_home(configs: Sequence[AetherConfig]) -> Path:
    """Return the directory of the files, or the project above it if the current directory is in that too."""
    directories = {Path(each.source).parent for each in configs}
    if len(directories) > 1:
        return HERE
    [directory] = directories
    if _is_project(directory) or _list_states(directory, configs):
        return directory
    shared = (each for each in directory.resolve().parents if Path.cwd().is_relative_to(each))
    return next((Path(os.path.relpath(each)) for each in shared if (each / CDKTF_CONFIG).exists()), directory)


def _list_states(project: Path, configs: Sequence[AetherConfig]) -> list[Path]:
    """List the local states of the configurations that exist if a directory is their project."""
    stack = project / DEFAULT_OUTPUT / "stacks" / "any"
    files = (
        find_state(stack, state_settings(config, section.cloud, part)["path"])
        for config in configs
        if config.cloud.state.backend == "local"
        for section in config.sections.values()
        for part in section.stack_suffixes
    )
    return [each for each in files if each.is_file()]
