"""Start a local node, check that it is safe to use, and remove it without a trace."""

import os
import re
import secrets
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from aether_infra.cluster.ports import Ports
from aether_infra.dev.launch import DEV_AGENT, HEAP_MIB, Launch
from aether_infra.errors import CommandError, ConfigError, Problem, UsageError
from aether_infra.messages.progress import report
from aether_infra.remote.local_ports import LOOPBACK, free_port, is_listening
from aether_infra.remote.management_api import ApiError, ManagementApi, NoResponseError

START_SECONDS: Final = 180
"""How long a node may take to start, unless `--start-timeout` allows more."""
POLL_SECONDS: Final = 0.1
LOG_SECONDS: Final = 2
"""How long to wait for the last lines of a node that has exited."""
SUSPENDED_SECONDS: Final = 3
"""How long a node with a debugger's port may take to respond, before it counts as suspended."""
CLUSTER_PORTS: Final = range(20000, 30000)
"""Below the ports that systems assign, so none can equal the management port."""
PLAIN_PATH: Final = re.compile(r"[\w/:.+@~-]+", re.ASCII)
"""A path that is the same in a URL. Aether does not decode that of a JAR."""
OUT_OF_MEMORY_STATUS: Final = 3
"""The exit status of a JVM with `-XX:+ExitOnOutOfMemoryError`."""
FULL_HEAP_MIB: Final = HEAP_MIB * 6 // 10
"""The live data from which a restart is advised. The figure lags, and the next build needs room too."""
LIVE_DATA: Final = re.compile(rb"(?m)^jvm_gc_live_data_size_bytes\S* (\S+)")
HEAP_GROWS: Final = "Aether keeps a part of each build in memory"
LEADS: Final = b"The lone node leads."
"""The line that `LoneNode.java` prints once the node has bound all its ports, and accepts blueprints."""
OTHER_BUILD_STATUS: Final = 78
"""The exit status of a JVM in which a repair does not fit: see `Repairs.java`."""


class NodeExitError(CommandError):
    """The node's process has ended."""


def check_ports(by_option: Mapping[str, int | None]) -> None:
    """Raise a ConfigError if one of the user's TCP ports is not available."""
    problems = []
    first: dict[int, str] = {}
    for option, port in by_option.items():
        if not port:
            continue
        # macOS can bind to loopback while another process listens on all addresses.
        problem = "is in use" if is_listening(port) else _try_to_bind(port, socket.SOCK_STREAM)
        if first.setdefault(port, option) != option:
            problem = f"is also that of {first[port]}"
        if problem:
            problems.append(
                Problem("", f"port {port} {problem}. To use a free one, add {option} {free_port()}")
            )
    if problems:
        raise ConfigError(problems, "ports")


def choose_ports(application: int, debugger: int | None) -> Ports:
    """Add free ports to that of the applications."""
    for _ in range(100):
        ports = Ports(application=application, management=free_port(), cluster=secrets.choice(CLUSTER_PORTS))
        udp = (ports.cluster, ports.failure_detection)
        if {application, debugger}.isdisjoint({ports.management, *udp}) and not any(
            _try_to_bind(port, socket.SOCK_DGRAM) for port in udp
        ):
            return ports
    raise CommandError("cannot find a free UDP port for the node")


def _try_to_bind(port: int, kind: socket.SocketKind) -> str:
    """Return why a port is not available, if it is not."""
    with socket.socket(socket.AF_INET, kind) as probe:
        if (
            kind == socket.SOCK_STREAM and os.name == "posix"
        ):  # The last run may have left closed connections.
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((LOOPBACK, port))
        except OSError as error:
            return f"cannot be used: {error.strerror}"
    return ""


@contextmanager
def run_node(launch: Launch, node_class: type[LocalNode], start_seconds: float = 0) -> Iterator[LocalNode]:
    """Yield a node that accepts deployments, and print its log. Raises a CommandError if it does not start."""
    with TemporaryDirectory(prefix="aether-dev-") as name:
        directory = Path(name).resolve()
        if not PLAIN_PATH.fullmatch(directory.as_posix()):
            raise UsageError(
                f"Aether cannot load JARs from {directory.parent}, whose path has a space or a special character. "
                "Set TMPDIR to another directory"
            )
        launch.write_files(directory)
        process = subprocess.Popen(  # noqa: S603 - the user's own Java
            launch.build_command(directory),
            cwd=directory,
            env=launch.environment,
            stdin=subprocess.PIPE,  # The node exits when this is closed: see DevAgent.java.
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            start_new_session=True,  # Only this command gets the terminal's signals.
        )
        node = node_class(launch, directory, process)
        try:
            node.wait_until_ready(max(start_seconds, START_SECONDS))
            yield node
        finally:
            node.kill()


