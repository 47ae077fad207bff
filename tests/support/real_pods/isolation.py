"""A network namespace for the test itself, and control groups for its hosts."""

import ctypes
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from uuid import uuid4

from control_plane import wait_until

CLONE_NEWNET = 0x40000000
CPU_WEIGHTS = {"cpu.shares": 10240, "cpu.weight": 1000}
"""Ten times the default of each cgroup version. Otherwise a host gets only as much CPU as one other process."""
LIBC = ctypes.CDLL(None, use_errno=True)


@contextmanager
def private_network() -> Iterator[None]:
    """Move this thread, and the threads and processes that it starts, to an empty network namespace."""
    with Path("/proc/thread-self/ns/net").open("rb") as original:
        _check(LIBC.unshare(CLONE_NEWNET))
        try:
            yield
        finally:
            _check(LIBC.setns(original.fileno(), CLONE_NEWNET))


def _check(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextmanager
def control_group() -> Iterator[str]:
    """Yield the name of a new group in every hierarchy, and remove it once its processes have ended."""
    name = f"aether-pods-{uuid4().hex[:8]}"
    roots = subprocess.check_output(["findmnt", "-lno", "TARGET", "-t", "cgroup,cgroup2"], text=True).split()
    groups = [Path(root, name) for root in roots]
    try:
        for group in groups:
            group.mkdir(exist_ok=True)
            for file in ("cpuset.cpus", "cpuset.mems"):  # In version 1, a new group has none.
                with suppress(FileNotFoundError):
                    (group / file).write_text((group.parent / file).read_text())
            for file, weight in CPU_WEIGHTS.items():
                if (group / file).exists():
                    (group / file).write_text(str(weight))
        yield name
    finally:
        wait_until(lambda: all(map(_remove_group, groups)))


def _remove_group(group: Path) -> bool:
    for directory, _, _ in os.walk(group, topdown=False):
        with suppress(OSError):
            Path(directory).rmdir()
    return not group.exists()
