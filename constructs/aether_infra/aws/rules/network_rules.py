"""The rules for zones, subnets, NAT and security groups."""

import re
from collections.abc import Iterator, Sequence
from ipaddress import IPv4Network
from typing import Final

from aether_infra.aws.limits import (
    GROUP_RULES,
    MIN_ZONES,
    PUBLIC_EKS_CIDRS,
    find_heavy_prefix_lists,
    find_missing_subnets,
)
from aether_infra.aws.regions import (
    CONTAINERLESS_ZONES,
    REGIONS,
    RESTRICTED_ZONES,
    ZONE_ID_PATTERN,
    partition,
)
from aether_infra.aws.table import AwsTable
from aether_infra.cluster.networks import is_private
from aether_infra.config.keys import for_constructs, rule, warning
from aether_infra.config.problems import join_path, join_words, show
from aether_infra.errors import Problem

SUBNETS: Final = 16
"""Number of equal parts that the VPC's CIDR range is divided into."""
RESERVED_PER_SUBNET: Final = 5 + 6
"""Addresses in each subnet that AWS reserves, plus those for VPC endpoints and EFS mount targets. Source:
https://docs.aws.amazon.com/vpc/latest/userguide/subnet-sizing.html (as of 2026-11)."""
ADDRESSES_PER_EKS_NODE: Final = 30
"""Addresses that a typical EKS node uses for its pods. Source:
https://docs.aws.amazon.com/eks/latest/userguide/choosing-instance-type.html (as of 2026-11)."""
EXTRA_EKS_NODES: Final = 3
"""EKS nodes that run no Aether pod: two system nodes, and one surge node during an update."""
RESERVED_GROUP_RULES: Final = 10
"""Rules that the cluster itself needs in the security groups of the nodes, the manager and the Kubernetes API."""
CONNECTED_GROUPS: Final = (
    ("security_group", "load_balancer_security_group"),
    ("security_group", "file_system_security_group"),
    ("security_group", "database_security_group"),
    ("security_group", "manager_security_group"),
    ("manager_security_group", "manager_file_system_security_group"),
)
"""The keys of the security groups whose rules name each other."""


@rule
def _check_known_region(aws: AwsTable) -> Iterator[Problem]:
    if not aws.vpc_id and isinstance(aws.availability_zones, int) and not aws.usable_zones:
        # Credentials work in one partition only, so a region of another one is no useful suggestion.
        yield aws.unknown_region(each for each in REGIONS if partition(each) == partition(aws.region))


@rule
@for_constructs
def _check_zones(aws: AwsTable) -> Iterator[Problem]:
    if aws.vpc_id:
        return
    if isinstance(aws.availability_zones, int):
        yield from _check_zone_count(aws, aws.availability_zones)
    else:
        yield from _check_zone_names(aws, aws.availability_zones)


def _check_zone_count(aws: AwsTable, count: int) -> Iterator[Problem]:
    known = aws.usable_zones
    if known and count > len(known):
        message = f"must be from {MIN_ZONES} to {len(known)} in {aws.region}, got {count}"
        yield Problem("cloud.aws.availability_zones", message)


def _check_zone_names(aws: AwsTable, zones: Sequence[str]) -> Iterator[Problem]:
    path = "cloud.aws.availability_zones"
    known = aws.usable_zones
    ids = [zone for zone in zones if re.fullmatch(ZONE_ID_PATTERN, zone)]
    if ids and len(ids) < len(zones):
        hint = "zone names map to different zones in each account"
        yield Problem(path, "must contain only names or only IDs", hint)
    for index, zone in enumerate(zones):
        is_valid = zone[:-1] == aws.region if zone not in ids else not known or zone[:-1] == known[0][:-1]
        if not is_valid:
            hint = f"use {aws.region}a or {join_words(known)}" if known else ""
            yield Problem(join_path(path, index), f"is not in {aws.region}: {show(zone)}", hint)
        elif aws.compute != "ec2" and zone in CONTAINERLESS_ZONES:
            yield Problem(join_path(path, index), f"supports neither Fargate nor EKS: {show(zone)}")


@rule
@for_constructs
def _check_private_subnets(aws: AwsTable) -> Iterator[Problem]:
    for subnet in set(aws.private_subnet_ids) & set(aws.public_subnet_ids):
        yield aws.problem("private_subnet_ids", f"must not contain a public subnet, got {show(subnet)}")


