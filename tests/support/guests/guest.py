"""One VM: its disks, its power button, and the services that its cloud offers it."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import uuid
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

import containers
import pytest
import vm_services
from servers import TIMEOUT_SECONDS, wait_for

from configs import ROOT
from guests.seeds import Seed

IMAGES = (ROOT / ".environments/guest").resolve()
"""The file systems that `tools/guest/build.sh` builds."""
NEEDS_GUESTS = pytest.mark.skipif(
    not (os.geteuid() == 0 and shutil.which("systemd-nspawn") and (IMAGES / "installed").exists()),
    reason="needs root, systemd-nspawn and the VM image: run `make test-boot`",
)
CGROUPS = Path("/sys/fs/cgroup")
# The AWS CLI and Docker's logging drivers have the clouds' addresses built in. These variables replace them.
SYSTEMD_SETTINGS = f"""\
[Manager]
DefaultEnvironment=GCE_METADATA_HOST={vm_services.HTTP_ADDRESS}
DefaultEnvironment=AWS_EC2_METADATA_SERVICE_ENDPOINT=http://{vm_services.HTTP_ADDRESS}/
DefaultEnvironment=AWS_ENDPOINT_URL=http://{vm_services.HTTP_ADDRESS}
"""


class Guest:
    """A VM that is powered off at first. `Network.add_guest` creates it.

    Attributes:
        share: a directory of the host that is `/share` in the guest.
    """

    def __init__(self, directory: Path, seed: Seed, files: Mapping[str, str]) -> None:
        self.directory = directory
        self.seed = seed
        self.share = directory / "share"
        self.share.mkdir(parents=True)
        self._create_disks(files)
        self._cgroups = _create_cgroups()
        services = shlex.join([sys.executable, vm_services.__file__, seed.name, seed.address])
        isolate = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        hardware = [Path(__file__).with_name("hardware.sh"), IMAGES / "vm", seed.name, seed.device, services]
        with (directory / "console.log").open("w") as log:
            self.process = subprocess.Popen(
                [*isolate, *hardware, *self._cgroups],
                cwd=directory,
                env={"PATH": "/usr/sbin:/usr/bin"},
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                bufsize=0,
            )

    def _create_disks(self, files: Mapping[str, str]) -> None:
        seed, disk = self.seed, self.directory / "disk"
        vendor_data = {"packages": list(seed.packages)} if seed.packages else {}
        contents = {
            "etc/apt/apt.conf.d/guest": 'APT::Install-Recommends "false";\n',
            "etc/containers/containers.conf": "[containers]\npids_limit = 0\n",  # it may lack that controller
            "etc/hostname": seed.name,
            "etc/machine-id": f"{uuid.uuid4().hex}\n",
            "etc/resolv.conf": "nameserver 127.0.0.1\n",
            "etc/systemd/system.conf.d/guest.conf": SYSTEMD_SETTINGS,
            "usr/bin/oci": vm_services.OCI_CLI,
            "var/lib/cloud/seed/nocloud/meta-data": f"instance-id: guest\nlocal-hostname: {seed.name}\n",
            "var/lib/cloud/seed/nocloud/user-data": seed.user_data,
            "var/lib/cloud/seed/nocloud/vendor-data": f"#cloud-config\n{json.dumps(vendor_data)}\n",
            **files,
        }
        for path, content in contents.items():
            (disk / path).parent.mkdir(parents=True, exist_ok=True)
            (disk / path).write_text(content, "utf-8")
        (disk / "usr/bin/oci").chmod(0o755)
        (disk / "usr/bin/sh").symlink_to(seed.shell)
        (self.directory / "documents").write_text(json.dumps(seed.documents), "utf-8")
        self.store(seed.objects)
        with (self.directory / "data.img").open("wb") as data:
            data.truncate(2**30)

    def store(self, objects: Mapping[str, str]) -> None:
        """Replace the contents of the bundle's store: see `Seed.objects`."""
        (self.directory / "objects").write_text(json.dumps(objects), "utf-8")

    def wait_for_hardware(self) -> None:
        """Wait until the guest has its own namespaces, and its cloud's services listen in them."""
        ready = self.directory / "listening"
        wait_for(lambda: ready.exists() or self.process.poll() is not None, "the guest's services")
        assert ready.exists(), self._read_console()

    def boot(self) -> None:
        """Power on, and wait until systemd accepts commands."""
        off = self.directory / "off"
        off.unlink(missing_ok=True)
        self.process.stdin.write(b"\n")
        wait_for(lambda: off.exists() or self._find_systemd(), "systemd")
        assert not off.exists(), self._read_console()
        bus = Path(f"/proc/{self._find_systemd()}/root/run/dbus/system_bus_socket")
        wait_for(lambda: bus.exists() and self.attempt("true").returncode == 0, "the system bus")

    def shut_down(self) -> None:
        """Power off gracefully."""
        self.attempt("systemctl poweroff")
        wait_for((self.directory / "off").exists, "the shutdown")

    def shell_command(self) -> list[str]:
        """A command of the host that starts `sh` as root, in a service of its own, as the clouds' agents do."""
        enter = ["nsenter", "--all", f"--target={self._find_systemd()}", "/usr/bin/env", "-i"]
        return [
            *enter,
            "/usr/bin/systemd-run",
            "--quiet",
            "--pipe",
            "--collect",
            "--setenv=HOME=/root",
            "/bin/sh",
        ]

    def attempt(self, script: str, timeout: float = 3 * TIMEOUT_SECONDS) -> subprocess.CompletedProcess[str]:
        """Run a script with `sh -e`."""
        file = self.share / f"{uuid.uuid4()}.sh"
        file.write_text(script, "utf-8")
        command = [*self.shell_command(), "-e", f"/share/{file.name}"]
        try:
            return subprocess.run(
                command, input="", capture_output=True, text=True, timeout=timeout, check=False
            )
        finally:
            file.unlink()

    def run(self, script: str) -> str:
        """Run a script that must succeed, and return its output."""
        done = self.attempt(script)
        assert done.returncode == 0, (
            f"{script[:200]}\n{done.stdout}{done.stderr}\n{self.read_journal()[-4000:]}"
        )
        return done.stdout

    def wait_until(self, script: str) -> str:
        """Repeat a script until it succeeds, and return its output."""
        seconds = 3 * TIMEOUT_SECONDS
        once = shlex.join(["sh", "-ec", script])
        loop = f'until output=$({once} 2>/dev/null); do sleep 2; done; printf %s "$output"'
        done = self.attempt(
            shlex.join(["timeout", str(seconds), "sh", "-c", loop]), seconds + TIMEOUT_SECONDS
        )
        return self.run(script) if done.returncode else done.stdout

    def read_journal(self) -> str:
        """The journal of our service and its container, in all boots."""
        unit = "UNIT=aether.service"
        return self.attempt(
            f"journalctl --all -o cat {unit} + _SYSTEMD_{unit} + CONTAINER_NAME=aether"
        ).stdout

    def read_cloud_log(self) -> str:
        """What the cloud's log service has received."""
        return (self.directory / "cloud.log").read_text("utf-8", "replace")

    @contextmanager
    def outage(self, service: str, kind: str) -> Iterator[Path]:
        """Give one of `vm_services.SERVICES` an outage, such as `down`. Yield a file that names its last request."""
        requests = self.directory / f"{service}.{kind}"
        requests.touch()
        try:
            yield requests
        finally:
            requests.unlink()

    def destroy(self) -> None:
        """End all processes at once, and delete the large files. The logs stay, also those in `disk/var/log`."""
        self.process.stdin.close()
        self.process.wait(TIMEOUT_SECONDS)
        for cgroup in self._cgroups:
            for directory, _, _ in os.walk(cgroup, topdown=False):
                Path(directory).rmdir()
        for name in ("disk/usr", "docker", "containers"):
            shutil.rmtree(self.directory / name, ignore_errors=True)

    def _find_systemd(self) -> int | None:
        for process in containers.processes(self.process.pid):
            with suppress(OSError):
                if Path(f"/proc/{process}/comm").read_text() == "systemd\n":
                    return process
        return None

    def _read_console(self) -> str:
        return (self.directory / "console.log").read_text("utf-8", "replace")[-4000:]


def _create_cgroups() -> list[Path]:
    """Create a cgroup in each hierarchy that a guest uses, so that its systemd manages no other process."""
    if (CGROUPS / "cgroup.controllers").exists():
        hierarchies = [""]
    else:
        own = re.search(r"\bcpu\b.*:(.*)", Path("/proc/self/cgroup").read_text())[1]
        hierarchies = ["devices", "systemd", "unified", f"cpu{own}"]
    name = f"aether-guest-{uuid.uuid4().hex}"
    cgroups = [CGROUPS / hierarchy / name for hierarchy in hierarchies]
    for cgroup in cgroups:
        cgroup.mkdir()
        for shares in cgroup.glob("cpu.shares"):
            shares.write_text("8192")  # our scripts have timeouts, so other tests must not starve a guest
    return cgroups
