"""The fake for Azure rejects what Azure rejects."""

from typing import Any
from urllib.parse import urlsplit

import pytest
from azure_api import ROUTE_TABLE, AzureApi
from cloud_proxy import RejectedError

GROUP = "/subscriptions/s/resourceGroups/g"
NETWORK, COMPUTE = (f"{GROUP}/providers/Microsoft.{name}" for name in ("Network", "Compute"))
SUBNET, INTERFACE, DISK = (
    f"{NETWORK}/virtualNetworks/v/subnets/s",
    f"{NETWORK}/networkInterfaces/i",
    f"{COMPUTE}/disks/d",
)
RULES, MACHINE = f"{NETWORK}/networkSecurityGroups/n/securityRules", f"{COMPUTE}/virtualMachines/m"
ACCESS = "providers/Microsoft.Authorization"
RULE = {"protocol": "Tcp", "access": "Allow", "priority": 100, "direction": "Inbound"}
ROLE = f"/subscriptions/s/{ACCESS}/roleDefinitions/r"
ASSIGNMENT = {"roleDefinitionId": ROLE, "principalId": "p"}
IN_SUBNET = {"name": "a", "properties": {"subnet": {"id": SUBNET}, "privateIPAddress": "10.0.0.4"}}
EXISTING: dict[str, dict[str, Any]] = {
    GROUP: {},
    f"{NETWORK}/virtualNetworks/v": {},
    SUBNET: {"addressPrefixes": ["10.0.0.0/24"]},
    INTERFACE: {"ipConfigurations": [IN_SUBNET]},
    f"{NETWORK}/networkSecurityGroups/n": {},
    f"{RULES}/a": RULE,
    DISK: {"creationData": {"createOption": "Empty"}},
    f"{DISK}/{ACCESS}/locks/l": {},
    ROLE: {"assignableScopes": [DISK]},
    f"{DISK}/{ACCESS}/roleAssignments/a": ASSIGNMENT,
}
RESERVED = {"name": "a", "properties": {"subnet": {"id": SUBNET}, "privateIPAddress": "10.0.0.3"}}
INVALID = {
    "MissingSubscriptionRegistration": (f"{GROUP}/providers/Microsoft.KeyVault/vaults/v", {}),
    "ParentResourceNotFound": (f"{MACHINE}/runCommands/c", {}),
    "InvalidResourceReference": (SUBNET, {"natGateway": {"id": f"{NETWORK}/natGateways/n"}}),
    "needs creationdata": (DISK, {"diskSizeGB": 4}),
    "is not a valid SecurityRuleProtocol": (f"{RULES}/a", RULE | {"protocol": "Http"}),
    "between 100 and 4096": (f"{RULES}/a", RULE | {"priority": 99}),
    "SecurityRuleConflict": (f"{RULES}/b", RULE),
    "Overlapping": (f"{RULES}/a", RULE | {"sourceAddressPrefixes": ["10.0.0.0/8", "10.1.0.0/16"]}),
    "PrivateIPAddressInUse": (f"{NETWORK}/loadBalancers/l", {"frontendIPConfigurations": [IN_SUBNET]}),
    "InReservedRange": (f"{NETWORK}/loadBalancers/l", {"frontendIPConfigurations": [RESERVED]}),
    "customData is too long": (MACHINE, {"osProfile": {"customData": "AAAA" * 21846}}),
    "encryptionAtHost is not valid": (MACHINE, {"securityProfile": {"encryptionAtHost": False}}),
    "no route to the internet": (MACHINE, {"networkProfile": {"networkInterfaces": [{"id": INTERFACE}]}}),
    "RoleAssignmentExists": (f"{DISK}/{ACCESS}/roleAssignments/b", ASSIGNMENT),
    "NotAssignable": (f"{GROUP}/{ACCESS}/roleAssignments/b", ASSIGNMENT),
}


@pytest.fixture
def api() -> AzureApi:
    """A subscription with some resources."""
    api = AzureApi()
    api.registered |= {"microsoft.compute", "microsoft.network"}
    for id_, properties in EXISTING.items():
        api.put(id_, {"location": "westus2", "properties": properties})
    return api


