"""The stacks and Fargate nodes of the release from which a cluster must upgrade under traffic."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from previous_release import NO_HISTORY, extract_release, has_release

RELEASE = "0.14.0"
NEEDS_RELEASE = pytest.mark.skipif(not has_release(RELEASE), reason=NO_HISTORY)
SOURCES = ("constructs", "tests/support", "tests/fakes", "tests/integration/cluster")
PROGRAM = """
import functools, json, pathlib, sys
import attrs, stacks
from aether_infra import HealthCheck
from aether_infra.aws import FargateCluster
from cluster_scenarios import write_stack

class Placeholders:
    def __getitem__(self, name):
        return {"secret": name}

path, (arguments, settings) = pathlib.Path(sys.argv[1]), json.loads(sys.argv[2])
health = HealthCheck(**settings.pop("health", {}))
write_stack(functools.partial(FargateCluster, **arguments), path, health=health, **settings)
stack, stacks.SECRETS = json.loads(path.read_bytes()), Placeholders()
nodes = [attrs.asdict(each) for each in [*stacks.read_core_nodes(stack), stacks.read_worker(stack)]]
groups = {"aws_lb_target_group": stack["resource"].get("aws_lb_target_group")}
path.write_text(json.dumps({"nodes": nodes, "resource": groups}))
"""
"""It runs with the code of that release, which alone can read the JSON of its stacks."""


def write_released_stack(
    path: Path, arguments: dict[str, Any] | None = None, *, release: str = RELEASE, **settings: Any
) -> Path:
    """Write a file that `stacks.py` reads like a stack. The release's package is then in `constructs/` beside it.

    Args:
        path: the file.
        arguments: those of `FargateCluster`.
        release: the version of this project.
        settings: those of `AetherCluster`, with a dictionary for `health`.
    """
    extract_release(release, path.parent, *SOURCES)
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(str(path.parent / each) for each in SOURCES)}
    command = [sys.executable, "-c", PROGRAM, path, json.dumps([arguments or {}, settings])]
    subprocess.run(command, cwd=path.parent, env=environment, check=True, timeout=600)
    return path


def synthesize_with_release(directory: Path, release: str = RELEASE) -> Path:
    """Synthesize a directory's `aether.toml` with the release's code, and return the directory of the stack `aws`."""
    extract_release(release, directory, "constructs")
    environment = os.environ | {"PYTHONPATH": str(directory / "constructs")}
    command = [sys.executable, "-m", "aether_infra.cli", "synth"]
    subprocess.run(command, cwd=directory, env=environment, check=True, timeout=600)
    return directory / "cdktf.out/stacks/aws"
