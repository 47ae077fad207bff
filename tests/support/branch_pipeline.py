"""Reads the manual's pipeline for branches, and runs its first job as GitHub Actions would."""

import os
import re
import shlex
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any
from unittest.mock import patch

import yaml
from doc_pages import ROOT, blocks
from pipeline_policies import print_policies

PAGE = ROOT / "docs/how-to/pipeline.md"
(CONFIG,) = blocks(PAGE, "toml")
JOBS = yaml.safe_load(blocks(PAGE, "yaml")[1])["jobs"]
BASH = ("bash", "--noprofile", "--norc", "-eo", "pipefail", "-c")
"""What `shell: bash` means. Source: https://docs.github.com/actions/reference/workflows-and-actions/workflow-syntax."""


def identify(branch: str, directory: Path, repository_id: str = "34") -> dict[str, str]:
    """The environment variables that the job `cluster` gets for a branch."""
    [step] = JOBS["identify"]["steps"]
    [variable] = step["env"]
    output = directory / "github-output"
    output.write_text("", "utf-8")
    environment = {variable: branch, "GITHUB_OUTPUT": str(output), "GITHUB_REPOSITORY_ID": repository_id}
    subprocess.run(
        [*BASH, step["run"]], cwd=directory, env={**os.environ, **environment}, timeout=60, check=True
    )
    written = dict(line.split("=", 1) for line in output.read_text("utf-8").splitlines())
    output.unlink()
    outputs = _evaluate(JOBS["identify"]["outputs"], f"steps.{step['id']}.outputs", written)
    return _evaluate(JOBS["cluster"]["env"], "needs.identify.outputs", outputs)


def _evaluate(expressions: dict[str, str], context: str, values: dict[str, str]) -> dict[str, str]:
    pattern = rf"\$\{{\{{ {re.escape(context)}\.(\w+) }}}}"
    return {name: re.sub(pattern, lambda found: values[found[1]], text) for name, text in expressions.items()}


def list_commands(event: str) -> list[str]:
    """The commands that only the event `push`, or only `delete`, runs."""
    steps = JOBS["cluster"]["steps"]
    return [each["run"] for each in steps if each.get("if") == f"github.event_name == '{event}'"]


def print_role(config: str, names: Sequence[str] = ()) -> list[dict[str, Any]]:
    """The statements of the role `branches`, or of other policies, as the manual's commands print them."""
    [script] = [each for each in blocks(PAGE, "sh") if "branch.toml" in each]
    [listed] = re.findall(r"for policy in (.+); do", script)
    [assignments] = re.findall(r"(?m)^ *(.+) aether-infra docs ", script)
    with patch.dict(os.environ, dict(each.split("=") for each in shlex.split(assignments))):
        return print_policies(config, *(names or listed.split()))
