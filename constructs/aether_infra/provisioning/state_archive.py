"""Sets aside the state of a Kubernetes workload that no longer exists, so that `deploy` can start over.

On a cloud, the state names an account, which outlives the cluster, so Terraform sees for itself what was deleted.
"""

import json
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from aether_infra.clouds import CLOUDS
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.section import CloudSection
from aether_infra.output.directory import lock_directory, output_directory
from aether_infra.provisioning import refusals
from aether_infra.provisioning.deployed import read_states
from aether_infra.provisioning.environment import check_environment
from aether_infra.provisioning.state_copy import write_private
from aether_infra.provisioning.state_reader import fetch_state
from aether_infra.provisioning.target import Place
from aether_infra.provisioning.terraform import check_states_saved
from aether_infra.provisioning.terraform_runner import TerraformStack, open_stacks
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, private_file
from aether_infra.remote.preflight import Preflight
from aether_infra.synth import synthesize


def forget_cluster(section: CloudSection, confirm: Callable[[], object]) -> Path | None:
    """Move the workload's state to a file, and return that; None if the state is empty. The cluster is not touched.

    Args:
        section: the cloud's table.
        confirm: raises an exception unless the operator agrees.
    """
    check_environment(section, destroying=True)
    with lock_directory(output_directory()):
        check_states_saved()
        names = synthesize([AetherConfig.of(section)], output_directory(), [section.cloud])
        with open_stacks(names) as stacks:
            states = list(read_states(section).values())
            _check_gone(section, stacks[0], states[0])
            if not states[-1].resources:
                return None
            confirm()
            return _archive(stacks[-1], section.config.cluster.name)


def _check_gone(section: CloudSection, first: TerraformStack, deployed: DeployedCluster) -> None:
    if not deployed.resources:
        return
    if not first.is_workload:
        raise refusals.not_gone(section, f"an account on {section.cloud}")
    preflight: Preflight[Any] = CLOUDS[section.cloud].load_class("preflight")(section)
    place = None
    with suppress(AccessError):  # A deleted Kubernetes cluster does not respond.
        place = Place.find(preflight, first, deployed, "destroy")
    recorded = preflight.read_location(deployed)
    if place and any(recorded.values()) and recorded.items() <= place.location.items():
        raise refusals.not_gone(section, str(place))


def _archive(stack: TerraformStack, cluster: str) -> Path:
    suffix = f"{datetime.now(UTC):%Y%m%dT%H%M%SZ}.archived"
    if file := stack.state_file:
        return file.rename(file.with_name(f"{file.name}.{suffix}"))
    text = fetch_state(stack.directory, stack.backend)
    archive = output_directory().parent / f"terraform.{cluster}-{stack.name}.tfstate.{suffix}"
    write_private(archive, text.encode())
    state = json.loads(text)
    # Terraform accepts only the next serial, so this fails if someone has changed the state meanwhile.
    empty = state | {"serial": state["serial"] + 1, "outputs": {}, "resources": [], "check_results": None}
    with private_file(json.dumps(empty)) as path:
        stack.edit_state("state", "push", path)
    return archive
