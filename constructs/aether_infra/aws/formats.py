"""The formats of ARNs, IDs and names on AWS, which the keys and the arguments of constructs share."""

from typing import Final

from aether_infra.aws.regions import PARTITION_PATTERN, REGION_PATTERN, ZONE_ID_PATTERN
from aether_infra.config.checks import Check, list_of, string, table_with

INSTANCE_TYPE: Final = string(
    r"[a-z][a-z0-9]*(?:-[a-z0-9]+)*\.(?:nano|micro|small|medium|large|\d*xlarge|metal(?:-\d+xl)?)",
    "an instance type",
    "m6i.large",
)
ZONE: Final = string(
    rf"{ZONE_ID_PATTERN}|{REGION_PATTERN}[a-h]", "the name or ID of an availability zone", "us-west-2a"
)

OCTET: Final = r"(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)"
IP_ADDRESS: Final = string(rf"{OCTET}(?:\.{OCTET}){{3}}", "an IPv4 address", "10.200.0.10")
IAM_PATH: Final = string(
    r"(?=.{1,512}$)/(?:[\w+=,.@-]+/)*", "a path that starts and ends with /", "/platform/"
)


def arn(service: str, resource: str, example: str, *, region: str = "[a-z0-9-]+") -> Check:
    """The ARN of a resource."""
    pattern = rf"arn:{PARTITION_PATTERN}:{service}:{region}:(?:\d{{12}}|aws):{resource}"
    place = "us-west-2" if region else ""
    return string(pattern, "an ARN", f"arn:aws:{service}:{place}:123456789012:{example}")


def resource_id(prefix: str) -> Check:
    """The ID of an EC2 resource."""
    return string(rf"{prefix}-(?:[0-9a-f]{{8}}|[0-9a-f]{{17}})", "an ID", f"{prefix}-0123456789abcdef0")


ROLE_ARN: Final = arn("iam", r"role/[\w+=,.@/-]+", "role/NAME", region="")
LISTENER_ARN: Final = arn("elasticloadbalancing", r"listener/app/[\w/-]+", "listener/app/NAME/ID/ID")
GROUP_ID: Final = resource_id("sg")
REPOSITORY_ARN: Final = arn(
    "ecr", r"repository/[a-z0-9]+(?:(?:[./_]|__|-+)[a-z0-9]+)*", "repository/aether-node"
)
BUNDLE_BUCKET: Final = string(
    r"[a-z0-9][a-z0-9-]{1,61}[a-z0-9]", "a bucket name without dots", "my-artifacts"
)
"""The certificate of S3 does not cover the host name of a bucket with dots."""
GRANT: Final = table_with(
    actions=list_of(string(r"[a-z0-9-]+:[A-Za-z0-9*?]+", "an IAM action", "s3:GetObject"), 1),
    resources=list_of(
        string(r"\*|arn:[a-z*-]+:[a-z0-9-]+:[a-z0-9*-]*:[\w*-]*:.+", "an ARN", "arn:aws:s3:::my-bucket/*"), 1
    ),
)
