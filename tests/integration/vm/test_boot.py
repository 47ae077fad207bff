"""The user data of each VM type starts a node on a booted guest, and keeps it running.

A first boot is expensive, so each test takes one guest through several steps. The node is real with `AETHER_NODE_JAR`.
"""

import re
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from attrs import frozen
from guests.guest import NEEDS_GUESTS, Guest
from guests.network import Network, run_network
from guests.node_image import push_node_image
from guests.nodes import (
    DRAIN_SECONDS,
    ENVIRONMENT,
    GRACEFUL_STOP,
    HAS_JOINED,
    SECRET_REFERENCES,
    SECTIONS,
    VmNode,
    synthesize_vms,
)
from servers import wait_for
from vm_services import SECRETS

from aether_infra.bundle.archive import digest_bundle
from aether_infra.cluster.machine import BUNDLE_DIRECTORY
from aether_infra.cluster.node_settings import BUNDLE_PATH

pytestmark = [pytest.mark.emulated, pytest.mark.real, NEEDS_GUESTS, pytest.mark.timeout(3600)]

CLOUD_LOGS = ("aws", "gcp")
"""The clouds where Docker sends the node's output to a log service."""


@frozen
class Vm:
    """The subject of a step. Each step leaves it with a node that has joined."""

    cloud: str
    network: Network
    guest: Guest
    node: VmNode


def first_boot(vm: Vm) -> None:
    vm.node.wait_until_joined()
    if vm.guest.seed.update_script:
        vm.guest.wait_until("systemctl show agent | grep -x SubState=exited")
    expected = ENVIRONMENT | {"NODE_ID": "node-1"} | (SECRETS if vm.cloud in SECRET_REFERENCES else {})
    environment = vm.node.read_environment()
    assert {name: environment[name] for name in expected} == expected
    own_host = environment["CLUSTER_PEERS"].split(":")[1]
    assert "UP" in vm.node.engine(f"exec aether wget -qO- http://{own_host}:8080/health/live")
    assert "UP" in vm.network.run("curl", "-sSf", f"http://{vm.guest.seed.address}:8080/health/live")
    assert vm.node.engine("exec aether id -u") == "1000"
    assert vm.node.engine(f"exec aether sha256sum {BUNDLE_PATH}").startswith(digest_bundle())
    assert vm.node.engine(f"exec aether grep ' {BUNDLE_PATH} ' /proc/mounts").split()[3].startswith("ro,")
    if vm.cloud == "gcp":
        vm.guest.wait_until("systemctl is-active aether-health")
        assert "UP" in vm.network.run("curl", "-sSf", f"http://{vm.guest.seed.address}:1000/health/live")


def reboot(vm: Vm) -> None:
    """The node drains and stops, and returns with its data and its keys without the registry and the store."""
    environment = vm.node.read_environment()
    stops = vm.node.count_graceful_stops()
    vm.node.engine("exec aether touch /data/kept")
    start = time.monotonic()
    vm.guest.shut_down()
    assert time.monotonic() - start >= DRAIN_SECONDS
    with vm.guest.outage("registry", "down"), vm.guest.outage("store", "down"):
        vm.guest.boot()
        vm.node.wait_until_joined()
    assert vm.node.count_graceful_stops() == stops + 1
    assert (GRACEFUL_STOP in vm.guest.read_cloud_log()) == (vm.cloud in CLOUD_LOGS)
    assert "Failed" not in vm.guest.run("journalctl --boot=-1 --lines=4 UNIT=aether.service")
    vm.guest.run("mountpoint /var/lib/aether/data; test -e /var/lib/aether/data/kept")
    assert vm.node.read_environment() == environment


def render_update(vm: Vm, revision: int, settings: str = "") -> str:
    """The script of an update that does not wait for the other core nodes, which do not exist."""
    script = synthesize_vms(vm.cloud, revision, settings).seed("node-1").update_script
    return f"export ALLOW_DESTRUCTIVE=true\n{script}"


def update_without_bundle(vm: Vm) -> None:
    """A denied download and a damaged bundle each fail an update, and the old node serves with its old files."""
    script = render_update(vm, 2).replace("DOWNLOAD_SECONDS = 120", "DOWNLOAD_SECONDS = 0")
    state = f"{HAS_JOINED}; docker ps --quiet; sha256sum /etc/aether/* /etc/systemd/system/aether.service"
    before = vm.guest.run(state)
    vm.guest.run(f"rm {BUNDLE_DIRECTORY}/*")  # like a VM whose bundle is that of another release
    # Azure's script already fails when it decompresses the bundle.
    damage = "cannot download its bundle" if vm.cloud == "azure" else "its bundle is missing or damaged"
    for kind, cause in {"denied": "403.*cannot download its bundle", "damaged": damage}.items():
        with vm.guest.outage("store", kind):
            failed = vm.guest.attempt(script)
        assert failed.returncode
        assert re.search(f"(?s)The node was not restarted.*{cause}", failed.stderr), failed.stderr
        assert "aether-infra: the node cannot start: " in failed.stderr
        assert vm.guest.run(f"{state}; ls {BUNDLE_DIRECTORY}") == before
        assert "UP" in vm.network.run("curl", "-sSf", f"http://{vm.guest.seed.address}:8080/health/live")


