"""The port on which a managed instance group checks the health of its VMs."""

from shlex import join
from typing import Final

from aether_infra.cluster.cluster import AetherCluster, liveness_port
from aether_infra.cluster.machine import CONFIG_DIRECTORY, UNIT_DIRECTORY
from aether_infra.cluster.ports import TrafficCheck
from aether_infra.cluster.scripts import render_template
from aether_infra.cluster.tags import Role

HEALTH_PORT: Final = 1000
HEALTH_UNIT: Final = "aether-health.service"


def liveness_check(cluster: AetherCluster, role: Role = "core") -> TrafficCheck:
    """The node's port and path that the health check reaches in the end."""
    return TrafficCheck(port=liveness_port(cluster, role), path=cluster.release.liveness_path)


def health_files(cluster: AetherCluster, role: Role = "core") -> dict[str, str]:
    """The files of a systemd service that forwards `HEALTH_PORT` to the node once it has joined its cluster.

    Until then the VM is unhealthy, so the rolling update does not move on to the next core node.
    """
    check = join(["docker", "exec", "aether", *cluster.joined_command])
    script = render_template(
        "gcp/deployed/health.sh.in",
        check=check,
        health_port=HEALTH_PORT,
        node_port=liveness_check(cluster, role).port,
    )
    unit = render_template("gcp/deployed/aether-health.service.in", config_directory=CONFIG_DIRECTORY)
    return {f"{CONFIG_DIRECTORY}/health.sh": script, f"{UNIT_DIRECTORY}/{HEALTH_UNIT}": unit}
