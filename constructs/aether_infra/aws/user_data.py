"""How the scripts and settings of a node reach an EC2 instance.

User data is too small for them, so they are in SSM documents. Every instance can already reach Systems Manager, also
in a VPC without internet access. It keeps the files on its disk, so a node restarts without the document.
"""

import json
import zlib
from typing import Final

from aether_infra.cluster.machine import start_commands
from aether_infra.cluster.scripts import render_template

MAX_SETTINGS_BYTES: Final = 16 * 1024
"""The limit of a cluster's own settings, when compressed. It must never shrink. A document has 64 KiB, and also holds
the VM's scripts, in base64. Source (as of 2026-12):
https://docs.aws.amazon.com/systems-manager/latest/APIReference/API_CreateDocument.html"""

INSTALLER: Final = "aether-install.service"
_ADMISSION: Final = "/etc/aether/admit.sh"
_INSTALLER_UNIT: Final = render_template("aws/deployed/aether-install.service.in")


def worker_user_data(document_name: str, region: str, admission: str = "") -> str:
    """The cloud-config of a worker: a service that runs an SSM document, and retries until the node is installed.

    The script `admission` runs beside it, because it must also act if the installation fails.
    """
    script = render_template("aws/deployed/install.sh.in", region=region, name=document_name)
    files = {"/etc/aether/install.sh": script, f"/etc/systemd/system/{INSTALLER}": _INSTALLER_UNIT}
    commands = start_commands([INSTALLER])
    if admission:
        files[_ADMISSION] = admission
        commands["runcmd"].append(["systemd-run", "--unit=aether-admit", "/bin/sh", _ADMISSION])
    document = {
        "write_files": [{"path": path, "content": content} for path, content in files.items()],
        **commands,
    }
    return f"#cloud-config\n{json.dumps(document)}\n"


def describe_oversized_settings(*settings: object) -> str:
    """A message if the settings do not fit, which AWS would only report during the apply; otherwise empty."""
    size = len(zlib.compress(repr(settings).encode()))
    if size <= MAX_SETTINGS_BYTES:
        return ""
    return (
        f"the nodes' settings, environment and secret references take {size} bytes when compressed, "
        f"but the limit on EC2 is {MAX_SETTINGS_BYTES}"
    )
