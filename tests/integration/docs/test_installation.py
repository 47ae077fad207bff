"""The documented installations lead to `cdktf synth`, with the real installers and registries.

The cases cover each installer, each source and a Node.js of the user's. For `cdktf deploy` after such an
installation, see `test_cdktf_alone_creates_and_deletes_a_cluster`.
"""

import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from doc_pages import ROOT, blocks
from installation import GUIDE, README, SECONDS, Computer, read_commands

pytestmark = pytest.mark.timeout(SECONDS)
NO_TERRAFORM = "Unable to determine Terraform version"
"""The guide says that cdktf prints this, and continues."""


@pytest.fixture
def directory(tmp_path: Path) -> Iterator[Path]:
    yield tmp_path
    shutil.rmtree(tmp_path)  # An installation has about 1 GB.


def use_own_node(computer: Computer) -> None:
    node = ROOT / ".venv/node/bin/node"
    if not node.exists():
        pytest.skip("needs nodejs 26, which `.ci/run test-all` installs")
    computer.add_executable("node", node)
    computer.environment["JSII_NODE"] = "node"


def assert_synthesized(computer: Computer, output: str, stack: str = "aws") -> None:
    complaints = re.findall(r"(?i)(?:error|not found|unable).*", output)
    assert [each for each in complaints if not each.startswith(NO_TERRAFORM)] == []
    document = json.loads((computer.project / f"cdktf.out/stacks/{stack}/cdk.tf.json").read_bytes())
    assert len(document["resource"]["aws_ecs_service"]) >= 3


def follow_advice(computer: Computer, command: str) -> None:
    """Run a command that lacks an extra, then the command from its message, and then the first one again."""
    [advice] = re.findall(r"To add the extra \w+, run: (.*)", computer.run(command, 1))
    computer.run(advice)
    computer.run(command)


def test_readme(directory: Path) -> None:
    computer = Computer(directory, "uv", "git")
    # A new release of a dependency must not fail CI. The weekly cases use the newest versions.
    computer.environment["UV_CONSTRAINT"] = (ROOT / "constraints.txt").as_uri()
    assert "warning: your shell" not in computer.run(read_commands(README, "install-cdktf"))
    computer.run(read_commands(README, "init --cloud aws").splitlines()[0])
    assert_synthesized(computer, computer.run(read_commands(README, "cdktf synth")))
    follow_advice(computer, "aether-infra init --cloud digitalocean --force --yes; aether-infra synth")


@pytest.mark.weekly
@pytest.mark.parametrize(("installer", "source"), [("uv", "wheel"), ("pipx", "git")])
def test_guide(installer: str, source: str, directory: Path) -> None:
    computer = Computer(directory, installer, source)
    if installer == "uv":
        use_own_node(computer)
    assert "warning: your shell" not in computer.run(read_commands(GUIDE, f"$ {installer} "))
    assert_synthesized(computer, computer.run(read_commands(GUIDE, "cdktf synth")))
    follow_advice(computer, "aether-infra init --cloud digitalocean --force --yes; aether-infra synth")


@pytest.mark.weekly
def test_pipeline_and_own_stack(directory: Path) -> None:
    computer = Computer(directory, "pip", "git")
    pipeline, own_stack = GUIDE.with_name("pipeline.md"), GUIDE.with_name("own-stack.md")
    commands = read_commands(own_stack, "install-cdktf")
    assert read_commands(pipeline, "install-cdktf") == f"{commands}\ncdktf synth"
    computer.run(commands)
    assert_synthesized(computer, computer.run(read_commands(GUIDE, "cdktf synth")))
    (computer.project / "cdktf.json").write_text(blocks(own_stack, "json")[0], "utf-8")
    (computer.project / "main.py").write_text(blocks(own_stack, "python")[0], "utf-8")
    assert_synthesized(computer, computer.run("cdktf synth"), "shop")
    follow_advice(computer, "python -c 'from aether_infra.digitalocean import DoksCluster'")


@pytest.mark.weekly
def test_cdk_terrain(directory: Path) -> None:
    computer = Computer(directory, "pip", "wheel")
    page = GUIDE.with_name("cdk-terrain.md")
    computer.run(read_commands(page, "install-cdktf"))
    assert_synthesized(computer, computer.run(read_commands(GUIDE, "cdktf synth")))
    shutil.rmtree(computer.project / "cdktf.out")
    computer.run(read_commands(page, "cdktn-cli"))
    assert_synthesized(computer, computer.run("cdktn synth"))
