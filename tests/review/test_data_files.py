"""The clouds' `review.toml` and `replacement.json` files are found and used."""

import re
import tomllib
from importlib.resources import files

import pytest

from aether_infra.clouds import CLOUDS
from aether_infra.review.downtime import CONSEQUENCES
from aether_infra.review.losses import LOSSES
from aether_infra.review.provider_facts import ArgumentChange, facts_of

PACKAGE = files("aether_infra")
DOCUMENTED = re.findall(r"(?m)^#   - ([a-z_, ]+):", (PACKAGE / "review" / "review.toml").read_text("utf-8"))
ROLES = {*LOSSES, *CONSEQUENCES, *", ".join(DOCUMENTED).split(", ")}


@pytest.mark.parametrize("cloud", CLOUDS)
def test_every_cloud_uses_only_known_roles(cloud: str) -> None:
    """A misspelled role would be ignored, and the review would miss a loss."""
    document = tomllib.loads((PACKAGE / cloud / "review.toml").read_text("utf-8"))
    assert document.keys() <= {"types", "arguments", "core_nodes", "providers"}
    assert {*document["types"], *document.get("arguments", ())} <= ROLES


@pytest.mark.parametrize(("new", "is_replaced"), [("m7i.xlarge", False), ("m7g.large", True)])
def test_an_instance_is_replaced_only_for_another_architecture(new: str, *, is_replaced: bool) -> None:
    assert (
        facts_of("aws_instance").forces_replacement(ArgumentChange("instance_type", "m6i.large", new))
        == is_replaced
    )
