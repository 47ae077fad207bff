"""Finds a deployed cluster in the Terraform state of an `aether.toml`."""

from collections.abc import Iterable
from pathlib import Path

from attrs import evolve

from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.section import CloudSection
from aether_infra.config.stack_state import state_settings
from aether_infra.messages.progress import report
from aether_infra.output.directory import check_saved, stack_directory
from aether_infra.output.local_states import find_state, find_state_path
from aether_infra.provisioning import refusals
from aether_infra.provisioning.environment import data_directory
from aether_infra.provisioning.state_reader import (
    DamagedStateError,
    State,
    fetch_state,
    find_copies,
    local_state,
    naming_stack,
    parse_state,
)
from aether_infra.provisioning.terraform import command_line
from aether_infra.remote.deployment import DeployedCluster, NotDeployedError, WrongClusterError
from aether_infra.remote.executables import AccessError


def read_states(section: CloudSection) -> dict[str, DeployedCluster]:
    """Read what each stack of a configuration has deployed, by the suffix of the stack's name.

    Raises:
        AccessError: a state cannot be read, or belongs to another cluster.
        CommandError: Terraform could not save a state.
    """
    return {part: _read_part(section, part) for part in section.stack_suffixes}


def _read_part(section: CloudSection, part: str) -> DeployedCluster:
    state = _read_state(section, part)
    resources = [(each.type, each.attributes) for each in state.resources]
    return evolve(DeployedCluster.of(section), outputs=state.outputs, resources=resources)


def _read_workload(section: CloudSection, part: str) -> DeployedCluster:
    """Read a workload's state if the caller may. It only adds checks, because kubectl finds a workload without it."""
    try:
        return _read_part(section, part)
    except WrongClusterError:
        raise
    except (AccessError, OSError) as error:
        report(f"warning: {error}")
        return DeployedCluster.of(section)


def combine(states: Iterable[DeployedCluster]) -> DeployedCluster:
    """Describe a cluster by the outputs of its first stack, and the resources of all."""
    first, *others = states
    return evolve(first, resources=[resource for each in (first, *others) for resource in each.resources])


def read_cluster(section: CloudSection) -> DeployedCluster:
    """Read the cluster that was deployed from a configuration.

    Raises:
        AccessError: a state cannot be read or belongs to another cluster, or nothing was deployed.
    """
    config = AetherConfig.of(section)
    cloud = section.cloud
    states = {
        part: _read_workload(section, part) if part else _read_part(section, part)
        for part in section.stack_suffixes
    }
    if "" in states and not states[""].resources:
        hint = "run aether-infra deploy"
        if config.cloud.state.backend == "local":
            path = find_state(stack_directory(cloud), state_settings(config, cloud)["path"])
            hint = f"if it exists, restore its state file {path}; otherwise {hint}"
        raise NotDeployedError(f"the cluster {config.cluster.name} was not deployed on {cloud} yet: {hint}")
    return combine(states.values())


def _find_directory(section: CloudSection, part: str) -> Path:
    """Return the directory in which a stack was last deployed. In a fleet, its name starts with the cluster's."""
    alone = stack_directory(f"{section.cloud}{part}")
    in_fleet = stack_directory(f"{section.config.cluster.name}-{alone.name}")
    for directory in (in_fleet, alone):
        check_saved(directory, command_line(directory))
    return in_fleet if data_directory(in_fleet).exists() else alone


def _read_state(section: CloudSection, part: str) -> State:
    config = AetherConfig.of(section)
    name = f"{section.cloud}{part}"
    backend = config.cloud.state.backend
    settings = state_settings(config, section.cloud, part)
    directory = _find_directory(section, part)
    if backend == "local":
        settings["path"] = find_state_path(directory, settings["path"])
    block = {"cloud": settings} if backend == "cloud" else {"backend": {backend: settings}}
    with naming_stack(name):
        text = fetch_state(directory, block)
    try:
        state = parse_state(text, name)
    except DamagedStateError as error:
        if backend != "local":
            raise
        file = local_state(directory, settings)
        raise refusals.state_damaged(str(error), file, find_copies(file)) from None
    if others := state.cluster_names - {config.cluster.name}:
        raise refusals.state_of_another_cluster(section, others.pop())
    return state
