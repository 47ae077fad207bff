"""Access to clusters on Oracle Cloud, through the OCI CLI. The instances have no remote shell."""

import base64
import json
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

from attrs import field, frozen

from aether_infra.cluster.api_keys import (
    API_KEY,
    API_KEYS,
    CLIENT_KEY,
    OPERATOR_NAME,
    Permission,
    format_api_key,
    list_keys,
)
from aether_infra.cluster.tags import is_manager_worker, role_of
from aether_infra.kubernetes.remote import access as kubernetes
from aether_infra.kubernetes.remote.api_server import ManagedKubernetes
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cli_output import read
from aether_infra.remote.cluster_identity import Identity
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import SSH, SSH_OPTIONS, AccessError, Executable
from aether_infra.remote.inventory import (
    MISSING,
    Inventory,
    PlatformNode,
    Role,
    add_missing_core_nodes,
    describe_vm,
)
from aether_infra.remote.key_store import KeyStore
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.remote.lock_store import LOCK, LockStore
from aether_infra.remote.node_logs import LogEntry, LogSource
from aether_infra.remote.polling import wait_until
from aether_infra.remote.restarts import SCRIPT_SECONDS, Restarter, wait_for_replacement
from aether_infra.remote.teardown import ManagerWorkers
from aether_infra.remote.tunnels import Tunnels, application_host, find_management_url

OCI: Final = Executable("oci", "https://docs.oracle.com/iaas/Content/API/SDKDocs/cliinstall.htm")
SECRETS: Final = {API_KEYS: "operator-key", API_KEY: "own-key", CLIENT_KEY: "client-key"}
"""Names of the generated secrets. Each contains one key."""
COMPARTMENT_TYPES: Final = ("oci_containerengine_", "oci_core_")
CHANGING: Final = ("PROVISIONING", "TERMINATING")
SSH_RETRY_SECONDS = 10
"""A Bastion session can reject its key for a few seconds after it is reported as ready. Source:
https://github.com/oracle-devrel/technology-engineering/pull/842"""


def create_access(cluster: DeployedCluster) -> ClusterAccess:
    """Assemble the access for a cluster's compute type."""
    oci = OCI.bind("--region", _cli_region(cluster))
    compartment = OracleCompartment(cluster)
    if cluster.namespace:
        managed = ManagedKubernetes(compartment, partial(_write_kubeconfig, cluster, oci))
        return kubernetes.create_access(cluster, managed)
    instances = OracleInstances(cluster, oci)
    return ClusterAccess(
        cluster=cluster,
        identity=compartment,
        keys=VaultKeys(cluster, oci),
        lock=SecurityGroupLock(cluster, oci),
        nodes=instances,
        restarter=Rebooter(cluster, oci, instances),
        logs=JournalOnly(),
        tunnels=BastionTunnels(cluster, oci),
        manager_workers=ManagerInstances(cluster, oci, instances),
        management_url=find_management_url(cluster, application_host(cluster)),
    )


def read_region(cluster: DeployedCluster) -> str:
    """Read the region from the state's OCIDs; empty if none names it."""
    found = cluster.id_part("id", r"ocid1\.(?:instance|vcn|cluster|networksecuritygroup)\.\w+\.([\w-]+)\.")
    # The two oldest regions appear in OCIDs by their keys.
    return found if "-" in found else {"iad": "us-ashburn-1", "phx": "us-phoenix-1"}.get(found, "")


def read_compartment(cluster: DeployedCluster) -> str:
    """Read the compartment of the state's nodes and network; empty if it has none."""
    regional = (found for type_, found in cluster.resources if type_.startswith(COMPARTMENT_TYPES))
    return next(filter(None, (found.get("compartment_id") for found in regional)), "")


def _cli_region(cluster: DeployedCluster) -> str:
    """The CLI also accepts the short name that an OCID contains."""
    return (
        cluster.section.region if cluster.section else cluster.id_part("id", r"ocid1\.\w+\.\w+\.([\w-]+)\.")
    )


def _write_kubeconfig(cluster: DeployedCluster, oci: Executable, file: str) -> None:
    found = cluster.require("oci_containerengine_cluster")
    public = any(each.get("is_public_ip_enabled") for each in found.get("endpoint_config") or ())
    options = f"--token-version 2.0.0 --kube-endpoint {'PUBLIC' if public else 'PRIVATE'}_ENDPOINT"
    oci.run(f"ce cluster create-kubeconfig --cluster-id {found['id']} {options} --file", file)


