"""The bundle of Droplets."""

from collections.abc import Callable
from hashlib import md5
from pathlib import Path
from typing import Any

import pytest
from cdktf import TerraformStack, TerraformVariable, Testing
from stack_json import resources
from stack_order import find_dependencies
from vm_scripts import run_script

from aether_infra.bundle.archive import pack_bundle
from aether_infra.clouds import load_config_text
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.scripts import render_template
from aether_infra.digitalocean.config import DigitaloceanConfig
from aether_infra.digitalocean.constructs.bundle import BundleStore
from aether_infra.digitalocean.remote.preflight import DigitaloceanPreflight
from aether_infra.terraform.builtin import read_block

type Synthesize = Callable[[str], dict[str, Any]]
VM = '[cloud.digitalocean]\ncompute = "vm"\nmax_nodes = 10\n'


def test_a_versioned_bucket_has_the_public_bundle_before_any_droplet_starts(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["digitalocean"]
    (bucket,) = resources(stack, "digitalocean_spaces_bucket")
    assert (bucket["acl"], bucket["versioning"], bucket["force_destroy"]) == (
        "private",
        {"enabled": True},
        True,
    )
    ((name, stored),) = stack["resource"]["digitalocean_spaces_bucket_object"].items()
    assert (stored["acl"], stored["etag"]) == (
        "public-read",
        md5(pack_bundle(), usedforsecurity=False).hexdigest(),
    )
    graph = find_dependencies(stack)
    droplets = [each for each in graph if each.startswith("digitalocean_droplet")]
    assert len(droplets) == 4
    assert all(f"digitalocean_spaces_bucket_object.{name}" in graph[each] for each in droplets)


def test_a_region_without_spaces_uses_the_nearest_one() -> None:
    stack = TerraformStack(Testing.app(), "shop")
    regions = ("fra1", "nyc1", "atl1", TerraformVariable(stack, "region").string_value)
    stores = [
        BundleStore(stack, f"store-{index}", cluster=AetherCluster(name="shop"), region=each)
        for index, each in enumerate(regions)
    ]
    *known, unknown = (read_block(each.bucket)["region"] for each in stores)
    assert known == ["fra1", "nyc3", "nyc3"]
    assert unknown.startswith("${lookup(")
    assert unknown.endswith('var.region, "nyc3")}')


@pytest.mark.parametrize(("readable", "printed"), [("*", "u?versionId=1"), ("u", "u"), ("none", "")])
def test_a_droplet_prefers_its_own_version(tmp_path: Path, readable: str, printed: str) -> None:
    script = render_template("digitalocean/deployed/download.sh.in", url="u", version="1")
    result = run_script(script, tmp_path, curl=f'case $4 in {readable}) printf %s "$4" ;; *) exit 22 ;; esac')
    assert (result.stdout, result.returncode) == (printed, 0 if printed else 22)


def test_droplets_accept_public_routes(synthesize: Synthesize) -> None:
    assert "GET /health" in str(
        synthesize(f'cloud.public_routes = ["GET /health"]\n{VM}')["digitalocean"]["locals"]
    )


def test_doctor_names_the_variables_of_the_spaces_key(monkeypatch: pytest.MonkeyPatch) -> None:
    def check(config: str) -> list[str]:
        preflight = DigitaloceanPreflight(load_config_text(config).section(DigitaloceanConfig))
        return [each.fix for each in preflight.check_target()]

    monkeypatch.setenv("SPACES_ACCESS_KEY_ID", "id")
    monkeypatch.delenv("SPACES_SECRET_ACCESS_KEY", raising=False)
    assert check("[cloud.digitalocean]") == []
    (fix,) = check(VM)
    assert fix.endswith("set SPACES_ACCESS_KEY_ID and SPACES_SECRET_ACCESS_KEY")
    monkeypatch.setenv("SPACES_SECRET_ACCESS_KEY", "secret")
    assert check(VM) == [""]
