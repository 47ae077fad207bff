"""Access to clusters on Google Cloud, through gcloud and Identity-Aware Proxy."""

import re
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from datetime import datetime
from functools import partial
from typing import Final

from attrs import field, frozen

from aether_infra.cluster.tags import is_manager_worker
from aether_infra.kubernetes.remote import access as kubernetes
from aether_infra.kubernetes.remote.api_server import ManagedKubernetes
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cli_output import read
from aether_infra.remote.cluster_identity import Identity, match_scope
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import Executable, Tunnel
from aether_infra.remote.inventory import Inventory, PlatformNode, Role, add_missing_core_nodes, describe_vm
from aether_infra.remote.key_store import TwoSecretKeyStore
from aether_infra.remote.lock_store import LOCK, LockStore
from aether_infra.remote.node_logs import LogEntry, LogSource
from aether_infra.remote.restarts import SCRIPT_SECONDS, SystemdRestarter
from aether_infra.remote.teardown import ManagerWorkers
from aether_infra.remote.tunnels import Tunnels, find_management_url

# Without --quiet, gcloud prompts to enable a disabled API.
GCLOUD: Final = Executable(
    "gcloud",
    "https://cloud.google.com/sdk/docs/install",
    json_options=("--format=json",),
    options=("--quiet",),
)
SSH_FLAGS: Final = () if sys.platform == "win32" else ("--ssh-flag=-o ControlPath=none -o RequestTTY=no",)
"""Overrides of the user's OpenSSH configuration. On Windows, gcloud uses PuTTY."""


def create_access(cluster: DeployedCluster) -> ClusterAccess:
    """Assemble the access for a cluster's compute type."""
    gcloud = gcloud_cli(cluster)
    project = GoogleProject(cluster)
    if cluster.namespace:
        return kubernetes.create_access(
            cluster, ManagedKubernetes(project, partial(_write_kubeconfig, cluster))
        )
    vms = GoogleVms(cluster, gcloud)
    return ClusterAccess(
        cluster=cluster,
        identity=project,
        keys=SecretManagerKeys(cluster, gcloud),
        lock=AnnotationLock(gcloud, f"{cluster.name}-keys"),
        nodes=vms,
        restarter=SystemdRestarter(partial(_run_script, gcloud)),
        logs=CloudLogging(cluster, gcloud),
        tunnels=IapTunnels(cluster, gcloud),
        manager_workers=ManagerVms(cluster, gcloud, vms),
        management_url=find_management_url(cluster, _find_management_address(cluster)),
    )


def gcloud_cli(cluster: DeployedCluster) -> Executable:
    """Return gcloud for a cluster's project."""
    return GCLOUD.bind(f"--project={_project(cluster)}")


def registry_cli(cluster: DeployedCluster) -> Executable:
    """Return the CLI that logs in to the registry."""
    return gcloud_cli(cluster)


def _project(cluster: DeployedCluster) -> str:
    configured = cluster.section.account if cluster.section else None
    return match_scope(cluster, "project", configured, "projects/([^/]+)/")


def _region(cluster: DeployedCluster) -> str:
    configured = cluster.section.region if cluster.section else None
    pattern = r"projects/[^/]+/(?:regions|zones|locations)/([a-z]+-[a-z]+\d+)"
    return match_scope(cluster, "region", configured, pattern)


def _vm_name_pattern(cluster: DeployedCluster) -> str:
    return f"^{cluster.name}-(node-[0-9]+|worker-[a-z0-9]+|manager)$"


def _write_kubeconfig(cluster: DeployedCluster, file: str) -> None:
    found = cluster.require("google_container_cluster")
    command = f"container clusters get-credentials {found['name']} --location={found['location']}"
    gcloud_cli(cluster).bind(KUBECONFIG=file).run(command)


def _find_management_address(cluster: DeployedCluster) -> str:
    """Return the address of the management API's own load balancer."""
    addresses = cluster.find("google_compute_address")
    prefix = f"{cluster.name}-management"
    return next((str(each["address"]) for each in addresses if each["name"].startswith(prefix)), "")


def _run_script(gcloud: Executable, node: PlatformNode, script: str) -> str:
    zone, _, name = node.target.partition("/")
    command = f"compute ssh {name} --zone={zone} --tunnel-through-iap"
    return gcloud.run(command, *SSH_FLAGS, "--command=sudo sh -s", stdin=script, timeout=SCRIPT_SECONDS)


@frozen
class GoogleProject(Identity):
    """The project and the region."""

    cluster: DeployedCluster

    def verify_account(self) -> str:
        """Compare the project and the region with the state. Every call names the project, whose id is unique."""
        return f"Google Cloud project {_project(self.cluster)}, region {_region(self.cluster)}"


@frozen
class _Secret:
    etag: str
    annotations: dict[str, str] = field(factory=dict)


@frozen
class AnnotationLock(LockStore):
    """An annotation of a secret. Terraform ignores annotations that it did not set."""

    gcloud: Executable
    secret: str

    def read(self) -> tuple[str, str]:
        """Read the annotation."""
        found = read(self.gcloud, _Secret, f"secrets describe {self.secret}")
        return found.annotations.get(LOCK, ""), found.etag

    def write(self, record: str, version: str) -> None:
        """Write the annotation.

        Source: https://cloud.google.com/secret-manager/docs/etags
        """
        change = f"--update-annotations={LOCK}={record}" if record else f"--remove-annotations={LOCK}"
        self.gcloud.run(f"secrets update {self.secret}", change, f"--etag={version}")


