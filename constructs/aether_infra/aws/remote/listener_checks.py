"""The checks for `listener_arn` before a deployment. Terraform finds these problems during the apply, or never."""

from collections.abc import Iterator, Sequence

from attrs import frozen

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.limits import MAX_RULE_PRIORITY
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.remote.hiding_rules import (
    TAKEN_NAME,
    ListenerRule,
    compare_rules,
    describe_conflict,
    read_rules,
)
from aether_infra.aws.remote.printed_tags import Tag, Tagged
from aether_infra.cluster.tags import CLUSTER
from aether_infra.remote.executables import ExecutableError
from aether_infra.remote.preflight import CheckResult, recommend, require
from aether_infra.remote.routing import RoutingReport


@frozen
class _Listener:
    load_balancer_arn: str
    protocol: str


@frozen
class _LoadBalancer:
    vpc_id: str
    scheme: str = "internal"


def check_listener(aws: AwsCli, section: AwsConfig) -> Iterator[CheckResult]:
    """Check that the listener exists in the cluster's VPC, and that the cluster's rule would get its requests."""
    arn = str(section.listener_arn)
    try:
        [listener] = aws.read(
            list[_Listener], "elbv2 describe-listeners --listener-arns", arn, at="Listeners"
        )
    except ExecutableError as error:
        if "ListenerNotFound" not in error.output:
            raise
        yield CheckResult("listener", "the account has no such listener. Correct listener_arn")
        return
    command = "elbv2 describe-load-balancers --load-balancer-arns"
    [balancer] = aws.read(list[_LoadBalancer], command, listener.load_balancer_arn, at="LoadBalancers")
    fix = f"its load balancer is in {balancer.vpc_id}. Correct vpc_id or listener_arn"
    yield require(f"listener in {section.vpc_id}", balancer.vpc_id == section.vpc_id, fix)
    fix = "it serves plain HTTP. Set listener_arn to an HTTPS listener"
    judge = recommend if balancer.scheme == "internal" or section.plain_http else require
    yield judge("TLS on the listener", listener.protocol == "HTTPS", fix)
    yield from _check_rule(aws, section, read_rules(aws, arn))


def find_rule_conflict(aws: AwsCli, section: AwsConfig, own_arn: str | None, priority: int | None) -> str:
    """Name another service's rule that serves the host name of the cluster's planned rule."""
    rules = read_rules(aws, str(section.listener_arn))
    others = [each for each in rules if each.rule_arn != own_arn]
    return describe_conflict(_predict_rule(section, priority, rules), others)


def _predict_rule(section: AwsConfig, priority: int | None, rules: Sequence[ListenerRule]) -> ListenerRule:
    """Without a priority, the provider puts a new rule after all others."""
    hosts = section.host_names or [str(section.config.cloud.domain)]
    last = max((int(each.priority) for each in rules), default=0)
    return ListenerRule.for_hosts(hosts, priority or last + 1)


def _check_rule(aws: AwsCli, section: AwsConfig, rules: Sequence[ListenerRule]) -> Iterator[CheckResult]:
    new = _predict_rule(section, section.rule_priority, rules)
    similar = (each for each in rules if new.repeats(each) or each.priority == new.priority)
    deployed = next((each for each in similar if _is_own(aws, section, each)), None)
    priority = section.rule_priority or int((deployed or new).priority)
    others = [each for each in rules if each is not deployed]

    is_free = priority <= MAX_RULE_PRIORITY and all(int(each.priority) != priority for each in others)
    fix = "it is not free. Set rule_priority to a number that `aws elbv2 describe-rules` does not list"
    yield require(f"rule priority {priority}", is_free, fix)

    own = _predict_rule(section, priority, rules)
    name = f"requests for {own.route}"
    if conflict := describe_conflict(own, others):
        yield CheckResult(name, f"{conflict}. {TAKEN_NAME}")
        return
    report = RoutingReport()
    earlier = [each for each in others if int(each.priority) < priority]
    compare_rules(own, earlier, report, is_key=True)
    yield CheckResult(name, ". ".join(report.problems or report.warnings), needed=bool(report.problems))


def _is_own(aws: AwsCli, section: AwsConfig, rule: ListenerRule) -> bool:
    found = aws.read(list[Tagged], "elbv2 describe-tags --resource-arns", rule.rule_arn, at="TagDescriptions")
    return any(Tag(CLUSTER, section.config.cluster.name) in each.tags for each in found)
