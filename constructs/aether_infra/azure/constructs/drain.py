"""Drains a worker before a scale-in, which does not reliably shut down the VM's operating system.

Sources, as of 2026-12: https://github.com/MicrosoftDocs/azure-docs/issues/46939 and
https://learn.microsoft.com/en-us/azure/virtual-machine-scale-sets/virtual-machine-scale-sets-terminate-notification
"""

from typing import Any, Final

from aether_infra.cluster.machine import CONFIG_DIRECTORY, SERVICE, UNIT_DIRECTORY
from aether_infra.cluster.scripts import read_script, render_template, strip_comments

NOTIFICATION: Final[dict[str, Any]] = {"enabled": True, "timeout": "PT5M"}
"""The shortest notice that Azure offers. It rejects the setting for spot VMs."""
SCRIPT: Final = f"{CONFIG_DIRECTORY}/await-deletion.sh"
UNIT: Final = "aether-drain.service"


def drain_files() -> dict[str, str]:
    """The files of a service that waits for the notification."""
    return {
        SCRIPT: strip_comments(read_script("await-deletion.sh", "aether_infra.azure.deployed")),
        f"{UNIT_DIRECTORY}/{UNIT}": render_template(f"azure/deployed/{UNIT}.in", script=SCRIPT),
        # The update of a running VM enables no new unit, so the node's service starts this one.
        f"{UNIT_DIRECTORY}/{SERVICE}.d/drain.conf": f"[Unit]\nWants={UNIT}\n",
    }
