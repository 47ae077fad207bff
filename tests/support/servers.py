"""Starts servers on loopback, and waits for them in a way that tolerates an overloaded machine."""

import os
import random
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import cycle, islice
from pathlib import Path
from typing import Any

TIMEOUT_SECONDS = 300
"""For anything that a test expects to happen. Only a failing test waits this long."""
_WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
_PORTS = [10000 + _WORKER % 40 * 250 + each for each in range(250)]
random.shuffle(_PORTS)  # Another test run may share the machine.
_NEXT_PORTS = cycle(_PORTS)

STEADY_DEMO = """
from aether_infra.cli.main import run
from aether_infra.manager import demo
demo.oscillating_load = lambda _: 1.0
scaling = demo.Scaling
demo.Scaling = lambda **values: scaling(**values | {"scale_in_seconds": 3600})
"""
"""Keeps the demo's controller from adding or removing workers while a test runs."""


def reserve_port() -> int:
    """Return a port that stays free until the test's server binds it.

    Each pytest-xdist worker has its own ports. They are below the range that the kernel assigns to other sockets.
    """
    for port in islice(_NEXT_PORTS, len(_PORTS)):
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise AssertionError("all ports of this worker are in use")


def wait_for[T](find: Callable[[], T | None], description: str) -> T:
    """Call a function until it returns a true value, and return that value."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (found := find()):
        assert time.monotonic() < deadline, f"timed out waiting for {description}"
        time.sleep(0.05)
    return found


def _is_listening(port: int) -> bool:
    """Whether a port accepts connections. `make test-previous` runs this with a package that lacks `local_ports`."""
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def run_server(command: Sequence[str | Path], port: int, **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    """Run a process while the context is active, and yield it once it listens. `options` are those of `Popen`."""
    with subprocess.Popen(command, **options) as process:
        try:
            wait_for(lambda: process.poll() is not None or _is_listening(port), f"port {port}")
            assert process.poll() is None, f"the server exited with {process.returncode}"
            yield process
        finally:
            process.kill()


@contextmanager
def run_demo_manager(keys: str, setup: str = "") -> Iterator[tuple[int, subprocess.Popen[bytes]]]:
    """Run `aether-infra serve --demo` after the Python code `setup`, and yield its port and its process."""
    port = reserve_port()
    script = f"{STEADY_DEMO}{setup}\nraise SystemExit(run(['serve', '--demo', '--port', '{port}']))"
    environment = os.environ | {"AETHER_API_KEYS": keys}
    with run_server([sys.executable, "-c", script], port, env=environment) as process:
        yield port, process
