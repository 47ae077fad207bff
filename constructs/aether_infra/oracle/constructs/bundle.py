"""The nodes' bundle in Object Storage."""

from typing import Final

from cdktf import TerraformLocal, TerraformResourceLifecycle
from constructs import Construct

from aether_infra.bundle.selection import digest_node_bundle
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.scripts import render_template
from aether_infra.oracle.bindings.data_oci_objectstorage_namespace import DataOciObjectstorageNamespace
from aether_infra.oracle.bindings.objectstorage_bucket import ObjectstorageBucket
from aether_infra.oracle.bindings.objectstorage_object import ObjectstorageObject
from aether_infra.oracle.constructs.compartment import Compartment, allow
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.bundle import read_bundle_base64
from aether_infra.terraform.replacement import UNIQUE_SUFFIX

PREFIX: Final = "bundle"
"""The start of every object's name."""


class BundleStore(Construct):
    """A private bucket that keeps every bundle of a cluster until it is destroyed.

    Terraform deletes the previous bundle's object, but an instance names a version of it, which remains readable.

    Args:
        compartment: the bucket's compartment.
        cluster: the cluster whose bundle it stores.

    Attributes:
        bucket: the bucket.
        script: a shell script that prints the current bundle. It needs the functions in `instance.sh`.
    """

    def __init__(
        self, scope: Construct, id_: str, *, compartment: Compartment, cluster: AetherCluster
    ) -> None:
        super().__init__(scope, id_)
        self._compartment_id = compartment.compartment_id
        tenancy = DataOciObjectstorageNamespace(self, "namespace", compartment_id=self._compartment_id)
        self.bucket = bucket = ObjectstorageBucket(
            self,
            "Resource",
            compartment_id=self._compartment_id,
            namespace=tenancy.namespace,
            name=f"{cluster.name}-bundle-{UNIQUE_SUFFIX}",
            access_type="NoPublicAccess",
            versioning="Enabled",
            lifecycle=TerraformResourceLifecycle(
                create_before_destroy=True, ignore_changes=["name", "namespace"]
            ),
        )
        # Oracle deletes only an empty bucket. With this object, the provider deletes every version of every object
        # whose name starts with its own. Source: `DeleteAllObjectVersions` in internal/service/objectstorage of
        # https://github.com/oracle/terraform-provider-oci.
        cleanup = ObjectstorageObject(
            self,
            "cleanup",
            namespace=bucket.namespace,
            bucket=bucket.name,
            object=PREFIX,
            content="When Terraform deletes this object, it deletes all bundles.",
            delete_all_object_versions=True,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True, ignore_changes=["content"]),
        )
        digest = digest_node_bundle(cluster)
        object_name = f"{PREFIX}-{digest}.tar.base64"
        current = ObjectstorageObject(
            self,
            "object",
            namespace=bucket.namespace,
            bucket=bucket.name,
            object=object_name,
            # `source` fails on remote runners: https://github.com/oracle/terraform-provider-oci/issues/1965
            content=read_bundle_base64(self, cluster),
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
            depends_on=[cleanup],
        )
        # With an address for each digest, a revert never replaces an object with one of the same name.
        current.add_override("for_each", {digest: digest})
        version = TerraformLocal(self, "version", f'${{{resource_address(current)}["{digest}"].version_id}}')
        self.script = render_template(
            "oracle/deployed/download.sh.in",
            namespace=bucket.namespace,
            bucket=bucket.name,
            object=object_name,
            version=version.as_string,
        )

    def allow(self, who: str) -> str:
        """Build the policy statement that allows a subject to read the bundles."""
        return allow(
            who, "read objects", self._compartment_id, [f"target.bucket.name = '{self.bucket.name}'"]
        )
