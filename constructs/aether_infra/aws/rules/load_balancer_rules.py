"""The rules for the load balancer, its clients and its host names."""

from collections.abc import Iterator
from typing import Final

from aether_infra.aws.host_names import find_long_names, find_unlisted_names
from aether_infra.aws.limits import CERTIFICATES, RULE_VALUES
from aether_infra.aws.table import AwsTable
from aether_infra.cluster.networks import covers_internet
from aether_infra.config.keys import for_constructs, rule, safeguard, warning
from aether_infra.config.problems import show
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text

OWN_LOAD_BALANCER_KEYS: Final = (
    "access_logs",
    "access_logs_bucket",
    "allowed_cidrs",
    "allowed_prefix_list_ids",
    "certificate_arn",
    "load_balancer_security_group",
    "management_cidrs",
    "public_subnet_ids",
    "tls_policy",
    "waf_acl_arn",
)
"""The keys that `listener_arn` rules out. A warning would be too little, because most of them promise protection."""


@rule
def _check_listener(aws: AwsTable) -> Iterator[Problem]:
    if not aws.listener_arn:
        return
    for name in filter(aws.has_key, OWN_LOAD_BALANCER_KEYS):
        hint = "remove it: the load balancer's owner controls that"
        if name == "management_cidrs":
            hint = "remove it: the CLI reaches the management API through a tunnel"
        yield aws.problem(name, "cannot be combined with listener_arn", hint)
    yield from RULE_VALUES.find_errors(aws.path("additional_domains"), len(aws.host_names))


@rule
def _check_prefix_lists(aws: AwsTable) -> Iterator[Problem]:
    if aws.allowed_prefix_list_ids and covers_internet(aws.allowed_cidrs) and not aws.has_key("listener_arn"):
        message = "has no effect while allowed_cidrs admits everyone"
        yield aws.problem("allowed_prefix_list_ids", message, "remove allowed_cidrs")


@safeguard
def _check_existing_group(aws: AwsTable) -> Iterator[Problem]:
    if aws.load_balancer_security_group and aws.is_closed_by_default:
        message = "can admit the internet over plain HTTP, because the stack does not control its rules"
        others = "list only private ranges in allowed_cidrs, or set plain_http = true to accept that"
        hint = f"{aws.https_advice}. Or {others}"
        yield aws.problem("load_balancer_security_group", message, hint)


@rule
def _check_host_names(aws: AwsTable) -> Iterator[Problem]:
    domain = aws.config.cloud.domain
    for name in aws.certificate_names:
        path = "cloud.domain" if name == domain else aws.path("additional_domains")
        hint = f"use a shorter name, or set {aws.path('certificate_arn')} to a wildcard certificate"
        yield from (Problem(path, message, hint) for message in find_long_names([name]))
    if domain in aws.additional_domains:
        yield aws.problem("additional_domains", f"must not contain cloud.domain, got {show(domain)}")
    for message in find_unlisted_names(aws.additional_hosted_zone_ids, aws.additional_domains):
        yield aws.problem("additional_hosted_zone_ids", message, "add it to additional_domains")
    if aws.private_hosted_zone_id and aws.private_hosted_zone_id == aws.hosted_zone_id:
        yield aws.problem("private_hosted_zone_id", "must differ from hosted_zone_id", "remove one of them")


@warning
def _warn_of_host_names(aws: AwsTable) -> Iterator[Problem]:
    if aws.certificate_names:
        yield from CERTIFICATES.find_warnings(aws.path("additional_domains"), len(aws.additional_domains))
    for name in ("additional_domains", "private_hosted_zone_id", "hosted_zone_role_arn"):
        if getattr(aws, name) and not aws.host_names:
            # Terraform needs the role to delete the records.
            hint = "remove it once the cluster's records are deleted"
            yield aws.problem(name, "has no effect without a DNS record for cloud.domain", hint)


@warning
@for_constructs
def _warn_of_tls_policy(aws: AwsTable) -> Iterator[Problem]:
    if aws.has_key("tls_policy") and aws.client_networks and not aws.has_certificate:
        yield aws.problem(
            "tls_policy",
            "has no effect without HTTPS",
            Text(
                Phrase(
                    file="set cloud.domain or certificate_arn",
                    construct="pass certificate_arn=, or a Domain as host_name=",
                )
            ),
        )


@warning
@for_constructs
def _warn_of_waf(aws: AwsTable) -> Iterator[Problem]:
    has_tunnel = aws.compute != "fargate" or aws.execute_command
    if aws.waf_acl_arn and aws.management_cidrs and not has_tunnel:
        message = "also filters the management API, and the AWS core rule set blocks uploads over 8 KB"
        remedy = Phrase(file="set execute_command = true", construct="pass execute_command=True")
        yield aws.problem("waf_acl_arn", message, Text(remedy, ", so that the CLI uses a tunnel"))
