"""Dependencies that only improve the order of a deployment, and so are left out where they would make a cycle."""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import jsii
from cdktf import (
    Aspects,
    IAspect,
    IResolveContext,
    IStringProducer,
    ITerraformDependable,
    Lazy,
    TerraformResource,
    TerraformStack,
)
from constructs import IConstruct

from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.component import is_own_stack
from aether_infra.terraform.strings import resolve
from aether_infra.terraform.tree import once_per_construct, stack_of

ADDRESS: Final = re.compile(r"(?<![\w.])(?:data\.)?\w+\.[\w-]+")


def depend_unless_cyclic(resource: TerraformResource, targets: Sequence[ITerraformDependable]) -> None:
    """Make a resource wait for those targets that do not need it, directly or through other blocks of the stack."""
    if not targets:
        return
    stack = stack_of(resource)
    addresses = [str(resolve(stack, each.fqn)).strip("${}") for each in targets]
    if not is_own_stack(stack):
        graph = _graph_of(stack)
        graph.is_complete = False  # A test can add constructs after a synthesis.
        Aspects.of(resource).add(graph)
        addresses = [Lazy.string_value(_Entry(graph, resource, each)) for each in addresses]
    resource.depends_on = [*(resource.depends_on or ()), *addresses]


def is_finding_references(stack: TerraformStack) -> bool:
    """Whether a stack is being rendered only to find the references between its blocks."""
    return _graph_of(stack).is_rendering


@jsii.implements(IAspect)
class _Graph:
    """The references between the blocks of a stack, after all overrides and Aspects."""

    def __init__(self, stack: TerraformStack) -> None:
        self._stack = stack
        self._references: dict[str, set[str]] | None = None
        self.is_rendering = False
        self.is_complete = False
        """Whether synthesis has begun. Before that, rendering the stack would fix the addresses of its blocks."""

    def visit(self, node: IConstruct) -> None:
        del node
        self.is_complete = True
        self._references = None  # The stack may have changed since an earlier synthesis.

    def add(self, source: str, target: str) -> bool:
        """Add a reference unless it makes a cycle, and return whether it was added."""
        if (
            self.is_rendering
        ):  # That calls this method again, and its result must have no optional dependency.
            return False
        if self._references is None:
            self.is_rendering = True
            try:
                self._references = _find_references(self._stack.to_terraform())
            finally:
                self.is_rendering = False
        if source not in self._references or source in _find_reachable(self._references, target):
            return False
        self._references[source].add(target)
        return True


@once_per_construct
def _graph_of(stack: TerraformStack) -> _Graph:
    return _Graph(stack)


@jsii.implements(IStringProducer)
class _Entry:
    """Produces an entry of `depends_on`. cdktf drops it from the list if it is None."""

    def __init__(self, graph: _Graph, resource: TerraformResource, target: str) -> None:
        self._graph = graph
        self._resource = resource
        self._target = target

    def produce(self, context: IResolveContext) -> str | None:
        if context.preparing or not self._graph.is_complete:
            return self._target
        return self._target if self._graph.add(resource_address(self._resource), self._target) else None


def _find_references(document: Mapping[str, Any]) -> dict[str, set[str]]:
    return {address: set(ADDRESS.findall(json.dumps(block))) for address, block in _list_blocks(document)}


def _list_blocks(document: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    groups = {"local": document.get("locals", {}), "module": document.get("module", {})}
    groups |= document.get("resource", {})
    groups |= {f"data.{type_}": blocks for type_, blocks in document.get("data", {}).items()}
    for prefix, blocks in groups.items():
        # Terraform JSON also allows a list of such objects.
        for named in blocks if isinstance(blocks, list) else [blocks]:
            yield from ((f"{prefix}.{name}", block) for name, block in named.items())


def _find_reachable(references: Mapping[str, set[str]], start: str) -> set[str]:
    reached = {start}
    pending = [start]
    while pending:
        new = references.get(pending.pop(), set()) - reached
        reached |= new
        pending += new
    return reached