@frozen
class SecretManagerKeys(TwoSecretKeyStore):
    """Keys in Secret Manager."""

    gcloud: Executable

    def read_reference(self, reference: str) -> str:
        """Read a version of a secret: `projects/…/secrets/…/versions/…`."""
        _, project, _, secret, _, version = reference.split("/")
        return GCLOUD.run(f"secrets versions access {version} --secret={secret} --project={project}")

    def read_secret(self, name: str) -> str:
        """Read the latest version of one of the cluster's secrets."""
        return self.gcloud.run(f"secrets versions access latest --secret={self.cluster.name}-{name}")

    def write_secret(self, name: str, value: str) -> None:
        """Add a version to one of the cluster's secrets."""
        self.gcloud.run(f"secrets versions add {self.cluster.name}-{name} --data-file=-", stdin=value)


@frozen
class _Vm:
    name: str
    zone: str
    status: str
    last_start_timestamp: str = ""
    labels: dict[str, str] = field(factory=dict)

    @property
    def zone_name(self) -> str:
        return self.zone.rpartition("/")[2]

    def describe(self, cluster: DeployedCluster) -> PlatformNode:
        reason = "" if self.status == "RUNNING" else self.status
        return describe_vm(
            cluster, self.name, f"{self.zone_name}/{self.name}", reason, started_at=self.last_start_timestamp
        )


@frozen
class GoogleVms(Inventory):
    """The VMs of a cluster. A node's target is `<zone>/<name>`."""

    cluster: DeployedCluster
    gcloud: Executable

    def find(self, *roles: Role) -> list[PlatformNode]:
        """List the VMs by their names."""
        pattern = _vm_name_pattern(self.cluster)
        nodes = (vm.describe(self.cluster) for vm in self.list_in_region() if re.match(pattern, vm.name))
        return sorted(node for node in nodes if node.role in roles)

    def inspect(self, *roles: Role) -> list[PlatformNode]:
        """Add the missing core nodes. The list of VMs already has their status."""
        return add_missing_core_nodes(self.cluster, self.find(*roles), roles)

    def list_in_region(self) -> list[_Vm]:
        """List the VMs in the cluster's region whose names contain the cluster's."""
        vms = read(self.gcloud, list[_Vm], "compute instances list", f"--filter=name~{self.cluster.name}-")
        region = _region(self.cluster)
        return [vm for vm in vms if vm.zone_name.startswith(f"{region}-") or not region]


@frozen
class ManagerVms(ManagerWorkers):
    """The VMs that have the manager's labels."""

    cluster: DeployedCluster
    gcloud: Executable
    vms: GoogleVms

    @property
    def _owns_vms(self) -> bool:
        """VMs are found by name, and a state without a template cannot have created them."""
        return bool(self.cluster.find("google_compute_instance_template"))

    def stop_manager(self) -> None:
        """Stop the manager's VM."""
        for node in self.vms.find("manager") if self._owns_vms else ():
            zone, _, name = node.target.partition("/")
            self.gcloud.run(f"compute instances stop {name} --zone={zone}", timeout=SCRIPT_SECONDS)

    def find(self) -> list[PlatformNode]:
        """List the VMs, whatever their status."""
        vms = self.vms.list_in_region() if self._owns_vms else ()
        nodes = (vm.describe(self.cluster) for vm in vms if is_manager_worker(self.cluster.name, vm.labels))
        return [PlatformNode("worker", node.name, node.target) for node in nodes]

    def terminate(self, workers: Sequence[PlatformNode]) -> None:
        """Delete VMs, with one call for each zone."""
        names_by_zone = defaultdict(list)
        for node in workers:
            zone, _, name = node.target.partition("/")
            names_by_zone[zone].append(name)
        for zone, names in sorted(names_by_zone.items()):
            self.gcloud.run(f"compute instances delete --zone={zone}", *names, timeout=SCRIPT_SECONDS)


@frozen
class _LoggingInstance:
    name: str


@frozen
class _Payload:
    instance: _LoggingInstance
    message: str = ""


@frozen
class _Entry:
    timestamp: str
    json_payload: _Payload


@frozen
class CloudLogging(LogSource):
    """The entries of Docker's `gcplogs` driver."""

    cluster: DeployedCluster
    gcloud: Executable

    def read(self, node: PlatformNode | None, since: datetime) -> Iterator[LogEntry]:
        """Read the entries, from the cluster's log bucket if it has one."""
        names = f"^{node.target.partition('/')[2]}$" if node else _vm_name_pattern(self.cluster)
        query = f'jsonPayload.instance.name=~"{names}" AND timestamp>="{since:%Y-%m-%dT%H:%M:%SZ}"'
        command = "logging read"
        for bucket in self.cluster.find("google_logging_project_bucket_config")[:1]:
            command += f" --bucket={bucket['bucket_id']} --location={bucket['location']} --view=_AllLogs"
        # gcloud lists the newest entry first.
        for entry in reversed(read(self.gcloud, list[_Entry], command, query)):
            source = describe_vm(self.cluster, entry.json_payload.instance.name, "").name
            yield LogEntry(datetime.fromisoformat(entry.timestamp), source, entry.json_payload.message)


@frozen
class IapTunnels(Tunnels):
    """Tunnels through Identity-Aware Proxy."""

    gcloud: Executable

    def forward(self, node: PlatformNode, remote_port: int, port: int) -> Tunnel:
        """Forward a port to a VM.

        Source: https://cloud.google.com/sdk/gcloud/reference/compute/start-iap-tunnel
        """
        zone, _, name = node.target.partition("/")
        command = f"compute start-iap-tunnel {name} {remote_port} --zone={zone}"
        return self.gcloud.listen(port, command, f"--local-host-port=localhost:{port}")
