"""Real Terraform with the real provider applies the DigitalOcean stacks to a fake of DigitalOcean's API."""

import copy
import json
import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from cloud_proxy import find_address
from emulators import run_emulator
from real_terraform import EXAMPLES, apply_stack, assert_unchanged, find_mirror, read_unprotected, terraform
from stack_commands import deploy, destroy
from synthesis import synthesized_stacks

VERSION = "2.71.0"
MANAGER = '\n[cloud.manager]\nenabled = true\nimage = "ghcr.io/acme/aether-manager:1.0.0"\n'


@pytest.fixture
def digitalocean(tmp_path: Path) -> Iterator[str]:
    """URL of the fake."""
    with run_emulator(
        Path(__file__).parents[2] / "fakes/digitalocean_api.py", tmp_path / "emulator.log"
    ) as url:
        yield url


def set_conditions(digitalocean: str, **conditions: object) -> dict[str, list[str]]:
    """Change how the fake behaves, and return the names of its resources by collection."""
    found = httpx.put(f"{digitalocean}/fake", json=conditions, timeout=60).json()
    return {collection: names for collection, names in found.items() if any(names)}


def point_at_fake(text: str, url: str) -> dict[str, Any]:
    document = copy.deepcopy(synthesized_stacks(text)["digitalocean"])
    del document["terraform"]["backend"]
    document["provider"]["digitalocean"] = [{"token": "any", "api_endpoint": url}]
    return document


@pytest.fixture
def apply(digitalocean: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[str], None]:
    """Apply a configuration."""
    mirror = find_mirror(f"digitalocean/digitalocean/{VERSION}")
    monkeypatch.setenv("HTTP_PROXY", digitalocean)  # each bucket has its own host name
    monkeypatch.setenv("NO_PROXY", "127.0.0.1,localhost")
    monkeypatch.setenv("SPACES_ENDPOINT_URL", "http://{{.Region}}.spaces.test")
    monkeypatch.setenv("SPACES_ACCESS_KEY_ID", "any")
    monkeypatch.setenv("SPACES_SECRET_ACCESS_KEY", "any")

    def run(text: str) -> None:
        try:
            apply_stack(tmp_path, point_at_fake(text, digitalocean), mirror)
        except AssertionError:
            (tmp_path / "applied.json").unlink(missing_ok=True)  # a prediction needs a complete apply
            raise

    return run


@pytest.mark.timeout(1800)
def test_the_manager_starts_beside_the_workers_and_a_failure_has_a_way_back(
    apply: Callable[[str], None], digitalocean: str, tmp_path: Path
) -> None:
    def fail_update(text: str) -> None:
        """Deploy another image, and fail to replace the first core node."""
        with pytest.raises(AssertionError, match="Resource postcondition failed"):
            apply(text.replace("aether-node:", "other-node:"))
        stack = json.loads((tmp_path / "main.tf.json").read_text("utf-8"))
        set_conditions(digitalocean, failing="POST droplets")
        with pytest.raises(AssertionError, match="unavailable"):
            terraform(
                tmp_path,
                "apply",
                "-auto-approve",
                f"-replace={find_address(stack, 'digitalocean_droplet', 'node-1')}",
            )
        set_conditions(digitalocean, failing="(?!)")

    text = (EXAMPLES / "digitalocean-vm.toml").read_text("utf-8") + "min_nodes = 4\nmax_nodes = 8\n"
    set_conditions(digitalocean, boot_seconds=2)
    apply(text)
    deployed = set_conditions(digitalocean)
    fail_update(text)
    apply(text)
    assert_unchanged(tmp_path)
    assert {name: sorted(each) for name, each in set_conditions(digitalocean).items()} == {
        name: sorted(each) for name, each in deployed.items()
    }

    text += MANAGER
    with pytest.raises(AssertionError, match="All workers would be deleted"):
        apply(text)
    apply(f"{text}keep_autoscaler = true".replace("max_nodes = 8", "max_nodes = 6"))
    assert_unchanged(tmp_path)
    with pytest.raises(AssertionError, match="unexpected state 'deleting'"):  # as in troubleshooting.md
        apply(text)
    apply(text)

    fail_update(text)
    destroy(tmp_path, text)
    assert set_conditions(digitalocean).keys() <= {"tags"}  # those that Droplets have created


