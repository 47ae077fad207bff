"""A bucket for the access logs of load balancers."""

from cdktf_cdktf_provider_aws.s3_bucket_lifecycle_configuration import (
    S3BucketLifecycleConfiguration,
    S3BucketLifecycleConfigurationRule,
    S3BucketLifecycleConfigurationRuleAbortIncompleteMultipartUpload,
    S3BucketLifecycleConfigurationRuleExpiration,
    S3BucketLifecycleConfigurationRuleFilter,
)
from cdktf_cdktf_provider_aws.s3_bucket_policy import S3BucketPolicy
from cdktf_cdktf_provider_aws.s3_bucket_public_access_block import S3BucketPublicAccessBlock
from constructs import Construct

from aether_infra.aws.constructs.account import account_id
from aether_infra.aws.constructs.buckets import add_bucket, block_public_access, deny_plain_http
from aether_infra.aws.constructs.identity import Statement, policy_document
from aether_infra.aws.names import bucket_stem
from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.terraform.protection import add_protection


class AccessLogBucket(Construct):
    """An S3 bucket that load balancers of this account can write their access logs to.

    S3 encrypts it by default. Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/creating-bucket.html
    (as of 2026-11).

    Args:
        name: prefix of its name, at most 36 characters. The provider adds a unique suffix.
        retention_days: how long to keep logs.
        protect: whether the bucket is protected against deletion.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        retention_days: int = SHARED_DEFAULTS.cloud.log_retention_days,
        protect: bool = True,
    ) -> None:
        super().__init__(scope, id_)
        self.bucket = add_bucket(
            self,
            bucket_prefix=f"{bucket_stem(name, limit=36)}-",
            force_destroy=not protect,
        )
        # S3 would reject the deletion too, but only after Terraform has deleted the bucket policy.
        add_protection(self.bucket, protect=protect)
        block = block_public_access(self, self.bucket)
        self._expire_logs(retention_days)
        policy = self._add_policy(after=block)
        self.name = policy.bucket
        """The bucket's name. It comes from the policy, so a load balancer that uses the name waits for the policy."""

    def _expire_logs(self, retention_days: int) -> None:
        S3BucketLifecycleConfiguration(
            self,
            "lifecycle",
            bucket=self.bucket.id,
            rule=[
                S3BucketLifecycleConfigurationRule(
                    id="expire",
                    status="Enabled",
                    filter=[S3BucketLifecycleConfigurationRuleFilter(prefix="")],
                    expiration=[S3BucketLifecycleConfigurationRuleExpiration(days=retention_days)],
                    abort_incomplete_multipart_upload=[
                        S3BucketLifecycleConfigurationRuleAbortIncompleteMultipartUpload(
                            days_after_initiation=7
                        )
                    ],
                )
            ],
        )

    def _add_policy(self, *, after: S3BucketPublicAccessBlock) -> S3BucketPolicy:
        """Allow load balancers to write logs, and deny plain HTTP."""
        write = Statement(
            "WriteLogs",
            ["s3:PutObject"],
            [f"{self.bucket.arn}/AWSLogs/{account_id(self)}/*"],
            services=["logdelivery.elasticloadbalancing.amazonaws.com"],
        )
        return S3BucketPolicy(
            self,
            "policy",
            bucket=self.bucket.id,
            policy=policy_document(self, "policy-document", [write, deny_plain_http(self.bucket)]),
            depends_on=[after],  # S3 rejects concurrent changes to a bucket's access settings
        )
