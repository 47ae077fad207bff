"""The instance template of nodes and of the runtime manager."""

import json
from collections.abc import Mapping
from typing import Any, Final

from cdktf import TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_google.compute_instance_template import (
    ComputeInstanceTemplate,
    ComputeInstanceTemplateDisk,
    ComputeInstanceTemplateNetworkInterface,
)
from constructs import Construct

from aether_infra.cluster.machine import Machine, cloud_config
from aether_infra.cluster.scripts import read_script, render_template, strip_comments
from aether_infra.gcp.constructs.identity import CLOUD_PLATFORM
from aether_infra.gcp.constructs.registry import Registry
from aether_infra.gcp.machine_types import disk_type, is_arm, supports_shielded_vm
from aether_infra.terraform.strings import escape_template

BOOT_DISK_GIB: Final = 20
MAX_USER_DATA_BYTES: Final = 256 * 1024
"""The limit of a metadata value. Source: https://cloud.google.com/compute/docs/metadata/setting-custom-metadata."""
METADATA: Final = {
    "block-project-ssh-keys": "true",
    "enable-oslogin": "true",
    "google-logging-enabled": "true",
    "google-monitoring-enabled": "true",
    "serial-port-enable": "false",
}
SCRIPTS: Final = strip_comments(read_script("metadata.sh", "aether_infra.gcp.deployed"))
"""The shell functions with which a VM reads its metadata and secrets."""
LOG_IN: Final = SCRIPTS + "\n" + render_template("gcp/deployed/log-in.sh.in")
SPOT: Final[dict[str, Any]] = {
    "provisioning_model": "SPOT",
    "preemptible": True,
    "automatic_restart": False,
    "on_host_maintenance": "TERMINATE",
    "instance_termination_action": "STOP",
}
STANDARD: Final[dict[str, Any]] = {"provisioning_model": "STANDARD"}
"""Explicit, because the provider keeps the spot settings if the `scheduling` block is removed."""


def add_instance_template(
    scope: Construct,
    id_: str,
    *,
    name: str,
    machine: Machine,
    machine_type: str,
    machine_image: str | None,
    subnetwork_id: str,
    service_account: str,
    registry: Registry,
    labels: Mapping[str, str],
    kms_key: str | None,
    spot: bool | None = None,
) -> ComputeInstanceTemplate:
    """Add a template for VMs without a public address.

    `name` is a prefix of at most 37 characters. `registry` only supplies the provider's default labels. `spot` is None
    for VMs that never use spot capacity.
    """
    family = "cos-arm64-stable" if is_arm(machine_type) else "cos-stable"
    # The provider's default labels apply to the VMs, but not to their disks.
    default_labels = f"{registry.repository.fqn}.terraform_labels"
    disk_labels = Token.as_string_map(f"${{merge({default_labels}, {json.dumps(dict(labels))})}}")
    return ComputeInstanceTemplate(
        scope,
        id_,
        name_prefix=f"{name}-",
        machine_type=machine_type,
        disk=[
            ComputeInstanceTemplateDisk(
                source_image=machine_image or f"projects/cos-cloud/global/images/family/{family}",
                boot=True,
                auto_delete=True,
                disk_type=disk_type(machine_type),
                disk_size_gb=BOOT_DISK_GIB,
                disk_encryption_key={"kms_key_self_link": kms_key} if kms_key else None,
                labels=disk_labels,
            )
        ],
        network_interface=[ComputeInstanceTemplateNetworkInterface(subnetwork=subnetwork_id)],
        service_account={"email": service_account, "scopes": [CLOUD_PLATFORM]},
        scheduling=None if spot is None else SPOT if spot else STANDARD,
        shielded_instance_config={
            "enable_secure_boot": True,
            "enable_vtpm": True,
            "enable_integrity_monitoring": True,
        }
        if supports_shielded_vm(machine_type)
        else None,
        metadata={**METADATA, "user-data": escape_template(cloud_config(machine))},
        # Otherwise, a label on the registry alone would replace the template, and so every VM.
        lifecycle=TerraformResourceLifecycle(create_before_destroy=True, ignore_changes=["disk[0].labels"]),
        labels=dict(labels),
    )
