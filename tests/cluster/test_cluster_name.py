"""The error for an invalid cluster name says which rule it breaks."""

import re
from random import Random

import pytest

from aether_infra import AetherCluster
from aether_infra.clouds import SECTIONS
from aether_infra.cluster.cluster import NAME_PATTERN
from aether_infra.cluster.names import explain_cluster_name, second_cluster_name
from aether_infra.config.load import load_text
from aether_infra.errors import ConfigError


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("", "it is empty"),
        ("a" * 21, "it has 21 characters"),
        ("Shop", "it has an uppercase letter"),
        ("fix/login", "it has a character other than a-z, 0-9 and -"),
        ("größe", "it has a character other than a-z, 0-9 and -"),
        ("9-lives", "it does not start with a letter"),
        ("a--b", "it has two hyphens in a row"),
        ("Shop-", "it has an uppercase letter; it ends with a hyphen"),
    ],
)
def test_files_and_constructs_name_the_broken_rule(name: str, reason: str) -> None:
    with pytest.raises(ConfigError) as rejected:
        load_text('cluster.name = "${env:NAME}"\n[cloud.aws]', SECTIONS, environment={"NAME": name})
    assert [each.hint for each in rejected.value.problems] == [reason]
    with pytest.raises(ValueError, match=f"but {reason}; got"):
        AetherCluster(name=name)


def test_exactly_the_invalid_names_have_an_explanation() -> None:
    random = Random(1)  # noqa: S311 - seeded test data
    for _ in range(5000):
        name = "".join(random.choices("a1-A_ü\n", [40, 10, 8, 1, 1, 1, 1], k=random.randrange(24)))
        assert bool(explain_cluster_name(name)) != bool(re.fullmatch(NAME_PATTERN, name)), name


@pytest.mark.parametrize("name", ["shop", "br-0123456789abcdef", f"{'a' * 17}-bc", f"{'a' * 18}-2"])
def test_the_name_that_is_suggested_for_a_second_cluster_is_valid(name: str) -> None:
    assert re.fullmatch(NAME_PATTERN, second_cluster_name(name))
    assert second_cluster_name(name) != name