def update_to_broken_node(vm: Vm) -> None:
    """The update quotes the node long before its own deadline, and a revert brings the node back."""
    failed = vm.guest.attempt(render_update(vm, 1, 'command = ["false"]'))
    assert failed.returncode
    assert failed.stderr.startswith("aether-infra: the node cannot start: "), failed.stderr
    vm.guest.run(render_update(vm, 1))
    vm.guest.run(HAS_JOINED)


def update(vm: Vm) -> None:
    """A retry finishes an update that failed after it wrote the files, and a further one restarts nothing."""
    push_node_image(vm.network, "aether/node:2")
    script = render_update(vm, 2)
    settings = "/run/systemd/system/aether.service.d"
    vm.guest.run(f"mkdir {settings}; printf '[Unit]\\nRefuseManualStop=yes' >{settings}/fail.conf")
    assert "Operation refused" in vm.guest.attempt(script).stderr
    assert vm.node.read_environment()["REVISION"] == "1"

    vm.guest.run(f"rm -r {settings}\n{script}")
    assert vm.node.read_environment()["REVISION"] == "2"
    vm.guest.wait_until("[ \"$(docker images --format '{{.Tag}}')\" = 2 ]")

    container = vm.node.read_container_id()
    vm.guest.run(script)
    assert vm.node.read_container_id() == container


def restart_engine(vm: Vm) -> None:
    """The node stops gracefully and returns. With `live-restore`, it keeps running."""
    stops = vm.node.count_graceful_stops()
    vm.guest.run("""echo '{"live-restore": true}' >/etc/docker/daemon.json; systemctl restart docker""")
    vm.node.wait_until_joined()
    assert vm.node.count_graceful_stops() == stops + 1

    state = "systemctl show --property=InvocationID,SubState aether; docker ps --quiet"
    before = vm.guest.run(state)
    assert vm.guest.run(f"systemctl restart docker; {state}") == before


def fail_to_start(vm: Vm) -> None:
    """The cause of a fatal error reaches the journal and the cloud's log."""
    vm.guest.run("sed -i s,/tmp:exec,/tmp:noexec, /etc/aether/container.sh")
    vm.node.restart()
    vm.guest.wait_until("journalctl --unit aether | grep 'the node cannot start.*failed to map segment'")
    if vm.cloud in CLOUD_LOGS:
        wait_for(lambda: "the node cannot start" in vm.guest.read_cloud_log(), "the cause in the cloud's log")
    vm.guest.run("sed -i s,/tmp:noexec,/tmp:exec, /etc/aether/container.sh")
    vm.guest.wait_until(HAS_JOINED)


def start_without_bundle(vm: Vm) -> None:
    """The journal has the store's refusal, the cloud's log says why the node is down, and the VM keeps trying."""
    with vm.guest.outage("store", "denied"):
        vm.guest.run(f"rm {BUNDLE_DIRECTORY}/*")
        vm.node.restart()
        vm.guest.wait_until("journalctl --unit aether | grep 'cannot start: cannot download its bundle'")
        line = "the node cannot start: its bundle is missing or damaged"
        wait_for(lambda: line in vm.guest.read_cloud_log(), "the cause in the cloud's log")
    vm.guest.wait_until(HAS_JOINED)


def interrupt_installation(vm: Vm) -> None:
    """A first boot that loses power leaves dpkg with unfinished work."""
    vm.guest.run("dpkg --unpack /srv/packages/logrotate_*; touch /var/lib/dpkg/updates/0000")
    assert "dpkg was interrupted" in vm.guest.attempt("apt-get install docker.io").stderr
    vm.guest.run("rm /var/lib/aether/packages")
    vm.node.restart()
    vm.node.wait_until_joined()


def interrupt_cloud_init(vm: Vm) -> None:
    """A first boot that loses power leaves empty files, although cloud-init has recorded that it wrote them."""
    vm.node.engine("kill aether")
    vm.guest.run(
        "systemctl stop aether; rm /etc/aether/written\n"
        "truncate -s 0 /etc/aether/* /etc/systemd/system/aether*.service\n"
        "truncate -s 0 $(find /var/lib/cloud/instance/scripts/ -type f)"
    )
    vm.guest.shut_down()
    vm.guest.boot()
    vm.node.wait_until_joined()


