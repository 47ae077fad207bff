"""Every compute type has the guards that "Review a change" lists for it.

These probes only find the guards. `tests/integration/provisioning/test_documented_mistakes.py` makes each mistake.
"""

import json
import re
from collections.abc import Callable
from typing import Any

import pytest
from cdktf import App, Testing
from edits import COMPUTE_TYPES, DIRECTORY, RC4, Example
from protections_page import promises
from synthesis import synthesized_stacks
from team_stacks import CLASSES, IMAGE, TeamStack

from aether_infra.cluster.names import DESTROY_GUARD
from aether_infra.kubernetes import AetherWorkload, KubernetesProvider

type Stacks = list[dict[str, Any]]


def list_protected(stacks: Stacks) -> list[str]:
    blocks = (stack["resource"]["terraform_data"].get("protected", {}) for stack in stacks)
    return [key for block in blocks for key in block.get("for_each", ())]


def has_postcondition(message: str) -> Callable[[Stacks], bool]:
    def probe(stacks: Stacks) -> bool:
        blocks = (block for stack in stacks for block in stack["resource"]["terraform_data"].values())
        checks = (check for block in blocks for check in block.get("lifecycle", {}).get("postcondition", ()))
        return any(re.search(message, check["error_message"]) for check in checks)

    return probe


def has_account_pin(stacks: Stacks) -> bool:
    """A cluster in a cloud needs a pin for that account, even if it has one for its Kubernetes cluster."""
    is_in_cloud = set(stacks[0]["provider"]) != {"kubernetes"}
    return has_postcondition("would now act in" if is_in_cloud else "different Kubernetes cluster")(stacks)


PROBES: dict[str, Callable[[Stacks], bool]] = {
    "Deleting or": lambda stacks: bool(list_protected(stacks)),
    "Removing core": lambda stacks: any(re.search(r"node-\d", key) for key in list_protected(stacks)),
    "Changing the": lambda stacks: bool(re.search(r"The nodes have the ports|\[ports ", str(stacks))),
    "Restarting the": has_postcondition("restarts the whole cluster"),
    "Deploying with the credentials": has_account_pin,
    "Destroying a protected": lambda stacks: all(
        DESTROY_GUARD in each["resource"]["terraform_data"] for each in stacks
    ),
    "Deploying with the state": has_postcondition("This state belongs to"),
}
"""Whether the stacks of a cluster have the guard of a row."""


def check_column(column: str, compute: str, default: Stacks, rc4: Stacks) -> None:
    """Compare a column with the stacks of a cluster on the default release, and of one on 1.0.0-rc4."""
    found = {row: probe(rc4) for row, probe in PROBES.items()}
    # On the default release, only the check for a node that is down reads the override.
    found["Restarting a"] = "var.aether_allow_destructive" in str(default)
    assert found == {row: promises(row, column, compute) for row in found}


@pytest.mark.emulated
@pytest.mark.parametrize("name", COMPUTE_TYPES)
def test_the_column_for_terraform(name: str) -> None:
    configs = DIRECTORY / f"{name}.toml", Example(name).to_toml(RC4)
    check_column("terraform", name, *(list(synthesized_stacks(each).values()) for each in configs))


def build_own_stack(cloud: str, class_name: str, image: str) -> Stacks:
    """A team's stack with one cluster."""
    stack = TeamStack(App(), "shop", cloud, class_name)
    nodes = stack.add_cluster("orders", image=image, max_nodes=None, **stack.add_parts())
    if re.match("Eks|Gke|Aks|Doks|Oke", class_name):
        KubernetesProvider(stack, "kubernetes")
        AetherWorkload(stack, "workload", image=image, max_nodes=None, cluster=nodes.cluster)
    return [json.loads(Testing.synth(stack))]


@pytest.mark.emulated
@pytest.mark.parametrize(("cloud", "class_name"), CLASSES)
def test_the_column_for_own_stacks(cloud: str, class_name: str) -> None:
    default = build_own_stack(cloud, class_name, IMAGE)
    rc4 = build_own_stack(cloud, class_name, RC4["cloud.image"])
    check_column("team", f"{cloud}-vm" if class_name == "VmCluster" else cloud, default, rc4)
