"""The shell commands in the documentation run, with fakes in place of the tools that need a cloud."""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from doc_pages import PAGES, ROOT, STACKS, blocks, example

FAKED_COMMANDS = """
aws az cdktf cdktn curl docker doctl gcloud git jar kubectl kubelogin make mvn npm oci pip pipx ssh terraform tofu uv
""".split()  # noqa: SIM905 - reads better
FAKE_EXECUTABLE = f"""\
#!{sys.executable}
import sys
sys.path.insert(0, {str(ROOT / "tests/fakes")!r})
from documented_cli import main
main({shutil.which("terraform")!r})
"""
AETHER_INFRA = f"""\
#!/bin/sh
case $1 in
    # These commands need a cluster.
    app | deploy | destroy | image | key | logs | node | restart | serve | status | tunnel) set -- "$@" --help ;;
    dev) set -- "$@" --help ;; # tests/integration/dev/ runs it.
    install-cdktf) set -- "$@" --help ;; # test_installation.py runs it.
    init) set -- "$@" --force ;; # aether.toml already exists.
esac
exec {sys.executable} -m aether_infra.cli "$@"
"""


def commands(page: Path) -> str:
    """The commands in a page's console blocks, without their output."""
    lines = "".join(blocks(page, "console"))
    return "\n".join(re.findall(r"(?m)^\$ ((?:.*\\\n)*.*)$", lines))


@pytest.mark.parametrize("page", [pytest.param(page, id=page.stem) for page in PAGES if commands(page)])
def test_commands_work(page: Path, tmp_path: Path, synthesize: Callable[[Path], dict[str, Any]]) -> None:
    bin_directory, project = tmp_path / "bin", tmp_path / "project"
    bin_directory.mkdir()
    for name in (*FAKED_COMMANDS, "aether-infra"):
        (bin_directory / name).write_text(
            AETHER_INFRA if name == "aether-infra" else FAKE_EXECUTABLE, encoding="utf-8"
        )
        (bin_directory / name).chmod(0o755)
    shutil.copytree(ROOT / "apps", project / "apps", ignore=shutil.ignore_patterns("target"))
    shutil.copytree(project / "apps/demo", project / "demo")  # as `init --demo` does
    shutil.copy(project / f"apps/examples/{example(page)}.toml", project / "aether.toml")
    (project / "clusters").mkdir()
    shutil.copy(project / "aether.toml", project / "clusters")
    for name in STACKS:
        (project / "cdktf.out/stacks" / name).mkdir(parents=True)
        if f"-chdir=cdktf.out/stacks/{name} " in commands(page):
            stack = synthesize(ROOT / f"apps/examples/{name.removesuffix('-workload')}.toml")[name]
            (project / "cdktf.out/stacks" / name / "cdk.tf.json").write_text(json.dumps(stack), "utf-8")
    (project / "token.txt").touch()
    (project / "main.py").write_text("".join(blocks(page, "python")[:1]), encoding="utf-8")

    environment = os.environ | {"PATH": f"{bin_directory}:{os.environ['PATH']}"}
    environment.pop("AETHER_CONFIG", None)
    # Ignore changes to PATH, which would hide the fakes.
    script = re.sub(r'export PATH="\S+', "export", commands(page))
    script = script.replace("python3 -m venv .venv\n. .venv/bin/activate\n", "")
    result = subprocess.run(
        ["bash", "-eo", "pipefail", "-c", script],
        cwd=project,
        env=environment,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize(
    "line",
    [
        "aws ecs update-service --count 1",
        "cdktf deplyo aws",
        "docker build -f tools/Dockerfile .",
        "make tests",
        "pip install aether-infra[amazon]",
        "terraform apply -yes",
        "terraform output -raw url",
    ],
)
def test_fakes_reject_invalid_commands(line: str, tmp_path: Path) -> None:
    name, *arguments = line.split()
    (tmp_path / name).write_text(FAKE_EXECUTABLE, "utf-8")
    (tmp_path / "cdk.tf.json").write_text('{"output": {"application_url": {}}}', "utf-8")
    command = [sys.executable, name, *arguments]
    result = subprocess.run(
        command, cwd=tmp_path, input="", capture_output=True, text=True, timeout=60, check=False
    )
    assert result.returncode
    assert re.search("AssertionError|unknown arguments", result.stderr)
