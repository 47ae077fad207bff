"""Three supervisors of Aether 1.0.0-rc4, as a stack starts them, with the CLI and a fake of Aether."""

import sys
from pathlib import Path

import containers
import pytest
from cdktf import App, TerraformStack, Testing
from cluster_scenarios import MARKS, run_steps
from compile_java import find_jdk
from runtime_jars import write_application

from aether_infra.aws import FargateCluster
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE, RC4_RELEASE
from aether_infra.cluster.cluster import AetherCluster

pytestmark = [pytest.mark.emulated, pytest.mark.skipif(not find_jdk(), reason="needs JDK 25"), *MARKS]


def write_stack(path: Path) -> Path:
    python = Path(sys.base_prefix, "bin/python3")
    command = (
        str(python),
        str(containers.FAKES / "runtime_node.py"),
        "/run/shared",
        "--config=/tmp/aether.toml",
    )
    stack = TerraformStack(App(), "test")
    cluster = AetherCluster(name="test", release=RC4_RELEASE, command=command)
    FargateCluster(stack, "cluster", image=DEFAULT_IMAGE.replace("alpha", "rc4"), cluster=cluster)
    path.write_text(Testing.synth(stack), encoding="utf-8")
    return path


def test_the_nodes_form_replace_a_killed_leader_and_restore_their_application(
    subtests, tmp_path, monkeypatch
):
    application = tmp_path / "ping-1.0.0"
    application.mkdir()
    write_application(application)
    # With a node's JAR, the runner uses the real `java` and the real clock. The command ignores that JAR.
    jar = tmp_path / "unused.jar"
    jar.touch()
    monkeypatch.setenv("AETHER_SLICE_JAR", str(application))
    monkeypatch.setenv("PATH", str(find_jdk() / "bin"), prepend=":")
    steps = ("start", f"release={application}", "kill_leader", "restart=empty", "status")
    run_steps(
        subtests, "fake_rejoining_cluster.py", write_stack(tmp_path / "stack.json"), *steps, jar=str(jar)
    )
