"""Assigns static IP addresses to several clusters in one subnet."""

from constructs import Construct, IConstruct

from aether_infra.terraform.pinning import pin_value
from aether_infra.terraform.tree import once_per_construct


def claim_position(scope: Construct, subnet: object, *, argument: str) -> int:
    """Number the constructs that need static addresses in a subnet, from 0 in creation order.

    The number is pinned, because the addresses would change with it.

    Args:
        scope: the construct.
        subnet: the construct that creates the subnet, or the subnet's id.
        argument: the construct's argument for setting its addresses explicitly.
    """
    claimed = _claimed_subnets(scope.node.root)
    position = claimed.count(subnet)
    claimed.append(subnet)
    message = (
        f"{scope.node.path} has the static addresses of position ${{self.output.value}} in its subnet, and would move "
        f"to position {position}. Restore the order of the clusters, or pass its current address as {argument}=."
    )
    pin_value(scope, "subnet-slot", str(position), message)  # The id is part of an address.
    return position


@once_per_construct
def _claimed_subnets(_app: IConstruct) -> list[object]:
    """The subnet of each claim so far. Several stacks can share a subnet."""
    return []
