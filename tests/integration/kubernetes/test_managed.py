"""Expressions and guards of the managed Kubernetes clusters, evaluated by Terraform without a provider."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from edits import Example
from real_terraform import apply_and_check, terraform


@pytest.mark.parametrize(
    ("example", "argument", "pinned", "older", "newer"),
    [
        ("aws-eks", "aws_eks_cluster.version", "1.35", "1.34", "1.100"),
        ("azure", "azurerm_kubernetes_cluster.kubernetes_version", "1.35", "1.34.12", "1.36.1"),
        (
            "digitalocean",
            "digitalocean_kubernetes_cluster.version",
            "1.35.2-do.1",
            "1.9.9-do.9",
            "1.35.10-do.0",
        ),
        ("oracle", "oci_containerengine_cluster.kubernetes_version", "v1.35.2", "v1.34.10", "v1.35.10"),
    ],
)
def test_the_plan_upgrades_kubernetes_but_never_downgrades_it(
    example: str, argument: str, pinned: str, older: str, newer: str, *, tmp_path: Path
) -> None:
    keys: dict[str, Any] = {"kubernetes_version": pinned}
    if example == "digitalocean":
        keys["auto_upgrade"] = False
    type_, _, name = argument.partition(".")
    (cluster,) = Example(example).render(keys)[example.partition("-")[0]]["resource"][type_].values()

    def planned(*running: str) -> dict[str, str]:
        found = json.dumps([{name: version} for version in running])
        return {"value": re.sub(r"data\.[\w.-]+(?=\[\*\])", found, cluster[name])}

    outputs = {"new": planned(), "older": planned(older), "same": planned(pinned), "newer": planned(newer)}
    (tmp_path / "main.tf.json").write_text(json.dumps({"output": outputs}), "utf-8")
    plan = dict(re.findall(r'\+ (\w+) += "(.*)"', terraform(tmp_path, "plan")))
    assert plan == {"new": pinned, "older": pinned, "same": pinned, "newer": newer}


def test_the_error_explains_how_to_remove_the_spot_pool(tmp_path: Path) -> None:
    def deploy(*arguments: str, spot: bool) -> None:
        values = Example("gcp").render({"spot": spot})["gcp"]["resource"]["terraform_data"]
        stack = {"resource": {"terraform_data": {name: values[name] for name in values if "worker" in name}}}
        (tmp_path / "main.tf.json").write_text(json.dumps(stack), "utf-8")
        apply_and_check(tmp_path, *arguments, plans_again=True)

    deploy(spot=False)
    for _ in range(2):
        deploy(spot=True)
        with pytest.raises(AssertionError, match="postcondition failed") as error:
            deploy(spot=False)
        deploy(re.findall(r"-replace=terraform_data\.[\w-]+", str(error.value))[-1], spot=False)
