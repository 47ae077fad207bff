"""What a node gets of the supervisor, and how it decompresses that."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import pytest
from prerequisites import require_linux

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.releases import RELEASES
from aether_infra.cluster.start_command import supervisor_source
from aether_infra.cluster.supervisor import read_source
from aether_infra.cluster.supervisor.launcher import compress, render_launcher
from aether_infra.operations.logs import CANNOT_START

LONG_SCRIPT = (
    "".join(f"last={number}\n" for number in range(20_000)) + '/bin/echo "$0" "$@" "$last" "$GZIP" é'
)
"""It exceeds the 128 KiB that Linux allows an argument or a variable."""
NODE_ENVIRONMENT = {"GZIP": "yes", "JAVA_TOOL_OPTIONS": "-javaagent:/missing.jar"}
NEEDS_JAVA = [pytest.mark.further, pytest.mark.skipif(not shutil.which("java"), reason="needs a JDK")]
TOOLS = ["base64 gzip", pytest.param("java", marks=NEEDS_JAVA)]


def launch(directory: Path, compressed: str, tools: str) -> subprocess.CompletedProcess[str]:
    require_linux()
    for tool in tools.split():
        (directory / tool).symlink_to(shutil.which(tool))
    script = re.sub(r"(?<=[ >])/tmp\b", str(directory), render_launcher(compressed))
    return subprocess.run(
        ["/bin/sh", "-c", script, "start-node", "a b"],
        env={"PATH": str(directory), **NODE_ENVIRONMENT},
        capture_output=True,
        encoding="utf-8",
        check=False,
        timeout=120,
    )


@pytest.mark.parametrize("tools", TOOLS)
def test_a_long_supervisor_gets_its_arguments_and_its_environment(tmp_path: Path, tools: str) -> None:
    result = launch(tmp_path, compress(LONG_SCRIPT), tools)
    assert (result.stdout, result.stderr) == ("start-node a b 19999 yes é\n", "")


@pytest.mark.parametrize("tools", [*TOOLS, "base64"])
def test_nothing_runs_unless_all_of_it_is_decompressed(tmp_path: Path, tools: str) -> None:
    result = launch(tmp_path, compress(f"echo started\n{LONG_SCRIPT}")[:-400], tools)
    assert (result.returncode, result.stdout) == (1, "")
    assert result.stderr.splitlines()[-1].startswith(CANNOT_START)


def list_functions(source: str) -> set[str]:
    return set(re.findall(r"(?m)^(\w+)\(\)", source))


@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
@pytest.mark.parametrize("limit", [1, None], ids=["pod with the proxy", "neither"])
def test_a_core_node_calls_no_function_that_it_lacks(release, limit) -> None:
    cluster = AetherCluster(name="shop", release=release, max_concurrent_requests=limit)
    source = supervisor_source(cluster, on_kubernetes=bool(limit))
    with_proxy = AetherCluster(name="shop", release=release, max_concurrent_requests=1)
    missing = list_functions(supervisor_source(with_proxy, on_kubernetes=True)) - list_functions(source)
    assert bool(missing) == (not limit)
    for line in source.splitlines():
        calls = missing.intersection(re.findall(r"\w+\b(?!\[)", line))  # not the arrays of awk
        if guard := re.search(r"\bincludes ([\w.-]+)", line):
            calls -= list_functions(read_source(guard[1]))
        assert not calls
