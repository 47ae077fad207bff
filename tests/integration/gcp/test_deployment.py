"""Real Terraform with the real provider applies the Google Cloud stacks to a fake of Google's APIs."""

import re
from base64 import b64decode
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from bundle_asset import write_bundle
from emulators import run_emulator
from google_stack import point_at_fake
from next_release import next_release
from real_terraform import apply_stack, assert_unchanged, find_mirror, read_unprotected
from stack_commands import destroy

from aether_infra.bundle.archive import pack_bundle
from configs import weekly_except

pytestmark = pytest.mark.timeout(1800)
BROKEN = "aether-nod:"
VM = """
[cloud]
image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
domain = "shop.example.com"
tags = { team = "shop" }
[cloud.gcp]
compute = "vm"
project = "my-project"
availability_zones = 2
min_nodes = 4
allowed_cidrs = ["198.51.100.0/24"]
certificate = "bought"
spot = true
"""


@pytest.fixture
def google(tmp_path: Path) -> Iterator[str]:
    """URL of the fake."""
    with run_emulator(Path(__file__).parents[2] / "fakes/gcp_api.py", tmp_path / "emulator.log") as url:
        yield url


@pytest.fixture
def apply(
    synthesize: Any, google: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Callable[..., None]:
    """Apply a configuration, or the given stack of it."""
    mirror = find_mirror("hashicorp/google/6.*")
    # The provider looks up its token at a URL that is not configurable. As a proxy, the fake rejects that quickly.
    monkeypatch.setenv("HTTPS_PROXY", google)

    def run(text: str, stack: dict[str, Any] | None = None) -> None:
        document = point_at_fake(stack or synthesize(text)["gcp"], google)
        write_bundle(tmp_path, document)
        if BROKEN in text:
            for group in document["resource"]["google_compute_instance_group_manager"].values():
                group["timeouts"] |= {
                    "create": "10s",
                    "update": "10s",
                }  # an update waits as long as a creation
        try:
            apply_stack(
                tmp_path, document, mirror, is_checked="google_container_cluster" not in document["resource"]
            )
        except AssertionError:
            (tmp_path / "applied.json").unlink(missing_ok=True)  # a prediction needs a complete apply
            raise

    return run


@pytest.mark.weekly
def test_vm_cluster_survives_configuration_changes(
    apply: Callable[[str], None], google: str, tmp_path: Path
) -> None:
    compute = f"{google}/compute/v1/projects/my-project"
    enable_compute(google)
    httpx.post(f"{compute}/global/sslCertificates", json={"name": "bought"}, timeout=60).raise_for_status()
    existing = set_conditions(google, boot_seconds=2, broken_image=BROKEN)
    apply(VM)

    with pytest.raises(AssertionError, match=r"timeout|deadline"):
        apply(VM.replace("aether-node:", BROKEN))
    groups = [read_items(f"{compute}/zones/us-central1-{zone}/instanceGroupManagers") for zone in "ab"]
    templates = Counter(each["versions"][0]["instanceTemplate"] for zone in groups for each in zone)
    assert sorted(templates.values()) == [1, 2], "the rollout stops at the first core node"
    apply(VM)
    assert_unchanged(tmp_path)

    # This update fails while the old and the new worker group both exist.
    set_conditions(google, boot_seconds=0, over_quota="autoscalers")
    with pytest.raises(AssertionError, match="QUOTA_EXCEEDED"):
        apply(VM.replace("zones = 2", "zones = 3"))
    set_conditions(google, over_quota="")
    apply(VM)

    # A new zone replaces the worker group. The managed certificate is not active yet.
    text = VM.replace("zones = 2", "zones = 3").replace('certificate = "bought"\n', "")
    text = text.replace("198.51.100.0/24", "0.0.0.0/0").replace('"shop"', '"web"')
    apply(text)
    assert_unchanged(tmp_path)
    (workers,) = read_items(f"{compute}/regions/us-central1/instanceGroupManagers")
    assert workers["targetSize"] == 1
    (proxy,) = read_items(f"{compute}/global/targetHttpsProxies")
    assert [each.endswith("/bought") for each in proxy["sslCertificates"]] == [True, False]

    text = text.replace("spot = true\n", "")
    apply(text)
    assert "SPOT" not in f"{read_items(f'{compute}/global/instanceTemplates')}"
    (workers,) = read_items(f"{compute}/regions/us-central1/instanceGroupManagers")

    text += '[cloud.manager]\nenabled = true\nimage = "ghcr.io/acme/aether-manager:1.0.0"\n'
    apply(text)
    assert read_items(f"{compute}/regions/us-central1/instanceGroupManagers") == [workers]
    assert_unchanged(tmp_path)

    with pytest.raises(AssertionError, match="Firewall rules identify the VMs"):
        apply(
            text.replace(
                "min_nodes", 'service_account = "machines@my-project.iam.gserviceaccount.com"\nmin_nodes'
            )
        )
    text = text.replace("aether-node:", BROKEN)
    with pytest.raises(AssertionError, match=r"timeout|deadline"):
        apply(text)
    destroy(tmp_path, text)
    assert set_conditions(google) == existing


@pytest.mark.parametrize(
    "example", weekly_except(["gcp"], ["gcp", "gcp-manager", "gcp-production", "gcp-vm"])
)
def test_an_empty_project_accepts_the_example(example: str, apply: Callable[[str], None]) -> None:
    """The fake does not model enough of GKE to check that a second plan is empty."""
    apply(re.sub("(?m)^dns_zone = .*$", "", read_unprotected(example)))


@pytest.mark.weekly
def test_every_template_can_read_its_bundle_until_destroy(
    apply: Callable[..., None], google: str, tmp_path: Path
) -> None:
    def find_object() -> str:
        templates = read_items(f"{google}/compute/v1/projects/my-project/global/instanceTemplates")
        ((bucket, name),) = set(re.findall(r"storage\.googleapis\.com/([\w-]+)/([\w.]+)", str(templates)))
        return f"{google}/storage/v1/b/{bucket}/o/{name}"

    def download(url: str) -> bytes:
        return b64decode(httpx.get(url, timeout=60).json()["text"])

    text = '[cloud.gcp]\ncompute = "vm"\nproject = "my-project"\nmax_nodes = 10'
    apply(text)
    first = find_object()
    with next_release(text) as (stack, bundle):
        apply(text, stack)
    second = find_object()
    assert (download(first), download(second)) == (pack_bundle(), bundle)
    apply(text)
    assert_unchanged(tmp_path)
    assert (download(find_object()), download(second)) == (pack_bundle(), bundle)
    destroy(tmp_path, text)
    assert not set_conditions(google)


def enable_compute(google: str) -> None:
    url = f"{google}/serviceusage/v1/projects/shop/services:batchEnable"
    httpx.post(url, json={"serviceIds": ["compute.googleapis.com"]}, timeout=60).raise_for_status()


def set_conditions(google: str, **conditions: object) -> set[str]:
    """Change how the fake behaves, and return its resources."""
    return set(httpx.put(f"{google}/fake", json=conditions, timeout=60).json()["resources"])


def read_items(url: str) -> Any:
    return httpx.get(url, timeout=60).json().get("items", [])


@pytest.mark.weekly
def test_the_group_is_deleted_without_worker_settings(
    apply: Callable[[str], None], google: str, tmp_path: Path
) -> None:
    compute = f"{google}/compute/v1/projects/my-project"
    for keys, sizes in (("max_nodes = 10", [1]), ("", [])):
        apply(f'[cloud.gcp]\ncompute = "vm"\nproject = "my-project"\n{keys}')
        groups = read_items(f"{compute}/regions/us-central1/instanceGroupManagers")
        assert [each["targetSize"] for each in groups] == sizes
        (service,) = read_items(f"{compute}/global/backendServices")
        assert len(service["backends"]) == 3 + len(sizes)
    assert_unchanged(tmp_path)
