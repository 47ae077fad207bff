"""Points a Google Cloud stack at the fake of Google's APIs."""

from copy import deepcopy
from typing import Any

ENDPOINTS = {
    "artifact_registry": "artifactregistry/v1",
    "cloud_billing": "cloudbilling/v1",
    "compute": "compute/v1",
    "container": "container/v1",
    "dns": "domains/dns/v1",
    "iam": "iam/v1",
    "kms": "kms/v1",
    "logging": "logging/v2",
    "resource_manager": "resourcemanager/v1",
    "secret_manager": "secretmanager/v1",
    "service_usage": "serviceusage/v1",
    "storage": "storage/v1",
    "tags": "tags/v3",
    "tags_location": "tags/v3",
}


def point_at_fake(stack: dict[str, Any], url: str) -> dict[str, Any]:
    """Copy a stack, for the fake at a URL and any version 6 of the provider."""
    document = deepcopy(stack)
    document["terraform"]["required_providers"]["google"]["version"] = "~> 6.0"
    (provider,) = document["provider"]["google"]
    provider |= {f"{service}_custom_endpoint": f"{url}/{path}/" for service, path in ENDPOINTS.items()}
    provider["access_token"] = "any"  # noqa: S105 - not a real token
    return document
