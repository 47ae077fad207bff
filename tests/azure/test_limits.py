"""Every stack stays within Azure's documented limits, so that a deployment does not fail halfway."""

import re
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any, Final

import pytest
from cloud_proxy import walk

from aether_infra.clouds import load_config_text

type Synthesize = Callable[[str], dict[str, Any]]

NAMES: Final = {
    "application_security_group": r"[A-Za-z0-9][\w.-]{0,78}\w?",
    "availability_set": r"[A-Za-z0-9][\w.-]{0,78}\w?",
    "container_registry": r"[A-Za-z0-9]{5,50}",
    "federated_identity_credential": r"[A-Za-z0-9][\w-]{2,119}",
    "key_vault": r"(?!.*--)[A-Za-z][A-Za-z0-9-]{1,22}[A-Za-z0-9]",
    "kubernetes_cluster": r"[A-Za-z0-9](?:[\w-]{0,61}[A-Za-z0-9])?",
    "kubernetes_cluster_node_pool": r"[a-z][a-z0-9]{0,11}",
    "lb": r"[A-Za-z0-9](?:[\w.-]{0,78}\w)?",
    "linux_virtual_machine": r"(?!\d+$)[A-Za-z0-9](?:[A-Za-z0-9-]{0,62}[A-Za-z0-9])?",
    "linux_virtual_machine_scale_set": r"[A-Za-z0-9](?:[A-Za-z0-9-]{0,62}[A-Za-z0-9])?",
    "log_analytics_workspace": r"[A-Za-z0-9][A-Za-z0-9-]{2,61}[A-Za-z0-9]",
    "managed_disk": r"[\w-]{1,80}",
    "network_interface": r"[A-Za-z0-9](?:[\w.-]{0,78}\w)?",
    "network_security_group": r"[A-Za-z0-9](?:[\w.-]{0,78}\w)?",
    "network_security_rule": r"[A-Za-z0-9](?:[\w.-]{0,78}\w)?",
    "public_ip": r"[A-Za-z0-9](?:[\w.-]{0,78}\w)?",
    "resource_group": r"[\w.()-]{0,89}[\w()-]",
    "user_assigned_identity": r"[A-Za-z0-9][\w-]{2,127}",
    "virtual_machine_run_command": r"[A-Za-z0-9](?:[\w.-]{0,78}\w)?",
    "virtual_network": r"[A-Za-z0-9](?:[\w.-]{0,62}\w)?",
}
"""The naming rule of each resource type. Source:
https://learn.microsoft.com/en-us/azure/azure-resource-manager/management/resource-name-rules (as of 2026-11)."""
RANGES: Final = {
    # specification/network/resource-manager/Microsoft.Network/stable/2024-05-01/loadBalancer.json
    ("lb_probe", "interval_in_seconds"): (5, 2147483646),
    ("lb_rule", "idle_timeout_in_minutes"): (4, 100),
    # specification/network/resource-manager/Microsoft.Network/stable/2024-05-01/networkSecurityGroup.json
    ("network_security_rule", "priority"): (100, 4096),
    # specification/compute/resource-manager/Microsoft.Compute/DiskRP/stable/2024-03-02/disk.json
    ("managed_disk", "disk_size_gb"): (1, 65536),
    # specification/operationalinsights/resource-manager/Microsoft.OperationalInsights/stable/2023-09-01/Workspaces.json
    ("log_analytics_workspace", "retention_in_days"): (30, 730),
}
"""The minimum and maximum of numeric arguments. Source: the files in https://github.com/Azure/azure-rest-api-specs."""
POOL: Final[dict[str, str | range]] = {
    "drain_timeout_in_minutes": range(1, 1441),
    "eviction_policy": "Delete|Deallocate",
    "node_soak_duration_in_minutes": range(31),
    "priority": "Spot|Regular",
    "temporary_name_for_rotation": NAMES["kubernetes_cluster_node_pool"],
}
VALUES: Final[dict[str, dict[str, str | range]]] = {
    "container_registry": {"sku": "Classic|Basic|Standard|Premium"},
    "key_vault": {"sku_name": "standard|premium"},
    "key_vault_access_policy": {
        "secret_permissions": "(?i)all|get|list|set|delete|backup|restore|recover|purge"
    },
    "key_vault_secret": {"name": "[A-Za-z0-9-]{1,127}"},
    "kubernetes_cluster": {
        **POOL,
        **dict.fromkeys(("pod_cidr", "service_cidr"), r"(\d{1,3}\.){3}\d{1,3}(/([12]?\d|3[0-2]))?"),
        "automatic_upgrade_channel": "rapid|stable|patch|node-image|none",
        "day_of_week": "(Sun|Mon|Tues|Wednes|Thurs|Fri|Satur)day",
        "dns_service_ip": r"(\d{1,3}\.){3}\d{1,3}",
        "duration": range(4, 25),
        "interval": range(1, 5),
        "load_balancer_sku": "standard|basic",
        "network_data_plane": "azure|cilium",
        "network_plugin": "azure|kubenet|none",
        "network_plugin_mode": "overlay",
        "network_policy": "none|calico|azure|cilium",
        "node_count": range(1, 1001),
        "node_os_upgrade_channel": "None|Unmanaged|NodeImage|SecurityPatch",
        "outbound_type": "loadBalancer|userDefinedRouting|managedNATGateway|userAssignedNATGateway|none",
        "sku_tier": "Free|Standard|Premium",
        "start_time": r"\d\d:\d\d",
        "type": "SystemAssigned|UserAssigned|None",
        "utc_offset": r"[+-]\d\d:\d\d",
    },
    "kubernetes_cluster_node_pool": {
        **POOL,
        **dict.fromkeys(("node_count", "min_count", "max_count"), range(1001)),
    },
    "log_analytics_workspace": {
        "sku": "Free|Standard|Premium|PerNode|PerGB2018|Standalone|CapacityReservation|LACluster"
    },
}
"""The allowed pattern or range of arguments at any depth, for services whose models `azure_rules` lacks.

Source: the packages azure-mgmt-containerregistry 14.0.0, -containerservice 40.0.0, -keyvault 12.0.0,
-loganalytics 13.1.0 and -msi 7.1.0, which are generated from the specifications."""
REQUIRED: Final = {
    "container_registry": ("location", "sku"),
    "federated_identity_credential": ("audience", "issuer", "subject"),  # ManagedIdentity.json, 2023-01-31
    "key_vault": ("location", "sku_name", "tenant_id"),
    "key_vault_access_policy": ("object_id", "secret_permissions", "tenant_id"),
    "kubernetes_cluster": ("location",),
    "log_analytics_workspace": ("location",),
    "maintenance_window_auto_upgrade": ("day_of_week", "duration", "interval", "start_time"),
    "maintenance_window_node_os": ("day_of_week", "duration", "interval", "start_time"),
    "user_assigned_identity": ("location",),
}
"""Required arguments of resources and of their blocks. Source: as for `VALUES`."""
MAX_AUTOSCALE_RULES: Final = 10
"""Source: https://learn.microsoft.com/en-us/azure/azure-monitor/autoscale/autoscale-best-practices (as of 2026-11)."""
LONGEST: Final = """\
cluster = { name = "a2345678901234567-90", nodes = 7 }
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
[cloud.azure]
subscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"
management_cidrs = ["10.0.0.0/8"]
"""