def _list_resources[T](
    cluster: DeployedCluster, oci: Executable, type_: type[list[T]], resource: str
) -> list[T]:
    """List resources in the cluster's compartment."""
    if not (compartment := read_compartment(cluster)):
        return []
    return read(oci, type_, f"{resource} list --compartment-id {compartment} --all", at="data")


@frozen
class _Vnic:
    private_ip: str = ""
    subnet_id: str = ""
    nsg_ids: list[str] = field(factory=list)


def _list_vnics(oci: Executable, instance_id: str) -> list[_Vnic]:
    return read(oci, list[_Vnic], f"compute instance list-vnics --instance-id {instance_id}", at="data")


def _find_vnic(oci: Executable, node: PlatformNode) -> _Vnic:
    for vnic in _list_vnics(oci, node.target):
        return vnic
    raise AccessError(f"{node.name} has no VNIC")


@frozen
class OracleCompartment(Identity):
    """The compartment. Every call takes its OCIDs from the state, and OCIDs are unique."""

    cluster: DeployedCluster

    def verify_account(self) -> str:
        """Compare the region with the state's OCIDs."""
        region = _cli_region(self.cluster)
        if self.cluster.section:
            self.cluster.verify_setting("region", region, [read_region(self.cluster)])
        compartment = read_compartment(self.cluster) or getattr(self.cluster.section, "compartment_id", "")
        return f"Oracle Cloud compartment {compartment}, region {region}"


@frozen
class _SecurityGroup:
    id: str
    freeform_tags: dict[str, str] = field(factory=dict)


@frozen
class _VersionedGroup:
    data: _SecurityGroup
    etag: str


@frozen
class SecurityGroupLock(LockStore):
    """A tag of a security group. An instance cannot be updated while it reboots."""

    cluster: DeployedCluster
    oci: Executable

    def read(self) -> tuple[str, str]:
        """Read the tag."""
        found = self._read_group()
        return found.data.freeform_tags.get(LOCK, ""), found.etag

    def write(self, record: str, version: str) -> None:
        """Replace the tags.

        Source: https://docs.oracle.com/iaas/Content/API/Concepts/usingapi.htm#eleven
        """
        group = self._read_group().data
        tags = {name: value for name, value in group.freeform_tags.items() if name != LOCK}
        if record:
            tags[LOCK] = record
        command = f"network nsg update --force --nsg-id {group.id} --if-match {version} --freeform-tags"
        self.oci.query(command, json.dumps(tags))

    def _read_group(self) -> _VersionedGroup:
        group = self.cluster.require("oci_core_network_security_group")["id"]
        return read(self.oci, _VersionedGroup, f"network nsg get --nsg-id {group}")


@frozen
class VaultKeys(KeyStore):
    """Keys in Vault."""

    oci: Executable

    def read_reference(self, reference: str) -> str:
        """Read a secret by its OCID."""
        return base64.b64decode(self._read_content(reference)).decode("utf-8")

    def read_generated(self, name: str) -> str:
        """Read a generated secret. Its base64 string is the key."""
        key = self._read_content(self.cluster.require("oci_vault_secret", secret_name=SECRETS[name])["id"])
        if name != API_KEYS:
            return key
        try:
            return list_keys(key, self.read_generated(API_KEY))
        except AccessError:  # the caller may be allowed to read only the admin key
            return format_api_key(key, OPERATOR_NAME, Permission.ADMIN)

    def write(self, values: Mapping[str, str]) -> None:  # noqa: ARG002 - nothing is written
        """Explain the alternative: a generated secret contains one key, so old and new keys cannot overlap."""
        raise AccessError(
            f"Oracle VMs cannot accept two generated keys at once. Store the current keys as {API_KEYS} in your own "
            "Vault secret, reference it in [cloud.secrets], deploy, and replace every instance. From then on, edit "
            "that secret and restart. See `aether-infra docs clouds/oracle`"
        )

    def _read_content(self, secret_id: str) -> str:
        command = f"secrets secret-bundle get --secret-id {secret_id}"
        return read(self.oci, str, command, at="data.secret-bundle-content.content")


@frozen
class _Instance:
    id: str
    lifecycle_state: str
    display_name: str = ""
    freeform_tags: dict[str, str] = field(factory=dict)
    time_created: str = ""
    preemptible_instance_config: dict[str, Any] = field(factory=dict)