def maintain_host(vm: Vm) -> None:
    """An upgrade of the shell restarts no service of ours, and the system log has a size limit."""
    vm.guest.run("apt-get -qy --no-install-recommends install logrotate needrestart rsyslog")
    container = vm.node.read_container_id()
    report = vm.guest.run("cp /bin/dash /bin/new; mv /bin/new /bin/dash; needrestart -l -r a 2>&1")
    assert "aether.service" in report.partition("deferred")[2]
    assert vm.node.read_container_id() == container
    rules = vm.guest.run("logrotate --debug /etc/logrotate.conf 2>&1")
    assert (
        "524288000 are rotated earlier" in rules.partition("pattern: /var/log/syslog")[2].partition("\n\n")[0]
    )


@frozen
class Outage:
    """A node starts without the registry and the log service. Without the others, the VM gives up and tries again."""

    service: str
    kind: str

    def __call__(self, vm: Vm) -> None:
        with vm.guest.outage(self.service, self.kind) as failed:
            if self.service == "logs":
                # This is more than all buffers hold. Then the node crashes, and Docker tries to flush them.
                vm.node.engine("exec aether sh -c 'yes $(seq 300) | head -c 30000000 >/proc/1/fd/1'")
                process = vm.node.engine("inspect --format '{{.State.Pid}}' aether")
                vm.guest.run(f"kill -9 {process}; tail --follow --pid={process} /dev/null")
            else:
                vm.node.restart()
            if self.service in {"logs", "registry"}:
                vm.node.wait_until_joined()
            else:
                attempt = "systemctl show --value --property=InvocationID aether"
                vm.guest.wait_until(f'[ "$({attempt})" != {vm.guest.run(attempt).strip()} ]')
            assert failed.read_text()
        vm.node.wait_until_joined()


def outages(*services: str) -> list[Outage]:
    return [Outage(service, kind) for service in services for kind in ("down", "hang")]


STEPS = {
    "aws": [reboot, update_without_bundle, Outage("logs", "hang"), update_to_broken_node],
    "azure": [reboot, update_without_bundle, update],
    "digitalocean": [reboot, restart_engine, interrupt_installation, maintain_host],
    "gcp": [reboot, Outage("metadata", "hang"), fail_to_start, start_without_bundle],
    "oracle": [reboot, Outage("secrets", "down")],
}
WEEKLY_STEPS = {
    "aws": [update, restart_engine, *outages("metadata", "secrets", "registry", "logs"), fail_to_start],
    "azure": [*outages("metadata", "secrets", "registry"), maintain_host, fail_to_start],
    "digitalocean": [*outages("registry"), interrupt_cloud_init, fail_to_start],
    "gcp": [restart_engine, *outages("metadata", "secrets", "registry", "logs")],
    "oracle": [*outages("metadata", "secrets", "registry"), fail_to_start],
}


def run_steps(cloud: str, steps: list[Callable[[Vm], None]], directory: Path) -> None:
    with run_network(directory) as network:
        push_node_image(network)
        node = VmNode.launch(network, synthesize_vms(cloud).seed("node-1"))
        for step in (first_boot, *steps):
            print(time.strftime("%X"), cloud, getattr(step, "__name__", step), flush=True)  # noqa: T201 - for failures
            step(Vm(cloud, network, node.guest, node))


@pytest.mark.parametrize("cloud", SECTIONS)
def test_a_vm_starts_its_node_and_keeps_it_running(cloud: str, tmp_path: Path) -> None:
    run_steps(cloud, STEPS[cloud], tmp_path)


@pytest.mark.weekly
@pytest.mark.parametrize("cloud", SECTIONS)
def test_a_vm_survives_the_outage_of_each_service(cloud: str, tmp_path: Path) -> None:
    run_steps(cloud, WEEKLY_STEPS[cloud], tmp_path)


def test_a_worker_on_ec2_installs_itself_once_it_can_read_its_document(tmp_path: Path) -> None:
    with run_network(tmp_path) as network:
        push_node_image(network)
        guest = network.add_guest(synthesize_vms("aws").seed("worker"))
        with guest.outage("secrets", "down"):
            guest.boot()
            guest.wait_until("journalctl --unit aether-install | grep 'Failed with result'")
        assert guest.wait_until("docker exec aether printenv NODE_ID").startswith("i-")
        with guest.outage("secrets", "down"):
            guest.run("sh -eu /etc/aether/install.sh")  # as after a reboot


@pytest.mark.weekly
def test_a_standalone_worker_on_azure_lives_without_core_nodes_until_a_scale_in(tmp_path: Path) -> None:
    seed = synthesize_vms("azure", settings='worker_mode = "standalone"').seed("worker")
    with run_network(tmp_path) as network:
        push_node_image(network)
        node = VmNode.launch(network, seed)
        node.guest.wait_until("curl -sSf -m 5 localhost:8071/worker.txt | grep 'waiting for a quorum'")
        network.run("curl", "-sSf", f"http://{seed.address}:8071/health/live")
        assert "404" in node.guest.attempt("curl -sSf localhost:8071/serving").stderr

        (node.guest.directory / "scale-in").touch()
        node.guest.wait_until("systemctl show aether | grep -x SubState=dead")
        assert node.count_graceful_stops() == 1
