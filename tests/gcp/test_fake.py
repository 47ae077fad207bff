"""The fake for Google Cloud rejects what Google rejects."""

import json
from collections.abc import Iterator
from typing import Any

import httpx
import pytest
from emulators import run_emulator

from configs import ROOT


@pytest.fixture
def google(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """URL of the fake."""
    log = tmp_path_factory.mktemp("fake") / "requests.log"
    with run_emulator(ROOT / "tests/fakes/gcp_api.py", log) as url:
        yield url


@pytest.mark.emulated
def test_the_fake_rejects_what_google_rejects(google: str) -> None:
    def send(method: str, path: str, **body: Any) -> str:
        return httpx.request(method, f"{google}/compute/v1/projects/shop/{path}", json=body, timeout=60).text

    rule = {"name": "nodes", "network": "projects/shop/global/networks/shop"}
    assert "SERVICE_DISABLED" in send("POST", "global/networks", name="shop")
    enable = f"{google}/serviceusage/v1/projects/shop/services:batchEnable"
    httpx.post(enable, json={"serviceIds": ["compute.googleapis.com"]}, timeout=60).raise_for_status()
    assert "has no method" in send("POST", "global/nets", name="shop")
    assert "name must match" in send("POST", "global/networks", name="Shop")
    assert "name is required" in send("POST", "global/networks", mtu=1460)
    assert "notFound" in send("POST", "global/firewalls", **rule)
    assert "DONE" in send("POST", "global/networks", name="shop")
    assert "alreadyExists" in send("POST", "global/networks", name="shop")
    assert "must be one of" in send("POST", "global/firewalls", **rule, direction="IN")
    accounts = ["nodes@shop.iam.gserviceaccount.com"]
    assert "does not exist" in send("POST", "global/firewalls", **rule, targetServiceAccounts=accounts)
    assert "DONE" in send("POST", "global/firewalls", **rule)
    assert "DONE" in send("PATCH", "global/firewalls/nodes", sourceRanges=["10.0.0.0/8"])
    patched = json.loads(send("GET", "global/firewalls/nodes"))
    assert (patched["network"], patched["sourceRanges"]) == (rule["network"], ["10.0.0.0/8"])
    assert "notFound" in send("PATCH", "global/firewalls/other", priority=1)
    assert "resourceInUse" in send("DELETE", "global/networks/shop")
    assert "DONE" in send("POST", "zones/us-central1-a/instances", name="vm", deletionProtection=True)
    assert "protected against deletion" in send("DELETE", "zones/us-central1-a/instances/vm")

    properties = {"machineType": "e2-small", "scheduling": {}}
    assert "DONE" in send("POST", "global/instanceTemplates", name="core", properties=properties)
    group = "zones/us-central1-a/instanceGroupManagers"
    versions = [{"instanceTemplate": f"{google}/compute/v1/projects/shop/global/instanceTemplates/core"}]
    assert "DONE" in send("POST", group, name="core", targetSize=0, versions=versions)
    assert "DONE" in send("POST", f"{group}/core/createInstances", instances=[{"name": "node-1"}])
    assert "alreadyExists" in send("POST", f"{group}/core/createInstances", instances=[{"name": "node-1"}])
    httpx.put(f"{google}/fake", json={"boot_seconds": 3600}, timeout=60)
    assert '"isStable": true, "versionTarget": {"isReached": false}' in send("GET", f"{group}/core")


@pytest.mark.emulated
def test_the_fake_rejects_what_cloud_storage_rejects(google: str) -> None:
    def send(method: str, path: str, **body: Any) -> str:
        return httpx.request(method, f"{google}/storage/v1/{path}", json=body, timeout=60).text

    bucket = {"location": "us", "iamConfiguration": {"publicAccessPrevention": "enforced"}}
    assert "SERVICE_DISABLED" in send("POST", "b", name="shop", **bucket)
    enable = f"{google}/serviceusage/v1/projects/shop/services:batchEnable"
    httpx.post(enable, json={"serviceIds": ["storage.googleapis.com"]}, timeout=60).raise_for_status()
    assert "Invalid bucket name" in send("POST", "b", name="my-google-shop", **bucket)
    assert "error" not in send("POST", "b", name="shop", **bucket)
    assert "not available" in send("POST", "b", name="shop", **bucket)
    assert "Public access prevention" in send("PUT", "b/shop/iam", bindings=[{"members": ["allUsers"]}])
    assert "error" not in send("POST", "b/shop/o", name="bundle")
    assert "not empty" in send("DELETE", "b/shop")
