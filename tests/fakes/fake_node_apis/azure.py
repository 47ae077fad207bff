"""Fake Azure Resource Manager with virtual machines, network interfaces and DNS records."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from aether_infra.azure.nodes import AzureNodes, AzureSettings
from aether_infra.cluster.tags import node_tags
from fake_node_apis.server import FakeCloud, Request, address, find_violation, serve

GROUP = "/subscriptions/sub/resourceGroups/orders"
POOL = f"{GROUP}/providers/Microsoft.Network/loadBalancers/orders/backendAddressPools/nodes"
MACHINE = {
    "location": "westus2",
    "properties": {
        "hardwareProfile": {"vmSize": "Standard_D4s_v5"},
        "osProfile": {"adminUsername": "aether"},
        "networkProfile": {
            "networkApiVersion": "2020-11-01",
            "networkInterfaceConfigurations": [{"properties": {"deleteOption": "Delete"}}],
        },
    },
}


VIRTUAL_MACHINE = {
    "location": r".+",
    "properties.hardwareProfile.vmSize": r"Standard_\w+",
    "properties.networkProfile.networkApiVersion": r"20\d\d-\d\d-\d\d",
    "properties.osProfile.adminUsername": r".{1,64}",
    "properties.osProfile.computerName": r"[^\s_.][^\s_]{0,63}",
}
"""https://learn.microsoft.com/en-us/rest/api/compute/virtual-machines/create-or-update, and the naming rules in
https://learn.microsoft.com/en-us/azure/azure-resource-manager/management/resource-name-rules#microsoftcompute"""


def error(status: int, code: str) -> tuple[int, Any]:
    return status, {"error": {"code": code, "message": code}}


class FakeAzure(FakeCloud):
    """One resource group."""

    def __init__(self) -> None:
        super().__init__()
        self.machines: dict[str, dict[str, Any]] = {}
        self.interfaces: dict[str, dict[str, Any]] = {}
        self.scale_set: dict[str, dict[str, Any]] = {}
        self.dns: dict[str, Any] = {}
        self.children: dict[str, Any] = {}
        """The properties of VM extensions and rule associations, by name."""

    def add(self, name: str, zone: str, tags: dict[str, str]) -> dict[str, Any]:
        interface = f"{GROUP}/providers/Microsoft.Network/networkInterfaces/{name}-nic"
        private = {"privateIPAddress": address(next(self.numbers))}
        properties = {"ipConfigurations": [{"name": "internal", "properties": private}]}
        self.interfaces[f"{name}-nic"] = {"id": interface, "name": f"{name}-nic", "properties": properties}
        self.machines[name] = {
            "id": f"{GROUP}/providers/Microsoft.Compute/virtualMachines/{name}",
            "name": name,
            "location": "westus2",
            "tags": tags,
            "zones": [zone],
            "properties": {
                "provisioningState": "Succeeded",
                "timeCreated": "2026-12-01T12:00:00.123+00:00",
                "hardwareProfile": {"vmSize": "Standard_D4s_v5"},
                "networkProfile": {
                    "networkInterfaces": [{"id": interface.replace("resourceGroups", "RESOURCEGROUPS")}]
                },
            },
        }
        return self.machines[name]

    def handle(self, request: Request) -> tuple[int, Any]:
        body = request.body
        match request.method, re.sub(r"^.*/providers/Microsoft\.\w+/", "", request.path).split("/"):
            case "GET", ["virtualMachines"]:
                return 200, {"value": list(self.machines.values())}
            case "GET", ["virtualMachines", name]:
                return (200, self.machines[name]) if name in self.machines else error(404, "ResourceNotFound")
            case "PUT", ["virtualMachines", name]:
                if name in self.machines:
                    return error(412, "PreconditionFailed")
                if problem := find_violation(body, VIRTUAL_MACHINE):
                    return error(400, problem)
                machine = self.add(name, body["zones"][0], body["tags"])
                if body["zones"][0] in self.full_zones:
                    machine["properties"]["provisioningState"] = "Failed"
                    return error(409, "ZonalAllocationFailed")
                return 201, machine
            case "PUT", ["virtualMachines", _, "extensions", name] | ["dataCollectionRuleAssociations", name]:
                if re.findall("/virtualMachines/([^/]+)", request.path)[0] not in self.machines:
                    return error(404, "ParentResourceNotFound")
                self.children[name] = body["properties"]
                return 200, body
            case "DELETE", ["virtualMachines", name]:
                self.interfaces.pop(f"{name}-nic", None)  # Its `deleteOption` is `Delete`.
                return 200 if self.machines.pop(name, None) else 204, None
            case "GET", ["virtualMachineScaleSets", "workers", "virtualMachines"]:
                return 200, {"value": list(self.scale_set.values())}
            case "DELETE", ["virtualMachineScaleSets", "workers", "virtualMachines", number]:
                return 200 if self.scale_set.pop(number, None) else 204, None
            case "GET", ["networkInterfaces"]:
                return 200, {"value": list(self.interfaces.values())}
            case "GET", ["networkInterfaces", name]:
                return 200, self.interfaces[name]
            case "PUT", ["networkInterfaces", name]:
                self.interfaces[name] = body
                return 200, body
            case "PUT", ["dnsZones", "example.com", "A", name]:
                self.dns[name] = body["properties"]["ARecords"]
                return 200, {"name": name, "properties": {"TTL": 60, "ARecords": self.dns[name]}}
            case "DELETE", ["dnsZones", "example.com", "A", name]:
                return 200 if self.dns.pop(name, None) else 204, None
        return error(404, f"{request.method} {request.path}")


