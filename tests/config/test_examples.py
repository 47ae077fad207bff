"""The examples can be deployed as they are."""

from datetime import date
from pathlib import Path

import pytest

from aether_infra.clouds import load_config

EXAMPLES = sorted(Path(__file__).parents[2].glob("apps/examples/*.toml"))
pytestmark = pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem)


def test_no_version_or_size_has_a_known_end_of_support(path: Path) -> None:
    assert not load_config(path).expiry_warnings(date.max)


def test_the_pods_fit_on_their_nodes(path: Path) -> None:
    assert not [each for each in load_config(path).warnings if each.path.startswith("node.resources")]
