"""Finds the listener rules that take a cluster's requests. Terraform cannot list a listener's rules."""

from collections.abc import Sequence
from typing import Final, Self

from attrs import field, frozen

from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.routes import Route
from aether_infra.remote.executables import AccessError
from aether_infra.remote.routing import Routing, RoutingReport

TAKEN_NAME: Final = "Give the cluster a host name of its own, or have that rule deleted"


@frozen
class _Patterns:
    values: list[str] = field(factory=list)


@frozen
class _Condition:
    """Source: https://docs.aws.amazon.com/elasticloadbalancing/latest/APIReference/API_RuleCondition.html."""

    values: list[str] = field(factory=list)
    host_header_config: _Patterns = _Patterns()
    path_pattern_config: _Patterns = _Patterns()
    field: str = ""

    @property
    def patterns(self) -> list[str]:
        return self.host_header_config.values or self.path_pattern_config.values or self.values


@frozen
class ListenerRule:
    """A rule as `describe-rules` prints it."""

    rule_arn: str
    priority: str
    is_default: bool = False
    conditions: list[_Condition] = field(factory=list)

    @classmethod
    def for_hosts(cls, host_names: Sequence[str], priority: int) -> Self:
        """A rule that is not deployed yet."""
        return cls("", f"{priority}", conditions=[_Condition(list(host_names), field="host-header")])

    @property
    def route(self) -> Route:
        """The host names and paths that the rule matches."""
        patterns = {each.field: each.patterns for each in self.conditions}
        return Route(patterns.get("host-header", ()), patterns.get("path-pattern", ()))

    @property
    def selects_clients(self) -> bool:
        """Whether the rule also needs a header, a method, a query or a source address."""
        return any(each.field not in {"host-header", "path-pattern"} for each in self.conditions)

    @property
    def has_regex(self) -> bool:
        """Whether a condition has a regular expression."""
        return not all(each.patterns for each in self.conditions)

    def repeats(self, other: ListenerRule) -> bool:
        """Whether another rule names one of this rule's hosts, for the same paths and all clients."""
        has_same_host = not set(self.route.hosts).isdisjoint(other.route.hosts)
        return (
            has_same_host
            and self.route.paths == other.route.paths
            and not (other.selects_clients or other.has_regex)
        )

    def hides(self, other: ListenerRule) -> bool:
        """Whether this rule comes first, and takes all requests for one of another rule's hosts and paths."""
        is_earlier = int(self.priority) < int(other.priority)
        return is_earlier and not self.has_regex and self.route.shadows(other.route)


@frozen
class ListenerRouting(Routing):
    """The cluster's rules on shared listeners."""

    aws: AwsCli

    def check(self) -> RoutingReport:
        """Compare each of the cluster's rules with the other rules of its listener."""
        report = RoutingReport()
        section = self.aws.cluster.section
        is_key = bool(section and section.shares_load_balancer)
        for deployed in self.aws.cluster.find("aws_lb_listener_rule"):
            try:
                rules = read_rules(self.aws, deployed["listener_arn"])
            except AccessError as error:
                report.warnings.append(
                    f"cannot check whether another listener rule takes the requests: {error}"
                )
                continue
            if own := next((each for each in rules if each.rule_arn == deployed["arn"]), None):
                compare_rules(own, rules[: rules.index(own)], report, is_key=is_key)
                report.warnings += [_describe_hidden(own, each) for each in rules if own.hides(each)]
            else:
                report.problems.append("the cluster's listener rule has been deleted. Deploy again")
        return report


def read_rules(aws: AwsCli, listener_arn: str) -> list[ListenerRule]:
    """The rules of a listener in the order of evaluation, without its default action."""
    rules = aws.read(list[ListenerRule], "elbv2 describe-rules --listener-arn", listener_arn, at="Rules")
    return sorted((each for each in rules if not each.is_default), key=lambda each: int(each.priority))


def describe_conflict(own: ListenerRule, others: Sequence[ListenerRule]) -> str:
    """Name the first rule that serves the host name of `own`. The result is empty if there is none."""
    for other in others:
        if own.repeats(other) or own.hides(other):
            return f"the listener rule with priority {other.priority} already serves {other.route}"
    return ""


def compare_rules(
    own: ListenerRule, earlier: Sequence[ListenerRule], report: RoutingReport, *, is_key: bool
) -> None:
    """Add the earlier rules that take requests from `own` to a report. `is_key`: a file sets the priority."""
    for other in earlier:
        if other.selects_clients or not other.route.overlaps(own.route):
            continue
        rule = f"the listener rule with priority {other.priority}"
        requests = f"requests for {own.route}, whose rule has priority {own.priority}"
        remedy = _advise(other, earlier, is_key=is_key)
        if other.has_regex or own.has_regex:
            report.warnings.append(
                f"{rule} may take {requests}: regular expressions are not compared. {remedy}"
            )
        elif other.route.shadows(own.route):
            if own.repeats(other):  # A lower priority would take the requests of another service.
                remedy = TAKEN_NAME
            report.problems.append(f"{rule} ({other.route}) takes the {requests}. {remedy}")
            return
        elif set(other.route.hosts).isdisjoint(own.route.hosts):  # A rule that names the host is deliberate.
            report.warnings.append(f"{rule} ({other.route}) takes some {requests}. {remedy}")


def _describe_hidden(own: ListenerRule, other: ListenerRule) -> str:
    return (
        f"the cluster's rule, with priority {own.priority}, takes requests from the listener rule with priority "
        f"{other.priority} ({other.route}). {TAKEN_NAME}"
    )


def _advise(other: ListenerRule, rules: Sequence[ListenerRule], *, is_key: bool) -> str:
    """Name the last free priority before a rule, which leaves as many rules as possible ahead of the cluster's."""
    free = set(range(1, int(other.priority))) - {int(each.priority) for each in rules}
    if not free:
        return (
            "No lower number is free, so ask the load balancer's owner to move that rule behind the cluster's"
        )
    if is_key:
        return f"Set cloud.aws.rule_priority = {max(free)}, and deploy"
    return f"Pass rule_priority={max(free)} to the cluster, and deploy"
