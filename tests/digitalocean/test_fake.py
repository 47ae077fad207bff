"""The fake for DigitalOcean rejects what DigitalOcean rejects."""

import os
from collections.abc import Iterator
from typing import Any

import httpx
import pytest
from emulators import run_emulator

from configs import ROOT

LOAD_BALANCER = {
    "name": "shop",
    "region": "fra1",
    "tag": "nodes",
    "forwarding_rules": [
        {"entry_protocol": "http", "entry_port": 80, "target_protocol": "http", "target_port": 8070}
    ],
}


@pytest.fixture(scope="module")
def digitalocean(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """URL of the fake."""
    log = tmp_path_factory.mktemp("fake") / "requests.log"
    with run_emulator(ROOT / "tests/fakes/digitalocean_api.py", log) as url:
        yield url


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("path", "body", "message"),
    [
        pytest.param(
            "load_balancers",
            LOAD_BALANCER | {"region": "abc1"},
            "the specification rejects",
            marks=pytest.mark.skipif(
                not os.environ.get("DIGITALOCEAN_OPENAPI"), reason="needs $DIGITALOCEAN_OPENAPI"
            ),
        ),
        ("vpcs", {"name": "a_b", "region": "fra1"}, "does not match"),
        ("vpcs", {"name": "shop", "region": "fra1", "ip_range": "10.244.8.0/24"}, "overlaps"),
        ("load_balancers", LOAD_BALANCER | {"http_idle_timeout_seconds": 3600}, "greater than the maximum"),
        ("load_balancers", LOAD_BALANCER, "tags: nodes does not exist"),
        ("droplets", {"name": "shop", "region": "fra1", "size": "s-1vcpu-1gb"}, "'image' is a required"),
        (
            "certificates",
            {"name": "a", "type": "lets_encrypt", "dns_names": ["shop.example.org"]},
            "no domain",
        ),
    ],
)
def test_the_fake_rejects_what_digitalocean_rejects(
    digitalocean: str, path: str, body: dict[str, Any], message: str
) -> None:
    response = httpx.post(
        f"{digitalocean}/v2/{path}", json=body, headers={"Authorization": "Bearer any"}, timeout=60
    )
    assert response.status_code == 422
    assert message in response.json()["message"]


@pytest.mark.further
def test_the_fake_keeps_names_and_the_default_vpc_and_boots_slowly(digitalocean: str) -> None:
    def send(method: str, path: str, **body: Any) -> Any:
        headers = {"Authorization": "Bearer any"}
        return httpx.request(method, f"{digitalocean}/{path}", json=body, headers=headers, timeout=60).json()

    vpc = send("POST", "v2/vpcs", name="first", region="fra1", ip_range="10.1.0.0/16")["vpc"]["id"]
    assert "already in use" in send("POST", "v2/vpcs", name="first", region="fra1")["message"]
    send("PATCH", f"v2/vpcs/{vpc}", default=True)
    assert "default VPC" in send("DELETE", f"v2/vpcs/{vpc}")["message"]
    send("PUT", "fake", boot_seconds=3600)
    droplet = send("POST", "v2/droplets", name="a", region="fra1", size="s", image="i")["droplet"]["id"]
    assert send("GET", f"v2/droplets/{droplet}")["droplet"]["status"] == "new"


@pytest.mark.further
def test_spaces_serves_public_versions_and_deletes_only_an_empty_bucket(digitalocean: str) -> None:
    with httpx.Client(proxy=digitalocean, base_url="http://shop.fra1.spaces.test", timeout=60) as client:
        key = {"Authorization": "any"}
        assert "AccessDenied" in client.put("/").text
        assert "InvalidLocation" in client.put("http://shop.nyc1.spaces.test/", headers=key).text
        client.put("/", headers=key).raise_for_status()
        client.put("/?versioning", headers=key, content="<Status>Enabled</Status>").raise_for_status()
        client.put("/bundle", headers=key | {"x-amz-acl": "public-read"}, content="first").raise_for_status()
        version = client.head("/bundle").headers["x-amz-version-id"]
        client.put("/bundle", headers=key, content="private").raise_for_status()
        assert "AccessDenied" in client.get("/bundle").text
        assert client.get(f"/bundle?versionId={version}").text == "first"
        assert "BucketNotEmpty" in client.delete("/", headers=key).text
