"""Warnings about nodes that run old settings, on clouds that cannot update a running VM.

Terraform cannot replace such VMs one at a time, so it ignores their user data and the operator replaces them. A `check`
block warns on every plan and apply until that is done.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from hashlib import sha256

from attrs import evolve
from cdktf import TerraformLocal
from constructs import Construct

from aether_infra.cluster.machine import Machine
from aether_infra.terraform.builtin import ListCheck
from aether_infra.terraform.strings import to_expression, to_token


def add_revision(
    scope: Construct, machine: Machine, render: Callable[[Machine], str], *settings: object
) -> TerraformLocal:
    """Add a local value that changes whenever a core node's VM would have to be replaced.

    Args:
        scope: the cluster.
        machine: what a core node runs.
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
    return TerraformLocal(
        scope, "revision", to_token(f"nonsensitive(sensitive(sha256(jsonencode({values}))))")
    )


def check_core_nodes(
    scope: Construct, revision: TerraformLocal, running: Mapping[str, str], advice: str
) -> None:
    """Warn while core nodes run another revision than the configured one.

    Args:
        scope: the cluster.
        revision: the result of `add_revision`.
        running: maps the command that replaces each core node to an expression for the revision that the node runs.
        advice: what else to do for each node.
    """
    current = f"local.{revision.friendly_unique_id}"
    commands = ", ".join(f'{found} == {current} ? "" : "{command}"' for command, found in running.items())
    message = (
        "Core nodes still run their previous image or settings, because a running VM cannot be updated. Replace them "
        f"one at a time, from the stack's directory. {advice}"
    )
    ListCheck(scope, "core-nodes-updated", f"compact([{commands}])", message)
