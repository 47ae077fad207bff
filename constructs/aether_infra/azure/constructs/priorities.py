"""Keeps the priorities in a network security group unique. Azure would reject a duplicate only during the apply."""

import re
from collections.abc import Iterator, Sequence
from itertools import count
from typing import Any, Final, cast

import jsii
from attrs import frozen
from cdktf import (
    Annotations,
    Aspects,
    DefaultTokenResolver,
    IAspect,
    StringConcat,
    TerraformDataSource,
    TerraformResource,
    Tokenization,
)
from cdktf_cdktf_provider_azurerm.network_security_rule import NetworkSecurityRule
from constructs import IConstruct, IValidation

from aether_infra.terraform.tree import scopes_of, stack_of

RULE_TYPE: Final = "azurerm_network_security_rule"


@frozen
class _Rule:
    """An inbound rule as Terraform will see it."""

    resource: NetworkSecurityRule
    name: str
    priority: int
    group: str
    resource_group: str
    is_conditional: bool
    """Whether it has `count` or `for_each`, so that it may not exist."""


@jsii.implements(IAspect, IValidation)
class PriorityGuard:
    """At synthesis, moves the movable rules of a group out of the way of all others, and reports other collisions.

    Args:
        owner: a resource of this package. Errors are reported for it.
        group: the network security group.

    Attributes:
        movable: the rules that give up their priority and their name if another rule has them.
    """

    def __init__(self, owner: TerraformResource, group: TerraformResource | TerraformDataSource) -> None:
        self._group = group
        self.movable: list[NetworkSecurityRule] = []
        self._problems: list[str] = []
        Aspects.of(owner).add(self)
        owner.node.add_validation(self)

    def visit(self, node: IConstruct) -> None:
        """Resolve the collisions, now that the app is complete."""
        rules = self._find_rules(scopes_of(node)[0])
        fixed = [each for each in rules if each.resource not in self.movable]
        taken = {each.priority for each in rules}
        for rule in (each for each in rules if each.resource in self.movable):
            for other in fixed:
                _give_way(rule, other, taken)
        self._problems = list(_describe_collisions(fixed))

    def validate(self) -> list[str]:
        """List the collisions that only the app's author can resolve."""
        return self._problems

    def _find_rules(self, app: IConstruct) -> list[_Rule]:
        """Find the group's rules in all stacks, whether they refer to the group or repeat its name."""
        group = self._group
        home = stack_of(self._group)
        reference = _resolve(group, group.get_string_attribute("name"))
        name = _resolve(group, getattr(group, "name_input", None) or "")
        resource_group = _resolve(group, getattr(group, "resource_group_name_input", None) or "")
        # This is how cdktf names the output that carries a reference to another stack.
        output = re.sub(r"[^\w-]", "", reference)
        remote = f"-input-{home.node.id}.outputs.cross-stack-output-{output}"

        def is_in_group(rule: _Rule) -> bool:
            if stack_of(rule.resource) is not home:
                return remote in rule.group
            return rule.group == reference or (rule.group, rule.resource_group) == (name, resource_group)

        # A team's rules can come from its own generated bindings, so their class does not identify them.
        resources = (
            cast("NetworkSecurityRule", each)
            for each in app.node.find_all()
            if isinstance(each, TerraformResource) and each.terraform_resource_type == RULE_TYPE
        )
        return [rule for rule in map(_read_rule, resources) if rule and is_in_group(rule)]


def _resolve(scope: IConstruct, value: Any) -> Any:
    resolver = DefaultTokenResolver(StringConcat())
    return Tokenization.resolve(value, scope=scope, resolver=resolver, preparing=False)


def _read_rule(resource: NetworkSecurityRule) -> _Rule | None:
    """Read a rule with its overrides. None if it is outbound, or if its priority is unknown until apply."""
    [block] = _resolve(resource, resource.to_terraform())["resource"][RULE_TYPE].values()
    if block["direction"] != "Inbound" or not isinstance(block["priority"], int):
        return None
    return _Rule(
        resource=resource,
        name=block["name"],
        priority=block["priority"],
        group=block["network_security_group_name"],
        resource_group=block["resource_group_name"],
        is_conditional="count" in block or "for_each" in block,
    )


def _give_way(rule: _Rule, other: _Rule, taken: set[int]) -> None:
    """Change the priority or the name of a rule if the other one has it."""
    resource = rule.resource
    if rule.priority == other.priority:
        resource.priority = priority = next(each for each in count(rule.priority) if each not in taken)
        taken.add(priority)
        _report_change(rule, other, f"the priority {priority} instead of {rule.priority}")
    if rule.name == other.name:
        resource.name = name = f"{rule.name}-aether"
        _report_change(rule, other, f"the name {name}")


def _report_change(rule: _Rule, other: _Rule, change: str) -> None:
    """Also order the two rules, because a deployed rule must change before the other one is created."""
    Annotations.of(rule.resource).add_info(f"uses {change}, to make room for {other.resource.node.path}")
    if stack_of(other.resource) is stack_of(rule.resource):
        address = f"{RULE_TYPE}.{rule.resource.friendly_unique_id}"
        other.resource.depends_on = list(dict.fromkeys([*(other.resource.depends_on or ()), address]))


def _describe_collisions(rules: Sequence[_Rule]) -> Iterator[str]:
    owners: dict[int, _Rule] = {}
    for rule in (each for each in rules if not each.is_conditional):
        owner = owners.setdefault(rule.priority, rule)
        if owner is not rule:
            yield (
                f"{owner.resource.node.path} and {rule.resource.node.path} both have the priority {rule.priority} "
                "in one network security group: pass another priority= to the rule that you added"
            )
