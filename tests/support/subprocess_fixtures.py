"""Fixtures that run Python, Terraform and other executables in a clean environment."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

type Run = Callable[..., str]
DEADLINE_SECONDS = 300
CLEARED_PREFIXES = ("AETHER_", "CDKTF_", "JSII_", "NODE_", "SYNTH_", "TF_")
"""Prefixes of the environment variables that would affect the subprocesses."""


@pytest.fixture
def run(tmp_path: Path) -> Run:
    """Run a command in the test's directory, and return its standard output."""

    def run_command(*command: str, text: str = "", **variables: str) -> str:
        environment = {
            name: value for name, value in os.environ.items() if not name.startswith(CLEARED_PREFIXES)
        }
        return subprocess.run(
            command,
            input=text,
            cwd=tmp_path,
            env=environment | {"CHECKPOINT_DISABLE": "1"} | variables,
            stdout=subprocess.PIPE,
            text=True,
            check=True,
            timeout=DEADLINE_SECONDS,
        ).stdout

    return run_command


@pytest.fixture
def run_python(run: Run) -> Run:
    """Run Python source in a new process, which has its own jsii kernel."""
    return lambda source, **variables: run(sys.executable, "-c", source, **variables)


@pytest.fixture
def run_terraform(run: Run) -> Run:
    """Run Terraform, or the executable in `$TERRAFORM`."""
    name = os.environ.get("TERRAFORM") or "terraform"
    executable = shutil.which(name) or pytest.skip(f"{name} is not installed")
    return lambda *arguments, **options: run(executable, *arguments, **options)
