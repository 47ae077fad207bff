"""An existing Application Load Balancer."""

from collections.abc import Iterator, Sequence
from typing import Any, Unpack

from cdktf import Fn, Precondition, TerraformResource, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.data_aws_lb import DataAwsLb
from cdktf_cdktf_provider_aws.data_aws_lb_listener import DataAwsLbListener
from cdktf_cdktf_provider_aws.lb_listener import LbListener
from cdktf_cdktf_provider_aws.lb_target_group import LbTargetGroup
from constructs import Construct

from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.listener_rules import HostRule, find_rule_problems, find_shadowed_rules
from aether_infra.aws.constructs.load_balancer import create_target_group
from aether_infra.aws.constructs.network import Network
from aether_infra.aws.constructs.security_group import ExistingSecurityGroup
from aether_infra.aws.formats import LISTENER_ARN
from aether_infra.terraform.argument_checks import check_argument, find_references, reject
from aether_infra.terraform.builtin import read_block
from aether_infra.terraform.component import Component, MetaArguments, warn_in_team_stack
from aether_infra.terraform.signature import validated
from aether_infra.terraform.tree import add_validation


class ExistingLoadBalancer(Component):
    """A listener of an existing Application Load Balancer. A cluster adds a rule for its `host_name` to it.

    The load balancer's owner controls access to it and provides the certificate. The management API stays
    private: the CLI reaches it through a tunnel. An HTTP listener of an internet-facing load balancer stops the plan,
    unless the cluster has `plain_http=True`.

    Args:
        listener_arn: ARN of the listener.
        network: the VPC of the load balancer, with the subnets for the nodes.
        security_group_id: the load balancer's group that gets egress rules to the nodes; default: its first group.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        load_balancer: the load balancer, as a data source.
        listener: the listener, as a data source.
        rules: the listener rules that clusters have added. An ECS service must depend on them.
    """

    _USAGE = "To use your own load balancer, pass load_balancer=ExistingLoadBalancer(…, listener_arn=…)"

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        listener_arn: str,
        network: Network | ExistingNetwork,
        security_group_id: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        check_argument("listener_arn", listener_arn, LISTENER_ARN)
        super().__init__(scope, id_, **meta)
        self.network = network
        self._listener_arn = listener_arn
        self._host_rules: list[HostRule] = []
        self.listener = DataAwsLbListener(self, "listener", arn=listener_arn)
        self.load_balancer = DataAwsLb(self, "Resource", arn=self.listener.load_balancer_arn)
        first_group = Token.as_string(Fn.element(Fn.sort(self.load_balancer.security_groups), 0))
        self.security_group = ExistingSecurityGroup(id=security_group_id or first_group, name="load-balancer")
        self.subnet_cidrs = [network.cidr]
        self.listeners: dict[int, LbListener] = {}
        self.rules: list[TerraformResource] = []
        add_validation(self, lambda: find_shadowed_rules(self._host_rules))
        warn_in_team_stack(self, self._find_rule_warnings)
        self._finish(network=network)

    def _find_rule_warnings(self) -> Iterator[str]:
        for rule, resource in zip(self._host_rules, self.rules, strict=False):
            if "priority" not in read_block(resource):  # An override can also set the priority.
                yield (
                    f"rule_priority: is not set, so the rule for {rule} comes after the listener's older rules, and a "
                    "catch-all among them takes its requests (pass a free number below that of any catch-all)"
                )

    def _keep_last_rule_private(self, consent: str) -> None:
        """Stop the plan if the rule that was added last would get requests from the internet without TLS."""
        condition = f'${{{self.listener.fqn}.protocol == "HTTPS" || {self.load_balancer.fqn}.internal}}'
        message = (
            "The listener serves plain HTTP on an internet-facing load balancer, so API keys and tokens can be "
            f"intercepted. Use an HTTPS listener or an internal load balancer, or {consent} to accept that."
        )
        check = Precondition(condition=condition, error_message=message)
        self.rules[-1].lifecycle = TerraformResourceLifecycle(precondition=[check])

    def url_for(self, host_name: str | None = None, port: int | None = None) -> str:
        """URL of a host name on the listener."""
        number = Token.as_string(port or self.listener.port)
        suffix = f'${{contains([80, 443], {number}) ? "" : format(":%d", {number})}}'
        return f"{Fn.lower(self.listener.protocol)}://{host_name or self.load_balancer.dns_name}{suffix}"

    def add_host(
        self,
        scope: Construct,
        id_: str,
        host_name: str,
        *,
        rule_paths: Sequence[str] = (),
        rule_priority: float | None = None,
        additional_names: Sequence[str] = (),
        **settings: Any,
    ) -> LbTargetGroup:
        """Forward the requests for a host name to a new target group.

        Args:
            scope: the parent of the target group and the rule.
            id_: id of the target group, and the prefix of its name.
            host_name: the host name.
            rule_paths: forward only the requests for these path patterns; default: all.
            rule_priority: priority of the rule; default: after the listener's other rules.
            additional_names: further host names or wildcards that the rule matches.
            settings: arguments of the target group.
        """
        reject(find_references(additional_names=additional_names))
        rule = HostRule(host_name, rule_paths, rule_priority, additional_names)
        reject([*find_rule_problems(rule_paths, rule_priority), *rule.find_conflicts(self._host_rules)])
        self._host_rules.append(rule)
        target_group = create_target_group(scope, id_, name=id_, vpc_id=self.network.vpc_id, **settings)
        self.rules.append(rule.create(scope, id_, self._listener_arn, target_group))
        return target_group