@frozen
class OracleInstances(Inventory):
    """The instances in the state, and the workers by their tags."""

    cluster: DeployedCluster
    oci: Executable
    preemptible: set[str] = field(factory=set, init=False)
    """The targets of the preemptible workers that `find` has listed."""

    def find(self, *roles: Role) -> list[PlatformNode]:
        """List the instances."""
        recorded = self.cluster.find("oci_core_instance")
        nodes = [describe_vm(self.cluster, each["display_name"], each["id"]) for each in recorded]
        if "worker" in roles:
            workers = list(filter(self._is_running_worker, self.list_in_compartment()))
            nodes += [
                describe_vm(self.cluster, each.display_name, each.id, started_at=each.time_created)
                for each in workers
            ]
            self.preemptible.update(each.id for each in workers if each.preemptible_instance_config)
        return sorted(node for node in nodes if node.role in roles)

    def inspect(self, *roles: Role) -> list[PlatformNode]:
        """Read the lifecycle state of the instances."""
        listed = self.find(*roles)
        states = {each.id: each.lifecycle_state for each in self.list_in_compartment()}
        nodes = []
        for node in listed:
            state = states.get(node.target, MISSING)
            nodes.append(node if state == "RUNNING" else node.down(state))
        return add_missing_core_nodes(self.cluster, nodes, roles)

    def list_in_compartment(self) -> list[_Instance]:
        """List all instances in the cluster's compartment."""
        return _list_resources(self.cluster, self.oci, list[_Instance], "compute instance")

    def terminate(self, node: PlatformNode) -> None:
        """Terminate an instance with its boot volume."""
        self.oci.run(f"compute instance terminate --force --instance-id {node.target}")

    def _is_running_worker(self, instance: _Instance) -> bool:
        role = role_of(self.cluster.name, instance.freeform_tags)
        return instance.lifecycle_state == "RUNNING" and role == "worker"


@frozen
class ManagerInstances(ManagerWorkers):
    """The instances that have the manager's tags and are in one of the state's security groups."""

    cluster: DeployedCluster
    oci: Executable
    instances: OracleInstances

    def stop_manager(self) -> None:
        """Stop the manager's instance."""
        for node in self.instances.inspect("manager"):
            if node.ready:
                command = "compute instance action --action STOP --wait-for-state STOPPED --instance-id"
                self.oci.run(command, node.target, timeout=SCRIPT_SECONDS)

    def find(self) -> list[PlatformNode]:
        """List the instances that have not terminated."""
        groups = {each["id"] for each in self.cluster.find("oci_core_network_security_group")}
        workers = []
        for each in self.instances.list_in_compartment():
            if each.lifecycle_state == "TERMINATED" or not is_manager_worker(
                self.cluster.name, each.freeform_tags
            ):
                continue
            is_changing = each.lifecycle_state in CHANGING
            vnics = _list_vnics(self.oci, each.id)
            is_ours = any(groups.intersection(vnic.nsg_ids) for vnic in vnics)
            # Without a VNIC it cannot be identified, so it is only awaited.
            if is_ours or (is_changing and not vnics):
                workers.append(PlatformNode("worker", each.display_name, each.id, ready=not is_changing))
        return workers

    def terminate(self, workers: Sequence[PlatformNode]) -> None:
        """Terminate instances."""
        for node in workers:
            self.instances.terminate(node)


@frozen
class _BackendHealth:
    critical_state_backend_names: list[str]
    unknown_state_backend_names: list[str]
    warning_state_backend_names: list[str]

    def is_failing(self, address: str) -> bool:
        names = (
            self.critical_state_backend_names
            + self.unknown_state_backend_names
            + self.warning_state_backend_names
        )
        return any(name.startswith(f"{address}:") for name in names)


