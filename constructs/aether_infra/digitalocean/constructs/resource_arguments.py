"""Changes resource arguments, with either CDKTF's prebuilt bindings or our bindings for CDK Terrain."""

from collections.abc import Callable
from typing import Any


def change_argument(resource: Any, path: str, change: Callable[[Any], Any]) -> None:
    """Replace the value of an argument. `add_override` cannot do this, because it appends to lists.

    Args:
        resource: the resource.
        path: name of the argument, prefixed with its block if it has one, such as `node_pool.tags`.
        change: computes the new value from the old one, which may be None.
    """
    block, _, name = path.rpartition(".")
    (arguments,) = resource.to_terraform()["resource"][resource.terraform_resource_type].values()
    value = change((arguments[block] if block else arguments).get(name))
    if block and hasattr(resource, "tf_change_block"):
        resource.tf_change_block(block, **{name: value})
    else:
        setattr(getattr(resource, block) if block else resource, name, value)
