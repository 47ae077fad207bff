"""Enables the Google APIs that a stack uses."""

from typing import Final

from cdktf import TerraformProvider, TerraformResource
from cdktf_cdktf_provider_google.project_service import ProjectService
from constructs import Construct

from aether_infra.gcp.constructs.encryption import AGENTS
from aether_infra.terraform.component import provider_of

APIS: Final = {
    "google_artifact_registry": "artifactregistry",
    "google_compute": "compute",
    "google_container": "container",
    "google_dns": "dns",
    "google_kms": "cloudkms",
    "google_logging": "logging",
    "google_project_iam_custom_role": "iam",
    "google_project_iam_member": "cloudresourcemanager",
    "google_secret_manager": "secretmanager",
    "google_service_account": "iam",
    "google_storage": "storage",
    "google_tags": "cloudresourcemanager",
}
"""Maps the prefix of a resource type to the API that it needs."""


def enable_apis(scope: Construct) -> None:
    """Enable the APIs that a stack's resources need, in the project of each provider. Call it after adding them all.

    The APIs stay enabled when the stack is destroyed, because other workloads may depend on them.
    """
    for (api, provider), resources in _find_users(scope).items():
        id_ = f"{api}-api-{provider.alias}" if provider else f"{api}-api"
        if scope.node.try_find_child(id_):  # the app has a construct with this id
            id_ = f"aether-{id_}"
        ProjectService(
            scope, id_, service=f"{api}.googleapis.com", disable_on_destroy=False, provider=provider
        ).override_logical_id(id_)
        for resource in resources:
            resource.depends_on = [*(resource.depends_on or []), f"google_project_service.{id_}"]


def _find_users(scope: Construct) -> dict[tuple[str, TerraformProvider | None], list[TerraformResource]]:
    """Group resources by the API that they need and by their provider, which is None unless it has an alias."""
    users: dict[tuple[str, TerraformProvider | None], list[TerraformResource]] = {}
    for resource in (each for each in scope.node.find_all() if isinstance(each, TerraformResource)):
        for api in _find_apis(resource):
            provider = resource.provider or provider_of(resource)
            provider = provider if provider and provider.alias else None
            for needed_by_vms in ("logging", "monitoring"):
                users.setdefault((needed_by_vms, provider), [])
            users.setdefault((api, provider), []).append(resource)
    return users


def _find_apis(resource: TerraformResource) -> list[str]:
    type_ = resource.terraform_resource_type
    apis = [api for prefix, api in APIS.items() if type_.startswith(prefix)]
    if type_ == "google_kms_crypto_key_iam_member" and resource.node.id in AGENTS:
        apis.append(resource.node.id)  # `KmsKeyAccess` grants a role to this API's service agent
    return apis
