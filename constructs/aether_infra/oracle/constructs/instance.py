"""Helpers for the compute instances of nodes, the runtime manager and OKE."""

from typing import Any, Final

from cdktf import Token
from constructs import Construct

from aether_infra.cluster.api_keys import insert_key_list
from aether_infra.cluster.scripts import read_script, strip_comments
from aether_infra.cluster.tokens import contains_token
from aether_infra.oracle.bindings.core_volume import CoreVolume
from aether_infra.oracle.bindings.data_oci_core_images import DataOciCoreImages
from aether_infra.oracle.config import attachment_type
from aether_infra.oracle.constructs.compartment import Compartment
from aether_infra.oracle.constructs.registry import needs_login

DATA_DEVICE: Final = "/dev/oracleoci/oraclevdb"
"""Source: https://docs.oracle.com/en-us/iaas/Content/Block/References/consistentdevicepaths.htm (as of 2026-11)."""

MAX_USER_DATA_BYTES: Final = 32000 // 4 * 3
"""Metadata is limited to 32,000 bytes, and user data is in base64. Source: `LaunchInstanceDetails` in Oracle's SDK."""


def read_scripts(*names: str) -> str:
    """Concatenate shell scripts from this directory."""
    return insert_key_list("".join(read_script(name, "aether_infra.oracle.deployed") for name in names))


def shape_config(shape: str, ocpus: int, memory_gib: int) -> dict[str, int] | None:
    """The size of an instance with a flexible shape, which an unknown one is assumed to be; otherwise None."""
    is_flexible = shape.endswith(".Flex") or Token.is_unresolved(shape)
    return {"ocpus": ocpus, "memory_in_gbs": memory_gib} if is_flexible else None


def encrypts_in_transit(shape: str) -> bool:
    """Whether traffic to the volumes is encrypted, which needs paravirtualized attachments."""
    return attachment_type(shape) == "paravirtualized"


def attach(volume: CoreVolume, shape: str) -> dict[str, Any]:
    """Describe an attachment that lasts from the launch of an instance until its termination."""
    type_ = attachment_type(shape)
    flag = "is_agent_auto_iscsi_login_enabled" if type_ == "iscsi" else "is_pv_encryption_in_transit_enabled"
    return {"volume_id": volume.id, "device": DATA_DEVICE, "type": type_, flag: True}


def find_machine_image(scope: Construct, compartment: Compartment, shape: str) -> str:
    """Find the latest Oracle Linux 9 for a shape."""
    images = DataOciCoreImages(
        scope,
        "machine-image",
        compartment_id=compartment.compartment_id,
        state="AVAILABLE",
        operating_system="Oracle Linux",
        operating_system_version="9",
        shape=shape,
        sort_by="TIMECREATED",
        sort_order="DESC",
    )
    return images.images.get(0).id


def shell_functions() -> str:
    """The shell script that installs Oracle's CLI, and defines the functions that use it."""
    return strip_comments(read_scripts("install-cli.sh", "instance.sh"))


def machine_settings(image: str, secrets_script: str) -> dict[str, Any]:
    """The fields of `Machine` that all instances share. `secrets_script` can use the functions in `instance.sh`."""
    functions = shell_functions()
    login = _log_in_command(image)
    return {
        "image": image,
        "engine": "podman",
        "packages": ("podman",),
        "login_script": login and f"{functions}{login}",
        "secrets_script": f"{functions}{secrets_script}",
    }


def _log_in_command(image: str) -> str:
    """The command that logs in to an image's registry if that is Oracle's. For a reference, the instance decides."""
    host = image.partition("/")[0]
    if needs_login(image):
        return f"log_in {host}"
    if contains_token(host):
        return f'host={host}\nhost=${{host%%/*}}\ncase $host in *.ocir.io | ocir.*.oci.oracle*) log_in "$host" ;; esac'
    return ""
