"""Customer-managed encryption keys."""

from collections.abc import Sequence
from typing import Final, Unpack

from cdktf import ITerraformDependable, TerraformLocal
from cdktf_cdktf_provider_google.data_google_project import DataGoogleProject
from cdktf_cdktf_provider_google.kms_crypto_key_iam_member import KmsCryptoKeyIamMember
from constructs import Construct

from aether_infra.gcp.constructs.owned_bindings import add_owned_binding
from aether_infra.terraform.argument_checks import find_references, reject
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.signature import validated
from aether_infra.terraform.stack import ClusterStack

AGENTS: Final = {
    "artifactregistry": "gcp-sa-artifactregistry",
    "compute": "compute-system",
    "container": "container-engine-robot",
}
"""Maps each API to its service agent. Source: https://cloud.google.com/iam/docs/service-agents (as of 2026-11).

Google creates the agents of `compute` and `container` shortly after the API is enabled. You must create the one of
`artifactregistry` yourself: https://cloud.google.com/artifact-registry/docs/ar-service-account (as of 2026-11).
"""


class KmsKeyAccess(Component):
    """Grants Google's service agents permission to encrypt and decrypt with a KMS key.

    All clusters in a project have the same agents. Removing this construct revokes only its own grants.

    Args:
        project: ID of the project whose data is encrypted.
        kms_key: the key, as `projects/…/locations/…/keyRings/…/cryptoKeys/…`.
        apis: the APIs that use the key: `artifactregistry`, `compute` or `container`.
        dependencies: resources to create first. In a new project, this gives Google time to create the agents.

    Attributes:
        kms_key: a reference to the key. Resources that use it are created after the grants.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        project: str,
        kms_key: str,
        apis: Sequence[str],
        dependencies: Sequence[ITerraformDependable] = (),
        **meta: Unpack[MetaArguments],
    ) -> None:
        reject(find_references(apis=apis))
        super().__init__(scope, id_, **meta)
        number = DataGoogleProject(self, "project", project_id=project).number
        owner = self._stack.cluster.name if isinstance(self._stack, ClusterStack) else "KmsKeyAccess"
        members = [
            add_owned_binding(
                KmsCryptoKeyIamMember,
                self,
                api,
                owner=owner,
                crypto_key_id=kms_key,
                role="roles/cloudkms.cryptoKeyEncrypterDecrypter",
                member=f"serviceAccount:service-{number}@{AGENTS[api]}.iam.gserviceaccount.com",
                depends_on=list(dependencies),
            )
            for api in apis
        ]
        keys = ", ".join(f"{member.fqn}.crypto_key_id" for member in members)
        self.kms_key = TerraformLocal(self, "kms-key", f"${{one(distinct([{keys}]))}}").as_string
