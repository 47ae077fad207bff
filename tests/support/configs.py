"""The configurations that tests use: `apps/examples/` and `tests/configs/`."""

import tomllib
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Any

import pytest
import tomli_w

from aether_infra.clouds import SECTIONS

ROOT = Path(__file__).parents[2]
CONFIGS = {
    path.stem: path
    for directory in ("apps/examples", "tests/configs")
    for path in (ROOT / directory).glob("*.toml")
}
BASIC_EXAMPLES = {
    ("aws", "fargate"): "aws",
    ("aws", "ec2"): "aws-ec2",
    ("aws", "eks"): "aws-eks",
    ("azure", "aks"): "azure",
    ("azure", "vm"): "azure-vm",
    ("digitalocean", "doks"): "digitalocean",
    ("digitalocean", "vm"): "digitalocean-vm",
    ("gcp", "gke"): "gcp",
    ("gcp", "vm"): "gcp-vm",
    ("kubernetes", "existing"): "kubernetes",
    ("oracle", "oke"): "oracle",
    ("oracle", "vm"): "oracle-vm",
}
"""The name of one example for each cloud and compute type. `make test` leaves out all other configurations."""


def weekly_except(in_ci: Collection[str], configs: Iterable[str | Path]) -> list[Any]:
    """Test parameters for the names or paths of configurations. CI runs those in `in_ci`, and the others run weekly."""
    return [
        pytest.param(each, id=name, marks=() if name in in_ci else pytest.mark.weekly)
        for each in configs
        for name in [Path(each).name.removesuffix(".toml")]
    ]


def with_workers(config: str | Path, **keys: Any) -> str:
    """A configuration (a path, or TOML) with one to seven workers. `keys` are also set in the cloud's table."""
    tables = tomllib.loads(config.read_text(encoding="utf-8") if isinstance(config, Path) else config)
    core_nodes = tables.get("cluster", {}).get("nodes", 3)
    for cloud in tables["cloud"].keys() & SECTIONS.keys():
        tables["cloud"][cloud] |= {"min_nodes": core_nodes + 1, "max_nodes": core_nodes + 7, **keys}
    return tomli_w.dumps(tables)


def configs_of(cloud: str) -> list[Path]:
    """Every configuration that has a `[cloud.<cloud>]` table."""
    return [
        path
        for directory in ("apps/examples", "tests/configs")
        for path in sorted((ROOT / directory).glob("*.toml"))
        if cloud in tomllib.loads(path.read_text(encoding="utf-8"))["cloud"]
    ]