class LocalNode:
    """A running process.

    Attributes:
        api: its management API, with the admin key.
        application_url: where it serves the applications.
        suspensions: how often `wait_while_suspended` has had to wait.
    """

    def __init__(self, launch: Launch, directory: Path, process: subprocess.Popen[bytes]) -> None:
        self.api = ManagementApi(
            f"http://{LOOPBACK}:{launch.ports.management}", launch.keys.admin, launch.dialect
        )
        self.application_url = f"http://{LOOPBACK}:{launch.ports.application}"
        self.suspensions = 0
        self._ports = launch.ports
        self._other_version = f"It must be the JAR of Aether {launch.version}"
        self._has_debugger = bool(launch.debug_port)
        self._directory = directory
        self._process = process
        self._has_logged = False
        self._leads = False
        self._log = threading.Thread(target=self._relay_log, daemon=True)
        self._log.start()

    def check_alive(self) -> None:
        """Raise a NodeExitError if the process has ended."""
        code = self._process.poll()
        if code is None:
            return
        self._log.join(LOG_SECONDS)
        if code < 0:
            raise NodeExitError(f"the node was killed by signal {-code}")
        if code == OUT_OF_MEMORY_STATUS:
            raise NodeExitError(f"the node has run out of memory. {HEAP_GROWS}, so run the command again")
        if code == OTHER_BUILD_STATUS:
            raise NodeExitError(f"the repairs do not fit the node's JAR. {self._other_version}")
        raise NodeExitError(f"the node has exited with status {code}{self._refer_to_log()}")

    def _refer_to_log(self) -> str:
        return ": see its log above" if self._has_logged else ", and has logged nothing"

    def wait_while_suspended(self) -> None:
        """Wait until a debugger lets the node respond. Raises a NodeExitError if the process has ended."""
        if self._is_suspended():
            self.suspensions += 1
            report("Waiting for the node, which the debugger has probably suspended")
            while self._is_suspended():
                time.sleep(POLL_SECONDS)

    def _is_suspended(self) -> bool:
        self.check_alive()
        if not self._has_debugger:
            return False
        try:
            self.api.within(SUSPENDED_SECONDS).fetch(self.api.routes.status)
        except ApiError as error:
            return isinstance(error, NoResponseError)
        return False

    def warn_of_full_heap(self) -> None:
        """Advise a restart before the heap is full. Without the metric, `check_alive` still explains the exit."""
        with suppress(ApiError, ValueError):
            found = LIVE_DATA.search(self.api.send("GET", self.api.routes.prometheus_metrics))
            if found and (live_mib := float(found[1]) / 2**20) > FULL_HEAP_MIB:
                report(
                    f"warning: the node uses {live_mib:.0f} of its {HEAP_MIB} MiB of heap. {HEAP_GROWS}, "
                    "so restart dev before it is full"
                )

    def wait_until_ready(self, seconds: float) -> None:
        """Wait until the node accepts blueprints. Raises a CommandError if it exits, or is too slow."""
        deadline = time.monotonic() + seconds
        while not self._is_ready():
            self.check_alive()
            if time.monotonic() > deadline:
                raise CommandError(
                    f"the node is not ready after {seconds:g} s{self._refer_to_log()}. "
                    f"If this computer is busy, add --start-timeout {2 * seconds:g}"
                )
            time.sleep(POLL_SECONDS)
        self._check_loopback()

    def _is_ready(self) -> bool:
        """This sends no request: until the node has its port, another program could have it, and get the key."""
        return self._leads

    def kill(self) -> None:
        """End the process and its children. It has nothing to save."""
        if sys.platform == "win32":
            self._process.kill()
        else:
            with suppress(ProcessLookupError, PermissionError):  # macOS raises the second for a zombie.
                os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        if self._process.stdin:
            self._process.stdin.close()
        self._log.join(LOG_SECONDS)

    def _relay_log(self) -> None:
        if self._process.stdout:
            with self._process.stdout as lines:
                for line in lines:
                    if line.rstrip() == LEADS:
                        self._leads = True
                        continue
                    self._has_logged = True
                    with suppress(OSError):  # The terminal is closed, and the command is about to end.
                        report(line.decode("utf-8", "replace").rstrip("\r\n"))

    def _read_report(self, agent: str) -> list[str]:
        """The complete lines that an agent has written."""
        try:
            text = (self._directory / f"{agent}.txt").read_text("utf-8", "replace")
        except FileNotFoundError:
            return []
        return text.split("\n")[:-1]

    def _check_loopback(self) -> None:
        ports = (self._ports.management, self._ports.application, self._ports.cluster)
        bound = self._read_report(DEV_AGENT)
        if others := [str(port) for port in ports if str(port) not in bound]:
            raise CommandError(
                f"the node has not bound port {', '.join(others)} to loopback. {self._other_version}"
            )
