"""Access to clusters on DigitalOcean, through doctl and SSH, which is only open to `management_cidrs`."""

import json
import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, ClassVar, Final

from attrs import field, frozen

from aether_infra.cluster.scripts import render_template
from aether_infra.cluster.tags import CLUSTER, is_manager_worker
from aether_infra.digitalocean.deployed.exchange import INTERVAL_SECONDS, METADATA, PORT
from aether_infra.kubernetes.remote import access as kubernetes
from aether_infra.kubernetes.remote.api_server import ManagedKubernetes
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cli_output import parse, read
from aether_infra.remote.cluster_identity import Identity
from aether_infra.remote.deployment import DeployedCluster, WrongClusterError
from aether_infra.remote.executables import SSH, SSH_OPTIONS, AccessError, Executable, Tunnel
from aether_infra.remote.inventory import (
    MISSING,
    Inventory,
    PlatformNode,
    Role,
    add_missing_core_nodes,
    describe_vm,
)
from aether_infra.remote.key_store import KeyStore, find_variable
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.remote.lock_store import LOCK, LockStore
from aether_infra.remote.node_logs import LogEntry, LogSource
from aether_infra.remote.restarts import SCRIPT_SECONDS, SystemdRestarter
from aether_infra.remote.teardown import ManagerWorkers
from aether_infra.remote.tunnels import Tunnels

DOCTL: Final = Executable("doctl", "https://docs.digitalocean.com/reference/doctl/how-to/install/")
NO_KEYS: Final = "has no keys. See `journalctl --unit aether-exchange` on it"
_CONNECT: Final = render_template(
    "digitalocean/deployed/fetch-keys.py.in", metadata=METADATA, port=PORT, no_keys=NO_KEYS
)
_PRINT: Final = render_template("digitalocean/deployed/print-keys.py.in")
READ_KEYS: Final = f"python3 - <<'END'\n{_CONNECT}{_PRINT}END\n"
_SHARE: Final = render_template("digitalocean/deployed/share-keys.py.in", seconds=2 * INTERVAL_SECONDS + 2)
SHARE_KEYS: Final = f"python3 - <<'END'\n{_CONNECT}{_SHARE}END\n"
LOCK_FILE: Final = f"/run/{LOCK}"
LISTINGS: Final = {
    "digitalocean_kubernetes_cluster": "kubernetes cluster list",
    "digitalocean_droplet": "compute droplet list",
    "digitalocean_vpc": "vpcs list",
    "digitalocean_volume": "compute volume list",
}
"""The commands that list resources whose ids identify a team."""


def create_access(cluster: DeployedCluster) -> ClusterAccess:
    """Assemble the access. It has no `management_url`: SSH encrypts the API key, and the load balancer does not."""
    if cluster.namespace:
        managed = ManagedKubernetes(DigitaloceanRegion(cluster), partial(_write_kubeconfig, cluster))
        return kubernetes.create_access(cluster, managed)
    identity = DropletIdentity(cluster)
    droplets = Droplets(cluster, identity)
    return ClusterAccess(
        cluster=cluster,
        identity=identity,
        keys=ExchangedKeys(cluster, droplets),
        lock=FileLock(droplets),
        nodes=droplets,
        restarter=SystemdRestarter(_run_script),
        logs=Journals(droplets),
        tunnels=SshTunnels(cluster),
        manager_workers=ManagerDroplets(cluster, droplets),
    )


def doctl_cli() -> Executable:
    """Return doctl with the token that Terraform uses, if there is one.

    doctl ignores the variable in any context but the default: https://github.com/digitalocean/doctl/issues/1394
    """
    token = os.environ.get("DIGITALOCEAN_TOKEN") or os.environ.get("DIGITALOCEAN_ACCESS_TOKEN")
    return DOCTL.bind(DIGITALOCEAN_ACCESS_TOKEN=token, DIGITALOCEAN_CONTEXT="default") if token else DOCTL


def registry_cli(_cluster: DeployedCluster) -> Executable:
    """Return the CLI that logs in to the registry."""
    return doctl_cli()


def _write_kubeconfig(cluster: DeployedCluster, file: str) -> None:
    """Unlike its name, the Kubernetes cluster's ID is unique across accounts."""
    id_ = cluster.require("digitalocean_kubernetes_cluster")["id"]
    Path(file).write_text(doctl_cli().run(f"kubernetes cluster kubeconfig show {id_}"), "utf-8")


def _run_script(node: PlatformNode, script: str) -> str:
    return SSH.run(SSH_OPTIONS, f"root@{node.target}", "sh -s", stdin=script, timeout=SCRIPT_SECONDS)


def _run_on_core_node(droplets: Inventory, script: str) -> str:
    failure = AccessError("the Terraform state has no core node")
    for node in droplets.find("core"):
        try:
            return _run_script(node, script)
        except AccessError as error:
            failure = error
    if NO_KEYS in str(failure):
        raise failure
    raise AccessError(f"{failure}. SSH needs management_cidrs and ssh_key_ids in [cloud.digitalocean]")


