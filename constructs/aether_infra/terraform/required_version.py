"""The oldest version of Terraform or OpenTofu that can apply a stack."""

from typing import Any, Final

from cdktf import TerraformElement, TerraformStack

from aether_infra.terraform.tree import once_per_construct

MIN_VERSION: Final = "1.11.0"
"""The first version with write-only arguments, of both Terraform and OpenTofu."""


@once_per_construct
def require_version(stack: TerraformStack) -> TerraformElement:
    """Make an older version stop with a clear error. An override of `terraform.required_version` on the stack wins."""
    return _RequiredVersion(stack, "aether-required-version")


class _RequiredVersion(TerraformElement):
    def to_terraform(self) -> Any:
        """The setting in Terraform JSON."""
        return {"terraform": {"required_version": f">= {MIN_VERSION}"}}
