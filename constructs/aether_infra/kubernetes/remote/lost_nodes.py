"""Recognizes a core node whose host, zone or volume is lost. Kubernetes never replaces such a pod by itself.

Source: https://kubernetes.io/docs/tasks/run-application/force-delete-stateful-set-pod/
"""

import re
from contextlib import suppress
from functools import cached_property
from typing import Final

from attrs import field, frozen

from aether_infra.errors import Remedy
from aether_infra.kubernetes.remote.api_server import KubernetesApi, Metadata
from aether_infra.kubernetes.remote.volumes import PersistentVolumes
from aether_infra.kubernetes.shared_names import ZONE
from aether_infra.remote.cli_output import read
from aether_infra.remote.executables import ExecutableError
from aether_infra.remote.inventory import RECOVERY_PAGE

VOLUME_ERROR: Final = re.compile(
    r"volume node affinity conflict|PersistentVolume's node affinity|no available volume zone|nodeinfo not found"
    r'|non-existent (?:pv|persistentvolume)|AttachVolume\.Attach failed|MountVolume\.\w+ failed for volume "pvc-'
)
"""Messages of the scheduler's volume plugins, the attach controller and the kubelet."""
CORDONED: Final = "node(s) were unschedulable"
FENCE: Final = "first terminate {} in your cloud, because two nodes must never run under one id. Then"
SELECT_CONTEXT: Final = "(make sure that kubectl's current context is this cluster)"


@frozen
class _Message:
    """A condition or an event."""

    type: str = ""
    status: str = ""
    message: str = ""


@frozen
class _HostStatus:
    conditions: list[_Message] = field(factory=list)


@frozen
class _HostSpec:
    unschedulable: bool = False


@frozen
class _Host:
    metadata: Metadata
    spec: _HostSpec = field(factory=_HostSpec)
    status: _HostStatus = field(factory=_HostStatus)

    @property
    def zone(self) -> str:
        return self.metadata.labels.get(ZONE, "")

    @property
    def is_silent(self) -> bool:
        return any((each.type, each.status) == ("Ready", "Unknown") for each in self.status.conditions)


class Recovery:
    """Finds the next step for pods that are not ready, from one reading of the hosts."""

    def __init__(self, api: KubernetesApi) -> None:
        self._api = api

    def free_pod(self, pod: str, host: str, *, looks_abandoned: bool) -> Remedy | None:
        """The remedy for a pod whose host does not respond. `looks_abandoned` counts if the hosts cannot be read."""
        silent = [each.metadata.name for each in self._hosts if each.is_silent]
        if not (host in silent if self._hosts else looks_abandoned):
            return None
        delete_pod = self._api.command("delete", "pod", pod, "--force", "--ignore-not-found")
        for zone, hosts in self._lost_zones.items():
            if host in hosts and len(hosts) > 1:
                return self._remove_zone(zone, delete_pod)
        return self._advise(
            f"{host}, the host of {pod}, does not respond. If it stays down, {FENCE.format('it')}",
            [self._api.command("delete", "node", host), delete_pod],
        )

    def place_pod(self, pod: Metadata, scheduler_message: str) -> Remedy | None:
        """The remedy for a pending pod that waits for its volume, or for a zone that the spread constraint counts."""
        if VOLUME_ERROR.search(scheduler_message or self._read_last_warning(pod)):
            return self._recover_volume(pod.name, scheduler_message)
        if "topology spread" in scheduler_message and self._lost_zones:
            return self._remove_zone(min(self._lost_zones))
        return None

    def _recover_volume(self, pod: str, scheduler_message: str) -> Remedy | None:
        """The scheduler names the volume for every host that cannot mount it, even if another host can."""
        if ", " not in scheduler_message:  # it lists no other reason for any host
            return self._replace_volume(pod)
        hosts = self._find_hosts_of_volume(pod)
        if hosts is None and CORDONED in scheduler_message:
            return Remedy(
                f"A host is cordoned, and may have the volume of {pod}. After the maintenance, ask an administrator "
                "to run kubectl uncordon for that host. Delete no volume before you read",
                [RECOVERY_PAGE],
            )
        if cordoned := [host.metadata.name for host in hosts or () if host.spec.unschedulable]:
            return self._advise(
                f"{pod} waits for a cordoned host that can mount its volume. If that host will not return, remove it "
                "from Kubernetes, and run aether-infra status again. Otherwise, after the maintenance",
                [self._api.command("uncordon", *cordoned)],
            )
        if any(not host.is_silent for host in hosts or ()):
            return None  # the scheduler's message has the real cause, such as a taint or a lack of memory
        return self._replace_volume(pod)

    def _find_hosts_of_volume(self, pod: str) -> list[_Host] | None:
        """The hosts that can mount a pod's volume. None if the hosts or the volumes cannot be read."""
        with suppress(ExecutableError):
            if self._hosts:
                affinity = PersistentVolumes(self._api).find_affinity(f"data-{pod}")
                return [host for host in self._hosts if affinity and affinity.allows(host.metadata.labels)]
        return None

    def _replace_volume(self, pod: str) -> Remedy:
        return self._advise(
            f"{pod} cannot get its volume. With an empty one, it copies the applications from the other core nodes, "
            "but the files that your slices have written are lost. Only if the volume is lost or its zone stays down",
            [
                self._api.command("delete", "pvc", f"data-{pod}", "--wait=false"),
                self._api.command("delete", "pod", pod),
            ],
        )

    def _remove_zone(self, zone: str, *further_steps: str) -> Remedy:
        return self._advise(
            f"No host of zone {zone} responds. If it stays down, {FENCE.format('them')}",
            [self._api.command("delete", "node", *self._lost_zones[zone]), *further_steps],
        )

    def _advise(self, purpose: str, commands: list[str]) -> Remedy:
        """Pods and claims have the same names in every cluster, so the wrong context would delete another's."""
        return Remedy(f"{purpose} {SELECT_CONTEXT}" if self._api.managed else purpose, commands)

    def _read_last_warning(self, pod: Metadata) -> str:
        command = f"get events --field-selector=involvedObject.uid={pod.uid},type=Warning"
        with suppress(ExecutableError):
            if events := read(self._api.kubectl, list[_Message], command, at="items"):
                return events[-1].message
        return ""

    @cached_property
    def _hosts(self) -> list[_Host]:
        """Empty for a role that is limited to the namespace."""
        with suppress(ExecutableError):
            return read(self._api.kubectl, list[_Host], "get nodes", at="items")
        return []

    @cached_property
    def _lost_zones(self) -> dict[str, list[str]]:
        """The hosts of each zone in which none responds."""
        working = {host.zone for host in self._hosts if not host.is_silent}
        lost = {host.zone for host in self._hosts if host.zone} - working
        return {zone: [host.metadata.name for host in self._hosts if host.zone == zone] for zone in lost}
