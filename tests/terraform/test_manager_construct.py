"""Behavior that the runtime managers share on every cloud's VMs."""

import json

import cdktf
import pytest
from cdktf_cdktf_provider_azurerm.provider import AzurermProvider
from cdktf_cdktf_provider_azurerm.resource_group import ResourceGroup

from aether_infra.azure import Manager, VmCluster


@pytest.fixture
def nodes() -> VmCluster:
    """A cluster that uses a provider alias."""
    stack = cdktf.TerraformStack(cdktf.Testing.app(), "team")
    provider = AzurermProvider(stack, "west", alias="west", features=[{}])
    group = ResourceGroup(stack, "group", name="orders", location="westus2", provider=provider)
    return VmCluster(
        stack, "orders", image="aether:1", resource_group=group, max_nodes=4, scaling=None, provider=provider
    )


@pytest.mark.further
def test_a_manager_uses_the_provider_of_its_cluster(nodes: VmCluster) -> None:
    stack = cdktf.TerraformStack.of(nodes)
    Manager(stack, "manager", nodes=nodes, image="manager:1", runtime=nodes.manager_settings)
    vms = json.loads(cdktf.Testing.synth(stack))["resource"]["azurerm_linux_virtual_machine"].values()
    assert {vm["name"]: vm.get("provider") for vm in vms}["orders-manager"] == "azurerm.west"


@pytest.mark.further
def test_a_manager_in_another_stack_is_rejected(nodes: VmCluster) -> None:
    other = cdktf.TerraformStack(nodes.node.root, "other")
    with pytest.raises(ValueError, match="create the Manager in the stack of its cluster"):
        Manager(other, "manager", nodes=nodes, image="manager:1", runtime={})
