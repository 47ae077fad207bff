"""Security groups."""

from __future__ import annotations

from collections import Counter

from attrs import frozen
from cdktf import TerraformResource, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.security_group import SecurityGroup as SecurityGroupResource
from cdktf_cdktf_provider_aws.vpc_security_group_egress_rule import VpcSecurityGroupEgressRule
from cdktf_cdktf_provider_aws.vpc_security_group_ingress_rule import VpcSecurityGroupIngressRule
from constructs import Construct

from aether_infra.aws.constructs.ids import allowed_name, construct_id, iterate, label
from aether_infra.aws.limits import GROUP_RULES
from aether_infra.cluster.tokens import LIST_TOKEN
from aether_infra.terraform.component import warn_in_team_stack
from aether_infra.terraform.replacement import defer_deletion
from aether_infra.terraform.tree import stack_of


@frozen(kw_only=True)
class ExistingSecurityGroup:
    """A security group that this package did not create."""

    id: str
    """The group's id, such as `sg-0123456789abcdef0`."""
    name: str
    """The name to use in the ids and descriptions of rules."""


class SecurityGroup(Construct):
    """A security group that blocks all traffic until you add rules.

    `port` is a TCP port. A rule without one allows all ports and protocols.

    Args:
        name: prefix of its name. The provider adds a unique suffix.
        vpc_id: the VPC that it belongs to.

    Attributes:
        id: id of the security group, such as `sg-0123456789abcdef0`.
        rules: its rules, including those that it added to existing groups and to groups in other stacks.
    """

    def __init__(self, scope: Construct, id_: str, *, name: str, vpc_id: str) -> None:
        super().__init__(scope, id_)
        self.name = name
        self.security_group = SecurityGroupResource(
            self,
            "Resource",
            name_prefix=f"{allowed_name(name, 'sg-')}-",
            description=f"Security group {name}",
            vpc_id=vpc_id,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
            tags={"Name": name},
        )
        self.id = self.security_group.id
        self.rules: list[VpcSecurityGroupIngressRule | VpcSecurityGroupEgressRule] = []
        self._connections: dict[tuple[str, str, str], list[SecurityGroup]] = {}
        self._rule_counts = Counter[tuple[type, str]]()
        """The number of rules by direction and group."""
        warn_in_team_stack(
            self, lambda: GROUP_RULES.find_warnings("", max(self._rule_counts.values(), default=0))
        )

    def allow_from(
        self, source: SecurityGroup | ExistingSecurityGroup, *, port: float | None = None
    ) -> list[TerraformResource]:
        """Allow traffic from a security group, which can be this one. Returns the new ingress and egress rules."""
        return self._connect(source, self, port)

    def allow_to(
        self, target: SecurityGroup | ExistingSecurityGroup, *, port: float | None = None
    ) -> list[TerraformResource]:
        """Allow traffic to a security group. Returns the new ingress and egress rules."""
        return self._connect(self, target, port)

    def _connect(
        self,
        source: SecurityGroup | ExistingSecurityGroup,
        target: SecurityGroup | ExistingSecurityGroup,
        port: float | None,
    ) -> list[TerraformResource]:
        suffix = f"-{label(self, port)}" if port else ""
        connection = (source.name, target.name, suffix)
        groups = [each for each in (source, target) if isinstance(each, SecurityGroup)]
        if self._connections.get(connection) == groups:  # AWS rejects a duplicate rule
            return []
        if connection in self._connections:  # the ids of the rules would collide
            name = target.name if source is self else source.name
            raise ValueError(
                f"{self.name} already has this rule for another security group {name!r}: rename one"
            )
        self._connections[connection] = groups
        rules = []
        for class_, group, peer, direction in (
            (VpcSecurityGroupIngressRule, target, source, "from"),
            (VpcSecurityGroupEgressRule, source, target, "to"),
        ):
            id_ = f"{direction}-{peer.name}{suffix}"
            owner = self
            # A rule in the other group's stack would make the two stacks depend on each other.
            if isinstance(group, SecurityGroup) and stack_of(group) is stack_of(self):
                owner = group
            else:
                id_ = f"{group.name}-{id_}"
            rules.append(owner._add_rule(class_, id_, None, peer.id, port, in_group=group.id))  # noqa: SLF001
        return rules

    def add_ingress_rule(
        self, id_: str, *, cidr: str | None = None, group_id: str | None = None, port: float | None = None
    ) -> TerraformResource:
        """Allow incoming traffic.

        Args:
            id_: id of the rule; also its description.
            cidr: the source CIDR range, or the item of a list that is unknown until apply. Pass this or `group_id`.
            group_id: the source security group.
            port: TCP port.
        """
        return self._add_rule(VpcSecurityGroupIngressRule, id_, cidr, group_id, port)

    def add_egress_rule(
        self,
        id_: str,
        *,
        cidr: str | None = None,
        group_id: str | None = None,
        port: float | None = None,
        count: float | None = None,
    ) -> TerraformResource:
        """Allow outgoing traffic.

        Args:
            id_: id of the rule; also its description.
            cidr: the destination CIDR range. Pass this or `group_id`.
            group_id: the destination security group.
            port: TCP port.
            count: an expression that is 0 or 1, for a conditional rule.
        """
        return self._add_rule(VpcSecurityGroupEgressRule, id_, cidr, group_id, port, count=count)

    def _add_rule(
        self,
        class_: type[VpcSecurityGroupIngressRule | VpcSecurityGroupEgressRule],
        id_: str,
        cidr: str | None,
        group_id: str | None,
        port: float | None,
        *,
        count: float | None = None,
        in_group: str | None = None,
    ) -> TerraformResource:
        key = (class_, in_group or self.id)
        self._rule_counts[key] += 1
        GROUP_RULES.enforce(f"security group {self.name}", self._rule_counts[key])
        listed, value = iterate(cidr)
        rule = class_(
            self,
            construct_id(self, id_),
            count=count,
            for_each=listed,
            security_group_id=in_group or self.id,
            description=f"{LIST_TOKEN.split(id_)[0]}{value}" if listed else id_,
            cidr_ipv4=value,
            referenced_security_group_id=group_id,
            ip_protocol="tcp" if port else "-1",
            from_port=port,
            to_port=port,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True) if cidr else None,
        )
        self.rules.append(rule)
        if cidr:  # a client that is in both the old and the new range must not lose access
            defer_deletion(rule)
        return rule
