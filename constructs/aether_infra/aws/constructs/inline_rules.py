"""Rejects a rule in a team's security group that has inline rules, because the next apply would revoke it.

Source: https://registry.terraform.io/providers/hashicorp/aws/latest/docs/resources/security_group (as of 2027-01).
"""

import re
from collections.abc import Iterator
from typing import Final

from cdktf import TerraformResource

from aether_infra.terraform.builtin import read_block, resource_address
from aether_infra.terraform.component import is_own_stack
from aether_infra.terraform.strings import resolve_tokens
from aether_infra.terraform.tree import add_validation, scopes_of, stack_of, type_of

GROUPS: Final = ("aws_security_group", "aws_default_security_group")


def reject_inline_rules(rule: TerraformResource, group_id: str, direction: str) -> None:
    """Make synthesis fail if the app declares the group of a rule with inline rules of that direction."""

    def find_problems() -> Iterator[str]:
        for group in _find_groups(rule, group_id):
            block = read_block(group)
            ignored = block.get("lifecycle", {}).get("ignore_changes") or ()
            has_rules = block.get(direction) is not None or direction in block.get("dynamic", {})
            if has_rules and ignored != "all" and direction not in ignored:
                yield (
                    f"{group.node.path} has inline {direction} rules, so the next apply would revoke this rule: "
                    f"declare them as VpcSecurityGroup{direction.title()}Rule resources and import those that are "
                    f'deployed, or add "{direction}" to the group\'s ignore_changes'
                )

    if not is_own_stack(stack_of(rule)):
        add_validation(rule, find_problems)


def _find_groups(rule: TerraformResource, group_id: str) -> Iterator[TerraformResource]:
    """Yield the app's groups that an id refers to. Across stacks, a reference is an output named after the address."""
    expression = resolve_tokens(rule, group_id)
    if not any(type_ in expression for type_ in GROUPS):  # Searching the app is slow.
        return
    for each in scopes_of(rule)[0].node.find_all():
        if isinstance(each, TerraformResource) and type_of(each) in GROUPS:
            address = resource_address(each)
            if stack_of(each) is stack_of(rule):
                pattern = rf"(?<!data\.){re.escape(address)}[.\[]"
            else:
                pattern = rf"{re.escape(stack_of(each).node.id)}\.outputs\..*{address.replace('.', '')}id"
            if re.search(pattern, expression):
                yield each
