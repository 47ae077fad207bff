"""Fails an apply that leaves nodes with old settings, on clouds that cannot update a running VM.

Terraform cannot replace such VMs one at a time, so it ignores their user data and the operator replaces them. Until
that is done, every plan warns, and every apply ends with an error unless it has replaced a core node.
"""

from collections.abc import Callable, Mapping
from hashlib import sha256

from attrs import evolve
from cdktf import Postcondition, TerraformLocal, TerraformResourceLifecycle
from constructs import Construct

from aether_infra.cluster.machine import Machine
from aether_infra.cluster.markers import OUTDATED_NODES
from aether_infra.terraform.builtin import DataResource, ListCheck, resource_address
from aether_infra.terraform.strings import to_expression, to_token


def add_revision(
    scope: Construct, id_: str, machine: Machine, render: Callable[[Machine], str], *settings: object
) -> TerraformLocal:
    """Add a local value that changes whenever a node's VM would have to be replaced.

    Args:
        scope: the cluster.
        id_: the construct id of the local value.
        machine: what the node runs.
        render: returns the user data of a machine.
        settings: the VM's other ignored arguments, such as its size.
    """
    # Terraform hashes only the parts that can contain references, so that the stack has no extra copy of the scripts.
    variable = [machine.image, machine.environment, machine.login_script, machine.secrets_script]
    # The bundle's digest counts, and not its place in the store, which a revert can change.
    bundle = machine.bundle and evolve(machine.bundle, script="")
    constant = render(
        evolve(machine, bundle=bundle, image="", environment={}, login_script="", secrets_script="")
    )
    values = to_expression([sha256(constant.encode()).hexdigest(), *variable, *settings])
    # The values may be sensitive, which would hide the warning. Their hash is not.
    return TerraformLocal(scope, id_, to_token(f"nonsensitive(sensitive(sha256(jsonencode({values}))))"))


def list_outdated(revision: TerraformLocal, running: Mapping[str, str]) -> str:
    """Return an expression for the commands that replace the outdated core nodes.

    Args:
        revision: the result of `add_revision`.
        running: maps the command that replaces each core node to an expression for the revision that the node runs.
    """
    current = f"local.{revision.friendly_unique_id}"
    commands = ", ".join(f'{found} == {current} ? "" : "{command}"' for command, found in running.items())
    return f"compact([{commands}])"


def require_current_nodes(scope: Construct, *lists: str, has_replaced: str, advice: str) -> None:
    """Warn in the plan, and fail the apply after all its other changes, while nodes are outdated.

    Args:
        scope: the cluster.
        lists: expressions for lists of the commands that replace the outdated nodes.
        has_replaced: an expression for whether this apply replaces a core node. It then succeeds.
        advice: how to use the commands.
    """
    outdated = TerraformLocal(scope, "outdated-nodes", to_token(f"concat({', '.join(lists)})"))
    commands = f"local.{outdated.friendly_unique_id}"
    message = (
        f"{OUTDATED_NODES}, because a running VM cannot be updated. Replace them one at a time, from the stack's "
        f"directory. {advice}"
    )
    warning = ListCheck(scope, "nodes-updated", commands, message)
    # The time is unknown in the plan, so the condition cannot block it, and every plan has a change to apply.
    time = to_token(f'length({commands}) == 0 ? "" : timestamp()')
    seen = DataResource(scope, "outdated-at", input={"time": time})
    replaced = TerraformLocal(scope, "has-replaced-node", to_token(has_replaced))
    is_done = to_token(f'{resource_address(seen)}.output.time == "" || local.{replaced.friendly_unique_id}')
    # Terraform delays some deletions until their dependents are updated, so the resource that fails has no changes.
    DataResource(
        scope,
        "nodes-current",
        lifecycle=TerraformResourceLifecycle(
            postcondition=[Postcondition(condition=is_done, error_message=warning.message)]
        ),
    )
