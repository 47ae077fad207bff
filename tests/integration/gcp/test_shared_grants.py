"""Clusters of 0.11.0 that share a KMS key, a secret and a service account can part without harm."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from bundle_asset import write_bundle
from emulators import run_emulator
from google_stack import point_at_fake
from previous_release import NO_HISTORY, extract_release, has_release
from real_plans import DELETION
from real_terraform import TIMEOUT_SECONDS, apply_stack, assert_unchanged, find_mirror, terraform
from stack_commands import destroy
from synthesis import synthesized_stacks

from configs import ROOT

pytestmark = pytest.mark.timeout(1800)
RELEASE = "0.11.0"
PROVIDER = "hashicorp/google/6.*"
NAMES = ("shop", "shop-staging")
KEY = "projects/my-project/locations/us-central1/keyRings/main/cryptoKeys/disks"
DATABASE = "projects/my-project/secrets/database"
CONFIG = f"""
[cluster]
name = "{{}}"
[cloud]
image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
protect = false
secrets.DB_PASSWORD = "{DATABASE}/versions/1"
[cloud.gcp]
compute = "vm"
project = "my-project"
allowed_cidrs = []
kms_key = "{KEY}"
service_account = "machines@my-project.iam.gserviceaccount.com"
"""


@pytest.fixture
def google(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """URL of a fake that has the service account."""
    with run_emulator(ROOT / "tests/fakes/gcp_api.py", tmp_path / "emulator.log") as url:
        # The provider looks up its token at a URL that is not configurable. As a proxy, the fake rejects that quickly.
        monkeypatch.setenv("HTTPS_PROXY", url)
        for path, body in (
            (
                "serviceusage/v1/projects/my-project/services:batchEnable",
                {"serviceIds": ["iam.googleapis.com"]},
            ),
            ("iam/v1/projects/my-project/serviceAccounts", {"accountId": "machines"}),
        ):
            httpx.post(f"{url}/{path}", json=body, timeout=60).raise_for_status()
        yield url


@pytest.fixture
def clusters(google: str, tmp_path: Path) -> list[Path]:
    """The directories of two clusters that the release has deployed."""
    if not has_release(RELEASE):
        pytest.skip(NO_HISTORY)
    mirror = find_mirror(PROVIDER)
    extract_release(RELEASE, tmp_path, "constructs", "apps/synth.py")
    for name in NAMES:
        (tmp_path / name).mkdir()
        (tmp_path / f"{name}.toml").write_text(CONFIG.format(name), "utf-8")
    environment = os.environ | {"PYTHONPATH": "constructs", "AETHER_CONFIG": "*.toml", "CDKTF_OUTDIR": "out"}
    command = [sys.executable, "apps/synth.py"]
    subprocess.run(command, cwd=tmp_path, env=environment, timeout=TIMEOUT_SECONDS, check=True)
    for name in NAMES:
        stack = json.loads((tmp_path / f"out/stacks/{name}-gcp/cdk.tf.json").read_bytes())
        apply_stack(tmp_path / name, point_at_fake(stack, google), mirror, is_checked=False)
    return [tmp_path / name for name in NAMES]


def upgrade(directory: Path, google: str) -> None:
    """Apply this version, which may replace only the nodes' templates, and delete the empty group of workers."""
    stack = point_at_fake(synthesized_stacks(CONFIG.format(directory.name))["gcp"], google)
    del stack["terraform"]["backend"]
    (directory / "main.tf.json").write_text(json.dumps(stack), "utf-8")
    write_bundle(directory, stack)
    output = terraform(directory, "apply", "-auto-approve", "-parallelism=32")
    deleted = {address.partition(".")[0] for address in DELETION.findall(output)}
    assert deleted <= {
        "google_compute_instance_template",
        "google_compute_region_instance_group_manager",
        "terraform_data",
    }


def read_bindings(google: str) -> list[Any]:
    """The bindings of the shared key and secret."""
    urls = (f"{google}/kms/v1/{KEY}", f"{google}/secretmanager/v1/{DATABASE}")
    return [each for url in urls for each in httpx.get(f"{url}:getIamPolicy", timeout=60).json()["bindings"]]


@pytest.mark.weekly
def test_one_cluster_upgrades_and_is_destroyed(clusters: list[Path], google: str) -> None:
    shop, staging = clusters
    shared = read_bindings(google)
    assert sum(len(each["members"]) for each in shared) == 3

    upgrade(staging, google)
    own = [each for each in read_bindings(google) if "condition" in each]
    assert [each["members"] for each in own] == [each["members"] for each in shared]
    terraform(staging, "destroy", "-auto-approve", "-parallelism=32")

    assert read_bindings(google) == shared
    assert_unchanged(shop)


@pytest.mark.weekly
def test_an_upgraded_cluster_outlives_one_that_the_release_destroys(
    clusters: list[Path], google: str
) -> None:
    shop, staging = clusters
    upgrade(shop, google)
    terraform(staging, "destroy", "-auto-approve", "-parallelism=32")
    assert sum(len(each["members"]) for each in read_bindings(google)) == 3
    assert_unchanged(shop)


@pytest.mark.weekly
def test_the_cli_destroys_a_cluster_that_was_never_upgraded(clusters: list[Path]) -> None:
    shop, staging = clusters
    destroy(staging, CONFIG.format(staging.name))
    assert_unchanged(shop)
