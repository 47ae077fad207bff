"""The real provider plans no change to the encryption of a GKE cluster, whichever state GKE reports for it."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from emulators import run_emulator
from real_terraform import find_mirror, terraform
from stack_json import resources

from configs import ROOT

pytestmark = pytest.mark.timeout(600)
TYPE = "google_container_cluster"
KEY = "projects/p/locations/l/keyRings/r/cryptoKeys/k"
CLUSTER = {"name": "shop", "project": "p", "location": "us-east1", "network": "default"}


@pytest.fixture(autouse=True)
def _proxy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """The provider looks up its token at a URL that is not configurable. As a proxy, the fake rejects that quickly."""
    with run_emulator(ROOT / "tests/fakes/gcp_api.py", tmp_path / "emulator.log") as url:
        monkeypatch.setenv("HTTPS_PROXY", url)
        yield


def plan(directory: Path, state: str, key: str) -> str:
    """Plan against a deployed cluster that has this encryption."""
    attributes = CLUSTER | {
        "id": "shop",
        "node_pool": [],
        "enable_kubernetes_alpha": False,
        "enable_multi_networking": False,
        "database_encryption": [{"state": state, "key_name": key}],
    }
    resource = {
        "mode": "managed",
        "type": TYPE,
        "name": "shop",
        "provider": 'provider["registry.terraform.io/hashicorp/google"]',
        "instances": [{"schema_version": 2, "attributes": attributes}],
    }
    (directory / "terraform.tfstate").write_text(json.dumps({"version": 4, "resources": [resource]}), "utf-8")
    return terraform(directory, "plan", "-refresh=false")


def test_only_a_new_key_or_missing_encryption_is_reported(synthesize: Any, tmp_path: Path) -> None:
    mirror = find_mirror("hashicorp/google/6.*")
    [own] = resources(synthesize(ROOT / "apps/examples/gcp-production.toml")["gcp"], TYPE)
    block = CLUSTER | {
        "lifecycle": own["lifecycle"],
        "database_encryption": own["database_encryption"] | {"key_name": KEY},
    }
    document = {"provider": {"google": {"access_token": "any"}}, "resource": {TYPE: {"shop": block}}}
    (tmp_path / "main.tf.json").write_text(json.dumps(document), "utf-8")
    terraform(tmp_path, "init", f"-plugin-dir={mirror}")

    with pytest.raises(AssertionError, match="--database-encryption-key"):
        plan(tmp_path, "DECRYPTED", "")
    assert "database_encryption" not in plan(tmp_path, "ALL_OBJECTS_ENCRYPTION_ENABLED", KEY)
    assert f'-> "{KEY}"' in plan(tmp_path, "ALL_OBJECTS_ENCRYPTION_ENABLED", f"{KEY}-old")
