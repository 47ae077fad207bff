"""Deletion protection that Terraform itself enforces.

Each stack has one resource, `terraform_data.protected`, with `prevent_destroy` and one instance per protected resource.
The instance key is the resource's address and the trigger is its id, so Terraform rejects any plan that removes or
replaces the resource.

`prevent_destroy` on the resource itself would not work: it disappears when the resource is removed from the
configuration, and it blocks the replacement of a resource whose creation failed, for example for lack of capacity.
Only an imported resource gets it too, because the plan that imports it has no instance in the state to protect yet.
"""

from collections.abc import Iterable, Iterator
from itertools import pairwise
from typing import Any, Final

from attrs import frozen
from cdktf import TerraformResource, TerraformStack
from constructs import Construct

from aether_infra.cluster.tokens import contains_token
from aether_infra.terraform.block_lists import BlockListElement
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.component import is_own_stack
from aether_infra.terraform.destroy_guard import guard_protected_stack, guard_unprotected_stack
from aether_infra.terraform.moves import former_addresses
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.tree import add_validation, once_per_construct, stack_of

TYPE: Final = "terraform_data"
ID: Final = "protected"


def add_protection(
    resource: TerraformResource,
    *,
    protect: bool = True,
    parts: Iterable[str] = (),
    unprotected_parts: Iterable[str] = (),
    former: str | None = None,
    pinned: str | None = None,
    identity: str | None = None,
) -> None:
    """Protect a resource from deletion and replacement once it has been created.

    Args:
        resource: the resource.
        protect: False removes the protection, even if the stack protects other resources.
        parts: names of sub-objects that an in-place update could delete, such as the pods of a StatefulSet. Terraform
            rejects a plan that removes one from this list.
        unprotected_parts: parts to unprotect, so that the next deployment can delete them.
        former: a previous address of the resource. The caller must add the `moved` block for the resource itself.
        pinned: a setting whose change would cause downtime. Terraform rejects a plan that sets, changes or removes it.
        identity: a stored copy of the resource's id, to protect instead of the id. Its owner can allow a replacement.
    """
    Protection.of(resource).add(
        _Protected(resource, protect, tuple(parts), tuple(unprotected_parts), former, pinned, identity)
    )


@once_per_construct
def _protection_of(stack: TerraformStack) -> Protection:
    return Protection(stack)


@frozen
class _Protected:
    """The arguments of `add_protection` for one resource."""

    resource: TerraformResource
    protect: bool
    parts: tuple[str, ...]
    unprotected_parts: tuple[str, ...]
    former: str | None
    pinned: str | None
    identity: str | None

    @property
    def address(self) -> str:
        return resource_address(self.resource)

    @property
    def trigger(self) -> str:
        """The value that must not change."""
        pinned = self.pinned
        if pinned and contains_token(pinned):  # `for_each` rejects a sensitive value.
            pinned = to_token(f"nonsensitive(sensitive({to_expression(pinned)}))")
        return (self.identity or f"${{{self.address}.id}}") + (f" {pinned}" if pinned else "")

    @property
    def keys(self) -> list[str]:
        """The instance keys of the resource, and of its parts that stay protected."""
        kept = (part for part in self.parts if part not in self.unprotected_parts)
        return [self.address, *(f"{self.address}[{part}]" for part in kept)]

    def list_moves(self) -> list[tuple[str, str]]:
        """The old and the new name of each instance that moves."""
        addresses = [*former_addresses(self.resource), self.address]
        if self.former and self.protect:
            addresses.insert(0, self.former)
        # Terraform allows one move to each instance, so the moves form a chain.
        moves = [
            (f'{ID}["{old}{suffix}"]', f'{ID}["{new}{suffix}"]')
            for old, new in pairwise(addresses)
            for suffix in ("", *(f"[{part}]" for part in self.parts))
        ]
        unprotected = [f"{self.address}[{part}]" for part in self.unprotected_parts]
        if not self.protect:
            unprotected += self.keys
        # `unprotected` is not in the configuration, so Terraform deletes instances that move there.
        return [*((f'{ID}["{key}"]', f'unprotected["{key}"]') for key in unprotected), *moves]


class Protection(BlockListElement):
    """The protected resources of a stack. Get it with `Protection.of`.

    Attributes:
        enabled: whether the stack has the protection resource. If so, removing every resource is rejected too.
        prerequisites: the addresses of checks that come first. If one fails, its error is not buried under one for
            each resource that seems to be missing.
    """

    def __init__(self, stack: TerraformStack) -> None:
        super().__init__(stack, f"aether-{ID}", TYPE)
        add_validation(self, self._find_conflicts)
        if not is_own_stack(stack):
            add_validation(self, self._protect_imports)
        self.enabled = False
        self.prerequisites: list[str] = []
        self._entries: list[_Protected] = []

    @staticmethod
    def of(scope: Construct) -> Protection:
        """The protection of a construct's stack."""
        return _protection_of(stack_of(scope))

    def add(self, entry: _Protected) -> None:
        """Protect or unprotect a resource. A shared resource is protected if any of its users protects it."""
        if any(each.resource is entry.resource and each.protect for each in self._entries):
            return
        self._entries = [each for each in self._entries if each.resource is not entry.resource]
        self._entries.append(entry)
        self.enabled = self.enabled or entry.protect

    def _find_conflicts(self) -> Iterator[str]:
        other = stack_of(self).node.try_find_child(ID)
        if isinstance(other, TerraformResource) and resource_address(other) == f"{TYPE}.{ID}":
            yield f"{TYPE}.{ID} protects the clusters of this stack: give {other.node.path} another id"

    def _protect_imports(self) -> list[str]:
        """Reject a plan that imports a resource only to replace it. As a validation, this runs after all Aspects."""
        for entry in self._entries:
            if entry.protect and entry.resource.to_terraform().get("import"):
                entry.resource.add_override("lifecycle.prevent_destroy", True)  # noqa: FBT003 - cdktf's signature
        return []

    def to_terraform(self) -> Any:
        """The blocks in Terraform JSON."""
        if not self.enabled:
            guard = guard_unprotected_stack(stack_of(self), (entry.address for entry in self._entries))
            return {"resource": {TYPE: guard}} if guard else {}
        ids = {}
        moved = list[tuple[str, str]]()
        for entry in self._entries:
            moved += entry.list_moves()
            if entry.protect:
                ids.update(dict.fromkeys(entry.keys, entry.trigger))
        protected: dict[str, Any] = {
            "for_each": ids,
            "triggers_replace": {"id": "${each.value}"},
            "lifecycle": {"prevent_destroy": True},
        }
        if self.prerequisites:
            protected["depends_on"] = self.prerequisites
        blocks = [{"from": f"{TYPE}.{old}", "to": f"{TYPE}.{new}"} for old, new in moved]
        return {
            "resource": {TYPE: {ID: protected, **guard_protected_stack(f"{TYPE}.{ID}")}},
            **(self._list_blocks(moved=blocks) if blocks else {}),
        }

    def to_hcl_terraform(self) -> Any:
        """The same blocks, for `export`."""
        return self.to_terraform()
