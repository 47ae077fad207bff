"""CPU quotas and memory limits, with cgroups of version 1 or 2."""

import re
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")
IS_VERSION_1 = (CGROUPS / "cpu/cpu.cfs_quota_us").exists()
CPU_ROOT = CGROUPS / "cpu" if IS_VERSION_1 else CGROUPS
PERIOD_MICROSECONDS = 100_000
"""The default period of a CPU quota in Linux, Docker and Kubernetes."""
EXIT_SECONDS = 30


class CpuGroup:
    """A cgroup with 100 times the default weight, so that other work on the machine takes little of its quota."""

    def __init__(self, name: str) -> None:
        self.path = CPU_ROOT / name
        self.path.mkdir()
        if IS_VERSION_1:
            (self.path / "cpu.shares").write_text("102400")
        else:
            (self.path / "cpu.weight").write_text("10000")

    def limit(self, vcpus: float) -> None:
        """Set the quota."""
        file = "cpu.cfs_quota_us" if IS_VERSION_1 else "cpu.max"
        (self.path / file).write_text(str(round(vcpus * PERIOD_MICROSECONDS)))

    @property
    def wrapper(self) -> list[str]:
        """A command that executes its arguments in this group."""
        return _enter(self.path)

    @property
    def volumes(self) -> list[str]:
        """The mounts that show a container its limit. Java ignores version 1 unless it finds four controllers."""
        others = [CGROUPS / name for name in ("cpuacct", "cpuset", "memory") if IS_VERSION_1]
        return [f"{self.path}:{CPU_ROOT}", *(f"{path}:{path}" for path in others)]


class MemoryGroup:
    """A memory limit without swap, for the processes of a `CpuGroup`. With version 2, both are the same cgroup."""

    def __init__(self, cpu: CpuGroup, mib: int) -> None:
        self.path = _find_memory_root() / cpu.path.name
        self.path.mkdir(exist_ok=True)
        limit, swap = ("limit_in_bytes", "swappiness") if IS_VERSION_1 else ("max", "swap.max")
        (self.path / f"memory.{limit}").write_text(f"{mib}M")
        (self.path / f"memory.{swap}").write_text("0")

    @property
    def wrapper(self) -> list[str]:
        """A command that executes its arguments in this group."""
        return _enter(self.path)

    @property
    def used_mib(self) -> int:
        """The memory that the kernel cannot reclaim from the group's processes."""
        sizes = dict(map(str.split, (self.path / "memory.stat").read_text().splitlines()))
        return (int(sizes["rss" if IS_VERSION_1 else "anon"]) + int(sizes["shmem"])) // 2**20


def _enter(group: Path) -> list[str]:
    return ["sh", "-c", 'echo 0 >"$0" && exec "$@"', str(group / "cgroup.procs")]


def _find_memory_root() -> Path:
    """With version 1, the group of this process, so that its own limit still applies."""
    own = re.search(r":memory:/(.*)", Path("/proc/self/cgroup").read_text("utf-8"))
    return CGROUPS / "memory" / own[1] if own else CGROUPS


@contextmanager
def temporary_groups() -> Iterator[str]:
    """Yield a unique prefix. Afterwards, remove the groups that have it, as soon as their processes have exited."""
    prefix = f"aether-benchmark-{uuid.uuid4()}"
    try:
        yield prefix
    finally:
        deadline = time.monotonic() + EXIT_SECONDS
        for root in (CPU_ROOT, _find_memory_root()):
            while (groups := list(root.glob(f"{prefix}*"))) and time.monotonic() < deadline:
                time.sleep(0.1)
                with suppress(OSError):
                    groups[0].rmdir()
