"""Security groups."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Final, Literal

from attrs import frozen
from cdktf import Fn, TerraformResource, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.security_group import SecurityGroup as SecurityGroupResource
from cdktf_cdktf_provider_aws.vpc_security_group_egress_rule import VpcSecurityGroupEgressRule
from cdktf_cdktf_provider_aws.vpc_security_group_ingress_rule import VpcSecurityGroupIngressRule
from constructs import Construct

from aether_infra.aws.constructs.ids import construct_id, iterate, label
from aether_infra.aws.constructs.inline_rules import reject_inline_rules
from aether_infra.aws.formats import GROUP_ID
from aether_infra.aws.limits import GROUP_RULES
from aether_infra.aws.names import allowed_name
from aether_infra.cluster.networks import NOBODY
from aether_infra.cluster.tokens import LIST_TOKEN, TOKEN, is_unknown
from aether_infra.errors import Problem
from aether_infra.terraform.argument_checks import find_value_problems, reject
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.component import warn_in_team_stack
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.replacement import defer_deletion
from aether_infra.terraform.tree import stack_of

type Direction = Literal["ingress", "egress"]
type IpProtocol = Literal["tcp", "udp"]
DNS_PORT: Final = 53


@frozen(kw_only=True)
class ExistingSecurityGroup:
    """A security group that this package did not create."""

    id: str
    """The group's id, such as `sg-0123456789abcdef0`."""
    name: str
    """The name to use in the ids and descriptions of rules."""


@frozen(kw_only=True)
class Peer:
    """The other side of a rule."""

    cidr: str | None = None
    group_id: str | None = None
    prefix_list_id: str | None = None
    weight: int = 1
    """The number of rules that AWS counts for this peer. Source:
    https://docs.aws.amazon.com/vpc/latest/userguide/managed-prefix-lists.html (as of 2027-01)."""

    @property
    def is_ipv6(self) -> bool:
        """Whether it is an IPv6 range."""
        return ":" in TOKEN.sub("", LIST_TOKEN.sub("", self.cidr or ""))


@frozen(kw_only=True)
class Rule:
    """A rule that a security group must have, whoever creates it."""

    direction: Direction
    group: SecurityGroup | ExistingSecurityGroup
    peer: Peer
    port: float | None
    protocol: IpProtocol
    description: str
    is_created: bool
    """Whether the stack creates it."""