@pytest.mark.further
@pytest.mark.parametrize("reason", INVALID)
def test_an_invalid_request_is_rejected(api: AzureApi, reason: str) -> None:
    id_, properties = INVALID[reason]
    with pytest.raises(RejectedError, match=reason):
        api.put(id_, {"location": "westus2", "properties": properties})


@pytest.mark.parametrize(
    ("outbound_type", "next_hop", "reason"),
    [
        ("userDefinedRouting", "Internet", "RouteTableInvalidNextHop"),
        ("userDefinedRouting", None, "RouteTableMissingDefaultRouteError"),
        ("userAssignedNATGateway", "VirtualAppliance", "no NAT gateway"),
    ],
)
def test_the_outbound_type_must_fit_the_subnet(
    api: AzureApi, outbound_type: str, next_hop: str | None, reason: str
) -> None:
    api.registered.add("microsoft.containerservice")
    api.set_default_route(next_hop)
    api.resources[SUBNET.lower()]["properties"]["routeTable"] = {"id": ROUTE_TABLE}
    cluster = {
        "agentPoolProfiles": [{"vnetSubnetID": SUBNET}],
        "networkProfile": {"outboundType": outbound_type},
    }
    body = {"location": "westus2", "identity": {"userAssignedIdentities": {"i": {}}}, "properties": cluster}
    with pytest.raises(RejectedError, match=reason):
        api.put(f"{GROUP}/providers/Microsoft.ContainerService/managedClusters/c", body)


@pytest.mark.further
def test_each_direction_has_its_own_priorities(api: AzureApi) -> None:
    api.put(f"{RULES}/b", {"properties": RULE | {"direction": "Outbound"}})
    assert f"{RULES}/b".lower() in api.resources


@pytest.mark.parametrize(("id_", "user"), [(SUBNET, INTERFACE), (GROUP, f"{DISK}/{ACCESS}/locks/l")])
def test_a_resource_that_is_in_use_or_locked_cannot_be_deleted(api: AzureApi, id_: str, user: str) -> None:
    with pytest.raises(RejectedError, match=r"InUse|ScopeLocked"):
        api.delete(id_.lower())
    api.delete(user.lower())
    api.delete(id_.lower())


def test_a_registry_name_is_available_only_once(api: AzureApi) -> None:
    api.registered.add("microsoft.containerregistry")
    api.put(f"{GROUP}/providers/Microsoft.ContainerRegistry/registries/shop", {})
    for name, available in {"shop": False, "other": True}.items():
        body = {"name": name, "type": "Microsoft.ContainerRegistry/registries"}
        assert api.respond("POST", "", "/checkNameAvailability", {}, body)[1] == {"nameAvailable": available}


def test_a_run_command_is_in_progress_while_its_vm_already_reports_running(api: AzureApi) -> None:
    api.boot_seconds = 3600
    api.resources[MACHINE.lower()] = {"id": MACHINE}
    *_, headers = api.respond("PUT", "", f"{MACHINE}/runCommands/c", {}, {"location": "westus2"})
    assert api.respond("GET", "", urlsplit(headers["Azure-AsyncOperation"]).path, {}, {})[1] == {
        "status": "InProgress"
    }
    assert "PowerState/running" in str(api.respond("GET", "", f"{MACHINE}/instanceView", {}, {}))


def test_an_updated_role_definition_keeps_the_time_of_its_creation(api: AzureApi) -> None:
    """The provider waits until a read shows the update's time in `updatedOn`, but not in `createdOn`."""
    created = api.respond("GET", "", ROLE, {}, {})[1]["properties"]
    body = {"properties": {"assignableScopes": [GROUP]}}
    updated = api.respond("PUT", "", ROLE, {}, body)[1]["properties"]
    assert created["createdOn"] == updated["createdOn"] < updated["updatedOn"]
    assert api.respond("GET", "", ROLE, {}, {})[1]["properties"] == updated
