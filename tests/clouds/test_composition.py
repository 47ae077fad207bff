"""Every cluster class composes: two in one network, parts from another stack, a provider alias, unknown values."""

import json
import re

import pytest
from team_stacks import (
    CLASSES,
    PROVIDERS,
    list_blocks,
    parts_from_another_stack,
    provider_alias,
    render,
    two_in_one_network,
    unknown_maps,
    unknown_values,
)

RUN_NODES = {"FargateCluster", "Ec2Cluster", "VmCluster", "AetherWorkload"}
FAST = {"FargateCluster", "AetherWorkload"}
every_class = pytest.mark.parametrize(
    ("cloud", "class_name"),
    [
        pytest.param(cloud, name, marks=() if name in FAST else [pytest.mark.emulated, pytest.mark.weekly])
        for cloud, name in CLASSES
    ],
)


@pytest.mark.further
@every_class
def test_two_clusters_share_a_network_and_one_depends_on_the_other(cloud: str, class_name: str) -> None:
    document = render(cloud, class_name, two_in_one_network)["shop"]
    blocks = dict(list_blocks(document))
    orders, billing = (
        document["output"][f"aether_cluster_{name}"]["value"] for name in ("orders", "billing")
    )
    assert {*orders["resources"], *billing["resources"]} <= blocks.keys()
    [ready] = [address for address in blocks if address.startswith("terraform_data.orders_ready")]
    assert {each for each in orders["resources"] if ".orders_" in each} <= {*blocks[ready]["depends_on"]}
    assert all(ready in blocks[each]["depends_on"] for each in billing["resources"] if ".billing_" in each)
    moved = [each["from"] for each in document.get("moved", ())]
    assert len(moved) == len(set(moved))


@pytest.mark.further
@every_class
def test_parts_from_another_stack_are_deployed_first(cloud: str, class_name: str) -> None:
    rendered = render(cloud, class_name, parts_from_another_stack)
    stacks = rendered["manifest"]["stacks"]
    assert (stacks["shop"]["dependencies"], stacks["base"]["dependencies"]) == (["base"], [])
    blocks = dict(list_blocks(rendered["shop"]))
    assert {each for block in blocks.values() for each in block.get("depends_on", ())} <= blocks.keys()


@pytest.mark.further
@every_class
def test_the_alias_reaches_every_resource_and_data_source(cloud: str, class_name: str) -> None:
    name = PROVIDERS[cloud].source.partition("/")[2]
    blocks = list_blocks(render(cloud, class_name, provider_alias)["shop"])
    providers = {address: block.get("provider") for address, block in blocks if "terraform_" not in address}
    for address, provider in providers.items():
        # Oracle only accepts IAM changes in the home region. That provider has the credentials of the given one.
        is_home = re.match(
            r"oci_identity_(policy|dynamic_group|tag|tag_namespace)\.|data\.oci_identity_policies", address
        )
        assert provider.startswith("oci.home") if is_home else provider == f"{name}.other", address


@pytest.mark.further
@every_class
def test_unknown_values_reach_the_stack(cloud: str, class_name: str) -> None:
    document = render(cloud, class_name, unknown_values)["shop"]
    used = set(re.findall(r"var\.(\w+)", json.dumps(document)))
    # A Kubernetes cluster leaves the nodes' own settings to `AetherWorkload`, and may leave it the load balancer.
    runs_nodes = class_name in RUN_NODES
    assert used >= {*document["variable"]} & ({*document["variable"]} if runs_nodes else {"authorized_cidrs"})


@pytest.mark.further
@every_class
def test_unknown_maps_reach_the_stack(cloud: str, class_name: str) -> None:
    document = render(cloud, class_name, unknown_maps)["shop"]
    blocks = [block for address, block in list_blocks(document) if "variable-checks" not in address]
    text = json.dumps([blocks, document.get("locals")])
    assert "String Map Token Value" not in text
    runs_nodes = class_name in RUN_NODES
    assert set(re.findall(r"var\.(\w+)", text)) == {*document["variable"]} - (
        set() if runs_nodes else {"environment"}
    )
