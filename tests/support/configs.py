"""The configurations that tests use: `apps/examples/` and `tests/configs/`."""

from __future__ import annotations

import tomllib
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).parents[2]


def weekly_except(in_ci: Collection[str], configs: Iterable[str | Path]) -> list[Any]:
    """Test parameters for the names or paths of configurations. CI runs those in `in_ci`, and the others run weekly."""
    return [
        pytest.param(each, id=name, marks=() if name in in_ci else pytest.mark.weekly)
        for each in configs
        for name in [Path(each).name.removesuffix(".toml")]
    ]


def configs_of(cloud: str) -> list[Path]:
    """Every configuration that has a `[cloud.<cloud>]` table."""
    return [
        path
        for directory in ("apps/examples", "tests/configs")
        for path in sorted((ROOT / directory).glob("*.toml"))
        if cloud in tomllib.loads(path.read_text(encoding="utf-8"))["cloud"]
    ]
