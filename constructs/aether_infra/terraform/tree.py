"""Cached lookups in the construct tree, and its validation.

Reading an attribute of a construct is a round trip to Node.js. A construct never moves, so these results never change.
"""

from collections.abc import Callable, Iterable
from functools import wraps

import jsii
from cdktf import TerraformDataSource, TerraformProvider, TerraformResource, TerraformStack
from constructs import IConstruct, IValidation


def once_per_construct[ConstructT: IConstruct, Result](
    function: Callable[[ConstructT], Result],
) -> Callable[[ConstructT], Result]:
    """Cache a function's result in the construct that it is called with, so that both have the same lifetime."""
    key = f"_{function.__module__}.{function.__name__}"

    @wraps(function)
    def cached(construct: ConstructT) -> Result:
        results: dict[str, Result] = vars(construct)
        if key not in results:
            results[key] = function(construct)
        return results[key]

    return cached


@once_per_construct
def scopes_of(construct: IConstruct) -> tuple[IConstruct, ...]:
    """The constructs from the app down to this one."""
    return tuple(construct.node.scopes)


@once_per_construct
def stack_of(construct: IConstruct) -> TerraformStack:
    """The stack that a construct is in."""
    return TerraformStack.of(construct)


@once_per_construct
def type_of(block: TerraformResource | TerraformDataSource | TerraformProvider) -> str:
    """The Terraform type of a block, such as `aws_vpc`."""
    return block.terraform_resource_type


def add_validation(construct: IConstruct, find_problems: Callable[[], Iterable[str]]) -> None:
    """Report the problems that a function finds at synthesis, after all Aspects have run."""
    construct.node.add_validation(_Validation(find_problems))


@jsii.implements(IValidation)
class _Validation:
    def __init__(self, find_problems: Callable[[], Iterable[str]]) -> None:
        self._find_problems = find_problems

    def validate(self) -> list[str]:
        return list(self._find_problems())
