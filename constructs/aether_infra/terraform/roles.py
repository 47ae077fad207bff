"""Tells the change review what resources are for, where their type does not.

The roles are the value of one output. A plan has an output's old value too, so the review also knows the role of a
resource that is being deleted. A tag would not do: many resources have none, and adding one would update them.
"""

from typing import Any

from cdktf import TerraformElement, TerraformStack
from constructs import IConstruct

from aether_infra.cluster.markers import ROLES_OUTPUT
from aether_infra.terraform.component import resource_addresses
from aether_infra.terraform.tree import stack_of


def assign_role(scope: IConstruct, role: str) -> None:
    """Give a role to a resource, or to all resources in a construct.

    Args:
        scope: the resource or construct.
        role: the id of a core node, or `MANAGER` or `MANAGEMENT` of `cluster/markers.py`.
    """
    output = _find_output(scope) or _RolesOutput(stack_of(scope))
    output.assignments.append((scope, role))


def find_roles(scope: IConstruct) -> dict[str, str]:
    """The role of each resource that has one in a construct's stack, by address."""
    output = _find_output(scope)
    return output.roles if output else {}


def _find_output(scope: IConstruct) -> _RolesOutput | None:
    found = stack_of(scope).node.try_find_child(ROLES_OUTPUT)
    return found if isinstance(found, _RolesOutput) else None


class _RolesOutput(TerraformElement):
    """The output that maps addresses to roles."""

    def __init__(self, stack: TerraformStack) -> None:
        super().__init__(stack, ROLES_OUTPUT, "output")
        self.assignments: list[tuple[IConstruct, str]] = []

    @property
    def roles(self) -> dict[str, str]:
        """The role of each resource, by address."""
        return {address: role for scope, role in self.assignments for address in resource_addresses(scope)}

    def to_terraform(self) -> Any:
        """The block in Terraform JSON. It is marked as sensitive only to keep it out of Terraform's messages."""
        description = "What resources are for, as aether-infra diff reads it"
        return {
            "output": {ROLES_OUTPUT: {"value": self.roles, "description": description, "sensitive": True}}
        }
