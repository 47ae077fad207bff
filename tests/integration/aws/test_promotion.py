"""Follows "Review and deploy" in the manual: Maven builds once, and both stages get the same bytes.

Terraform runs against the emulator. That runs no nodes, so `app deploy` gets a fake cluster for each stage.
If Maven cannot find the demo's SDK, build your own and set `MAVEN_ARGS=-Daether.version=1.0.0-alpha`.
"""

import json
import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import application_api
import boto3
import pytest
from branch_pipeline import BASH
from emulators import run_emulator
from provider_mirror import FAST_PLUGINS
from release_pipeline import JOBS, STAGES, find_inputs, list_scripts

from aether_infra.cli.bundled import DEMO

SECONDS = 3600
pytestmark = [pytest.mark.weekly, pytest.mark.timeout(SECONDS), pytest.mark.needs("aws", "mvn")]
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
CONFIG = """
cluster.name = "{stage}"
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
cloud.state = {{ backend = "s3", bucket = "states" }}
cloud.aws = {{ availability_zones = 2, nat = "single", flow_logs = false, alarms = false, plain_http = false }}
"""


def run_job(job: str, directory: Path, **variables: str) -> None:
    for script in list_scripts(job):
        environment = os.environ | JOBS[job].get("env", {}) | variables
        subprocess.run([*BASH, script], cwd=directory, env=environment, timeout=SECONDS, check=True)


@pytest.mark.parametrize("cli", ["newest"])
def test_both_stages_get_the_one_build(cli: str, connect: Callable[[str], str], tmp_path: Path) -> None:  # noqa: ARG001
    shutil.copytree(DEMO, tmp_path / "build/demo", ignore=shutil.ignore_patterns("*.jar"))
    run_job("build", tmp_path / "build")
    artifact = list((tmp_path / "build").glob(find_inputs("build", "actions/upload-artifact")["path"]))
    stack = tmp_path / "cdktf.out/stacks/aws"
    stack.mkdir(parents=True)
    (tmp_path / "stack").symlink_to(stack)
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        session = boto3.Session("test", "test", region_name="us-west-2")
        location = {"LocationConstraint": "us-west-2"}
        session.client("s3", endpoint_url=url).create_bucket(
            Bucket="states", CreateBucketConfiguration=location
        )
        variables = FAST_PLUGINS | {
            "AETHER_API_KEY": "admin-key",
            "AWS_ENDPOINT_URL": url,
            "AWS_ACCESS_KEY_ID": "test",
            "AWS_SECRET_ACCESS_KEY": "test",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_EC2_METADATA_DISABLED": "true",
            "TF_CLI_ARGS_apply": "-parallelism=64",
            "TF_CLI_ARGS_init": f"-plugin-dir={connect(url)}",
        }
        for stage in STAGES:
            for (
                each
            ) in stack.iterdir():  # Each job has a new runner, but the provider runs in this directory.
                shutil.rmtree(each) if each.is_dir() else each.unlink()
            keys = {"access_key": "test", "secret_key": "test"}
            (stack / "override.tf.json").write_text(json.dumps({"provider": {"aws": [keys]}}), "utf-8")
            (tmp_path / JOBS[stage]["env"]["AETHER_CONFIG"]).write_text(CONFIG.format(stage=stage), "utf-8")
            download = tmp_path / find_inputs(stage, "actions/download-artifact")["path"]
            download.mkdir()
            for jar in artifact:
                jar.copy_into(download)
            servers = application_api.Cluster({"admin-key": "ADMIN"})
            with application_api.serve(servers) as cluster:
                run_job(stage, tmp_path, AETHER_URL=cluster, **variables)
            built = tmp_path / "build/demo/target/demo-hello-1.0.0.jar"
            assert servers.first_repository["com.example:demo-hello:1.0.0"] == built.read_bytes()
            shutil.rmtree(download)
        clusters = session.client("ecs", endpoint_url=url).list_clusters()["clusterArns"]
    assert sorted(each.rpartition("-")[2] for each in clusters) == sorted(STAGES)
