"""Hosts with containerd and a kubelet. The test's own namespace routes between them, and has kube-proxy and CoreDNS."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import pytest
from bare_nodes import HAS_RC4
from control_plane import SERVICE_RANGE, connect, control_plane, wait_until
from guests.guest import IMAGES
from guests.node_image import push_node_image

from kubernetes import client
from real_pods.background import STORAGE_CLASS, provide_local_volumes, repeating
from real_pods.image import ImageArchive
from real_pods.isolation import control_group, private_network

IMAGE = f"ghcr.io/pragmaticalabs/aether-node:1.0.0-{'rc4' if HAS_RC4 else 'alpha'}"
ROUTER = "10.0.0.1"
CNI_PLUGINS = "/usr/lib/cni"
TOOLS = (
    "containerd",
    "coredns",
    "ctr",
    "ip",
    "iptables",
    "kube-proxy",
    "kubelet",
    "runc",
    f"{CNI_PLUGINS}/bridge",
)
KUBE_PROXY = (
    "kube-proxy",
    "--conntrack-max-per-core=0",
    "--conntrack-tcp-timeout-close-wait=0",
    "--conntrack-tcp-timeout-established=0",
)
"""With zeros, it leaves the kernel's connection tracking as it is."""
COREFILE = """\
.:53 {
    kubernetes cluster.local {
        kubeconfig kubeconfig
        ttl 30
    }
    template ANY ANY svc {
        rcode NXDOMAIN
    }
}
"""
"""kubeadm's TTL. The template takes the place of an upstream server, which does not know the nodes' short names."""


@contextmanager
def run_pod_cluster(directory: Path) -> Iterator[PodCluster]:
    """Run a cluster without hosts. Meanwhile, the calling thread can reach nothing else."""
    if os.geteuid() or not (IMAGES / "installed").exists():
        pytest.skip("real pods need root and `make environments`")
    if missing := [name for name in TOOLS if not shutil.which(name)]:
        pytest.skip(f"real pods need {', '.join(missing)}")
    with private_network(), ExitStack() as cleanup:
        yield PodCluster(directory, cleanup)


class PodCluster:
    """A control plane and its hosts. Its directory has all logs."""

    def __init__(self, directory: Path, cleanup: ExitStack) -> None:
        self._directory = directory
        self._cleanup = cleanup
        self._hosts: dict[str, subprocess.Popen[bytes]] = {}
        self.image = ImageArchive(directory / "image.tar")
        push_node_image(self.image, IMAGE)
        cleanup.callback(self.image.path.unlink)
        _ip("link set lo up")
        _ip("link add switch up address 02:00:00:00:00:01 type bridge")
        _ip(f"address add {ROUTER}/24 dev switch")
        _ip(f"route add {SERVICE_RANGE} dev switch")
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")  # of this namespace
        self.kubeconfig = cleanup.enter_context(control_plane(directory, address=ROUTER))
        self.core = client.CoreV1Api(connect(self.kubeconfig))
        client.StorageV1Api(self.core.api_client).create_storage_class(STORAGE_CLASS)
        cleanup.enter_context(repeating(partial(provide_local_volumes, self.core, directory), 2))
        (directory / "Corefile").write_text(COREFILE)
        self._start(directory, "coredns")
        self._start(directory, *KUBE_PROXY, "--kubeconfig=kubeconfig")

    def add_hosts(self, *zones: str) -> None:
        """Boot a host in each zone, and wait until they are ready."""
        names = [self._boot(zone) for zone in zones]
        wait_until(lambda: all(map(self._is_ready, names)))

    def open_node_ports(self) -> None:
        """Run kube-proxy on each host too."""
        for name, host in self._hosts.items():
            enter = ("nsenter", "--net", f"--target={host.pid}")
            options = (f"--kubeconfig={self.kubeconfig}", f"--hostname-override={name}")
            self._start(self._directory / name, *enter, *KUBE_PROXY, *options)

    def power_off(self, name: str) -> None:
        """End all processes of a host at once."""
        self._hosts[name].kill()

    def _boot(self, zone: str) -> str:
        number = len(self._hosts)
        name = f"host-{number}"
        directory = self._directory / name
        directory.mkdir()
        self._cleanup.callback(shutil.rmtree, directory / "containerd", ignore_errors=True)
        group = self._cleanup.enter_context(control_group())
        unshare = ("unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--kill-child", "--mount-proc")
        script = str(Path(__file__).with_name("host.sh"))
        process = self._hosts[name] = self._start(
            directory, *unshare, "bash", script, name, str(number), zone, group
        )
        wait_until((directory / "var").exists)  # It has its namespaces.
        _ip(f"link add {name} up master switch type veth peer eth0 netns {process.pid}")
        _ip(f"route add 10.1.{number}.0/24 via 10.0.0.1{number}")
        return name

    def _is_ready(self, name: str) -> bool:
        if self._hosts[name].poll() is not None:
            pytest.fail("".join(log.read_text()[-2000:] for log in (self._directory / name).glob("*.log")))
        return any(
            (each.type, each.status) == ("Ready", "True")
            for each in self.core.read_node(name).status.conditions
        )

    def _start(self, directory: Path, *command: str) -> subprocess.Popen[bytes]:
        environment = {"PATH": os.environ["PATH"], "IMAGE": IMAGE, "CNI_PLUGINS": CNI_PLUGINS}
        with (directory / f"{command[0]}.log").open("w") as log:
            process = subprocess.Popen(
                ["setpriv", "--pdeathsig=KILL", *command],
                cwd=directory,
                env=environment,
                stdout=log,
                stderr=log,
            )
        self._cleanup.enter_context(process)
        self._cleanup.callback(process.kill)
        return process


def _ip(command: str) -> None:
    subprocess.run(["ip", *command.split()], check=True, timeout=60)
