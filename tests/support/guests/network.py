"""A network of guests with a container registry, and without a route to the host or to anywhere else."""

import json
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from hashlib import sha256
from pathlib import Path
from typing import Any

import vm_services
from servers import TIMEOUT_SECONDS, wait_for

from guests.guest import IMAGES, Guest
from guests.seeds import HOSTS, SUBNET, Seed

MEDIA_TYPE = "application/vnd.oci.image"
REGISTRY_SETTINGS = {
    "version": "0.1",
    "storage": {"filesystem": {"rootdirectory": "registry"}},
    "http": {"net": "unix", "addr": vm_services.REGISTRY_SOCKET, "relativeurls": True},
}


@contextmanager
def run_network(directory: Path) -> Iterator[Network]:
    """Create a network in an empty directory. Its guests end with the context."""
    with ExitStack() as cleanup:
        yield Network(directory, cleanup)


class Network:
    """A bridge in the network namespace of the registry's process."""

    def __init__(self, directory: Path, cleanup: ExitStack) -> None:
        self.directory = directory
        self._cleanup = cleanup
        self._count = 0
        self._registry = self._start_registry()
        _configure(self._registry, "link set lo up")
        _configure(self._registry, "link add switch up type bridge", f"address add {SUBNET}.1/24 dev switch")
        names = ",".join(f"DNS:{host}" for host in vm_services.HTTPS_HOSTS)
        options = "-x509 -newkey rsa:2048 -nodes -subj /CN=cloud -keyout key.pem -out certificate.pem -addext"
        self.run("openssl", "req", *options.split(), f"subjectAltName={names}")

    def _start_registry(self) -> int:
        (self.directory / "registry.json").write_text(json.dumps(REGISTRY_SETTINGS))
        registry = [IMAGES / "vm/opt/registry/usr/bin/docker-registry", "serve", "registry.json"]
        command = ["unshare", "--net", "setpriv", "--pdeathsig=KILL", *registry]
        with (self.directory / "registry.log").open("w") as log:
            process = subprocess.Popen(command, cwd=self.directory, stdout=log, stderr=log)
        self._cleanup.callback(shutil.rmtree, self.directory / "registry", ignore_errors=True)
        self._cleanup.enter_context(process)
        self._cleanup.callback(process.kill)
        wait_for((self.directory / vm_services.REGISTRY_SOCKET).exists, "the registry")
        return process.pid

    def add_guest(self, seed: Seed) -> Guest:
        """Create a guest, and connect it to the others. It is not booted yet."""
        self._count += 1
        link = f"guest-{self._count}"
        hosts = HOSTS | vm_services.HTTPS_HOSTS | {"localhost": "127.0.0.1", seed.name: seed.address}
        files = {
            "etc/hosts": "".join(f"{address} {host}\n" for host, address in hosts.items()),
            "etc/ssl/certs/ca-certificates.crt": (self.directory / "certificate.pem").read_text(),
        }
        guest = Guest(self.directory / link, seed, files)
        self._cleanup.callback(guest.destroy)
        guest.wait_for_hardware()
        process = guest.process.pid
        _configure(self._registry, f"link add {link} up master switch type veth peer eth0 netns {process}")
        _configure(process, f"address add {seed.address}/24 dev eth0", "link set eth0 up")
        return guest

    def run(self, *command: str | Path, stdin: bytes = b"") -> str:
        """Run a command of the host inside this network, and return its output."""
        done = subprocess.run(
            ["nsenter", "--net", f"--target={self._registry}", *command],
            cwd=self.directory,
            input=stdin,
            capture_output=True,
            timeout=6 * TIMEOUT_SECONDS,
            check=False,
        )
        assert done.returncode == 0, (done.stdout + done.stderr).decode()
        return done.stdout.decode()

    def push(self, image: str, layers: list[bytes], settings: Mapping[str, Any]) -> None:
        """Store `REPOSITORY:TAG` for all `vm_services.REGISTRIES`. Layers are uncompressed tar archives."""
        repository, tag = image.split(":")
        stored = [self._upload(repository, "layer.v1.tar", layer) for layer in layers]
        config = {
            "architecture": self.run("dpkg", "--print-architecture").strip(),
            "os": "linux",
            "config": settings,
            "rootfs": {"type": "layers", "diff_ids": [each["digest"] for each in stored]},
        }
        manifest = {
            "schemaVersion": 2,
            "config": self._upload(repository, "config.v1+json", json.dumps(config).encode()),
            "layers": stored,
        }
        path = f"/v2/{repository}/manifests/{tag}"
        self._send("PUT", path, json.dumps(manifest).encode(), f"{MEDIA_TYPE}.manifest.v1+json")

    def _upload(self, repository: str, kind: str, content: bytes) -> dict[str, Any]:
        digest = f"sha256:{sha256(content).hexdigest()}"
        location = self._send("POST", f"/v2/{repository}/blobs/uploads/", b"")
        self._send("PUT", f"{location}&digest={digest}", content)
        return {"mediaType": f"{MEDIA_TYPE}.{kind}", "digest": digest, "size": len(content)}

    def _send(self, method: str, path: str, body: bytes, kind: str = "application/octet-stream") -> str:
        """Send a request to the registry, and return the location in its response."""
        curl = ["curl", "-sSf", "--unix-socket", vm_services.REGISTRY_SOCKET, "-w", "%header{location}"]
        request = ["-X", method, "-H", f"Content-Type: {kind}", "--data-binary", "@-"]
        return self.run(*curl, *request, f"http://registry{path}", stdin=body)


def _configure(process: int, *commands: str) -> None:
    """Run commands of `ip` in the network namespace of a process."""
    ip = ["nsenter", "--net", f"--target={process}", "ip", "-batch", "-"]
    subprocess.run(ip, input="\n".join(commands), text=True, timeout=TIMEOUT_SECONDS, check=True)