@frozen
class _Address:
    type: str
    ip_address: str


@frozen
class _Networks:
    v4: list[_Address] = field(factory=list)


@frozen
class _Droplet:
    id: str
    name: str = ""
    status: str = ""
    vpc_uuid: str | None = None
    tags: list[str] = field(factory=list)
    networks: _Networks = field(factory=_Networks)
    created_at: str = ""

    @property
    def public_address(self) -> str:
        """A new Droplet has none yet."""
        return next((each.ip_address for each in self.networks.v4 if each.type == "public"), "")


@frozen
class _Resource:
    id: str
    owner_uuid: str = ""


def _list_droplets(*options: str) -> list[_Droplet]:
    return read(doctl_cli(), list[_Droplet], "compute droplet list", *options)


def _recorded_ids(cluster: DeployedCluster) -> dict[str, str]:
    """Return the ids of the state's Droplets by their address."""
    return {each["ipv4_address"]: each.get("id", "") for each in cluster.find("digitalocean_droplet")}


@frozen
class DigitaloceanRegion(Identity):
    """Droplets and Kubernetes clusters are addressed by the state's ids, in any team."""

    cluster: DeployedCluster

    def verify_account(self) -> str:
        """Describe the region."""
        regions = (found.get("region") for type_, found in self.cluster.resources if type_ in LISTINGS)
        region = next(filter(None, regions), self.cluster.section and self.cluster.section.region)
        return f"DigitalOcean region {region}"


class DropletIdentity(DigitaloceanRegion):
    """SSH connects to addresses, and DigitalOcean reassigns those of deleted Droplets."""

    def verify(self, *, read_only: bool = False) -> str:  # noqa: ARG002 - it also protects the keys
        """Verify the Droplets' addresses if doctl works."""
        try:
            listed = _list_droplets()
        except AccessError:  # Commands that only need SSH work without doctl.
            return self.verify_account()
        ids = _recorded_ids(self.cluster)
        for each in listed:
            if ids.get(each.public_address, each.id) != each.id:
                raise WrongClusterError(
                    f"the address {each.public_address} in the Terraform state of {self.cluster.name} now belongs to "
                    f"{each.name} ({each.id}). Correct [cloud.state], or deploy to replace the deleted Droplet"
                )
        is_seen = any(each.id in ids.values() for each in listed)
        return self.verify_account() if is_seen else self.verify_team()

    def verify_team(self) -> str:
        """Verify that the token's team has one of the state's resources, or else owned its project."""
        place = self.verify_account()
        with suppress(AccessError):  # a token's scopes may not include the account
            place += f", team {read(doctl_cli(), str, 'account get', at='team.name')}"
        types = [type_ for type_ in LISTINGS if self.cluster.find(type_)]
        if types and not any(map(self._has_resource, types)) and not self._owns_project():
            raise WrongClusterError(
                f"none of the resources in the Terraform state of {self.cluster.name} is in {place}. "
                "Check that DIGITALOCEAN_TOKEN belongs to the cluster's team"
            )
        return place

    def _has_resource(self, type_: str) -> bool:
        ids = {each["id"] for each in self.cluster.find(type_)}
        return any(each.id in ids for each in read(doctl_cli(), list[_Resource], LISTINGS[type_]))

    def _owns_project(self) -> bool:
        """Identify the team even if everything was deleted without Terraform. A team always has a default project."""
        teams = {each["owner_uuid"] for each in self.cluster.find("digitalocean_project")}
        ids = {each["project"] for each in self.cluster.find("digitalocean_project_resources")}
        projects = read(doctl_cli(), list[_Resource], "projects list") if teams or ids else []
        return any(each.owner_uuid in teams or each.id in ids for each in projects)


@frozen
class Droplets(Inventory):
    """The Droplets in the state, and the workers in the same VPC by their tag. A node's target is its address."""

    cluster: DeployedCluster
    identity: DropletIdentity

    def find(self, *roles: Role) -> list[PlatformNode]:
        """List the Droplets."""
        addresses = {each["name"]: each["ipv4_address"] for each in self.cluster.find("digitalocean_droplet")}
        nodes = [describe_vm(self.cluster, name, address) for name, address in addresses.items()]
        if "worker" in roles and addresses:
            others = (
                each for each in self.list_tagged() if each.public_address and each.name not in addresses
            )
            nodes += [
                describe_vm(self.cluster, each.name, each.public_address, started_at=each.created_at)
                for each in others
            ]
        return sorted(node for node in nodes if node.role in roles)

    def inspect(self, *roles: Role) -> list[PlatformNode]:
        """Read the status of the state's Droplets."""
        listed = self.find(*roles)
        ids = _recorded_ids(self.cluster)
        statuses = {each.id: each.status for each in _list_droplets()}
        if statuses.keys().isdisjoint(ids.values()):
            self.identity.verify_team()
        nodes = []
        for node in listed:
            status = statuses.get(ids[node.target], MISSING) if node.target in ids else "active"
            nodes.append(node if status == "active" else node.down(status))
        return add_missing_core_nodes(self.cluster, nodes, roles)

    def list_tagged(self) -> list[_Droplet]:
        """List the Droplets that have the cluster's tag and are in the state's VPC."""
        networks = {each.get("vpc_uuid") for each in self.cluster.find("digitalocean_droplet")}
        networks |= {each["id"] for each in self.cluster.find("digitalocean_vpc")}
        tagged = _list_droplets("--tag-name", f"{CLUSTER}:{self.cluster.name}")
        found = [each for each in tagged if each.vpc_uuid in networks]
        if not found:
            self.identity.verify_team()  # another team's token would find nothing either
        return found