def find_invalid_arguments(kind: str, resource: dict[str, Any]) -> Iterator[str]:
    """Yield the arguments that are missing or invalid. Values that are unknown until apply are skipped."""
    for name, block in ((kind, resource), *resource.items()):
        yield from (each for each in REQUIRED.get(name, ()) if not block.get(each))
    pool = resource.get("default_node_pool")
    if pool and not re.fullmatch(NAMES["kubernetes_cluster_node_pool"], pool["name"]):
        yield "default_node_pool"
    for name, value in walk(resource | {"tags": {}}):
        if (rule := VALUES.get(kind, {}).get(name)) and "${" not in str(value):
            allowed = value in rule if isinstance(rule, range) else re.fullmatch(rule, value)
            if not allowed:
                yield name


def find_violations(stack: dict[str, Any]) -> list[str]:
    """List everything in a stack that Azure would reject."""
    found = []
    priorities: Counter[tuple[str, int]] = Counter()
    for type_, named in stack["resource"].items():
        kind = type_.removeprefix("azurerm_")
        for address, resource in named.items():
            # An expression in a name resolves to eight or ten letters and digits.
            name = re.sub(r"\$\{(?:[^{}]|\{[^{}]*\})*}", "a123456789", str(resource.get("name", "")))
            if kind in NAMES and not re.fullmatch(NAMES[kind], name):
                found.append(f"{address}: name {name}")
            found += [f"{address}: {each}" for each in find_invalid_arguments(kind, resource)]
            for (limited, argument), (smallest, largest) in RANGES.items():
                if limited == kind and not smallest <= resource.get(argument, smallest) <= largest:
                    found.append(f"{address}: {argument} {resource[argument]}")
            if kind == "network_security_rule":
                priorities[resource["network_security_group_name"], resource["priority"]] += 1
            if kind == "monitor_autoscale_setting":
                found += [address for each in resource["profile"] if len(each["rule"]) > MAX_AUTOSCALE_RULES]
    return found + [f"priority {priority} twice" for (_, priority), count in priorities.items() if count > 1]


