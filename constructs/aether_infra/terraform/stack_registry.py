"""What the constructs of one stack share."""

from collections.abc import Callable, Iterator

from attrs import Factory, frozen
from cdktf import TerraformDataSource, TerraformElement, TerraformResource, TerraformStack
from constructs import Construct, IConstruct

from aether_infra.terraform.builtin import read_block
from aether_infra.terraform.tree import add_validation, once_per_construct, stack_of


@frozen
class StackRegistry:
    """What the constructs of one stack share. A stack can be of any class, so it cannot hold these as attributes."""

    names: dict[tuple[object, ...], Construct] = Factory(dict)
    """The owner of each name that must be unique, by its kind, the name and its scope."""
    data_sources: dict[str, TerraformDataSource] = Factory(dict)
    """The shared data sources, by name."""
    users: dict[IConstruct, IConstruct] = Factory(dict)
    """The construct whose provider a resource takes, if that is not its own scope."""

    @staticmethod
    def of(scope: IConstruct) -> StackRegistry:
        """The registry of a construct's stack."""
        return _registry_of(stack_of(scope))


@once_per_construct
def _registry_of(_: TerraformStack) -> StackRegistry:
    return StackRegistry()


def add_shared[Block: TerraformResource | TerraformDataSource](
    stack: TerraformStack, name: str, create: Callable[[TerraformStack, str], Block]
) -> Block:
    """Add a block at the top of a stack. It gets the Terraform name `name`, but leaves that construct id to the team.

    If the team already has a block with that address, the name starts with `aether-` instead.
    """
    if name.startswith("aether"):
        return create(stack, name)
    block = create(stack, f"aether-shared-{name}")
    if not _find_twin(block, name):
        block.override_logical_id(name)
        add_validation(block, lambda: _find_conflicts(block, name))
    return block


def _find_twin[Block: TerraformResource | TerraformDataSource](
    block: Block, name: str
) -> TerraformElement | None:
    """The team's own block of the same type with the id `name`."""
    found = stack_of(block).node.try_find_child(name)
    is_twin = getattr(found, "terraform_resource_type", None) == block.terraform_resource_type
    is_same_kind = isinstance(found, TerraformResource) == isinstance(block, TerraformResource)
    return found if isinstance(found, TerraformElement) and is_twin and is_same_kind else None


def _find_conflicts[Block: TerraformResource | TerraformDataSource](block: Block, name: str) -> Iterator[str]:
    """Two blocks with one address are merged, which is harmless only if they have the same arguments."""
    twin = _find_twin(block, name)
    if twin and twin.friendly_unique_id == name and read_block(twin) != read_block(block):
        yield f"has the same address as {twin.node.path}: create that first, or give it another id"
