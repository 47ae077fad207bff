"""The rules for the account and region of existing resources, for IAM roles, and for tags."""

import re
from collections.abc import Iterator
from typing import Final

from aether_infra.aws.regions import partition
from aether_infra.aws.table import AwsTable
from aether_infra.cluster import tags
from aether_infra.config.keys import for_constructs, keys_of, rule, warning
from aether_infra.config.problems import join_path, join_words, show
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text

MIXED_ROLES: Final = "some roles are existing ones, but the stack creates other IAM roles"


@rule
@for_constructs
def _check_secret_regions(aws: AwsTable) -> Iterator[Problem]:
    if not (aws.in_kubernetes or (aws.nat == "none" and not aws.vpc_id)):
        return
    why = "EKS" if aws.in_kubernetes else Phrase(file='nat = "none"', construct="nat_gateways=0")
    references = {join_path("cloud.secrets", name): each for name, each in aws.secrets.items()}
    if aws.has_manager:
        references["cloud.manager.api_keys"] = aws.config.cloud.manager.api_keys or ""
    for path, reference in references.items():
        if reference.startswith("arn:") and f":{aws.region}:" not in reference:
            yield Problem(
                path, Text(f"must be in {aws.region} with ", why), "replicate the secret to that region"
            )


@rule
@for_constructs
def _check_arns(aws: AwsTable) -> Iterator[Problem]:
    names = [name for name in keys_of(type(aws)) if name.endswith("_arn") or name == "assume_role"]
    names.remove("ecr_repository_arn")  # ECS also pulls from other regions.
    arns = [(name, getattr(aws, name)) for name in names if getattr(aws, name, None)]
    arns += [("admin_principals", each) for each in getattr(aws, "admin_principals", ())]
    for name, arn_ in arns:
        _, partition_, _, region, _ = arn_.split(":", 4)
        if partition_ != partition(aws.region) or region not in {"", aws.region}:
            yield aws.problem(name, f"must be in {aws.region}, got one in {region or partition_}")


@rule
def _check_account(aws: AwsTable) -> Iterator[Problem]:
    account = aws.assume_role and aws.assume_role.split(":")[4]
    if account and aws.allowed_account_ids and account not in aws.allowed_account_ids:
        yield aws.problem("assume_role", f"is in account {account}, which is not in allowed_account_ids")


@rule
def _check_existing_roles(aws: AwsTable) -> Iterator[Problem]:
    """Source: https://docs.aws.amazon.com/IAM/latest/UserGuide/id_roles_use_passrole.html (as of 2027-01)."""
    accounts = (aws.assume_role.split(":")[4],) if aws.assume_role else aws.allowed_account_ids
    for name in filter(aws.has_key, aws.role_keys):
        _, partition_, _, _, account, _ = getattr(aws, name).split(":")
        accounts = accounts or (account,)
        if partition_ != partition(aws.region):
            yield aws.problem(name, f"must be in the partition of {aws.region}, got one in {partition_}")
        elif account not in accounts:
            message = f"is in account {account}, but the cluster is in {join_words(accounts)}"
            yield aws.problem(name, message, "AWS cannot pass a role to a service in another account")


@warning
def _warn_of_new_roles(aws: AwsTable) -> Iterator[Problem]:
    used = [name for name, is_used in aws.role_keys.items() if is_used]
    given = list(filter(aws.has_key, used))
    if given and (missing := [name for name in used if name not in given]):
        hint = f"if the deploying principal may not, also set {join_words(missing, 'and')}"
        yield aws.problem(given[0], MIXED_ROLES, hint)


@rule
@for_constructs
def _check_ignored_tags(aws: AwsTable) -> Iterator[Problem]:
    own = ("Name", "managed-by", tags.CLUSTER, tags.ROLE, tags.NODE_ID, *aws.config.cloud.tags)
    for prefix in aws.ignore_tags:
        if matches := [name for name in own if name.startswith(prefix)]:
            message = f"{show(prefix)} matches the tag {show(matches[0])}, which Terraform must set"
            yield aws.problem("ignore_tags", message, "use a longer prefix")


@rule
@for_constructs
def _check_instance_tags(aws: AwsTable) -> Iterator[Problem]:
    # https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/work-with-tags-in-IMDS.html (as of 2026-11)
    for name in aws.config.cloud.tags if aws.compute == "ec2" else ():
        if re.search("[ /]", name):
            message = "contains a space or a slash, which EC2 does not allow for tags in instance metadata"
            yield Problem(join_path("cloud.tags", name), message, "use a different name")
