"""The user data of each VM type starts a node on a booted guest, and keeps it running.

A first boot is expensive, so each test takes one guest through several steps. The node is real with `AETHER_NODE_JAR`.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from pathlib import Path

import pytest
from aether_infra.cluster.compat_frozen_scripts import frozen_supervisor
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
    describe_vms,
    synthesize_vms,
)
from guests.seeds import VmStack
from servers import wait_for
from synthesis import synthesized_stacks
from vm_services import SECRETS

from aether_infra.cluster.cluster import AetherCluster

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
    if vm.cloud == "gcp":
        vm.guest.wait_until("systemctl is-active aether-health")
        assert "UP" in vm.network.run("curl", "-sSf", f"http://{vm.guest.seed.address}:1000/health/live")


def reboot(vm: Vm) -> None:
    """The node drains and stops, and returns with its data and its keys although the registry is down."""
    environment = vm.node.read_environment()
    stops = vm.node.count_graceful_stops()
    vm.node.engine("exec aether touch /data/kept")
    start = time.monotonic()
    vm.guest.shut_down()
    assert time.monotonic() - start >= DRAIN_SECONDS
    (vm.guest.directory / "documents").write_text("{}")  # a later deployment may have replaced them
    with vm.guest.outage("registry", "down"):
        vm.guest.boot()
        vm.node.wait_until_joined()
    assert vm.node.count_graceful_stops() == stops + 1
    assert (GRACEFUL_STOP in vm.guest.read_cloud_log()) == (vm.cloud in CLOUD_LOGS)
    assert "Failed" not in vm.guest.run("journalctl --boot=-1 --lines=4 UNIT=aether.service")
    vm.guest.run("mountpoint /var/lib/aether/data; test -e /var/lib/aether/data/kept")
    assert vm.node.read_environment() == environment


def update(vm: Vm) -> None:
    """A retry finishes an update that failed after it wrote the files, and a further one restarts nothing."""
    push_node_image(vm.network, "aether/node:2")
    script = "export ALLOW_DESTRUCTIVE=true\n" + synthesize_vms(vm.cloud, 2).seed("node-1").update_script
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
    "aws": [reboot, Outage("logs", "hang")],
    "azure": [reboot, update],
    "digitalocean": [reboot, restart_engine, interrupt_installation, maintain_host],
    "gcp": [reboot, Outage("metadata", "hang"), fail_to_start],
    "oracle": [reboot, Outage("secrets", "down")],
}
WEEKLY_STEPS = {
    "aws": [update, restart_engine, *outages("metadata", "secrets", "registry", "logs"), fail_to_start],
    "azure": [*outages("metadata", "secrets", "registry"), maintain_host, fail_to_start],
    "digitalocean": [*outages("registry"), interrupt_cloud_init, fail_to_start],
    "gcp": [restart_engine, *outages("metadata", "secrets", "registry", "logs")],
    "oracle": [*outages("metadata", "secrets", "registry"), fail_to_start],
}


def run_steps(
    cloud: str, steps: list[Callable[[Vm], None]], directory: Path, *, padding_bytes: int = 0
) -> None:
    with run_network(directory) as network:
        push_node_image(network)
        node = VmNode.launch(network, synthesize_vms(cloud, padding_bytes=padding_bytes).seed("node-1"))
        for step in (first_boot, *steps):
            print(time.strftime("%X"), cloud, getattr(step, "__name__", step), flush=True)  # noqa: T201 - for failures
            step(Vm(cloud, network, node.guest, node))


@pytest.mark.parametrize("cloud", SECTIONS)
def test_a_vm_starts_its_node_and_keeps_it_running(cloud: str, tmp_path: Path) -> None:
    run_steps(cloud, STEPS[cloud], tmp_path)


@pytest.mark.weekly
def test_a_droplet_with_large_settings_runs_the_frozen_scripts(tmp_path: Path) -> None:
    def read_supervisor(vm: Vm) -> None:
        assert frozen_supervisor(AetherCluster(name="shop"), "core", "0.10.0").strip() in vm.node.engine(
            "exec aether cat /proc/1/cmdline"
        )

    run_steps("digitalocean", [read_supervisor, interrupt_cloud_init], tmp_path, padding_bytes=20_000)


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
    text = describe_vms("azure").replace("[cloud]\n", '[cloud]\nworker_mode = "standalone"\n')
    seed = VmStack("azure", synthesized_stacks(text)["azure"]).seed("worker")
    with run_network(tmp_path) as network:
        push_node_image(network)
        node = VmNode.launch(network, seed)
        node.guest.wait_until("curl -sSf -m 5 localhost:8071/worker.txt | grep 'waiting for a quorum'")
        network.run("curl", "-sSf", f"http://{seed.address}:8071/health/live")
        assert "404" in node.guest.attempt("curl -sSf localhost:8071/serving").stderr

        (node.guest.directory / "scale-in").touch()
        node.guest.wait_until("systemctl show aether | grep -x SubState=dead")
        assert node.count_graceful_stops() == 1
