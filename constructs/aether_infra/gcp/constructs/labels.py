"""Labels on the resources of one construct. The provider's `default_labels` cover a whole stack."""

from collections.abc import Mapping
from typing import Final

from constructs import Construct

LABEL_ARGUMENTS: Final = {
    "google_artifact_registry_repository": "labels",
    "google_compute_address": "labels",
    "google_compute_global_address": "labels",
    "google_container_cluster": "resource_labels",
    "google_secret_manager_secret": "labels",
    "google_storage_bucket": "labels",
}
"""The label argument of each resource type. VMs, disks and node pools are labeled where they are created."""


def add_labels(scope: Construct, labels: Mapping[str, str]) -> None:
    """Add labels to the resources in a scope."""
    for construct in scope.node.find_all():
        if argument := LABEL_ARGUMENTS.get(getattr(construct, "terraform_resource_type", "")):
            setattr(construct, argument, {**labels, **(getattr(construct, f"{argument}_input") or {})})
