"""Restarts nodes through their platform. `operations/rolling_restart.py` decides when that is safe."""

import shlex
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import Final

from attrs import frozen

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import CONFIG_DIRECTORY, SERVICE
from aether_infra.cluster.scripts import render_template
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import Inventory, PlatformNode
from aether_infra.remote.polling import wait_until

JOIN_SECONDS = 900
"""How long a restarted node may take to pass the rollout gate."""
SCRIPT_SECONDS: Final = 1500
"""Timeout for a script on a VM: a graceful stop plus `JOIN_SECONDS`."""
DONE: Final = "aether-infra: done"
"""Printed at the end of a successful script. Azure's Run Command does not report an exit code."""


class Restarter(ABC):
    """Restarts the nodes of one cluster."""

    def check_reach(self, node: PlatformNode) -> None:  # noqa: B027 - most platforms restart a node through their API
        """Raise an `AccessError` if `restart` could not reach a node."""

    @abstractmethod
    def restart(self, node: PlatformNode) -> None:
        """Restart a node gracefully, and wait until it has passed the rollout gate."""

    def force_restart(self, node: PlatformNode) -> None:
        """Restart a node even if the platform's own protection of the quorum objects."""
        self.restart(node)


@frozen
class SystemdRestarter(Restarter):
    """Restarts nodes that are systemd services on VMs."""

    run_script: Callable[[PlatformNode, str], str]
    """Runs a shell script as root on a VM, and returns its output."""

    def check_reach(self, node: PlatformNode) -> None:
        """Run a script, which also fails while a new VM is still being set up."""
        if node.ready or node.role != "worker":
            self._run_checked(node, f"systemctl cat {SERVICE} >/dev/null", "reaching")

    def restart(self, node: PlatformNode) -> None:
        """Restart the service, which reloads its secrets. A worker that is not running loads them when it boots."""
        if node.ready or node.role != "worker":
            self._run_gated(node, f"systemctl restart {SERVICE}")

    def _run_gated(self, node: PlatformNode, command: str) -> None:
        probe = "true" if node.role == "manager" else shlex.join(AetherCluster(name="any").joined_command)
        gate = render_template(
            "cluster/deployed/wait-until-joined.sh.in",
            config_directory=CONFIG_DIRECTORY,
            join_seconds=JOIN_SECONDS,
            probe=probe,
        ).rstrip()
        self._run_checked(node, f"{command}\n{gate}")

    def _run_checked(self, node: PlatformNode, script: str, action: str = "restarting") -> None:
        output = self.run_script(node, f"set -e\n{script}\necho '{DONE}'\n")
        if DONE not in output:
            raise AccessError(f"{action} {node.name} failed: {' '.join(output.split())}")


def wait_for_replacement(inventory: Inventory, node: PlatformNode, before: Sequence[PlatformNode]) -> None:
    """Wait until the platform has replaced a task or pod, and the new one has passed the rollout gate."""
    old = {each.target for each in before}

    def problem() -> str:
        now = [each for each in inventory.find(node.role) if node.role != "core" or each.name == node.name]
        new = [each for each in now if each.target and each.target not in old]
        is_gone = not node.target or all(each.target != node.target for each in now)
        # The autoscaler might not replace a worker.
        if is_gone and all(each.ready for each in new) and (new or node.role == "worker"):
            return ""
        reason = next((f": {each.reason}" for each in new or now if each.reason), "")
        return f"{node.name} has not {'rejoined' if is_gone else 'stopped'}{reason}"

    wait_until(problem, JOIN_SECONDS)
