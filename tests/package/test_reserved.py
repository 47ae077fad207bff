"""Snapshots of the priorities, ports and names that users cannot take. A new one needs an upgrade step."""

import re
import tomllib
from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import attrs
import pytest
from cdktf import App
from stack_json import render_app, resources
from syrupy.assertion import SnapshotAssertion
from team_stacks import CLASSES, TeamStack, list_blocks, provider_alias, render

from aether_infra import Ports, azure
from aether_infra.cluster.node_settings import RESERVED_VARIABLES
from configs import configs_of

RESERVED = tomllib.loads(Path(__file__).with_name("reserved.toml").read_text("utf-8"))
AZURE_SUBNET = (
    "/subscriptions/3f2504e0-4f89-41d3-9a0c-0305e82c3301/resourceGroups/platform"
    "/providers/Microsoft.Network/virtualNetworks/platform/subnets/nodes"
)


def assert_reserved(kind: str, taken: Iterable[object]) -> None:
    patterns = [str(each) for each in RESERVED[kind]]
    new = {str(each) for each in taken if not any(fnmatchcase(str(each), pattern) for pattern in patterns)}
    assert not new, f"new {kind}: {sorted(new)}"


def list_resources(stacks: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any]]]:
    for stack in stacks.values():
        for type_, named in stack["resource"].items():
            yield from ((type_, each) for each in named.values())


def list_bundles(stacks: dict[str, Any]) -> list[str]:
    """The names of the ConfigMaps that `for_each` creates."""
    [stack] = stacks.values()
    [bundles] = (value for name, value in stack["locals"].items() if re.search(r"_bundle_\w{8}$", name))
    return list(bundles)


def test_environment_variables(snapshot: SnapshotAssertion) -> None:
    assert sorted(RESERVED_VARIABLES) == snapshot


def test_ports_of_a_node(snapshot: SnapshotAssertion) -> None:
    ports = Ports()
    derived = [getattr(ports, name) for name, each in vars(Ports).items() if isinstance(each, property)]
    assert sorted({*attrs.astuple(ports), *derived}) == snapshot


def list_azure_priorities(class_name: str, own: Iterable[int] = ()) -> list[int]:
    """The priorities in the nodes' security group, after a team has added rules with its own."""
    app = App(outdir=mkdtemp())
    stack = TeamStack(app, "shop", "azure", class_name)
    network = azure.ExistingNetwork(stack, "network", subnet_id=AZURE_SUBNET)
    cluster = stack.add_cluster(
        "orders", network=network, management_cidrs=["10.9.0.0/16"], **stack.add_parts()
    )
    for priority in own:
        cluster.access.security_group.allow(
            f"own-{priority}", priority=priority, cidrs=["10.9.0.0/24"], port=22
        )
    return [each["priority"] for each in resources(render_app(app)["shop"], "network_security_rule")]


@pytest.mark.emulated
@pytest.mark.parametrize("class_name", ["AksCluster", "VmCluster"])
def test_other_priorities_on_azure_are_left_to_the_team(class_name: str) -> None:
    unreserved = set(list_azure_priorities(class_name)) - set(RESERVED["azure_priorities"])
    priorities = list_azure_priorities(class_name, own=unreserved)
    assert len(set(priorities)) == len(priorities)


@pytest.mark.further
@pytest.mark.parametrize("config", configs_of("kubernetes"), ids=lambda path: path.stem)
def test_names_on_kubernetes(config: Path, synthesize: Any) -> None:
    stacks = synthesize(config)
    for type_, resource in list_resources(stacks):
        if type_.startswith("kubernetes_") and "namespace" in resource["metadata"]:
            name = resource["metadata"]["name"]
            names = [name] if name != "${each.key}" else list_bundles(stacks)
            assert_reserved("kubernetes_objects", names)
        if type_ in {"kubernetes_stateful_set_v1", "kubernetes_deployment_v1"}:
            pod = resource["spec"]["template"]["spec"]
            containers = [*pod["container"], *pod.get("init_container", ())]
            assert_reserved("containers", [each["name"] for each in containers])
            assert_reserved("volumes", [each["name"] for each in pod["volume"]])


@pytest.mark.emulated
@pytest.mark.parametrize(("cloud", "class_name"), CLASSES)
def test_names_in_a_teams_stack(cloud: str, class_name: str) -> None:
    stack = render(cloud, class_name, provider_alias)["shop"]
    names = [address.rpartition(".")[2] for address, _ in list_blocks(stack)]
    names += [name for block in ("locals", "output", "variable") for name in stack.get(block, ())]
    # Names that start with the id of one of the team's constructs are inside that construct.
    assert_reserved(
        "terraform_names", [name for name in names if not re.match("orders|network|group|compartment", name)]
    )
