"""Run a list of steps against the core nodes of a synthesized stack, and report each step as a subtest."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, Testing
from cpu_priority import PRIORITIZE
from steps import AnyStep

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE, DEFAULT_RELEASE, find_release
from aether_infra.cluster.cluster import AetherCluster

RUNNERS = Path(__file__).parents[1] / "integration/cluster"
NODE_JAR = os.environ.get("AETHER_NODE_JAR")
NODE_RELEASE = (
    find_release(os.environ.get("AETHER_NODE_RELEASE") or DEFAULT_RELEASE.name) if NODE_JAR else None
)
"""The release of the real nodes; None for fakes."""
NEEDS_REAL_NODES = pytest.mark.skipif(
    NODE_RELEASE != DEFAULT_RELEASE, reason="needs a real 1.0.0-alpha in AETHER_NODE_JAR"
)
MARKS = [
    pytest.mark.timeout(3600),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root to create namespaces"),
]


def write_stack(construct: type[Any], path: Path, image: str = DEFAULT_IMAGE, **settings: Any) -> Path:
    """Write the Terraform JSON of a stack with one cluster."""
    stack = TerraformStack(App(), "test")
    construct(stack, "cluster", image=image, cluster=AetherCluster(name="test", **settings))
    path.write_text(Testing.synth(stack), encoding="utf-8")
    return path


def run_steps(
    subtests: pytest.Subtests, runner: str, stack: Path, *steps: AnyStep, jar: str | None = NODE_JAR
) -> None:
    """Run the steps until one fails. Their output and the nodes' logs are written next to the stack."""
    command = [*PRIORITIZE, sys.executable, RUNNERS / runner, stack, *map(str, steps)]
    command += ["--logs", stack.parent]
    if jar:
        command += ["--limit", "900", "--jar", jar]
        if application := os.environ.get("AETHER_SLICE_JAR"):
            command += ["--application", application]
    path = stack.with_name("steps.txt")
    with path.open("wb") as file:
        subprocess.run(command, stdout=file, stderr=file, timeout=3500, check=False, start_new_session=True)
    output = path.read_text(encoding="utf-8")
    passed = output.count("] passed: ")
    for number, step in enumerate(steps[: passed + 1], 1):
        with subtests.test(f"step {number}: {step}"):
            assert number <= passed, output
