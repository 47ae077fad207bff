"""Serves states of 0.6.0 and earlier on Google Cloud, in which a secret's binding was named after its variable."""

from cdktf import TerraformElement, TerraformResource
from constructs import Construct

from aether_infra.terraform.builtin import Moved
from aether_infra.terraform.moves import Forgotten


def move_binding(scope: Construct, variable: str, binding: TerraformResource) -> None:
    """Add a `moved` block from the address that a binding had."""
    former = TerraformElement(scope, f"read-{variable}")
    Moved(binding, f"{binding.terraform_resource_type}.{former.friendly_unique_id}")


def forget_binding(scope: Construct, variable: str, binding: TerraformResource) -> None:
    """Add a `removed` block for the address that the predecessor of an owned binding had."""
    Forgotten(scope, f"read-{variable}", binding.terraform_resource_type)
