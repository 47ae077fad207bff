"""Finds a deployed cluster in the Terraform state of a team's own stack."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Final

from attrs import evolve, frozen

from aether_infra.cluster.aether_versions import RELEASES, find_release
from aether_infra.errors import OutputError, UsageError
from aether_infra.output.directory import check_saved, read_stack, stack_directory
from aether_infra.provisioning.environment import data_directory
from aether_infra.provisioning.state_reader import State, StateResource, naming_stack, parse_state, pull_state
from aether_infra.provisioning.terraform import command_line, run_terraform
from aether_infra.remote.deployment import DeployedCluster, NotDeployedError

MARKER: Final = "aether_infra"
"""Field of the output that every cluster construct adds to a team's own stack."""


@frozen
class _Found:
    """A cluster, and the stack that has deployed it."""

    stack: str
    cluster: DeployedCluster


def find_team_stacks() -> list[Path]:
    """List the synthesized stacks that contain a cluster construct."""
    return list(filter(is_team_stack, sorted(stack_directory("").glob("*"))))


def is_team_stack(directory: Path) -> bool:
    """Check whether a synthesized stack has the output that a cluster construct adds to a team's own stack."""
    try:
        outputs = read_stack(directory).get("output", {})
    except OSError, OutputError:
        return False
    return any(_describes_cluster(each.get("value")) for each in outputs.values())


def read_team_cluster(stack: str | None, name: str | None) -> DeployedCluster:
    """Read a cluster that a team's own stack has deployed.

    Args:
        stack: name or directory of the stack; default: every synthesized stack that contains a cluster.
        name: name of the cluster; default: the only one.
    """
    directories = [_find_directory(stack)] if stack else find_team_stacks()
    found = [each for directory in directories for each in _read_clusters(directory)]
    if not found:
        where = ", ".join(map(str, directories)) or stack_directory("")
        raise NotDeployedError(
            f"no cluster construct was deployed from {where}. Deploy the stack, or run terraform init in it. "
            "For a cluster from a configuration file, use -c FILE"
        )
    matching = _merge_workloads([each for each in found if name in {None, each.cluster.name}])
    if len(matching) == 1:
        return evolve(matching[0].cluster, stack=stack or "")
    problem = "there are several clusters" if matching else f"there is no cluster {name}"
    choices = (f"--stack {each.stack} --cluster {each.cluster.name}" for each in matching or found)
    raise UsageError(f"{problem}. Use: {'; '.join(choices)}")


def _find_directory(stack: str) -> Path:
    for directory in (stack_directory(stack), Path(stack)):
        if directory.is_dir():
            return directory
    raise NotDeployedError(f"{stack_directory(stack)} does not exist: {stack} was not deployed from here")


def _merge_workloads(found: Sequence[_Found]) -> list[_Found]:
    """Make one Aether cluster of a managed Kubernetes cluster and its workload.

    The former has the credentials, and the latter decides the namespace and the secrets.
    """
    clusters = [each.cluster for each in found]
    workloads = {each.name: each for each in clusters if each.cloud == "kubernetes"}
    managed = {each.name for each in clusters if each.namespace and each.cloud != "kubernetes"}
    merged = []
    for each in found:
        if each.cluster.cloud == "kubernetes" and each.cluster.name in managed:
            continue
        workload = workloads.get(each.cluster.name, each.cluster)
        cluster = evolve(each.cluster, namespace=workload.namespace, secrets=workload.secrets)
        merged.append(_Found(each.stack, cluster))
    return merged


def _describes_cluster(value: Any) -> bool:
    return isinstance(value, dict) and MARKER in value


def _read_clusters(directory: Path) -> Iterator[_Found]:
    if not data_directory(directory).exists():
        return
    check_saved(directory, command_line(directory))
    with naming_stack(directory.name):
        text = pull_state(partial(run_terraform, directory))
    state = parse_state(text, directory.name)
    for output in filter(_describes_cluster, state.outputs.values()):
        yield _Found(directory.name, _parse_cluster(output, state))


def _parse_cluster(output: Mapping[str, Any], state: State) -> DeployedCluster:
    own = [
        each
        for each in state.resources
        if each.address in output["resources"] or _is_manager(each, output["name"])
    ]
    return DeployedCluster(
        name=output["name"],
        cloud=output["cloud"],
        compute=output["compute"],
        release=find_release(output["release"]) or RELEASES[0],
        core_nodes=output["core_nodes"],
        management_port=output["ports"]["management"],
        namespace=output.get("namespace", ""),
        secrets=output.get("secrets") or {},
        outputs={**output, **_find_manager_port(state, output["name"])},
        resources=[(each.type, each.attributes) for each in own],
    )


def _find_manager_port(state: State, cluster: str) -> dict[str, int]:
    """Read the output of the cluster's `Manager`, if it has one in the same stack."""
    for value in state.outputs.values():
        if isinstance(value, dict) and value.get("manager_of") == cluster:
            return {"manager_port": value["port"]}
    return {}


def _is_manager(resource: StateResource, cluster: str) -> bool:
    """The manager is a separate construct, so the cluster's output does not list its resources."""
    name = str(resource.attributes.get("name") or resource.attributes.get("display_name"))
    return name in {f"{cluster}-manager", f"aether-{cluster}-manager"}
