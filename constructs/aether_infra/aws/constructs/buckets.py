"""The names and access settings of every bucket that a stack creates."""

from typing import Final

from cdktf_cdktf_provider_aws.s3_bucket import S3Bucket
from cdktf_cdktf_provider_aws.s3_bucket_public_access_block import S3BucketPublicAccessBlock
from constructs import Construct

from aether_infra.aws.constructs.identity import Condition, Statement
from aether_infra.aws.constructs.ids import allowed_name
from aether_infra.cluster.names import resource_name

RESERVED_PREFIXES: Final = ("amzn-s3-demo-", "sthree-")
"""Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html (as of 2026-11)."""


def shorten_bucket_name(name: str, *, limit: int) -> str:
    """Return a valid prefix for a bucket's name. A `bucket_prefix` has at most 37 characters."""
    return resource_name(allowed_name(name, *RESERVED_PREFIXES), limit=limit)


def block_public_access(scope: Construct, bucket: S3Bucket) -> S3BucketPublicAccessBlock:
    """Keep a bucket private, whatever policies and ACLs it gets."""
    return S3BucketPublicAccessBlock(
        scope,
        "public-access-block",
        bucket=bucket.id,
        block_public_acls=True,
        block_public_policy=True,
        ignore_public_acls=True,
        restrict_public_buckets=True,
    )


def deny_plain_http(bucket: S3Bucket) -> Statement:
    """The statement of a bucket policy that requires TLS."""
    return Statement(
        "DenyPlainHttp",
        ["s3:*"],
        [bucket.arn, f"{bucket.arn}/*"],
        [Condition("Bool", "aws:SecureTransport", ["false"])],
        effect="Deny",
        everyone=True,
    )
