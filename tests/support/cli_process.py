"""Runs `aether-infra` as a process."""

import subprocess
import sys

from real_terraform import TIMEOUT_SECONDS

CLI = (sys.executable, "-m", "aether_infra.cli")


def try_cli(*arguments: str) -> subprocess.CompletedProcess[str]:
    """Run a command. Its `stdout` also has the errors."""
    return subprocess.run(
        [*CLI, *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )


def run_cli(*arguments: str, succeeds: bool = True) -> str:
    """Run a command, check whether it succeeds, and return its output."""
    done = try_cli(*arguments)
    assert (done.returncode == 0) == succeeds, done.stdout[-4000:]
    return done.stdout
