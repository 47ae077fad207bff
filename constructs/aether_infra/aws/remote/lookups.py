"""Reads the existing resources that `[cloud.aws]` names. `dns_checks.py` reads the hosted zones."""

from collections.abc import Callable, Iterator
from functools import partial

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.remote.executables import AccessError
from aether_infra.remote.existing_resources import look_up_keys, look_up_secrets
from aether_infra.remote.preflight import Lookup


def list_lookups(section: AwsConfig, aws: AwsCli) -> Iterator[Lookup]:
    """Yield a lookup for each resource."""

    def field(command: str, name: str) -> Callable[[str], object]:
        return lambda value: aws(command, value)[name]

    subnet = field("ec2 describe-subnets --subnet-ids", "Subnets")
    group = field("ec2 describe-security-groups --group-ids", "SecurityGroups")
    principal = partial(_read_principal, aws)
    bucket = partial(_has_bucket, aws)
    readers: dict[str, Callable[[str], object]] = {
        "vpc_id": field("ec2 describe-vpcs --vpc-ids", "Vpcs"),
        "public_subnet_ids": subnet,
        "private_subnet_ids": subnet,
        "allowed_prefix_list_ids": field(
            "ec2 describe-managed-prefix-lists --prefix-list-ids", "PrefixLists"
        ),
        "ami_id": field("ec2 describe-images --image-ids", "Images"),
        "ecr_repository_arn": partial(_read_repository, aws),
        "bundle_bucket": bucket,
        "access_logs_bucket": bucket,
        "certificate_arn": field("acm describe-certificate --certificate-arn", "Certificate"),
        "listener_arn": field("elbv2 describe-listeners --listener-arns", "Listeners"),
        "kms_key_arn": field("kms describe-key --key-id", "KeyMetadata"),
        "alarm_topic_arn": field("sns get-topic-attributes --topic-arn", "Attributes"),
        "waf_acl_arn": partial(_read_web_acl, aws),
        "permissions_boundary_arn": field("iam get-policy --policy-arn", "Policy"),
        "admin_principals": principal,
        **dict.fromkeys(section.role_keys, principal),
        **dict.fromkeys(section.group_keys, group),
    }
    yield from look_up_keys(section, readers)
    yield from look_up_secrets(section, partial(_read_secret, aws))


def _has_bucket(aws: AwsCli, name: str) -> bool:
    aws("s3api head-bucket --bucket", name)
    return True


def _read_principal(aws: AwsCli, arn: str) -> bool:
    """IAM finds a role or a user by its name, in the caller's account, but other services also need its path."""
    account, resource = arn.split(":")[4:]
    if account != aws("sts get-caller-identity")["Account"]:
        raise AccessError("it is in another account")
    kind, *_, name = resource.split("/")
    return bool(aws(f"iam get-{kind} --{kind}-name", name)[kind.title()]["Arn"] == arn)


def _read_repository(aws: AwsCli, arn: str) -> object:
    region, account, resource = arn.split(":")[3:]
    command = f"ecr describe-repositories --registry-id {account} --repository-names"
    return aws(command, resource.removeprefix("repository/"), region=region)["repositories"]


def _read_web_acl(aws: AwsCli, arn: str) -> object:
    name, id_ = arn.split("/")[-2:]
    return aws(f"wafv2 get-web-acl --scope REGIONAL --name {name} --id {id_}")


def _read_secret(aws: AwsCli, reference: str) -> object:
    """A reference can add a JSON key and a version to the secret's ARN."""
    parts = reference.split(":")
    service, region = parts[2:4]
    if service == "ssm":
        return aws("ssm get-parameter --query Parameter.ARN --name", reference, region=region)
    return aws("secretsmanager describe-secret --secret-id", ":".join(parts[:7]), region=region)
