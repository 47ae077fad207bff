"""The Terraform variable with which a user accepts a loss of quorum or data for one apply."""

from typing import Any, Final

from cdktf import TerraformElement, TerraformStack
from constructs import Construct

from aether_infra.cluster.names import OVERRIDE_VARIABLE
from aether_infra.terraform.tree import once_per_construct, stack_of

HOW_TO_OVERRIDE: Final = (
    f"apply once with TF_VAR_{OVERRIDE_VARIABLE}=true, or deploy with --allow-destructive "
    f"(in a child module, set {OVERRIDE_VARIABLE} = true in its module block)"
)
OUTAGE_OVERRIDE: Final = f"To accept an outage instead, {HOW_TO_OVERRIDE}."
DESCRIPTION: Final = "Accept that an Aether cluster loses its quorum or data. Set it for one apply only."


def allows_destructive(scope: Construct) -> str:
    """Return the Terraform expression that is true if the user accepts destructive changes."""
    _declare(stack_of(scope))
    return f"var.{OVERRIDE_VARIABLE}"


@once_per_construct
def _declare(stack: TerraformStack) -> TerraformElement:
    return _Variable(stack, OVERRIDE_VARIABLE)


class _Variable(TerraformElement):
    """The declaration. Unlike `TerraformVariable`, its name does not depend on the stack's naming scheme."""

    def to_terraform(self) -> Any:
        """The block in Terraform JSON."""
        return {
            "variable": {OVERRIDE_VARIABLE: {"type": "bool", "default": False, "description": DESCRIPTION}}
        }

    def to_hcl_terraform(self) -> Any:
        """The same block, for `cdktf synth --hcl`."""
        arguments = {
            "type": {"value": "bool", "isBlock": False, "type": "simple", "storageClassType": "any"},
            "default": False,
            "description": DESCRIPTION,
        }
        return {"variable": {OVERRIDE_VARIABLE: arguments}}
