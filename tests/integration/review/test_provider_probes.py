"""Probing a real provider reproduces the committed `replacement.json`."""

import runpy
import tomllib
from pathlib import Path

import pytest
from real_terraform import find_mirror

from aether_infra.review.provider_facts import facts_of

TOOL = Path(__file__).parents[3] / "tools/replacement_facts.py"


@pytest.mark.parametrize(
    ("source", "version", "type_"),
    [
        ("hashicorp/aws", "5.100.0", "aws_efs_file_system"),
        ("digitalocean/digitalocean", "2.71.0", "digitalocean_vpc"),
        ("hashicorp/azurerm", "4.74.0", "azurerm_lb_rule"),
        ("oracle/oci", "8.3.0", "oci_core_volume"),
    ],
)
def test_a_provider_reports_which_arguments_force_replacement(
    source: str, version: str, type_: str, tmp_path: Path
) -> None:
    pytest.importorskip("grpc_tools", reason="needs grpcio-tools")
    pytest.importorskip("msgpack", reason="needs msgpack")
    find_mirror(f"{source}/{version}")
    tool = runpy.run_path(str(TOOL))
    settings = tomllib.loads(TOOL.with_suffix(".toml").read_text("utf-8"))["settings"]
    program, schema = tool["install"](source, version, tmp_path)
    provider = tool["Provider"](program, schema, settings.get(type_.partition("_")[0], {}))
    try:
        found = tool["probe_type"](provider, type_, {})
    finally:
        provider.stop()
    assert set(found["replace"]) == facts_of(type_).replace
