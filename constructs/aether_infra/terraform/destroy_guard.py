"""Stops `terraform destroy` before it deletes anything, with an error that says what to do.

A destroy ignores preconditions and postconditions. What it does respect is `prevent_destroy`, whose error shows only an
address, and the provisioners of the resources that it deletes.
"""

from collections.abc import Iterable
from typing import Any, Final

from cdktf import TerraformResource, TerraformStack

from aether_infra.cluster.names import DESTROY_GUARD
from aether_infra.cluster.resource_types import has_role
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.moves import has_move

KEY: Final = "To destroy the cluster, set protect to false and deploy first"
"""The key of the guard's only instance. States contain it, so it must never change."""
STILL_PROTECTED: Final = (
    "Nothing was deleted, because the cloud still protects the cluster. Deploy once with protect set to false, and "
    "then destroy again."
)
"""It has no character that is special to `sh` or `cmd`."""


def guard_protected_stack(protection: str) -> dict[str, Any]:
    """Return the `terraform_data` blocks that make a destroy fail with one error, whose address is the remedy.

    A destroy is planned in reverse order, so it never reaches `protection`, which has an error for each instance.
    """
    return _guard([protection], is_protected=True, lifecycle={"prevent_destroy": True})


def guard_unprotected_stack(stack: TerraformStack, unprotected: Iterable[str]) -> dict[str, Any]:
    """Return the `terraform_data` blocks that stop a destroy until an apply has freed the `unprotected` addresses.

    The guard depends on every resource, so an apply updates it last, and a destroy deletes it first.
    """
    if not any(has_role(address.partition(".")[0], "self_protected") for address in unprotected):
        return {}
    resources = (each for each in stack.node.find_all() if isinstance(each, TerraformResource))
    addresses = sorted(resource_address(each) for each in resources if _has_block(each))
    command = f'${{self.input.protected ? "echo {STILL_PROTECTED} && exit 1" : "exit 0"}}'
    return _guard(
        addresses, is_protected=False, provisioner=[{"local-exec": {"when": "destroy", "command": command}}]
    )


def _has_block(resource: TerraformResource) -> bool:
    """After `move_to`, cdktf renders a resource only as a `moved` block."""
    return not has_move(resource) or bool(resource.to_terraform().get("resource"))


def _guard(depends_on: list[str], *, is_protected: bool, **arguments: Any) -> dict[str, Any]:
    block = {"for_each": {KEY: ""}, "input": {"protected": is_protected}, "depends_on": depends_on}
    return {DESTROY_GUARD: block | arguments}