@pytest.mark.further
def test_azure_accepts_all_names_and_numbers(stacks: dict[str, Any]) -> None:
    assert find_violations(stacks["azure"]) == []


@pytest.mark.emulated
def test_azure_accepts_the_longest_name_and_most_nodes(synthesize: Synthesize) -> None:
    for compute in ("aks", "vm"):
        assert find_violations(synthesize(f'{LONGEST}compute = "{compute}"')["azure"]) == []


@pytest.mark.parametrize("host", ["0.3", "0.4", "0.999", "63.254", "63.255", "64.9"])
def test_warns_of_a_load_balancer_ip_that_is_reserved_or_outside_the_subnet(host: str) -> None:
    config = load_config_text(f'{LONGEST}load_balancer_ip = "10.0.{host}"')
    warned = any("use 10.0.0.4 to 10.0.63.254" in str(each) for each in config.warnings)
    assert warned == (host not in {"0.4", "63.254"})


def test_violations_are_detected() -> None:
    rule = {"name": "a", "priority": 99, "network_security_group_name": "g"}
    wrong = {
        "azurerm_key_vault": {
            "v": {"name": "a--b", "location": "l", "sku_name": "standard", "tenant_id": "t"}
        },
        "azurerm_network_security_rule": {"r": rule, "s": rule},
    }
    assert len(find_violations({"resource": wrong})) == 4


@pytest.mark.parametrize(
    ("argument", "change"),
    [
        ("location", {"location": ""}),
        ("network_policy", {"network_profile": {"network_policy": "flannel"}}),
        ("node_count", {"default_node_pool": {"name": "a", "node_count": 0}}),
        ("default_node_pool", {"default_node_pool": {"name": "a-b"}}),
        (
            "start_time",
            {"maintenance_window_node_os": {"day_of_week": "Monday", "duration": 4, "interval": 1}},
        ),
    ],
)
def test_an_invalid_argument_is_detected(argument: str, change: dict[str, Any]) -> None:
    clusters = {"c": {"name": "c", "location": "l", **change}}
    assert find_violations({"resource": {"azurerm_kubernetes_cluster": clusters}}) == [f"c: {argument}"]
