"""Write-only arguments, which Terraform stores in neither the state nor the plan."""

from cdktf import TerraformLocal
from constructs import Construct

from aether_infra.cluster.api_keys import generated_values
from aether_infra.terraform.required_version import MIN_VERSION, require_version
from aether_infra.terraform.tree import stack_of
from aether_infra.toolkit.selection import uses_terrain


def allow_write_only_arguments(construct: Construct) -> None:
    """Declare a Terraform version that supports write-only arguments, without which CDK Terrain rejects them.

    Call this on the parent of the resources with such arguments, before it has children. There it replaces the
    project's `targetVersions`, for which `cdktn init` writes older versions than the stack's `required_version` allows.
    """
    if uses_terrain():
        construct.node.set_context(
            "targetVersions", dict.fromkeys(("terraform", "opentofu"), f">={MIN_VERSION}")
        )


def generate_api_keys(scope: Construct, id_: str = "key") -> dict[str, str]:
    """Environment variables with API keys that Terraform generates during apply, for a write-only argument.

    One key appears in two variables, so it becomes the local value `id_`.
    """
    require_version(stack_of(scope))
    service_key = f"${{{TerraformLocal(scope, id_, '${uuid()}').fqn}}}"
    return generated_values(operator_key="${uuid()}", service_key=service_key, cluster_key="${uuid()}")
