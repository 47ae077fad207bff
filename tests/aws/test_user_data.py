"""The scripts and settings of a node reach its EC2 instance through SSM documents, and have room there."""

import gzip
import json
import random
from base64 import b64encode
from typing import Any

import pytest
from cdktf import App, TerraformStack
from stack_order import find_dependencies

from aether_infra.aws import Ec2Cluster, user_data
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import update_script
from aether_infra.errors import ConfigError
from configs import with_workers

EC2 = '[cloud.aws]\ncompute = "ec2"'


def incompressible(size: int) -> str:
    return b64encode(random.Random(0).randbytes(size)).decode()  # noqa: S311 - not a secret


def load(size: int) -> Any:
    return load_config_text(f'cloud.environment.BLOB = "{incompressible(size)}"\n{EC2}')


def test_the_loader_accepts_settings_that_would_fill_the_user_data() -> None:
    assert load(15_000).cloud.environment["BLOB"] == incompressible(15_000)


def test_the_loader_rejects_settings_that_are_too_large_when_compressed() -> None:
    with pytest.raises(ConfigError, match="the limit on EC2 is 16384"):
        load(17_000)


@pytest.mark.further
def test_the_construct_rejects_an_environment_that_is_too_large() -> None:
    environment = {"CERTIFICATE": incompressible(17_000)}
    with pytest.raises(ValueError, match="move long values to secrets="):
        Ec2Cluster(TerraformStack(App(), "test"), "shop", image=DEFAULT_IMAGE, environment=environment)


def test_the_largest_settings_fit_in_a_document(synthesize: Any) -> None:
    stack = synthesize(
        f'cloud.environment.BLOB = "{incompressible(user_data.MAX_SETTINGS_BYTES - 600)}"\n{EC2}'
    )
    (files,) = (each for name, each in stack.document["locals"].items() if "core-user-data" in name)
    commands = update_script(AetherCluster(name="shop"), b64encode(gzip.compress(files.encode())).decode())
    assert len(json.dumps(commands.splitlines())) < 48 * 1024, "of 64 KiB, the rest is for unknown values"


def test_user_data_contains_neither_scripts_nor_settings(synthesize: Any) -> None:
    stack = synthesize(with_workers(EC2))
    assert not any(
        each.keys() & {"user_data", "user_data_base64"} for each in stack.resources("instance").values()
    )
    text = stack.only("launch_template")["user_data"]
    assert "local." not in text
    assert len(text) < 3000  # only the commands that install and admit a worker


def test_the_previous_worker_document_outlives_a_failed_update(synthesize: Any) -> None:
    """Terraform deletes it only after it has updated the Auto Scaling group, which waits for the core nodes."""
    stack = synthesize(with_workers(EC2))
    (group,) = stack.resources("autoscaling_group")
    ((name, document),) = (each for each in stack.resources("ssm_document").items() if "worker" in each[0])
    assert document["lifecycle"]["create_before_destroy"]
    assert f"aws_ssm_document.{name}" in find_dependencies(stack.document)[f"aws_autoscaling_group.{group}"]
