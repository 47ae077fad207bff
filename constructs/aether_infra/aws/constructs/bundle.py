"""The bundle in S3, from which the nodes on Fargate and EC2 download it."""

from collections.abc import Iterator
from typing import Final

from cdktf import Postcondition, TerraformLocal, TerraformResource, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.s3_bucket import S3Bucket
from cdktf_cdktf_provider_aws.s3_bucket_policy import S3BucketPolicy
from cdktf_cdktf_provider_aws.s3_bucket_versioning import S3BucketVersioningA
from cdktf_cdktf_provider_aws.s3_object import S3Object
from constructs import Construct

from aether_infra.aws.constructs.account import dns_suffix, partition, region
from aether_infra.aws.constructs.buckets import add_bucket, block_public_access, deny_plain_http
from aether_infra.aws.constructs.identity import ServiceRole, Statement, policy_document
from aether_infra.aws.formats import BUNDLE_BUCKET
from aether_infra.aws.names import bucket_stem
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.terraform.argument_checks import find_value_problems
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.bundle import read_bundle_base64

OBJECT_ACTIONS: Final = (
    "s3:DeleteObject",
    "s3:DeleteObjectVersion",
    "s3:GetObject",
    "s3:GetObjectTagging",
    "s3:PutObject",
    "s3:PutObjectTagging",
)
"""The actions that the provider needs to manage the bundle's object."""
DELETE_LAST: Final = TerraformResourceLifecycle(create_before_destroy=True)
"""Terraform deletes such a resource only after it has updated the nodes that used it."""


class StoredBundle(Construct):
    """Stores every bundle of a cluster as a version of one S3 object. Each node names the version that it needs.

    A node with earlier settings can therefore still start, such as during a failed update or after a rollback by ECS.

    Args:
        cluster: the cluster whose bundle it stores.
        bucket: name of an existing versioned bucket; default: a new one.
        reader: the nodes' role.

    Attributes:
        bucket: the name of the bucket.
        key: the key of the object.
        read_statement: the reader's permission.
        prerequisites: what must exist before a node starts, besides the reader's policies.
        deployer_statements: the permissions that the deploying principal needs in an existing bucket.
    """

    def __init__(
        self, scope: Construct, id_: str, *, cluster: AetherCluster, bucket: str | None, reader: ServiceRole
    ) -> None:
        super().__init__(scope, id_)
        self._cluster = cluster
        self._prefix = f"aether-bundles/{cluster.name}/"
        self.prerequisites: list[TerraformResource] = []
        self.deployer_statements: list[Statement] = []
        if bucket:
            arn = f"arn:{partition(self)}:s3:::{bucket}"
            object_ = self._add_object(bucket, _require_versioning())
            self.deployer_statements = [
                Statement("ListBundles", ["s3:ListBucket", "s3:ListBucketVersions"], [arn]),
                Statement("StoreBundles", OBJECT_ACTIONS, [f"{arn}/{self._prefix}*"]),
            ]
        else:
            created = self._add_bucket(cluster.name)
            arn = created.arn
            object_ = self._add_object(created.id)
            self._enable_versioning(created, after=object_)
        self.bucket = object_.bucket
        self.key = object_.key
        # An object that is older than its bucket's versioning has the version `null`.
        self._version = f'coalesce({resource_address(object_)}.version_id, "null")'
        self.read_statement = Statement("ReadBundle", ["s3:GetObjectVersion"], [f"{arn}/{self._prefix}*"])
        reader.add_policy("read-bundle", [self.read_statement])
        for policy in (each for each in reader.policies if each.node.id == "read-bundle"):
            policy.lifecycle = DELETE_LAST

    def add_version(self) -> str:
        """Add a local value with the id of the current version, and return a reference to it."""
        return TerraformLocal(self, "version", f"${{{self._version}}}").as_string

    def add_url(self) -> str:
        """Add a local value with the URL of the current version, and return a reference to it."""
        url = f"https://{self.bucket}.s3.{region(self)}.{dns_suffix(self)}/{self.key}"
        return TerraformLocal(self, "url", f"{url}?versionId=${{urlencode({self._version})}}").as_string

    def _add_bucket(self, name: str) -> S3Bucket:
        bucket = add_bucket(
            self,
            bucket_prefix=f"{bucket_stem(name, limit=29)}-bundle-",
            force_destroy=True,
            lifecycle=DELETE_LAST,
        )
        block = block_public_access(self, bucket)
        policy = S3BucketPolicy(
            self,
            "policy",
            bucket=bucket.id,
            policy=policy_document(self, "policy-document", [deny_plain_http(bucket)]),
            depends_on=[block],  # S3 rejects concurrent changes to a bucket's access settings
        )
        self.prerequisites.append(policy)
        return bucket

    def _add_object(self, bucket: str, *conditions: Postcondition) -> S3Object:
        return S3Object(
            self,
            "object",
            bucket=bucket,
            # Deleting an object deletes all versions of its key, so its replacement must have another key.
            key=f"{self._prefix}${{uuid()}}.tar",
            content_base64=read_bundle_base64(self, self._cluster),
            # With a bucket's default KMS key, the nodes would need permission to use that key.
            server_side_encryption="AES256",
            # An object can have only ten tags.
            override_provider={"default_tags": {"tags": {}}},
            # The review treats every update of the object as a new bundle, so it must ignore an Aspect's tags.
            lifecycle=TerraformResourceLifecycle(
                create_before_destroy=True,
                ignore_changes=["key", "tags"],
                postcondition=list(conditions) or None,
            ),
        )

    def _enable_versioning(self, bucket: S3Bucket, *, after: S3Object) -> None:
        """Enable versioning after the first upload, because S3 advises against writes in the next 15 minutes.

        Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/manage-versioning-examples.html (as of 2027-01).
        """
        versioning = S3BucketVersioningA(
            self,
            "versioning",
            bucket=bucket.id,
            versioning_configuration={"status": "Enabled"},
            depends_on=[after, *self.prerequisites],
        )
        self.prerequisites = [versioning]


def find_bucket_problems(bundle_bucket: str | None) -> Iterator[str]:
    """Yield a problem if the argument is set, but is not the name of a bucket."""
    if bundle_bucket is not None:
        yield from find_value_problems("bundle_bucket", bundle_bucket, BUNDLE_BUCKET)


def _require_versioning() -> Postcondition:
    """Fail the apply if the upload gets no version id. No data source tells whether a bucket is versioned."""
    return Postcondition(
        condition='${coalesce(self.version_id, "null") != "null"}',
        error_message=(
            "The bucket ${self.bucket} is not versioned, so an update would overwrite the bundle that the nodes "
            "need to start. Run `aws s3 rm s3://${self.bucket}/${self.key}`, enable versioning, and apply again."
        ),
    )
