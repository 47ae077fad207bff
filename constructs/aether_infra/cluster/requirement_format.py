"""What a stack needs from IAM roles and security groups that it does not manage, as its state records it.

The items are those that `aether-infra requirements` prints: IAM statements, and rules as EC2's `IpPermission`.
"""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from hashlib import sha256
from ipaddress import ip_network
from typing import Any, Final, Literal, Self

from attrs import asdict, evolve, field, frozen

from aether_infra.cluster.networks import ANYWHERE

RECORD: Final = "aether-requirements"
"""The name of the `terraform_data` resource that has an instance for each requirement, and of its `check` block."""
REQUIREMENT: Final = "requirement"
"""The key of the encoded requirement in an instance's input."""
FIRST: Final = "first-apply"
"""The key of one more instance, which has no requirement. It shows that the state has a record."""
DEPLOYER: Final = "the deploying principal"
PEERS: Final = {
    "IpRanges": "CidrIp",
    "Ipv6Ranges": "CidrIpv6",
    "PrefixListIds": "PrefixListId",
    "UserIdGroupPairs": "GroupId",
}
"""The lists of peers in an `IpPermission`, each with the field that identifies a peer."""
type Part = Literal[
    "trust_policy", "permissions_policy", "managed_policy_arns", "deployer_policy", "ingress", "egress"
]


@frozen(kw_only=True)
class Requirement:
    """A statement with at most one resource, a managed policy, or a rule with one peer."""

    target: str
    """The ARN of a role, the ID of a security group, or `DEPLOYER`."""
    part: Part
    item: Any
    names: list[str] = field(factory=list, eq=False)
    """The keys or the construct paths by which the user knows the target."""
    placeholders: dict[str, str] = field(factory=dict, eq=False)
    """The meaning of each placeholder in the other fields."""

    @classmethod
    def decode(cls, text: str) -> Self:
        """The reverse of `encode`."""
        return cls(**json.loads(text))

    def encode(self) -> str:
        """JSON that contains none of Terraform's template sequences."""
        text = json.dumps({name: value for name, value in asdict(self).items() if value})
        return text.replace("${", r"\u0024{").replace("%{", r"\u0025{")

    @property
    def key(self) -> str:
        """The key of its instance. It does not depend on names or descriptions."""
        item = self.item
        if self.is_rule:
            item = [item["IpProtocol"], item.get("FromPort"), *_list_peers(item)]
        return sha256(json.dumps([self.target, self.part, item], sort_keys=True).encode()).hexdigest()[:12]

    @property
    def is_rule(self) -> bool:
        """Whether it belongs to a security group."""
        return self.part in {"ingress", "egress"}

    def without(self, held: Iterable[Any]) -> Self | None:
        """What is still missing if the same part of the target has these items; None if nothing is."""
        items = list(held)
        if self.item in items:
            return None
        if self.is_rule:
            return None if any(_admits(each, self.item) for each in items) else self
        if self.part == "managed_policy_arns":
            return self
        allowed = [action for each in items if _applies_to(each, self.item) for action in each["Action"]]
        missing = [
            action
            for action in self.item["Action"]
            if not any(_includes(each.lower(), action.lower()) for each in allowed)
        ]
        return evolve(self, item=self.item | {"Action": missing}) if missing else None


def subtract(needed: Iterable[Requirement], held: Sequence[Requirement]) -> list[Requirement]:
    """The requirements that others do not cover. In case of doubt, such as for a placeholder, one is not covered."""
    remains = (
        each.without(other.item for other in held if (other.target, other.part) == (each.target, each.part))
        for each in needed
    )
    return [each for each in remains if each]


def _applies_to(held: Mapping[str, Any], needed: Mapping[str, Any]) -> bool:
    """Whether a statement has the same effect on every request of another one, apart from their actions."""
    if any(held.get(name) != needed.get(name) for name in ("Effect", "Principal", "NotResource")):
        return False
    patterns = held.get("Resource", ())
    has_resources = all(
        any(_includes(pattern, each) for pattern in patterns) for each in needed.get("Resource", ())
    )
    return has_resources and _follows(held.get("Condition", {}), needed.get("Condition", {}))


def _follows(held: Mapping[str, Any], needed: Mapping[str, Any]) -> bool:
    """Whether a condition holds whenever another one does."""
    for test, variables in held.items():
        for variable, values in variables.items():
            others = needed.get(test, {}).get(variable)
            if others != values and ("Not" in test or not others or not set(others) <= set(values)):
                return False
    return True


def _includes(pattern: str, other: str) -> bool:
    """Whether a pattern with IAM's wildcards matches everything that another one does."""
    return bool(re.fullmatch(re.escape(pattern).replace(r"\*", ".*").replace(r"\?", "[^*]"), other))


def _admits(held: Mapping[str, Any], needed: Mapping[str, Any]) -> bool:
    """Whether a rule allows all traffic of another one."""
    [peer] = _list_peers(needed)
    return _has_port(held, needed) and any(_contains(each, peer) for each in _list_peers(held))


def _has_port(held: Mapping[str, Any], needed: Mapping[str, Any]) -> bool:
    if held["IpProtocol"] == "-1":
        return True
    if held["IpProtocol"] != needed["IpProtocol"]:
        return False
    ports = (held["FromPort"], needed["FromPort"], held["ToPort"])
    if any(isinstance(each, str) for each in ports):  # A placeholder.
        return len(set(ports)) == 1
    return list(ports) == sorted(ports)


def _list_peers(rule: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    for kind, name in PEERS.items():
        yield from ((kind, each[name]) for each in rule.get(kind, ()))


def _contains(held: tuple[str, str], needed: tuple[str, str]) -> bool:
    if held == needed or (held == ("IpRanges", ANYWHERE) and needed[0] != "Ipv6Ranges"):
        return True
    try:
        outer: Any = ip_network(held[1])
        return held[0] == needed[0] and ip_network(needed[1]).subnet_of(outer)
    except ValueError:  # An ID or a placeholder.
        return False
