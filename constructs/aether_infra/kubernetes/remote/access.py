"""Access to nodes in Kubernetes, through kubectl."""

import base64
import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Final

from attrs import field, frozen

from aether_infra.cluster.api_keys import CLIENT_KEY
from aether_infra.cluster.tags import CLUSTER
from aether_infra.kubernetes.remote.api_server import KubernetesApi, ManagedKubernetes, Metadata
from aether_infra.kubernetes.remote.namespace_identity import KubernetesIdentity
from aether_infra.kubernetes.remote.pods import ManagerPods, PodRestarter, Pods
from aether_infra.kubernetes.remote.volumes import PersistentVolumes
from aether_infra.kubernetes.shared_names import (
    CLIENT_SECRET,
    GENERATED_SECRET,
    HEADLESS_SERVICE,
    STORED_SECRET,
)
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cli_output import read
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, Tunnel, private_file
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.key_store import KeyStore
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.remote.lock_store import LOCK, LockStore
from aether_infra.remote.node_logs import LogEntry, LogSource
from aether_infra.remote.tunnels import Tunnels

REFERENCE: Final = re.compile(r"(?:kubernetes:)?[\w.-]+/[\w.-]+")
"""A reference to a key of a Kubernetes Secret. Any other reference points to the cloud's secret store."""


def create_access(cluster: DeployedCluster, managed: ManagedKubernetes | None = None) -> ClusterAccess:
    """Assemble the access. It always uses a tunnel: kubectl is needed anyway, and encrypts the API key in transit."""
    api = KubernetesApi(cluster, managed)
    pods = Pods(api)
    return ClusterAccess(
        cluster=cluster,
        identity=KubernetesIdentity(api),
        keys=SecretKeys(cluster, api),
        lock=LeaseLock(api),
        nodes=pods,
        restarter=PodRestarter(api, pods),
        logs=PodLogs(api, pods),
        tunnels=PortForwards(cluster, api),
        manager_workers=ManagerPods(api, pods),
        volumes=PersistentVolumes(api),
        cleanup=api.cleanup,
    )


@frozen
class _Secret:
    data: dict[str, str] = field(factory=dict)


@frozen
class SecretKeys(KeyStore):
    """Keys in Kubernetes Secrets."""

    api: KubernetesApi

    def read(self, name: str) -> str:
        """Read a variable. Secrets from the cloud's secret store are synced into the namespace."""
        reference = self.cluster.secrets.get(name)
        if reference and not REFERENCE.fullmatch(reference):
            return self._read_key(STORED_SECRET, name)
        return super().read(name)

    def read_reference(self, reference: str) -> str:
        """Read a key of a Secret: `[kubernetes:]SECRET/KEY`."""
        secret, _, key = reference.removeprefix("kubernetes:").partition("/")
        return self._read_key(secret, key)

    def read_generated(self, name: str) -> str:
        """Read a generated key. The client key is in a separate Secret."""
        return self._read_key(CLIENT_SECRET if name == CLIENT_KEY else GENERATED_SECRET, name)

    def write(self, values: Mapping[str, str]) -> None:
        """Patch the Secret. Terraform wrote it with a write-only argument, so it sees no drift."""
        secret = CLIENT_SECRET if CLIENT_KEY in values else GENERATED_SECRET
        with private_file(json.dumps({"stringData": dict(values)})) as file:
            self.api.kubectl.run(f"patch secret {secret} --type=merge", f"--patch-file={file}")

    def _read_key(self, secret: str, key: str) -> str:
        data = read(self.api.kubectl, _Secret, "get secret", secret).data
        if key not in data:
            raise AccessError(f"the Kubernetes Secret {secret} has no {key}")
        return base64.b64decode(data[key]).decode("utf-8")


@frozen
class _LeaseSpec:
    holder_identity: str = ""


@frozen
class _Lease:
    metadata: Metadata
    spec: _LeaseSpec = _LeaseSpec()


@frozen
class LeaseLock(LockStore):
    """A Lease. The headless Service owns it, so it is deleted with the cluster."""

    api: KubernetesApi

    def read(self) -> tuple[str, str]:
        """Read the Lease."""
        lease = self.api.get(_Lease, "lease", LOCK)
        return (lease.spec.holder_identity, lease.metadata.resource_version) if lease else ("", "")

    def write(self, record: str, version: str) -> None:
        """Create or update the Lease."""
        spec = {"holderIdentity": record}
        if version:
            patch = {"metadata": {"resourceVersion": version}, "spec": spec}
            self.api.kubectl.run(f"patch lease {LOCK} --type=merge --patch", json.dumps(patch))
            return
        uid = read(self.api.kubectl, str, f"get service {HEADLESS_SERVICE}", at="metadata.uid")
        owner = {"apiVersion": "v1", "kind": "Service", "name": HEADLESS_SERVICE, "uid": uid}
        metadata = {"name": LOCK, "ownerReferences": [owner]}
        lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}
        self.api.kubectl.run("create --filename=-", stdin=json.dumps(lease))


@frozen
class PodLogs(LogSource):
    """The logs of the current pods. Kubernetes keeps those of one previous container, and none of a deleted pod."""

    api: KubernetesApi
    pods: Pods

    def read(self, node: PlatformNode | None, since: datetime) -> list[LogEntry]:
        """Read the logs of all containers, after those of their predecessors."""
        pods = node.name if node else f"--selector={CLUSTER}={self.api.cluster.name} --ignore-errors"
        current = list(self._read(f"{pods} --all-containers", since))
        # While a container waits for its restart, its current log is also the previous one.
        known = set(current)
        return [*(entry for entry in self._read_previous(node, since) if entry not in known), *current]

    def _read_previous(self, node: PlatformNode | None, since: datetime) -> Iterator[LogEntry]:
        for container, restart in self.pods.find_previous_containers():
            if restart.time < since or (node and node.name != restart.node):
                continue
            try:
                yield from self._read(f"{restart.node} --container={container} --previous", since)
            except AccessError as error:
                yield LogEntry(restart.time, restart.node, f"WARN cannot read the previous log: {error}")

    def _read(self, containers: str, since: datetime) -> Iterator[LogEntry]:
        options = f"--prefix --timestamps --tail=-1 --since-time={since:%Y-%m-%dT%H:%M:%SZ}"
        output = self.api.kubectl.run(f"logs {containers} {options}")
        for pod, time, line in re.findall(r"(?m)^\[pod/([^/]+)/[^]]*] (\S+) ?(.*)$", output):
            with suppress(ValueError):  # kubectl's own error messages have no timestamp
                yield LogEntry(datetime.fromisoformat(time), pod, line)


@frozen
class PortForwards(Tunnels):
    """Tunnels through the API server."""

    api: KubernetesApi

    def forward(self, node: PlatformNode, remote_port: int, port: int) -> Tunnel:
        """Forward a port to a pod."""
        command = f"port-forward --address={LOOPBACK} pod/{node.name} {port}:{remote_port}"
        return self.api.kubectl.listen(port, command)
