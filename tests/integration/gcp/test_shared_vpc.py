"""Clusters with one name in several service projects share the firewall names of their host project."""

import json
from pathlib import Path
from typing import Any

import httpx
import pytest
from emulators import run_emulator
from real_terraform import find_mirror, terraform

from configs import ROOT

CONFIG = """
[cluster]
name = "shop"
[cloud]
image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
[cloud.gcp]
compute = "vm"
project = "{project}"
network = "projects/network-host/global/networks/shared"
subnetwork = "projects/network-host/regions/us-central1/subnetworks/nodes"
management_cidrs = ["{operators}"]
"""
NEEDED = {"google_compute_firewall", "google_service_account"}
ENDPOINTS = ("compute", "iam")


def keep_firewall(stack: dict[str, Any], google: str) -> dict[str, Any]:
    """Reduce a stack to its firewall rules and what they refer to."""
    [provider] = stack["provider"]["google"]
    provider |= {f"{name}_custom_endpoint": f"{google}/{name}/v1/" for name in ENDPOINTS}
    provider["access_token"] = "any"  # noqa: S105 - not a real token
    blocks = {
        "resource": {type_: stack["resource"][type_] for type_ in NEEDED},
        "data": {
            type_: stack["data"][type_] for type_ in ("google_compute_network", "google_compute_subnetwork")
        },
    }
    for block in (each for types in blocks.values() for named in types.values() for each in named.values()):
        block.pop("depends_on", None)
    emails = {name: value for name, value in stack["locals"].items() if "service-account" in name}
    return blocks | {"locals": emails, "provider": {"google": [provider]}}


def create_host_network(google: str) -> str:
    """Return the URL of the host project's firewall rules."""
    host = f"{google}/compute/v1/projects/network-host"
    requests = {
        f"{google}/serviceusage/v1/projects/network-host/services:batchEnable": {
            "serviceIds": [f"{name}.googleapis.com" for name in ENDPOINTS]
        },
        f"{host}/global/networks": {"name": "shared"},
        f"{host}/regions/us-central1/subnetworks": {"name": "nodes", "ipCidrRange": "10.1.0.0/20"},
    }
    for url, body in requests.items():
        httpx.post(url, json=body, timeout=60).raise_for_status()
    return f"{host}/global/firewalls"


@pytest.mark.timeout(900)
def test_new_clusters_get_their_own_names_and_an_existing_one_keeps_its_rules(
    synthesize: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    mirror = find_mirror("hashicorp/google/6.*")

    def apply(project: str, operators: str = "10.50.0.0/16", *, as_released: bool = False) -> str:
        config = CONFIG.format(project=project, operators=operators)
        stack = keep_firewall(synthesize(config)["gcp"], google)
        for rule in stack["resource"]["google_compute_firewall"].values() if as_released else ():
            rule["name"] = rule["name"].partition("-${")[0]  # 0.7.0 and earlier
            rule.pop("lifecycle", None)
        directory = tmp_path / project
        directory.mkdir(exist_ok=True)
        (directory / "main.tf.json").write_text(json.dumps(stack), "utf-8")
        terraform(directory, "init", "-input=false", f"-plugin-dir={mirror}")
        return terraform(directory, "apply", "-input=false", "-auto-approve")

    def read_rules() -> dict[str, Any]:
        return {each["name"]: each for each in httpx.get(firewalls, timeout=60).json()["items"]}

    with run_emulator(ROOT / "tests/fakes/gcp_api.py", tmp_path / "emulator.log") as google:
        monkeypatch.setenv("HTTPS_PROXY", google)  # which rejects the provider's lookup of its token
        firewalls = create_host_network(google)
        apply("shop-production", as_released=True)
        released = read_rules()
        assert "0 added, 1 changed, 0 destroyed" in apply("shop-production", "10.60.0.0/16")
        assert read_rules().keys() == released.keys()
        assert read_rules()["shop-from-operators"]["sourceRanges"] == ["10.60.0.0/16"]

        apply("shop-staging")
        apply("shop-preview")
        assert len(read_rules()) == 3 * len(released)
