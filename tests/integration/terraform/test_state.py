"""A state belongs to one cluster."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Any

import pytest
from cdktf import App

from aether_infra.aws.config import AwsConfig
from aether_infra.clouds import load_config_text
from aether_infra.terraform.stack import ClusterStack


def test_terraform_rejects_the_state_of_another_cluster(
    run_terraform: Any, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    def run(cluster: str, *command: str) -> str:
        text = f"""
            cluster.name = "{cluster}"
            cloud = {{ aws = {{}}, state = {{ path = "{tmp_path}/state" }} }}
        """
        app = App(outdir=str(tmp_path))
        ClusterStack(app, "aws", load_config_text(text), AwsConfig)
        app.synth()
        stack = f"-chdir={tmp_path / 'stacks/aws'}"
        run_terraform(stack, "init")
        return run_terraform(stack, *command)

    run("production", "apply", "-auto-approve")
    assert "No changes" in run("production", "plan")
    with pytest.raises(subprocess.CalledProcessError):
        run("staging", "plan")
    assert "belongs to the cluster production" in capfd.readouterr().err
