"""Runs the supervisor's functions with every shell and awk that an image may have."""

import os
import shutil
import subprocess
from pathlib import Path
from tempfile import mkdtemp

import pytest
from prerequisites import require_linux
from supervisor_files import load_functions

from aether_infra.cluster.cluster import AetherCluster

FAKE_PEERS = (Path(__file__).parents[1] / "fakes/shell_peers.sh").read_text("utf-8")
SHELLS = [
    pytest.param(("dash", "mawk"), id="dash, mawk"),  # those of Aether's image
    pytest.param(("dash", "gawk"), id="dash, gawk", marks=pytest.mark.further),
    pytest.param(("busybox sh", "busybox awk"), id="busybox", marks=pytest.mark.further),
]


@pytest.fixture(params=SHELLS, scope="module")
def shell(request, tmp_path_factory):
    """Run commands after the supervisor's functions, as nodes get them, and return the output.

    Each run has its own empty `/tmp` and `/data`, which the commands find in `$TMP`.
    """
    require_linux()
    sh, awk = request.param
    if not all(shutil.which(each.split()[0]) for each in request.param):
        pytest.skip(f"needs {sh} and {awk}")
    parent = tmp_path_factory.mktemp("nodes")

    def run(
        commands,
        stdin="",
        environment=(),
        *,
        variant="core",
        repairs="off",
        **variables,
    ):
        assignments = "".join(f'{name}="$1"\nshift\n' for name in variables)
        directory = mkdtemp(dir=parent)
        functions = load_functions(directory, variant, repairs=repairs)
        script = f'awk() {{ {awk} "$@"; }}\n{functions}TMP=$SANDBOX\n{assignments}{commands}'
        program = Path(f"{directory}.sh")  # An argument can have only 128 KiB.
        program.write_text(script, "utf-8")
        result = subprocess.run(
            [*sh.split(), program, *map(str, variables.values())],
            input=stdin.encode(),
            env={
                "PATH": os.environ["PATH"],
                "CORE_MAX": "3",
                "NODE_ID": "a",
                "CLUSTER_PEERS": "a:a:1,b:b:1,c:c:1",
                **dict(environment),
            },
            capture_output=True,
            timeout=60,
            check=False,
        )
        program.unlink()
        assert result.stderr == b""
        return result.stdout.decode()

    return run


@pytest.fixture
def supervisor(shell):
    """Run commands on a node with the default settings, in the cluster of `shell_peers.sh`. The output is one line."""

    def run(commands, node="b", *, hosts="abc", variant="core", repairs="off", **settings):
        cluster = AetherCluster(name="shop", core_nodes=len(hosts))
        environment = cluster.environment(cluster.peers({host: host for host in hosts}), node) | settings
        options = {"variant": variant, "repairs": repairs}
        printed = shell(FAKE_PEERS + commands, "", environment, **options, ALL_HOSTS=" ".join(hosts))
        return " ".join(printed.split())

    return run
