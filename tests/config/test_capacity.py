"""Pods that may not fit on a Kubernetes node: an error if that is certain, and a warning if it is an estimate."""

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.errors import ConfigError

NODES = {
    "aws": ("compute = 'eks', instance_type = '{}'", "m6i.xlarge"),
    "azure": ("subscription_id = '3f2504e0-4f89-41d3-9a0c-0305e82c3301', vm_size = '{}'", "Standard_D4s_v5"),
    "digitalocean": ("droplet_size = '{}'", "g-4vcpu-16gb"),
    "gcp": ("project = 'my-project', machine_type = '{}'", "e2-standard-4"),
    "oracle": ("compartment_id = 'ocid1.compartment.oc1..a', tenancy_id = 'ocid1.tenancy.oc1..a'", ""),
}
"""For each cloud, the keys of its Kubernetes nodes, and a size with 4 vCPUs and 16 GiB."""


def find_warnings(cloud: str, resource: str, amount: str, size: str = "") -> list[str]:
    """The keys of `[node.resources]` that get a warning if a request and its limit have this amount."""
    resources = f"{resource}_request = '{amount}', {resource}_limit = '{amount}'"
    keys, usual_size = NODES[cloud]
    config = load_config_text(
        f"node.resources = {{ {resources} }}\ncloud.{cloud} = {{ {keys.format(size or usual_size)} }}"
    )
    return [
        each.path.rpartition(".")[2] for each in config.warnings if each.path.startswith("node.resources")
    ]


@pytest.mark.parametrize("cloud", NODES)
def test_warns_about_a_request_above_the_estimated_allocatable_amount(cloud: str) -> None:
    assert find_warnings(cloud, "memory", "8Gi") == find_warnings(cloud, "cpu", "3") == []
    assert find_warnings(cloud, "memory", "16Gi") == ["memory_limit", "memory_request"]
    assert find_warnings(cloud, "cpu", "4") == ["cpu_request"]


@pytest.mark.parametrize("cloud", NODES)
@pytest.mark.parametrize(("resource", "amount"), [("memory", "16385Mi"), ("cpu", "4001m")])
def test_rejects_a_request_above_the_total_capacity(cloud: str, resource: str, amount: str) -> None:
    with pytest.raises(ConfigError) as caught:
        find_warnings(cloud, resource, amount)
    assert [each.path for each in caught.value.problems] == [f"node.resources.{resource}_request"]


@pytest.mark.parametrize(
    ("cloud", "size", "resource", "fits", "too_much"),
    [
        ("aws", "m6i.large", "cpu", "1500m", "2"),
        ("aws", "m6i.large", "memory", "6Gi", "7Gi"),
        ("azure", "Standard_D4s_v5", "memory", "12Gi", "14Gi"),
        ("azure", "Standard_D8s_v5", "cpu", "4", "8"),
        ("azure", "Standard_D8s_v5", "memory", "14Gi", "32Gi"),
        ("digitalocean", "s-4vcpu-8gb", "cpu", "3", "4"),
        ("digitalocean", "s-4vcpu-8gb", "memory", "6Gi", "6500Mi"),
        ("gcp", "e2-medium", "cpu", "500m", "1"),
        ("gcp", "e2-standard-2", "cpu", "1500m", "2"),
        ("gcp", "e2-standard-2", "memory", "5Gi", "6Gi"),
        ("gcp", "n2-standard-8", "memory", "27Gi", "29Gi"),
    ],
)
def test_the_allocatable_amount_follows_the_node_size(
    cloud: str, size: str, resource: str, fits: str, too_much: str
) -> None:
    assert f"{resource}_request" not in find_warnings(cloud, resource, fits, size)
    assert f"{resource}_request" in find_warnings(cloud, resource, too_much, size)


def test_13_gib_on_a_16_gib_oke_node_loads_with_a_warning() -> None:
    assert "memory_request" in find_warnings("oracle", "memory", "13Gi")


@pytest.mark.parametrize("cloud", NODES)
def test_a_16_gib_node_reserves_more_than_1536_mib(cloud: str) -> None:
    assert "memory_request" in find_warnings(cloud, "memory", f"{16384 - 1536}Mi")
