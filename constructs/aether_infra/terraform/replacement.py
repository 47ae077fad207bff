"""Makes Terraform create new resources before it deletes the ones they replace, even if their addresses differ.

`create_before_destroy` only orders two objects with the same address. A firewall rule for a different CIDR range has a
different address, so Terraform may delete the old rule first. However, it deletes a `create_before_destroy` resource
only after updating everything that depended on it. One `terraform_data` therefore depends on all such resources, and
is updated whenever the set changes.
"""

from hashlib import sha256
from typing import Any, Final

from cdktf import TerraformResource, TerraformStack

from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.stack_registry import add_shared
from aether_infra.terraform.tree import once_per_construct

ID: Final = "handover"
UNIQUE_SUFFIX: Final = "${substr(uuid(), 0, 6)}"
"""Ends the name of a resource that has `create_before_destroy`. The resource must ignore changes to its name.

A name that is derived from the settings is not enough. After a failed update the old object still exists, and a revert
would reuse its name. So would the replacement of an object whose creation failed.
"""


def defer_deletion(*resources: TerraformResource) -> None:
    """Delete these resources only after all others that were passed to this function have been created.

    They must be in one stack, and each must have `create_before_destroy`.
    """
    precede_deletions(*resources)


def precede_deletions(*resources: TerraformResource) -> None:
    """Create these resources before the deferred ones are deleted. They need no `create_before_destroy`."""
    handover = _handover_of(TerraformStack.of(resources[0]))
    addresses = sorted({*(handover.depends_on or ()), *map(resource_address, resources)})
    handover.depends_on = addresses
    handover.input = {"resources": sha256(" ".join(addresses).encode()).hexdigest()[:16]}


@once_per_construct
def _handover_of(stack: TerraformStack) -> DataResource:
    return add_shared(stack, ID, DataResource)


def takeover_settings(worker_group: str) -> dict[str, Any]:
    """The entries of the `runtime` output that make the manager drain a worker group once its own workers are ready.

    Terraform cannot wait for that, so the group stays in the stack, without its autoscaler.

    Args:
        worker_group: the identifier by which the cloud's `nodes.py` finds the group.
    """
    return {"keep_autoscaler": True, "worker_group": worker_group}