@pytest.mark.timeout(1800)
def test_destroy_finishes_after_everything_was_deleted_by_hand(
    apply: Callable[[str], None], digitalocean: str, tmp_path: Path
) -> None:
    text = (EXAMPLES / "digitalocean-vm.toml").read_text("utf-8") + MANAGER
    apply(text)
    httpx.delete(f"{digitalocean}/fake", timeout=60).raise_for_status()
    destroy(tmp_path, text)
    assert not set_conditions(digitalocean)


@pytest.mark.timeout(1800)
def test_doks_can_be_created(apply: Callable[[str], None], digitalocean: str, tmp_path: Path) -> None:
    example = read_unprotected("digitalocean-production")
    offered, withdrawn = (
        example.replace("auto_upgrade", f'kubernetes_version = "{version}"\nauto_upgrade')
        for version in ("1.34", "1.30")
    )
    with pytest.raises(AssertionError, match="does not offer this kubernetes_version"):
        apply(withdrawn)
    apply(offered)
    # This update fails while the old and the new node pool both exist.
    set_conditions(digitalocean, failing="DELETE .*/node_pools/.*")
    with pytest.raises(AssertionError, match="unavailable"):
        apply(offered.replace("s-8vcpu-16gb", "s-8vcpu-32gb"))
    set_conditions(digitalocean, failing="(?!)")
    apply(offered)
    assert_unchanged(tmp_path)
    # A running cluster stays manageable when DigitalOcean withdraws its version.
    apply(withdrawn)
    assert_unchanged(tmp_path)


@pytest.mark.weekly
def test_the_pool_is_deleted_without_worker_settings(apply, digitalocean, tmp_path) -> None:
    text = (EXAMPLES / "digitalocean-vm.toml").read_text("utf-8")
    apply(f"{text}max_nodes = 10")
    assert "droplets/autoscale" in set_conditions(digitalocean)
    assert "digitalocean_droplet_autoscale." in terraform(tmp_path, "state", "list")
    # The fake's Droplets run no node, so the health check after the apply fails.
    with pytest.raises(AssertionError, match="the plan was applied, but the cluster is unhealthy"):
        deploy(tmp_path, text)
    assert "digitalocean_droplet_autoscale." not in terraform(tmp_path, "state", "list")
    assert "droplets/autoscale" not in set_conditions(digitalocean)
    (tmp_path / "main.tf.json").write_text(json.dumps(point_at_fake(text, digitalocean)), "utf-8")
    assert_unchanged(tmp_path)


@pytest.mark.timeout(1800)
def test_a_second_cluster_of_the_same_name_creates_nothing(
    apply: Callable[[str], None], digitalocean: str, tmp_path: Path
) -> None:
    text = "cluster.name = 'shop'\n[cloud]\nprotect = false\n[cloud.digitalocean]\ncompute = 'vm'\n"
    text += "registry_name = 'acme'\n"
    apply(text)
    existing = set_conditions(digitalocean)

    # The remedy for a cluster whose state has lost a tag.
    stack = json.loads((tmp_path / "applied.json").read_text("utf-8"))
    subprocess.run(
        ["terraform", "state", "rm", find_address(stack, "digitalocean_tag", "nodes_tag")],
        cwd=tmp_path,
        check=True,
        timeout=300,
    )
    with pytest.raises(AssertionError, match="Droplets already have the tag") as refusal:
        assert_unchanged(tmp_path)
    [operands] = re.findall(r"run:\s+terraform\s+import\s+(\S+)\s+(\S+)", str(refusal.value))
    terraform(tmp_path, "import", *operands)
    assert_unchanged(tmp_path)

    (tmp_path / "terraform.tfstate").unlink()
    text += "region = 'sfo3'\nvpc_cidr = '10.110.0.0/20'\ncreate_registry = false"
    with pytest.raises(AssertionError, match="Droplets already have the tag"):
        apply(text)
    terraform(tmp_path, "destroy", "-auto-approve")
    assert set_conditions(digitalocean) == existing
    apply(text.replace("'shop'", "'shop-west'"))
