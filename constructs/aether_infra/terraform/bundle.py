"""The bundle as a file of a stack, from which a resource uploads it."""

from cdktf import Fn, TerraformStack
from constructs import Construct

from aether_infra.bundle.archive import pack_bundle
from aether_infra.terraform.assets import add_asset
from aether_infra.terraform.tree import once_per_construct, stack_of


def read_bundle_base64(scope: Construct) -> str:
    """A token for the bundle in base64.

    Unlike a path, the content is the same in an export. It is no secret, but as a sensitive value it fills no plan.
    """
    content: str = Fn.sensitive(Fn.filebase64(_add_file(stack_of(scope))))
    return content


@once_per_construct
def _add_file(stack: TerraformStack) -> str:
    return add_asset(stack, "aether-bundle", "bundle.tar", pack_bundle()).path
