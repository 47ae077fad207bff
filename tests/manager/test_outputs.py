"""The `runtime` output is compatible between older and newer stacks and managers."""

import json
import sys
from importlib import import_module
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from aether_infra.cli import serve
from aether_infra.cluster.aether_versions import DEFAULT_RELEASE
from aether_infra.errors import MissingExtraError
from aether_infra.manager.assembly import create_manager
from aether_infra.manager.cloud_interface import read_settings
from aether_infra.manager.controller import Scaling

ROOT = Path(__file__).parents[2]
EARLIER: dict[str, Any] = json.loads(Path(__file__).with_name("runtime-9dde9ee.json").read_text("utf-8"))
"""The outputs of commit 9dde9ee."""
CONFIGS = {
    "fargate": ("apps/examples/aws-manager.toml", "aws.nodes:FargateSettings"),
    "ec2": ("tests/configs/ec2-manager.toml", "aws.nodes:Ec2Settings"),
    "gcp": ("tests/configs/gcp-vm-manager.toml", "gcp.nodes:GcpSettings"),
    "azure": ("tests/configs/azure-vm-manager.toml", "azure.nodes:AzureSettings"),
    "digitalocean": ("tests/configs/digitalocean-vm-manager.toml", "digitalocean.nodes:DigitaloceanSettings"),
    "oracle": ("tests/configs/oracle-vm-manager.toml", "oracle.nodes:OracleSettings"),
    "kubernetes": ("tests/configs/kubernetes-manager.toml", "kubernetes.nodes:KubernetesSettings"),
}


def start(name: str, runtime: dict[str, Any]) -> None:
    """Check that a manager can start with this output."""
    module, _, settings = CONFIGS[name][1].partition(":")
    read_settings(getattr(import_module(f"aether_infra.{module}"), settings), runtime)
    create_manager(runtime, Mock(), ":memory:").journal.close()


@pytest.mark.further
@pytest.mark.parametrize("name", CONFIGS)
def test_output_is_compatible_with_deployed_managers(name: str, synthesize: Any) -> None:
    stacks = synthesize(ROOT / CONFIGS[name][0]).values()
    [runtime] = [
        stack["output"]["runtime"]["value"] for stack in stacks if "runtime" in stack.get("output", {})
    ]
    assert runtime["scaling"]
    # Without this key, a manager of 0.14.0 would wait for the core nodes to list its workers.
    assert runtime["worker_mode"] == "standalone"
    start(name, runtime)
    earlier = EARLIER[name]
    assert {key: type(runtime.get(key)) for key in earlier} == {key: type(earlier[key]) for key in earlier}


def test_both_stacks_of_a_managed_kubernetes_cluster_name_the_namespace(synthesize: Any) -> None:
    stacks = synthesize(ROOT / "apps/examples/digitalocean.toml").values()
    assert [stack["output"]["runtime"]["value"]["namespace"] for stack in stacks] == ["aether", "aether"]


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize("name", CONFIGS)
def test_manager_accepts_older_and_newer_outputs(name: str) -> None:
    earlier = EARLIER[name]
    start(name, earlier)
    later = {key: {**earlier[key], "future": 1} for key in ("ports", "scaling")}
    start(name, {**earlier, **later, "future": 1, "release": "2.0"})


def test_manager_reads_the_output_of_0_14(caplog: pytest.LogCaptureFixture) -> None:
    runtime = {key: value for key, value in EARLIER["fargate"].items() if key != "scaling"}
    runtime |= {"release": "1.0-rc1-candidate", "workers_run_slices": False, "worker_mode": "standalone"}
    manager = create_manager(runtime | {"standalone_scaling": {"cpu_target": 0.7}}, Mock(), ":memory:")
    manager.journal.close()
    assert (manager.cluster.release, caplog.text) == (DEFAULT_RELEASE, "")
    assert manager.controller._scaling == Scaling(cpu_target=0.7)  # noqa: SLF001 - no route shows the policy


def test_manager_names_the_step_for_a_cluster_of_aether_0_8() -> None:
    with pytest.raises(
        ValueError, match=r"selects Aether 0\.8, .* destroy the cluster with Aether Infra 0\.14\.0"
    ):
        create_manager(EARLIER["fargate"] | {"release": "0.8"}, Mock(), ":memory:")


def test_managing_pods_without_the_kubernetes_client_names_its_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(sys.modules, "aether_infra.kubernetes.nodes", raising=False)
    monkeypatch.setitem(sys.modules, "kubernetes", None)
    with pytest.raises(MissingExtraError, match="runtime-kubernetes"):
        serve.create_manager(EARLIER["ec2"] | {"compute": "eks"}, ":memory:")