@rule
def _check_subnets(aws: AwsTable) -> Iterator[Problem]:
    private = aws.private_subnet_ids
    public = aws.public_subnet_ids
    clients = aws.client_networks
    if aws.vpc_id and aws.is_internet_facing:
        needed = max(len(private), MIN_ZONES)
        if len(public) < needed:
            message = f"must list at least {needed} subnets, one per zone, got {len(public)}"
            hint = "or allow only private CIDR ranges, which makes the load balancer internal"
            yield aws.problem("public_subnet_ids", message, hint)
    elif clients and private:
        yield from find_missing_subnets(aws.path("private_subnet_ids"), len(private), "the load balancer")
    if aws.compute == "eks" and private:
        yield from find_missing_subnets(aws.path("private_subnet_ids"), len(private), "EKS")


@rule
@for_constructs
def _check_network(aws: AwsTable) -> Iterator[Problem]:
    eks = aws.compute == "eks"
    if eks:
        # https://docs.aws.amazon.com/eks/latest/APIReference/API_KubernetesNetworkConfigRequest.html
        yield from aws.check_private_range("service_cidr")
    if eks and not aws.vpc_id:
        yield from aws.check_ranges("vpc_cidr", "service_cidr")
    if aws.zones:
        free = IPv4Network(aws.vpc_cidr).num_addresses // SUBNETS - RESERVED_PER_SUBNET
        capacity = len(aws.zones) * free // (ADDRESSES_PER_EKS_NODE if eks else 1)
        nodes = aws.node_limit + (EXTRA_EKS_NODES if eks else 0)
        reason = f"each subnet has {free} free addresses"
        yield from aws.check_capacity("vpc_cidr", capacity, nodes, reason)


@rule
def _check_without_nat(aws: AwsTable) -> Iterator[Problem]:
    if aws.nat != "none" or aws.vpc_id:
        return
    if aws.egress_cidrs:
        yield aws.problem("egress_cidrs", 'cannot be reached with nat = "none"', "remove one of them")
    grows = aws.compute == "eks" and aws.node_limit > aws.min_nodes
    if grows and not aws.can_pull_autoscaler:
        message = f'cannot be pulled with nat = "none": {show(aws.autoscaler_image)}'
        hint = f"push {aws.default_autoscaler_image} to ECR in {aws.region}, and use that copy"
        yield aws.problem("autoscaler_image", message, hint)


@warning
@for_constructs
def _warn_of_network(aws: AwsTable) -> Iterator[Problem]:
    for zone in set(aws.zones) & set(RESTRICTED_ZONES):
        yield aws.problem("availability_zones", f"includes {show(zone)}, which new accounts cannot use")


@warning
def _warn_of_existing_groups(aws: AwsTable) -> Iterator[Problem]:
    used = [name for name, is_used in aws.group_keys.items() if is_used]
    given = list(filter(aws.has_key, used))
    for name in given:
        peers = [other for pair in CONNECTED_GROUPS if name in pair for other in pair]
        if new := [other for other in used if other in peers and other not in given]:
            message = "needs a rule for a security group that has no ID before the first deployment"
            hint = f"also set {join_words(new, 'and')}, or allow that traffic by CIDR range"
            yield aws.problem(name, message, hint)


@rule
def _check_limits(aws: AwsTable) -> Iterator[Problem]:
    public = [cidr for cidr in aws.authorized_cidrs if not is_private(cidr)]
    yield from PUBLIC_EKS_CIDRS.find_errors(aws.path("authorized_cidrs"), len(public))
    for path, count in _count_group_rules(aws):
        yield from GROUP_RULES.find_errors(path, count)


@warning
def _warn_of_quotas(aws: AwsTable) -> Iterator[Problem]:
    for path, count in _count_group_rules(aws):
        yield from GROUP_RULES.find_warnings(path, count)
    path = aws.path("allowed_prefix_list_ids")
    yield from find_heavy_prefix_lists(path, aws.allowed_prefix_list_ids, other_rules=_count_range_rules(aws))


def _count_range_rules(aws: AwsTable) -> int:
    """The load balancer's rules for CIDR ranges. With HTTPS, port 80 admits the same clients to redirect them."""
    ports = 2 if aws.certificate_arn or aws.creates_certificate else 1
    return ports * len(aws.allowed_cidrs) + len(aws.management_cidrs)


def _count_group_rules(aws: AwsTable) -> Iterator[tuple[str, int]]:
    """Yield the key that adds most rules to each security group, and the group's number of rules."""
    yield aws.path("allowed_cidrs"), _count_range_rules(aws)
    for path, cidrs in (
        (aws.path("authorized_cidrs"), tuple(filter(is_private, aws.authorized_cidrs))),
        (aws.path("egress_cidrs"), (*aws.egress_cidrs, *aws.dns_servers * 2)),  # UDP and TCP
        ("cloud.manager.allowed_cidrs", aws.config.cloud.manager.allowed_cidrs),
    ):
        yield path, len(cidrs) + RESERVED_GROUP_RULES