class AzureDeployment:
    config = "tests/configs/azure-vm-manager.toml"
    zones = ("1", "2", "3")

    def __init__(self, cloud: FakeAzure) -> None:
        self.cloud = cloud
        for zone in self.zones:
            cloud.add(f"orders-node-{zone}", zone, node_tags("orders", "core", node_id=f"node-{zone}"))
        cloud.add("other-node-1", "1", node_tags("other", "core", node_id="node-1"))
        cloud.add("registry", "1", {"aether-cluster": "orders"})
        self._connect(MACHINE)

    def _connect(self, machine: dict[str, Any], worker_group: str = "") -> None:
        settings = AzureSettings(
            cluster_name="orders",
            subscription_id="sub",
            resource_group="orders",
            machine_template=machine,
            identity_id="identity",
            log_agent={"type": "AzureMonitorLinuxAgent"},
            log_rule_id="rule",
            zones=self.zones,
            backend_pool_id=POOL,
            worker_group=worker_group,
            dns_zone_id=f"{GROUP}/providers/Microsoft.Network/dnszones/example.com",
        )
        self.nodes = AzureNodes(settings, self.cloud.url)

    def targets(self) -> set[str]:
        return {
            name.removesuffix("-nic") for name, each in self.cloud.interfaces.items() if POOL in str(each)
        }

    def records(self) -> dict[str, list[str]]:
        return {
            f"{name}.example.com": [each["ipv4Address"] for each in values]
            for name, values in self.cloud.dns.items()
        }

    def exhaust(self, zones: list[str]) -> None:
        self.cloud.full_zones = set(zones)

    def add_worker_group(self, size: int) -> None:
        for number in map(str, range(size)):
            self.cloud.scale_set[number] = {
                "name": f"workers_{number}",
                "instanceId": number,
                "sku": {"name": "Standard_D4s_v5"},
                "tags": node_tags("orders", "worker"),
                "properties": {"provisioningState": "Succeeded", "timeCreated": "2026-12-01T12:00:00Z"},
            }
        self._connect(MACHINE, "workers")

    def update_template(self) -> None:
        self._connect({**MACHINE, "priority": "Spot"})


@contextmanager
def _open() -> Iterator[AzureDeployment]:
    cloud = FakeAzure()
    with serve(cloud):
        yield AzureDeployment(cloud)


DEPLOYMENTS = {"azure": _open}
