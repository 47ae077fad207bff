"""Users' subclasses that describe their cluster with attributes, as they did up to 0.9.0."""

from __future__ import annotations

import json
from importlib import import_module
from typing import Any

import pytest
from cdktf import App, TerraformStack, Testing
from team_stacks import TeamStack

from aether_infra import ClusterConstruct

IMAGE = "example.com/node:1"
URL = "https://shop.example.com"


def read_output(cluster: ClusterConstruct) -> Any:
    return json.loads(Testing.synth(TerraformStack.of(cluster)))["output"]["aether_cluster_own"]["value"]


def test_attributes_reach_the_output_the_nodes_and_the_warnings() -> None:
    class OwnCluster(ClusterConstruct):
        def __init__(self) -> None:
            self._idle_timeout_seconds = 900
            super().__init__(TerraformStack(App(), "shop"), "own", IMAGE)
            self.application_url = URL
            self.management_url = f"{URL}:8080"
            self.zones = ["a", "b"]
            self._namespace_name = "team"
            self._log_group = "logs"
            self._finish()

    cluster = OwnCluster()
    output = read_output(cluster)
    assert (output["application_url"], output["management_url"]) == (URL, f"{URL}:8080")
    assert (output["namespace"], output["log_group"]) == ("team", "logs")
    assert cluster.cluster.idle_timeout_seconds == 900
    assert any("2 of 3 core nodes in one zone" in str(each.data) for each in cluster.node.metadata)


def test_a_property_of_a_mixin_can_depend_on_the_rest_of_the_constructor() -> None:
    class Address:
        url: str

        @property
        def application_url(self) -> str:
            return self.url

    class OwnCluster(ClusterConstruct, Address):
        def __init__(self) -> None:
            super().__init__(TerraformStack(App(), "shop"), "own", IMAGE)
            self.url = URL
            self._finish()

    assert read_output(OwnCluster())["application_url"] == URL


def test_a_subclass_that_never_finishes_can_have_any_attributes() -> None:
    class OwnCluster(ClusterConstruct):
        application_url = URL
        zones = 3

    assert read_output(OwnCluster(TerraformStack(App(), "shop"), "own", IMAGE))["application_url"] == URL


@pytest.mark.further
@pytest.mark.parametrize("cloud", ["azure", "oracle"])
def test_an_overridden_url_can_depend_on_the_rest_of_the_constructor(
    cloud: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    package = import_module(f"aether_infra.{cloud}")
    base: Any = package.VmCluster

    class OwnCluster(base):
        management_url = URL

        def __init__(self, *positional: Any, **named: Any) -> None:
            super().__init__(*positional, **named)
            self.url = URL

        @property
        def application_url(self) -> str:
            return self.url

    monkeypatch.setattr(package, "VmCluster", OwnCluster)
    stack = TeamStack(App(), "shop", cloud, "VmCluster")
    cluster = stack.add_cluster("own", **stack.add_parts())
    assert cluster.application_url == read_output(cluster)["management_url"] == URL
