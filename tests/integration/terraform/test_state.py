"""A state belongs to one cluster, and keeps its defaults from changing unnoticed."""

import json
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from cdktf import App

from aether_infra.aws.config import AwsConfig
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.review.changes import review_change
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


@pytest.mark.parametrize("protect", ["true", "false"])
def test_a_state_with_former_defaults_stops_until_the_file_chooses(
    protect: str, run_terraform: Any, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    directory = tmp_path / "stacks/aws"

    def synthesize(*lines: str) -> dict[str, Any]:
        common = (
            'cloud.aws.region = "us-west-2"',
            f"cloud.protect = {protect}",
            f'cloud.state.path = "{tmp_path}/s"',
        )
        app = App(outdir=str(tmp_path))
        ClusterStack(app, "aws", load_config_text("\n".join([*common, *lines])), AwsConfig)
        app.synth()
        return json.loads((directory / "cdk.tf.json").read_bytes())

    def find_refusals(*lines: str) -> list[str]:
        """The errors of the plan, which `diff` must predict."""
        predicted = [
            each.message for each in review_change({"aws": old}, {"aws": synthesize(*lines)})["aws"].findings
        ]
        capfd.readouterr()
        with suppress(subprocess.CalledProcessError):
            run_terraform(f"-chdir={directory}", "plan", "-no-color")
        errors = " ".join(capfd.readouterr().err.split())
        assert errors.count("Error: ") == len(predicted)
        assert all(each in errors for each in predicted)
        return predicted

    old = synthesize()
    pin = old["resource"]["terraform_data"]["state-owner"]
    del pin["input"]["safe_defaults"], pin["lifecycle"]["postcondition"][1:]
    (directory / "cdk.tf.json").write_text(json.dumps(old), "utf-8")
    run_terraform(f"-chdir={directory}", "init")
    run_terraform(f"-chdir={directory}", "apply", "-auto-approve")

    refusals = " ".join(find_refusals())
    assert all(
        each in refusals for each in ("plain_http = true", "plain_http = false", DEFAULT_IMAGE, ":latest")
    )
    if protect == "false":
        assert "to destroy" in run_terraform(f"-chdir={directory}", "plan", "-destroy")
    image = f'cloud.image = "{DEFAULT_IMAGE}"'
    assert len(find_refusals(image)) == 1
    for choice in ("aws.plain_http = true", "aws.plain_http = false", 'domain = "shop.acme.io"'):
        assert not find_refusals(image, f"cloud.{choice}")