class SecurityGroup(Construct):
    """A security group that blocks all traffic until you add rules.

    `port` is a TCP port. A rule without one allows all ports and protocols.

    Args:
        name: prefix of its name. The provider adds a unique suffix.
        vpc_id: the VPC that it belongs to.
        existing: id of a group to use instead of a new one. It is never changed, and its methods create rules only in
            groups that this package creates. `describe_requirements` lists the other rules.

    Attributes:
        id: id of the security group, such as `sg-0123456789abcdef0`.
        is_existing: whether it was passed as `existing`.
        rules: the rules that this construct has created, including those in other groups.
    """

    def __init__(
        self, scope: Construct, id_: str, *, name: str, vpc_id: str, existing: str | None = None
    ) -> None:
        reject(find_group_problems(existing=existing))
        super().__init__(scope, id_)
        self.name = name
        self._vpc_id = vpc_id
        self.is_existing = bool(existing)
        self.id = existing or self._create_group()
        self._needs: list[Rule] = []
        self._late_rules: list[Callable[[], None]] = []
        """Functions that add rules which depend on the finished app. They may be called more than once."""
        self.rules: list[VpcSecurityGroupIngressRule | VpcSecurityGroupEgressRule] = []
        self._connections: dict[tuple[str, str, str], list[SecurityGroup]] = {}
        self._rule_counts = Counter[tuple[Direction, str, bool]]()
        """The number of rules by direction, group and IP version. Each combination has its own quota."""
        self._future_peers: list[tuple[str, str]] = []
        """Pairs of names: an existing group, and a new group that it needs a rule for."""
        warn_in_team_stack(self, self._find_warnings)

    def _find_warnings(self) -> Iterator[Problem | str]:
        yield from GROUP_RULES.find_warnings("", max(self._rule_counts.values(), default=0))
        for existing, new in dict.fromkeys(self._future_peers):
            yield (
                f"the existing security group {existing} needs a rule for {new}, which has no id before the first "
                "deployment (pass an existing group for both, or allow that traffic by CIDR range)"
            )

    def _list_needs(self) -> list[Rule]:
        for add in self._late_rules:
            add()
        return [each for each in self._needs if each.peer.cidr != NOBODY]

    def _create_group(self) -> str:
        self.security_group = SecurityGroupResource(
            self,
            "Resource",
            name_prefix=f"{allowed_name(self.name, 'sg-')}-",
            description=f"Security group {self.name}",
            vpc_id=self._vpc_id,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
            tags={"Name": self.name},
        )
        return self.security_group.id

    def add_protection(self, *, protect: bool = True) -> None:
        """Make Terraform reject a change of the group or its VPC, which would separate new members from old ones."""
        if self.is_existing:
            choice = {"security_group": self.id, "vpc": self._vpc_id}
            add_protection(DataResource(self, "existing", triggers_replace=choice), protect=protect)
        else:
            add_protection(self.security_group, protect=protect)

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
        sides: list[
            tuple[Direction, SecurityGroup | ExistingSecurityGroup, SecurityGroup | ExistingSecurityGroup]
        ]
        sides = [("ingress", target, source), ("egress", source, target)]
        for direction, group, peer in sides:
            id_ = f"{'from' if direction == 'ingress' else 'to'}-{peer.name}{suffix}"
            owner = self
            # A rule in the other group's stack would make the two stacks depend on each other.
            if isinstance(group, SecurityGroup) and stack_of(group) is stack_of(self):
                owner = group
            else:
                id_ = f"{group.name}-{id_}"
            if rule := owner._add_rule(direction, id_, Peer(group_id=peer.id), port, in_group=group):  # noqa: SLF001
                rules.append(rule)
                if isinstance(group, ExistingSecurityGroup):
                    reject_inline_rules(rule, group.id, direction)
            elif isinstance(peer, SecurityGroup) and not peer.is_existing:
                self._future_peers.append((group.name, peer.name))
        return rules

    def add_ingress_rule(
        self,
        id_: str,
        *,
        cidr: str | None = None,
        group_id: str | None = None,
        prefix_list_id: str | None = None,
        max_entries: int = 1,
        port: float | None = None,
    ) -> TerraformResource | None:
        """Allow incoming traffic. Returns the rule, or None in an existing group.

        Args:
            id_: id of the rule; also its description.
            cidr: the source CIDR range, or the item of a list that is unknown until apply. Such a value must be IPv4.
            group_id: the source security group, instead of `cidr`.
            prefix_list_id: the source prefix list, instead of `cidr`.
            max_entries: the maximum size of the prefix list. AWS counts the rule as that many rules.
            port: TCP port.
        """
        peer = Peer(cidr=cidr, group_id=group_id, prefix_list_id=prefix_list_id, weight=max_entries)
        return self._add_rule("ingress", id_, peer, port)

    def add_egress_rule(
        self,
        id_: str,
        *,
        cidr: str | None = None,
        group_id: str | None = None,
        port: float | None = None,
        count: float | None = None,
    ) -> TerraformResource | None:
        """Allow outgoing traffic. Returns the rule, or None in an existing group.

        Args:
            id_: id of the rule; also its description.
            cidr: the destination CIDR range. Pass this or `group_id`.
            group_id: the destination security group.
            port: TCP port.
            count: an expression that is 0 or 1, for a conditional rule.
        """
        return self._add_rule("egress", id_, Peer(cidr=cidr, group_id=group_id), port, count=count)

    def _allow_dns(self, servers: Sequence[str]) -> None:
        """Allow queries to a VPC's own DNS servers. Queries to the VPC's resolver need no rule."""
        ranges = {label(self, each): f"{each}/32" for each in servers}
        if is_unknown(servers):
            ranges = {"servers": Token.as_list(Fn.formatlist("%s/32", [servers]))[0]}
        protocols: tuple[IpProtocol, ...] = ("udp", "tcp")
        for name, cidr in ranges.items():
            for each in protocols:
                self._add_rule("egress", f"to-dns-{each}-{name}", Peer(cidr=cidr), DNS_PORT, protocol=each)

    def _add_rule(
        self,
        direction: Direction,
        id_: str,
        peer: Peer,
        port: float | None,
        *,
        protocol: IpProtocol = "tcp",
        count: float | None = None,
        in_group: SecurityGroup | ExistingSecurityGroup | None = None,
    ) -> TerraformResource | None:
        """Record a rule, and create it unless that is up to the owner of an existing group."""
        group = in_group or self
        key = (direction, group.id, peer.is_ipv6)
        self._rule_counts[key] += peer.weight
        GROUP_RULES.enforce(f"security group {self.name}", self._rule_counts[key])
        # A principal that may not change this group probably may not change a database's or a load balancer's either.
        is_created = not (group if isinstance(group, SecurityGroup) else self).is_existing
        rule = Rule(
            direction=direction,
            group=group,
            peer=peer,
            port=port,
            protocol=protocol,
            description=id_,
            is_created=is_created,
        )
        self._needs.append(rule)
        return self._create_rule(rule, count) if is_created else None

    def _create_rule(self, rule: Rule, count: float | None) -> TerraformResource:
        peer = rule.peer
        listed, value = iterate(peer.cidr)
        class_ = VpcSecurityGroupIngressRule if rule.direction == "ingress" else VpcSecurityGroupEgressRule
        resource = class_(
            self,
            construct_id(self, rule.description),
            count=count,
            for_each=listed,
            security_group_id=rule.group.id,
            description=f"{LIST_TOKEN.split(rule.description)[0]}{value}" if listed else rule.description,
            cidr_ipv4=None if peer.is_ipv6 else value,
            cidr_ipv6=value if peer.is_ipv6 else None,
            prefix_list_id=peer.prefix_list_id,
            referenced_security_group_id=peer.group_id,
            ip_protocol=rule.protocol if rule.port else "-1",
            from_port=rule.port,
            to_port=rule.port,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True) if peer.cidr else None,
        )
        self.rules.append(resource)
        # Delete an old range last, so that a client in both the old and the new range keeps access. A prefix list is
        # not deferred, because two lists may exceed the group's quota.
        if peer.cidr:
            defer_deletion(resource)
        return resource


def find_group_problems(**group_ids: str | None) -> Iterator[str]:
    """Yield a problem for each argument that is set, but is not the id of a security group."""
    for name, group_id in group_ids.items():
        if group_id is not None:
            yield from find_value_problems(name, group_id, GROUP_ID)
