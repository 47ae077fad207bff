"""The nodes' bundle in Spaces."""

from hashlib import md5
from typing import Final

from cdktf import Fn, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_digitalocean.spaces_bucket import SpacesBucket
from cdktf_cdktf_provider_digitalocean.spaces_bucket_object import SpacesBucketObject
from constructs import Construct

from aether_infra.bundle.selection import pack_node_bundle
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.scripts import render_template
from aether_infra.terraform.bundle import read_bundle_base64
from aether_infra.terraform.replacement import UNIQUE_SUFFIX

REGIONS: Final = ("ams3", "blr1", "fra1", "lon1", "nyc3", "sfo2", "sfo3", "sgp1", "syd1", "tor1")
"""The regions of Spaces that every supported provider accepts. Source: `SpacesRegions` in
https://github.com/digitalocean/terraform-provider-digitalocean/tree/v2.55.0/digitalocean/spaces."""
DEFAULT_REGION: Final = "nyc3"
"""The nearest one to the other regions of Droplets: atl1, nyc1 and nyc2."""


class BundleStore(Construct):
    """A versioned bucket that keeps every bundle of a cluster until it is destroyed.

    Droplets have no identity, and the bundle is no secret, so its object is public. The bucket cannot be listed.

    Args:
        cluster: the cluster whose bundle it stores.
        region: the Droplets' region.

    Attributes:
        bucket: the bucket.
        script: a shell script that prints the current bundle.
    """

    def __init__(self, scope: Construct, id_: str, *, cluster: AetherCluster, region: str) -> None:
        super().__init__(scope, id_)
        self.bucket = bucket = SpacesBucket(
            self,
            "Resource",
            name=f"{cluster.name}-bundle-{UNIQUE_SUFFIX}",
            region=_choose_region(region),
            acl="private",
            versioning={"enabled": True},
            force_destroy=True,
            lifecycle=TerraformResourceLifecycle(
                create_before_destroy=True, ignore_changes=["name", "region"]
            ),
        )
        current = SpacesBucketObject(
            self,
            "object",
            region=bucket.region,
            bucket=bucket.name,
            key="bundle.tar",
            acl="public-read",
            content_base64=read_bundle_base64(self, cluster),
            content_type="application/x-tar",
            # Only a new `etag` makes the provider plan a new `version_id`. Source: `CustomizeDiff` in its
            # resource_spaces_bucket_object.go.
            etag=md5(pack_node_bundle(cluster), usedforsecurity=False).hexdigest(),
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        self.script = render_template(
            "digitalocean/deployed/download.sh.in",
            url=f"https://{bucket.bucket_domain_name}/{current.key}",
            version=current.version_id,
        )


def _choose_region(region: str) -> str:
    if Token.is_unresolved(region):
        return Token.as_string(Fn.lookup({each: each for each in REGIONS}, region, DEFAULT_REGION))
    return region if region in REGIONS else DEFAULT_REGION
