"""Which statements and rules cover which others. A wrong yes would let a deployment block its own cluster."""

from typing import Any

import pytest

from aether_infra.cluster.requirement_format import Requirement, subtract


def rule(peer: str, port: int | str | None = 443, protocol: str = "tcp", **fields: Any) -> dict[str, Any]:
    traffic = {"IpProtocol": protocol, "FromPort": port, "ToPort": port} if port else {"IpProtocol": "-1"}
    if peer.startswith("sg-"):
        return traffic | {"UserIdGroupPairs": [{"GroupId": peer}]} | fields
    peers = {"Ipv6Ranges": [{"CidrIpv6": peer}]} if ":" in peer else {"IpRanges": [{"CidrIp": peer}]}
    return traffic | peers | fields


def allow(resource: str, actions: str = "s3:GetObject", **fields: Any) -> dict[str, Any]:
    return {"Effect": "Allow", "Action": actions.split(), "Resource": [resource], **fields}


def via(*services: str, test: str = "StringLike") -> dict[str, Any]:
    return {"Condition": {test: {"kms:ViaService": list(services)}}}


@pytest.mark.parametrize(
    ("held", "needed", "is_covered"),
    [
        (rule("10.0.0.0/8"), rule("10.1.0.0/16"), True),
        (rule("10.1.0.0/16"), rule("10.0.0.0/8"), False),
        (rule("10.0.0.0/8", 80), rule("10.0.0.0/8"), False),
        (rule("10.0.0.0/8", 80, ToPort=500), rule("10.0.0.0/8"), True),
        (rule("10.0.0.0/8", None), rule("10.0.0.1/32", 53, "udp"), True),
        (rule("10.0.0.0/8"), rule("10.0.0.0/8", None), False),
        (rule("10.0.0.0/8", 53), rule("10.0.0.0/8", 53, "udp"), False),
        (rule("0.0.0.0/0", None), rule("sg-1"), True),
        (rule("0.0.0.0/0", None), rule("2001:db8::/32"), False),
        (rule("10.0.0.0/8"), rule("sg-1"), False),
        (rule("sg-2"), rule("sg-1"), False),
        (rule("<VPC_CIDR>"), rule("10.0.0.0/24"), False),
        (rule("10.0.0.0/8", 1, ToPort=65535), rule("10.0.0.0/8", "<PORT>"), False),
    ],
)
def test_rules(held: Any, needed: Any, *, is_covered: bool) -> None:
    assert (Requirement(target="sg-0", part="ingress", item=needed).without([held]) is None) == is_covered


@pytest.mark.parametrize(
    ("held", "needed", "missing"),
    [
        (allow("a/*"), allow("a/b/*"), ""),
        (allow("a/b/*"), allow("a/*"), "s3:GetObject"),
        (allow("db-??????"), allow("db-AbCdEf"), ""),
        (allow("db-?"), allow("db-*"), "s3:GetObject"),
        (allow("a.b"), allow("a-b"), "s3:GetObject"),
        (allow("a", "s3:get*"), allow("a", "s3:GetObject s3:PutObject"), "s3:PutObject"),
        (allow("a", Effect="Deny"), allow("a"), "s3:GetObject"),
        (allow("a"), allow("a", **via("ssm.*")), ""),
        (allow("a", **via("ssm.*")), allow("a"), "s3:GetObject"),
        (allow("a", **via("ssm.*", "s3.*")), allow("a", **via("ssm.*")), ""),
        (allow("a", **via("ssm.*")), allow("a", **via("ssm.*", "s3.*")), "s3:GetObject"),
        (
            allow("a", **via("ssm.*", "s3.*", test="StringNotLike")),
            allow("a", **via("ssm.*", test="StringNotLike")),
            "s3:GetObject",
        ),
    ],
)
def test_statements(held: Any, needed: Any, missing: str) -> None:
    left = Requirement(target="role", part="permissions_policy", item=needed).without([held])
    assert (left.item["Action"] if left else []) == missing.split()


def test_another_group_or_direction_covers_nothing() -> None:
    needed = Requirement(target="sg-1", part="ingress", item=rule("10.0.0.0/8"))
    others = [
        Requirement(target="sg-2", part="ingress", item=needed.item),
        Requirement(target="sg-1", part="egress", item=needed.item),
    ]
    assert subtract([needed], others) == [needed]


def test_terraform_interpolates_nothing_in_the_record() -> None:
    requirement = Requirement(target="role", part="permissions_policy", item=allow("${aws:userid}/%{a}"))
    assert "${" not in requirement.encode()
    assert "%{" not in requirement.encode()
    assert Requirement.decode(requirement.encode()) == requirement
