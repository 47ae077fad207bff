"""The real provider plans the upgrade of a cluster that version 0.1.0 deployed.

`tests/aws/test_released_state.py` describes the state.
"""

from __future__ import annotations

import json
import lzma
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
from moto.server import ThreadedMotoServer
from real_terraform import terraform
from synthesis import synthesized_directories

RELEASED = Path(__file__).parents[2] / "aws"
DISPOSABLE_TYPES = {
    "aws_ecr_lifecycle_policy",  # it expired images that nodes still ran
    "aws_ecs_task_definition",  # each change is a new revision
    "aws_lambda_invocation",  # the rollout waits for each node again
    "terraform_data",  # one resource now protects all others
}


@pytest.mark.weekly
def test_the_upgrade_deletes_nothing_stateful(
    connect: Callable[[str], str], tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)  # for the data sources
    server.start()
    request.addfinalizer(server.stop)
    url = f"http://127.0.0.1:{server.get_host_and_port()[1]}"
    stack = shutil.copytree(
        synthesized_directories(RELEASED / "config-0.1.0.toml")["aws"], tmp_path / "stack"
    )
    document = json.loads((stack / "cdk.tf.json").read_text("utf-8"))
    document["terraform"] = {"required_providers": {"aws": {"source": "registry.terraform.io/hashicorp/aws"}}}
    document["provider"]["aws"][0] |= {"access_key": "test", "secret_key": "test"}
    (stack / "cdk.tf.json").write_text(json.dumps(document), "utf-8")
    (stack / "terraform.tfstate").write_bytes(
        lzma.decompress((RELEASED / "state-0.1.0.json.xz").read_bytes())
    )

    mirror = connect(url)
    terraform(stack, "init", f"-plugin-dir={mirror}")
    terraform(stack, "plan", "-refresh=false", "-out=plan")
    changes = json.loads(terraform(stack, "show", "-json", "plan"))["resource_changes"]
    deleted = [each for each in changes if "delete" in each["change"]["actions"]]
    lost = [each["address"] for each in deleted if each["type"] not in DISPOSABLE_TYPES]
    assert [address for address in lost if "negative-ttl" not in address] == []  # a stateless function
    services = [each["change"]["actions"] for each in changes if each["type"] == "aws_ecs_service"]
    assert services == [["update"]] * 4
