"""Role bindings that belong to one cluster, for principals that several clusters can have in common.

Google identifies a binding by its resource, role, principal and condition. Two Terraform states can both create the
same binding, and the first to delete it revokes it for both. A condition that is always true, with a title that no
other state has, makes the binding distinct.

Sources (as of 2027-01): https://cloud.google.com/iam/help/conditions/resource-policies,
https://cloud.google.com/sdk/gcloud/reference/kms/keys/add-iam-policy-binding and
https://cloud.google.com/sdk/gcloud/reference/beta/secrets/add-iam-policy-binding
"""

from collections.abc import Callable
from typing import Any, Final

from cdktf import TerraformResource
from constructs import Construct

from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.moves import Forgotten

ALWAYS: Final = 'request.time > timestamp("2020-01-01T00:00:00Z")'
OWNER_ID: Final = "aether-bindings"


def add_owned_binding[Binding: TerraformResource](
    create: Callable[..., Binding], scope: Construct, id_: str, *, owner: str, **arguments: Any
) -> Binding:
    """Add a binding that no other cluster can create or revoke.

    Args:
        create: the class of an `_iam_member` resource whose target accepts conditions.
        scope: the construct that needs the binding.
        id_: an id in `scope`. States of 0.11.0 and earlier have an unconditional binding there. Terraform forgets
            that one without revoking it, because other clusters may rely on it.
        owner: a name for the readers of the policy. It need not be unique.
        arguments: the resource's arguments.
    """
    # Terraform gives this resource a random id, which also tells apart two deployments of the same program.
    marker: Any = scope.node.try_find_child(OWNER_ID) or DataResource(scope, OWNER_ID)
    condition = {"title": f"Aether {owner} {marker.id}", "expression": ALWAYS}
    binding = create(marker, id_, condition=condition, **arguments)
    Forgotten(scope, id_, binding.terraform_resource_type)
    return binding
