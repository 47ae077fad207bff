"""Which clusters run workers, what scales them, and how long a node waits for a request that it forwards."""

from __future__ import annotations

import json
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest
from cdktf import App
from edits import COMPUTE_TYPES, DIRECTORY
from stack_json import render_app
from team_stacks import TeamStack, load

from aether_infra.clouds import load_config_text
from aether_infra.config.problems import walk
from aether_infra.review.changes import review_change

SIZES = {
    "aws_appautoscaling_target": "max_capacity",
    "aws_autoscaling_group": "max_size",
    "azurerm_monitor_autoscale_setting": "maximum",
    "digitalocean_droplet_autoscale": "max_instances|target_number_instances",
    "google_compute_region_autoscaler": "max_replicas",
    "google_compute_region_instance_group_manager": "target_size",
    "kubernetes_deployment_v1": "replicas",
    "kubernetes_horizontal_pod_autoscaler_v2": "max_replicas",
    "oci_autoscaling_auto_scaling_configuration": "max",
    "oci_core_instance_pool": "size",
}
"""The arguments that set or limit the number of workers, by resource type."""
every_compute_type = pytest.mark.parametrize("name", COMPUTE_TYPES)


def example(name: str, keys: str = "") -> str:
    """An example with more keys in its cloud's table."""
    header = f"[cloud.{name.partition('-')[0]}]\n"
    return (DIRECTORY / f"{name}.toml").read_text("utf-8").replace(header, f"{header}{keys}\n")


def blocks(stacks: dict[str, Any]) -> dict[str, Any]:
    return {
        f"{type_}.{id_}": block
        for stack in stacks.values()
        for type_, ids in stack["resource"].items()
        for id_, block in ids.items()
    }


def most_workers(stacks: dict[str, Any]) -> int:
    sizes = []
    for address, block in blocks(stacks).items():
        arguments = SIZES.get(address.partition(".")[0])
        if arguments and "worker" in json.dumps(block):
            found = (size for path, size in walk(block, "") if re.search(rf"\b({arguments})$", path))
            sizes += [int(size) * block.get("count", 1) for size in found]
    return max(sizes)


@pytest.mark.further(except_first=True)
@every_compute_type
@pytest.mark.parametrize(("keys", "workers"), [("", 0), ("max_nodes = 10", 7)], ids=["default", "requested"])
def test_workers_run_only_on_request_and_with_one_warning(
    synthesize: Any, name: str, keys: str, workers: int
) -> None:
    text = example(name, keys)
    assert most_workers(synthesize(text)) == workers
    warnings = [str(each) for each in load_config_text(text).warnings if "worker" in each.message]
    assert len(warnings) == bool(workers)
    assert all("only forward" in each and "set worker_mode" in each for each in warnings)
    assert all('worker_mode = "standalone"' in each for each in warnings)


@every_compute_type
def test_the_advised_edit_is_enough(name: str) -> None:
    text = re.sub(r"(?m)^nodes = 3", "nodes = 5", example(name))
    [section] = load_config_text(text).sections.values()
    assert (section.core_nodes, section.max_nodes) == (5, 5)


@pytest.mark.further
@every_compute_type
def test_losing_the_workers_is_explained_and_changes_nothing_else(synthesize: Any, name: str) -> None:
    """Up to 0.8.0, the default of `max_nodes` was 10. Programs use the workers' group, and other pods the pools."""
    old, new = synthesize(example(name, "max_nodes = 10")), synthesize(example(name))
    findings = [each for review in review_change(old, new).values() for each in review.findings]
    assert not [each for each in findings if each.is_destructive or each.effect == "restart"]
    assert sum("the file does not ask for them" in each.message for each in findings) == 1
    assert not [each for review in review_change(new, new).values() for each in review.findings]

    before, after = blocks(old), blocks(new)
    for address in before.keys() - after.keys():
        assert re.match(r"\w+_autoscal|\w+_disruption_budget|terraform_data.*worker", address)
    for address in filter(re.compile(r"\w+_(node_pool|node_group|addon)\.").match, before):
        assert after[address] == before[address]


@pytest.mark.further
@pytest.mark.parametrize("name", ["aws", "aws-ec2", "azure-vm", "oracle-vm"])
def test_busy_core_nodes_add_only_workers_that_run_slices(synthesize: Any, name: str) -> None:
    """The autoscalers of the other compute types can measure only their own group."""

    def watches_core_nodes(text: str) -> bool:
        is_policy = re.compile(r"\w+(scaling_policy|autoscale_setting|scaling_configuration)\.").match
        [policy] = (block for address, block in blocks(synthesize(text)).items() if is_policy(address))
        return bool(re.search(r"node-[1*]", json.dumps(policy)))

    own_build = example(name).replace("[cloud]\n", "[cloud]\nworkers_run_slices = true\n")
    assert not watches_core_nodes(example(name, "max_nodes = 10"))
    assert watches_core_nodes(own_build)
    assert synthesize(own_build)[name.partition("-")[0]]["output"]["runtime"]["value"]["workers_run_slices"]
    assert "only forward" not in str(load_config_text(own_build).warnings)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("[cloud.kubernetes]", "65s"),
        ("cloud.aws.idle_timeout_seconds = 300", "305s"),
        (example("azure", "idle_timeout_seconds = 250"), "305s"),
        ('app-http.forward_timeout = "9s"\n[cloud.aws]', "9s"),
        ("app-http.forward_timeout_ms = 9000\n[cloud.aws]", None),
    ],
    ids=["default", "longer", "rounded", "explicit", "explicit in ms"],
)
def test_a_node_waits_longer_than_the_load_balancer(text: str, expected: str | None) -> None:
    config = load_config_text(text)
    [cluster] = map(config.aether_cluster, config.sections.values())
    assert tomllib.loads(cluster.settings_file)["app-http"].get("forward_timeout") == expected


@pytest.mark.further
@pytest.mark.parametrize(
    "path",
    ["aws.FargateCluster", "azure.VmCluster", "digitalocean.DoksCluster", "digitalocean.VmCluster", "gcp.GkeCluster",
     "gcp.VmCluster", "oracle.VmCluster"],
)  # fmt: skip
def test_a_construct_follows_its_load_balancer(path: str, tmp_path: Path) -> None:
    stack = TeamStack(App(outdir=str(tmp_path)), "shop", *path.split("."))
    assert 'forward_timeout = "305s"' in add_cluster(stack, 300).cluster.settings_file


@pytest.mark.further
def test_the_idle_timeout_can_be_a_reference(tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    stack = TeamStack(app, "shop", "aws", "FargateCluster")
    add_cluster(stack, stack.add_variable("idle", "number").number_value)
    text = json.dumps(render_app(app)["shop"])
    assert "e+289" not in text
    assert re.search(r"forward_timeout = \W+var\.idle\W+s", text)


def add_cluster(stack: TeamStack, idle_timeout_seconds: float) -> Any:
    arguments = {"idle_timeout_seconds": idle_timeout_seconds}
    if "load_balancer" in stack.parameters:
        network = stack.add_parts("network") if stack.cloud == "aws" else {}
        class_ = load(f"aether_infra.{stack.cloud}.LoadBalancer")
        arguments = {"load_balancer": class_(stack, "lb", name="shop", **network, **arguments)}
    return stack.add_cluster("orders", **arguments, **stack.add_parts())
