"""The listener rules by which several services share a load balancer."""

from collections.abc import Iterator, Sequence
from itertools import permutations, product
from typing import Final

from attrs import frozen
from cdktf_cdktf_provider_aws.lb_listener_rule import (
    LbListenerRule,
    LbListenerRuleAction,
    LbListenerRuleCondition,
    LbListenerRuleConditionHostHeader,
    LbListenerRuleConditionPathPattern,
)
from cdktf_cdktf_provider_aws.lb_target_group import LbTargetGroup
from constructs import Construct

from aether_infra.aws.limits import MAX_RULE_PRIORITY, RULE_PATHS, RULE_VALUES
from aether_infra.aws.routes import Route
from aether_infra.cluster.tokens import TOKEN
from aether_infra.config.checks import number, string
from aether_infra.terraform.argument_checks import find_item_problems, find_value_problems

PRIORITY: Final = number(1, MAX_RULE_PRIORITY)
# Source: `RuleCondition` in the API reference of Elastic Load Balancing.
PATH_PATTERN: Final = string(
    r"""[/*][\w.$/~"'@:+&*?-]{0,127}""", "a path pattern of at most 128 characters", "/orders/*"
)


@frozen
class HostRule:
    """A listener rule for a host name."""

    host_name: str
    paths: Sequence[str] = ()
    priority: int | float | None = None
    """With None, the provider puts a new rule after all others, and leaves an existing one where it is."""
    additional_names: Sequence[str] = ()

    @property
    def host_names(self) -> list[str]:
        """All names and wildcards that the rule matches."""
        return [self.host_name, *self.additional_names]

    @property
    def route(self) -> Route:
        """The requests that the rule matches."""
        return Route(self.host_names, sorted(self.paths))

    def __str__(self) -> str:
        """The requests that the rule matches, with a placeholder for each reference."""
        return TOKEN.sub("…", ", ".join(map("".join, product(self.host_names, self.paths or [""]))))

    def repeats(self, other: HostRule) -> bool:
        """Whether both rules have the same paths for one of their host names."""
        has_same_paths = self.route.paths == other.route.paths
        return has_same_paths and not set(self.route.hosts).isdisjoint(other.route.hosts)

    def find_conflicts(self, others: Sequence[HostRule]) -> Iterator[str]:
        """Yield the reasons why this rule cannot be added to a listener that has the rules `others`."""
        if self.additional_names:  # The limit of `rule_paths` assumes one host name.
            yield from map(str, RULE_VALUES.find_errors("host_name", len(self.host_names) + len(self.paths)))
        for other in others:
            if self.repeats(other):
                yield f"load_balancer forwards {self} to another cluster: give it its own host_name= or rule_paths="
            if self.priority and other.priority == self.priority:
                yield f"the rules for {other} and {self} have the same rule_priority: give each its own"

    def may_precede(self, other: HostRule) -> bool:
        """Whether the listener may evaluate this rule first. A priority that is a reference is assumed to be right."""
        if isinstance(self.priority, int) and isinstance(other.priority, int):
            return self.priority < other.priority
        return self.priority is None or other.priority is None

    def create(self, scope: Construct, id_: str, listener_arn: str, targets: LbTargetGroup) -> LbListenerRule:
        """Create the listener rule, which forwards to `targets`."""
        host = LbListenerRuleConditionHostHeader(values=self.host_names)
        conditions = [LbListenerRuleCondition(host_header=host)]
        if self.paths:
            paths = LbListenerRuleConditionPathPattern(values=list(self.paths))
            conditions.append(LbListenerRuleCondition(path_pattern=paths))
        return LbListenerRule(
            scope,
            f"{id_}-rule",
            listener_arn=listener_arn,
            priority=self.priority,
            condition=conditions,
            action=[LbListenerRuleAction(type="forward", target_group_arn=targets.arn)],
        )


def find_rule_problems(
    paths: Sequence[str], priority: float | None, *, has_rule: bool = True
) -> Iterator[str]:
    """Validate the arguments `rule_paths` and `rule_priority`."""
    if priority is not None:
        yield from find_value_problems("rule_priority", priority, PRIORITY)
    yield from find_item_problems("rule_paths", paths, PATH_PATTERN)
    yield from map(str, RULE_PATHS.find_errors("rule_paths", len(paths)))
    for name, value in (("rule_paths", paths), ("rule_priority", priority)):
        if value and not has_rule:
            yield f"{name} has no effect without a listener rule: pass load_balancer= and host_name=, or remove it"


def find_shadowed_rules(rules: Sequence[HostRule]) -> Iterator[str]:
    """Yield a problem for each rule of a listener whose requests a wider rule may match first."""
    for wide, narrow in permutations(rules, 2):
        if wide.may_precede(narrow) and wide.route.shadows(narrow.route):
            yield (
                f"rule_priority: the rule for {wide} can take the requests for {narrow} "
                f"(set it for both, with the lower number for {narrow})"
            )