@frozen
class FileLock(LockStore):
    """A file on every core node that is up, so that two commands meet on at least one."""

    settle_seconds: ClassVar = 5.0
    droplets: Droplets

    def read(self) -> tuple[str, str]:
        """Read the files. A record starts with its time, so the newest sorts last."""
        return max(self._run_on_all(f"cat {LOCK_FILE} 2>/dev/null || true")).strip(), ""

    def write(self, record: str, version: str) -> None:  # noqa: ARG002 - a file has no version
        """Write the files."""
        self._run_on_all(f"echo {shlex.quote(record)} >{LOCK_FILE}.$$ && mv {LOCK_FILE}.$$ {LOCK_FILE}")

    def _run_on_all(self, script: str) -> list[str]:
        with ThreadPoolExecutor() as pool:
            results = [pool.submit(_run_script, node, script) for node in self.droplets.find("core")]
        outputs = [each.result() for each in results if not each.exception()]
        return outputs or [_run_on_core_node(self.droplets, script)]  # which explains the failure


@frozen
class ExchangedKeys(KeyStore):
    """The keys that the Droplets share with each other."""

    droplets: Droplets

    def read_reference(self, reference: str) -> str:
        """Fail, because DigitalOcean has no secret store."""
        raise AccessError(f"DigitalOcean has no secret store: {reference}")

    def read_generated(self, name: str) -> str:
        """Read a key on a Droplet."""
        return find_variable(_run_on_core_node(self.droplets, READ_KEYS), name)

    def write(self, values: Mapping[str, str]) -> None:
        """Share keys among the Droplets."""
        _run_on_core_node(self.droplets, SHARE_KEYS % dict(values))


@frozen
class ManagerDroplets(ManagerWorkers):
    """The Droplets that have the manager's tags."""

    cluster: DeployedCluster
    droplets: Droplets

    def stop_manager(self) -> None:
        """Power off the manager's Droplet."""
        if any(node.ready for node in self.droplets.inspect("manager")):
            id_ = self.cluster.require("digitalocean_droplet", name=f"{self.cluster.name}-manager")["id"]
            doctl_cli().run(f"compute droplet-action power-off {id_} --wait")

    def find(self) -> list[PlatformNode]:
        """List the Droplets by their ids."""
        return [
            PlatformNode("worker", each.name, each.id)
            for each in self.droplets.list_tagged()
            if is_manager_worker(self.cluster.name, dict(tag.partition(":")[::2] for tag in each.tags))
        ]

    def terminate(self, workers: Sequence[PlatformNode]) -> None:
        """Destroy Droplets."""
        doctl_cli().run("compute droplet delete --force", *(node.target for node in workers))


@frozen
class _JournalEntry:
    realtime_timestamp: int
    message: Any = ""
    """A string, or a list of bytes if it has control characters."""

    def describe(self, source: str) -> LogEntry:
        text = (
            self.message if isinstance(self.message, str) else bytes(self.message).decode("utf-8", "replace")
        )
        return LogEntry(datetime.fromtimestamp(self.realtime_timestamp / 1e6, UTC), source, text)


@frozen
class Journals(LogSource):
    """The journal of each Droplet."""

    droplets: Droplets

    def read(self, node: PlatformNode | None, since: datetime) -> Iterator[LogEntry]:
        """Read the journals over SSH."""
        script = f"journalctl CONTAINER_NAME=aether --since=@{int(since.timestamp())} --output=json --all"
        for each in [node] if node else self.droplets.find("core", "worker"):
            try:
                lines = _run_script(each, script).split("\n")[:-1]
            except AccessError as error:
                if node:
                    raise
                yield LogEntry(datetime.now(UTC), each.name, f"cannot read the journal: {error}")
                continue
            for line in lines:
                yield parse(_JournalEntry, json.loads(line), "journalctl").describe(each.name)


class SshTunnels(Tunnels):
    """Tunnels over SSH."""

    def forward(self, node: PlatformNode, remote_port: int, port: int) -> Tunnel:
        """Forward a port to a Droplet."""
        forward = f"{LOOPBACK}:{port}:{LOOPBACK}:{remote_port}"
        return SSH.listen(port, f"{SSH_OPTIONS} -N -L {forward} root@{node.target}")
