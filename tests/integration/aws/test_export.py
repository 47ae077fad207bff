"""An export for Fargate is applied, updated and destroyed on the emulator, as its README says."""

import json
from collections.abc import Callable
from pathlib import Path

import boto3
import pytest
from emulators import run_emulator
from exported_module import Module
from real_terraform import export_module

pytestmark = [pytest.mark.weekly, pytest.mark.timeout(1800)]
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
CONFIG = """
cluster.name = "orders"
cloud.image = "123456789012.dkr.ecr.us-west-2.amazonaws.com/orders-node:1.0.0-alpha"
cloud.aws = { availability_zones = 2, access_logs = false, flow_logs = false }
"""
OVERRIDES = {
    "terraform": {"backend": {"local": {}}, "required_providers": {"aws": {"source": "hashicorp/aws"}}},
    "provider": {"aws": {"access_key": "test", "secret_key": "test", "skip_credentials_validation": True}},
}


@pytest.mark.parametrize("cli", ["newest"])
def test_the_module_follows_its_readme(
    cli: str,  # noqa: ARG001 - `connect` reads it
    connect: Callable[[str], str],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    module = Module(tmp_path / "stack")
    state = module.directory / "terraform.tfstate"
    (tmp_path / "aether.toml").write_text(CONFIG, "utf-8")
    export_module(tmp_path / "aether.toml", module.directory)
    (module.directory / "override.tf.json").write_text(json.dumps(OVERRIDES), "utf-8")
    monkeypatch.setenv("MOTO_IAM_LOAD_MANAGED_POLICIES", "true")
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        connect(url)
        efs = boto3.Session("test", "test", region_name="us-west-2").client("efs", endpoint_url=url)
        module.follow("apply")
        module.set("image", 'image = "ghcr.io/acme/orders:2"')
        module.follow("apply")
        deployed = state.read_text("utf-8")
        assert "ghcr.io/acme/orders:2" in deployed

        for line in ("protect=true", "protect = false"):
            module.set("protect", line)
            assert "The cluster is protected" in module.run("./destroy.sh", code=1)
        assert state.read_text("utf-8") == deployed
        assert efs.describe_file_systems()["FileSystems"]

        module.follow("destroy")
        assert not json.loads(state.read_bytes())["resources"]
        assert not efs.describe_file_systems()["FileSystems"]