@frozen
class Rebooter(Restarter):
    """Restarts nodes by rebooting their instances."""

    cluster: DeployedCluster
    oci: Executable
    instances: OracleInstances

    def restart(self, node: PlatformNode) -> None:
        """Reboot an instance. A preemptible instance cannot be rebooted, so its pool replaces it.

        Source: https://docs.oracle.com/iaas/Content/Compute/Concepts/preemptible.htm
        """
        if node.target in self.instances.preemptible:
            before = self.instances.find("worker")
            self.instances.terminate(node)
            wait_for_replacement(self.instances, node, before)
        else:
            self.oci.run(f"compute instance action --action SOFTRESET --instance-id {node.target}")
            # The health status can be three minutes old, so only Aether itself can confirm that a node has rejoined.
            wait_until(partial(self._health_problem, node), SCRIPT_SECONDS)

    def _health_problem(self, node: PlatformNode) -> str:
        state = read(
            self.oci, str, f"compute instance get --instance-id {node.target}", at="data.lifecycle-state"
        )
        if state != "RUNNING":
            return f"{node.name} is still {state}"
        address = _find_vnic(self.oci, node).private_ip
        for each in self.cluster.find("oci_load_balancer_backend_set"):
            options = f"--load-balancer-id {each['load_balancer_id']} --backend-set-name {each['name']}"
            health = read(self.oci, _BackendHealth, f"lb backend-set-health get {options}", at="data")
            if health.is_failing(address):
                return f"{node.name} has not passed the load balancer's health check"
        return ""


class JournalOnly(LogSource):
    """The instances send their logs nowhere."""

    def read(self, node: PlatformNode | None, since: datetime) -> Iterable[LogEntry]:
        """Explain how to read the logs."""
        raise AccessError(
            f"Oracle VMs only log to the journal. Log in to {node.name if node else 'a node'} with ssh_public_key, "
            f"and run: sudo journalctl CONTAINER_NAME=aether --since=@{int(since.timestamp())}"
        )


@frozen
class _Bastion:
    id: str
    target_subnet_id: str
    lifecycle_state: str


@frozen
class _WorkRequestResource:
    identifier: str


@frozen
class BastionTunnels(Tunnels):
    """Tunnels through a Bastion in the nodes' subnet."""

    oci: Executable

    @contextmanager
    def forward(self, node: PlatformNode, remote_port: int, port: int) -> Iterator[Callable[[], bool]]:
        """Forward a port through a temporary session."""
        vnic = _find_vnic(self.oci, node)
        bastion = self._find_bastion(vnic.subnet_id)
        options = (
            f"{SSH_OPTIONS} -o IdentitiesOnly=yes -N -L {LOOPBACK}:{port}:{vnic.private_ip}:{remote_port}"
        )
        with ExitStack() as stack:
            key = str(Path(stack.enter_context(tempfile.TemporaryDirectory()), "key"))
            Executable("ssh-keygen", SSH.install).run("-q -t ed25519 -N", "", "-f", key)
            destination = stack.enter_context(self._open_session(bastion, vnic.private_ip, remote_port, key))
            try:
                is_open = stack.enter_context(SSH.listen(port, options, "-i", key, destination))
            except AccessError:
                time.sleep(SSH_RETRY_SECONDS)
                is_open = stack.enter_context(SSH.listen(port, options, "-i", key, destination))
            yield is_open

    @contextmanager
    def _open_session(self, bastion: str, address: str, port: int, key: str) -> Iterator[str]:
        """Create a session, and yield its SSH destination.

        Source: https://docs.oracle.com/iaas/tools/oci-cli/latest/oci_cli_docs/cmdref/bastion/session/create-port-forwarding.html
        """
        create = (
            f"bastion session create-port-forwarding --bastion-id {bastion} --target-private-ip {address} "
            f"--target-port {port} --wait-for-state SUCCEEDED --wait-interval-seconds 2 --ssh-public-key-file"
        )
        created = read(self.oci, list[_WorkRequestResource], create, f"{key}.pub", at="data.resources")
        session = created[0].identifier
        try:
            # The host name depends on the realm. The suggested command has it.
            command = read(
                self.oci, str, f"bastion session get --session-id {session}", at="data.ssh-metadata.command"
            )
            yield next(word for word in command.split() if word.startswith(f"{session}@"))
        finally:
            with suppress(AccessError):  # it expires anyway
                self.oci.run(f"bastion session delete --force --session-id {session}")

    def _find_bastion(self, subnet: str) -> str:
        for bastion in _list_resources(self.cluster, self.oci, list[_Bastion], "bastion bastion"):
            if bastion.target_subnet_id == subnet and bastion.lifecycle_state == "ACTIVE":
                return bastion.id
        raise AccessError(
            "its subnet has no Bastion. Add your CIDR range to management_cidrs and deploy (a public one needs "
            "certificate_id), or create one: "
            f"oci bastion bastion create --bastion-type standard --compartment-id {read_compartment(self.cluster)} "
            f"--target-subnet-id {subnet} --client-cidr-list '[\"YOUR_CIDR\"]'"
        )
