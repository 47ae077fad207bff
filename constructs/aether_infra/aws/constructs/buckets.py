"""The creation and the access settings of every bucket of a stack."""

from typing import Any

from cdktf_cdktf_provider_aws.s3_bucket import S3Bucket
from cdktf_cdktf_provider_aws.s3_bucket_public_access_block import S3BucketPublicAccessBlock
from constructs import Construct

from aether_infra.aws.constructs.identity import Condition, Statement
from aether_infra.aws.lifecycle import PROVIDER_VERSION
from aether_infra.terraform.provider_version import pin_provider_version


def add_bucket(scope: Construct, **arguments: Any) -> S3Bucket:
    """Add the bucket of a construct, and require a provider that can create it in every partition."""
    bucket = S3Bucket(scope, "Resource", **arguments)
    pin_provider_version(bucket, "aws", PROVIDER_VERSION)
    return bucket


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
