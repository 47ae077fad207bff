"""A pinned Kubernetes version is a minimum. `tests/integration/kubernetes` evaluates the expressions."""

from typing import Any

import pytest
from edits import Example
from stack_json import resources


@pytest.mark.further
@pytest.mark.parametrize(
    ("example", "argument", "keys"),
    [
        ("aws-eks", "aws_eks_cluster.version", {"kubernetes_version": "1.35"}),
        ("azure", "azurerm_kubernetes_cluster.kubernetes_version", {"kubernetes_version": "1.35"}),
        (
            "digitalocean",
            "digitalocean_kubernetes_cluster.version",
            {"kubernetes_version": "1.35.2-do.1", "auto_upgrade": False},
        ),
        ("oracle", "oci_containerengine_cluster.kubernetes_version", {"kubernetes_version": "v1.35.2"}),
    ],
)
def test_the_version_depends_on_the_running_cluster(
    example: str, argument: str, keys: dict[str, Any]
) -> None:
    type_, _, name = argument.partition(".")
    (cluster,) = resources(Example(example).render(keys)[example.partition("-")[0]], type_)
    assert keys["kubernetes_version"] in cluster[name]
    assert f"data.{type_}" in cluster[name]
