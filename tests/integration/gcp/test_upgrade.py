"""A GKE cluster of 0.14.0 that serves plain HTTP, and shares its identity with its neighbors, becomes safe."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import httpx
import pytest
from emulators import run_emulator
from google_stack import point_at_fake
from previous_release import NO_HISTORY, extract_release, has_release
from real_terraform import TIMEOUT_SECONDS, apply_stack, find_mirror, terraform
from synthesis import synthesized_stacks

from configs import ROOT

RELEASE = "0.14.0"
DATABASE = "projects/my-project/secrets/database"
CONFIG = f"""
cluster.name = "shop"
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
cloud.protect = false
cloud.secrets.DB_PASSWORD = "{DATABASE}/versions/1"
cloud.gcp.project = "my-project"
"""


def synthesize_with(release: str, directory: Path) -> dict[str, Any]:
    if not has_release(release):
        pytest.skip(NO_HISTORY)
    extract_release(release, directory, "constructs", "apps/synth.py")
    (directory / "aether.toml").write_text(CONFIG, "utf-8")
    environment = os.environ | {"PYTHONPATH": "constructs", "CDKTF_OUTDIR": "out"}
    command = [sys.executable, "apps/synth.py"]
    subprocess.run(command, cwd=directory, env=environment, timeout=TIMEOUT_SECONDS, check=True)
    return dict(json.loads((directory / "out/stacks/gcp/cdk.tf.json").read_bytes()))


@pytest.mark.weekly
@pytest.mark.timeout(1800)
def test_the_upgrade_keeps_the_address_and_revokes_the_shared_grant(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    mirror = find_mirror("hashicorp/google/6.*")
    released = synthesize_with(RELEASE, tmp_path)

    def upgrade(text: str) -> str:
        stack = point_at_fake(synthesized_stacks(text)["gcp"], google)
        del stack["terraform"]["backend"]
        (tmp_path / "main.tf.json").write_text(json.dumps(stack, indent=2), "utf-8")
        return terraform(tmp_path, "apply", "-auto-approve", "-parallelism=32")

    def list_readers() -> list[str]:
        policy = httpx.get(f"{google}/secretmanager/v1/{DATABASE}:getIamPolicy", timeout=60).json()
        return [each.rpartition("/")[2] for binding in policy["bindings"] for each in binding["members"]]

    with run_emulator(ROOT / "tests/fakes/gcp_api.py", tmp_path / "emulator.log") as google:
        monkeypatch.setenv("HTTPS_PROXY", google)  # which rejects the provider's lookup of its token
        apply_stack(tmp_path, point_at_fake(released, google), mirror, is_checked=False)
        assert list_readers() == ["aether-node"]
        with pytest.raises(AssertionError, match="no longer admit anybody"):
            upgrade(CONFIG)
        output = upgrade(f'{CONFIG}cloud.domain = "shop.acme.io"')
        assert "# google_compute_global_address" not in output
        assert list_readers() == ["shop-secret-sync"]


@pytest.mark.weekly
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("release", ["", "0.15.0"])
def test_only_a_gke_cluster_that_has_had_a_security_policy_keeps_one(
    release: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The workload stack is deployed later, so GKE may still use the policy."""
    mirror = find_mirror("hashicorp/google/6.*")
    opened = f'{CONFIG}cloud.domain = "shop.acme.io"\n'

    def apply(stack: dict[str, Any]) -> int:
        apply_stack(tmp_path, point_at_fake(stack, google), mirror, is_checked=False)
        (tmp_path / "applied.json").unlink()  # A prediction cannot know the cluster's history.
        resources = httpx.put(f"{google}/fake", json={}, timeout=60).json()["resources"]
        return sum("/securityPolicies/" in each for each in resources)

    with run_emulator(ROOT / "tests/fakes/gcp_api.py", tmp_path / "emulator.log") as google:
        monkeypatch.setenv("HTTPS_PROXY", google)
        if release:
            assert apply(synthesize_with(release, tmp_path)) == 1
            address = terraform(tmp_path, "output", "application_url")
            assert apply(synthesized_stacks(CONFIG)["gcp"]) == 1
            assert terraform(tmp_path, "output", "application_url") == address
        else:
            restricted = f'{opened}cloud.gcp.allowed_cidrs = ["198.51.100.0/24"]'
            counts = [apply(synthesized_stacks(each)["gcp"]) for each in (CONFIG, opened, restricted, opened)]
            assert counts == [0, 0, 1, 1]
        terraform(tmp_path, "destroy", "-auto-approve", "-parallelism=32")
