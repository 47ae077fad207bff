"""Gives a process a CPU quota, as a container has. It needs root."""

import re
from pathlib import Path


def limit_cpu(name: str, cpus: float) -> list[str]:
    """Create a control group of version 1 or 2, and return a command that executes its arguments there."""
    quota = round(cpus * 100_000)
    version_1 = re.search(r"(?m)^\d+:cpu(?:,\w+)?:/(.*)", Path("/proc/self/cgroup").read_text("utf-8"))
    group = Path("/sys/fs/cgroup", f"cpu/{version_1[1]}" if version_1 else "", name)
    group.mkdir(exist_ok=True)
    (group / ("cpu.cfs_quota_us" if version_1 else "cpu.max")).write_text(str(quota))
    return ["sh", "-c", f'echo $$ >{group}/cgroup.procs && exec "$@"', "sh"]
