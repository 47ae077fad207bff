"""Container image repositories in Artifact Registry."""

from typing import Unpack

from cdktf import TerraformLocal
from cdktf_cdktf_provider_google.artifact_registry_repository import ArtifactRegistryRepository
from cdktf_cdktf_provider_google.data_google_project import DataGoogleProject
from constructs import Construct

from aether_infra.terraform.component import Component, MetaArguments, provider_of, shared_data_source
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated
from aether_infra.terraform.tree import stack_of


class Registry(Component):
    """An Artifact Registry repository with immutable tags.

    It has no cleanup policy, because a node may reference an untagged image by digest.

    Args:
        name: name of the repository, such as `orders-node`.
        kms_key: KMS key that encrypts the images. Changing it replaces the repository. Default: a Google-managed key.
        protect: whether Terraform blocks deleting the repository.

    Attributes:
        repository: the repository.
        url: where to push images: `<region>-docker.pkg.dev/<project>/<name>/aether-node`.
    """

    _ANY_PROVIDER = True

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        kms_key: str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.claim_name("repository", name)
        self.repository = ArtifactRegistryRepository(
            self,
            "Resource",
            repository_id=name,
            format="DOCKER",
            docker_config={"immutable_tags": True},
            kms_key_name=kms_key,
        )
        add_protection(self.repository, protect=protect)
        repository = self.repository.fqn
        project = f'replace({repository}.project, ":", "/")'  # for domain-scoped projects
        self.url = TerraformLocal(
            self, "url", f"${{{repository}.location}}-docker.pkg.dev/${{{project}}}/{name}/aether-node"
        ).as_string


def is_shared(part: Construct, scope: Construct) -> bool:
    """Whether a part has a different stack or provider than `scope`, and so may be in a different project."""
    return stack_of(scope) is not stack_of(part) or provider_of(scope) is not provider_of(part)


def project_of(scope: Construct, registry: Registry) -> str:
    """Return a cluster's project. Reading it from the cluster's own registry avoids an API call at plan time."""
    if is_shared(registry, scope):
        return shared_data_source(scope, "google-project", DataGoogleProject).project_id
    return registry.repository.project
