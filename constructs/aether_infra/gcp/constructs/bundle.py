"""The nodes' bundle in Cloud Storage."""

from cdktf import TerraformResourceLifecycle
from cdktf_cdktf_provider_google.storage_bucket import StorageBucket
from cdktf_cdktf_provider_google.storage_bucket_iam_member import StorageBucketIamMember
from cdktf_cdktf_provider_google.storage_bucket_object import StorageBucketObject
from constructs import Construct

from aether_infra.bundle.selection import digest_node_bundle
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.scripts import render_template
from aether_infra.terraform.bundle import read_bundle_base64


class BundleStore(Construct):
    """A private bucket that keeps every bundle of a cluster until it is destroyed.

    Args:
        cluster: the cluster whose bundle it stores.
        region: the region of a new bucket.
        reader: the VMs as a principal in IAM policies.

    Attributes:
        bucket: the bucket.
        grant: the permission to read it, which the VMs must depend on.
        script: a shell script that prints the current bundle. It needs the functions in `metadata.sh`.
    """

    def __init__(
        self, scope: Construct, id_: str, *, cluster: AetherCluster, region: str, reader: str
    ) -> None:
        super().__init__(scope, id_)
        self.bucket = StorageBucket(
            self,
            "Resource",
            # A cluster's name can contain "google", which a bucket's must not. Source:
            # https://cloud.google.com/storage/docs/buckets#naming
            name="aether-bundle-${uuid()}",
            location=region,
            uniform_bucket_level_access=True,
            public_access_prevention="enforced",
            soft_delete_policy={"retention_duration_seconds": 0},
            force_destroy=True,
            lifecycle=TerraformResourceLifecycle(
                create_before_destroy=True, ignore_changes=["location", "name"]
            ),
        )
        current = StorageBucketObject(
            self,
            "object",
            bucket=self.bucket.name,
            name=digest_node_bundle(cluster),
            content=read_bundle_base64(self, cluster),
            content_type="text/plain",
            deletion_policy="ABANDON",  # an earlier instance template may still create VMs
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        self.grant = StorageBucketIamMember(
            self,
            "reader",
            bucket=self.bucket.name,
            role="roles/storage.objectViewer",
            member=reader,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        self.script = render_template(
            "gcp/deployed/download.sh.in", bucket=current.bucket, object=current.name
        )
