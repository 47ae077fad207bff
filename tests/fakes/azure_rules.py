"""The validation rules of Azure Resource Manager.

Required fields, allowed values and ranges come from the models in Azure's compute, network and DNS SDKs, which are
generated from the specifications. `tests/azure/test_limits.py` has the rules for names and for other services.
"""

import re
from base64 import b64decode
from collections.abc import Callable, Mapping
from enum import EnumType
from functools import cache
from importlib import import_module
from ipaddress import IPv4Address, IPv4Network
from itertools import combinations
from typing import Any

from cloud_proxy import Document, require, walk

type Resources = Mapping[str, Document]
MODELS = {
    "a": "dns.RecordSet",
    "availabilitysets": "compute.AvailabilitySet",
    "backendaddresspools": "network.BackendAddressPool",
    "disks": "compute.Disk",
    "dnszones": "dns.Zone",
    "extensions": "compute.VirtualMachineExtension",
    "loadbalancers": "network.LoadBalancer",
    "natgateways": "network.NatGateway",
    "networkinterfaces": "network.NetworkInterface",
    "networksecuritygroups": "network.NetworkSecurityGroup",
    "publicipaddresses": "network.PublicIPAddress",
    "runcommands": "compute.VirtualMachineRunCommand",
    "securityrules": "network.SecurityRule",
    "subnets": "network.Subnet",
    "virtualmachines": "compute.VirtualMachine",
    "virtualmachinescalesets": "compute.VirtualMachineScaleSet",
    "virtualnetworks": "network.VirtualNetwork",
}
FORCED_TUNNEL = {"VirtualAppliance", "VirtualNetworkGateway"}
MAX_CUSTOM_DATA_BYTES = 65535
"""Source: the model `OSProfile`."""
UNDELETABLE_IN_USE = {
    "applicationsecuritygroups",  # https://github.com/Azure/azure-cli/issues/12591
    "backendaddresspools",  # https://github.com/Azure/vm-scale-sets/issues/53
    "disks",  # https://github.com/ansible/ansible/pull/54644
    "natgateways",  # https://learn.microsoft.com/en-us/azure/nat-gateway/troubleshoot-nat
    "networkinterfaces",  # https://github.com/hashicorp/terraform-provider-azurerm/issues/8105
    "networksecuritygroups",  # https://github.com/pulumi/pulumi-azure-native/issues/3051
    "publicipaddresses",  # https://github.com/hashicorp/terraform-provider-azurerm/issues/688
    "subnets",  # same issue
}
"""Types that cannot be deleted while another resource references them."""


def kind_of(id_: str) -> str:
    """Return a resource's type, in lowercase and without its namespace."""
    return id_.lower().split("/")[-2]


def find_all(resources: Resources, kind: str) -> list[Document]:
    """All resources of a type."""
    return [each for key, each in resources.items() if kind_of(key) == kind]


def check_resource(resources: Resources, id_: str, body: Document) -> None:
    """Reject a resource that is invalid or references one that does not exist.

    Source: https://learn.microsoft.com/en-us/azure/azure-resource-manager/troubleshooting/common-deployment-errors
    """
    key, kind = id_.lower(), kind_of(id_)
    parent = re.sub("(/providers/[^/]+)?/[^/]+/[^/]+$", "", key)
    require(kind_of(parent) == "subscriptions" or parent in resources, f"ParentResourceNotFound: {parent}")
    if kind in MODELS:
        _check_model(*MODELS[kind].split("."), value=body)
    for other in _references(key, body):
        require(other in resources, f"InvalidResourceReference: {other}")
    if kind in RULES:
        RULES[kind](resources, key, body)


def check_deletion(resources: Resources, key: str) -> None:
    """Reject deleting a locked resource, or a disk or network resource that is in use.

    Locks: https://learn.microsoft.com/en-us/azure/azure-resource-manager/management/lock-resources
    """
    for other, resource in resources.items():
        scope = other.rpartition("/providers/")[0]
        if kind_of(other) == "locks" and other != key:
            require(not _contains(scope, key) and not _contains(key, scope), f"ScopeLocked: {scope}")
        if re.search("/microsoft.network/|/disks/", key) and not _contains(key, other):
            used = {kind_of(each) for each in _references(other, resource) if _contains(key, each)}
            require(
                not used & UNDELETABLE_IN_USE or kind_of(other) == "roleassignments", f"InUse: by {other}"
            )


def _contains(parent: str, key: str) -> bool:
    return f"{key}/".startswith(f"{parent}/")


def _references(key: str, body: Document) -> set[str]:
    """Collect the IDs of the other resources that a resource references."""
    values = [
        *(value for _, value in walk(body)),
        *(body.get("identity", {}).get("userAssignedIdentities") or ()),
    ]
    ids = {each.lower() for each in map(str, values) if each.startswith("/subscriptions/")}
    return {each for each in ids if not _contains(key, each)}


@cache
def _fields(model: Any) -> dict[str, tuple[str, str]]:
    """Map each field of a model, in lowercase and without underscores, to its description and type."""
    found = re.findall(r":ivar (\w+):(.*?):vartype \w+: ([^:]*)", " ".join(model.__doc__.split()))
    return {name.replace("_", ""): (text, type_) for name, text, type_ in found}


def _check_model(service: str, name: str, *, value: Any) -> None:
    model = getattr(import_module(f"azure.mgmt.{service}.models"), name)
    if isinstance(model, EnumType):
        allowed: list[str] = [each.lower() for each in model]  # type: ignore[var-annotated]
        # The model `HardwareProfile` says that its list of sizes is out of date.
        require(
            str(value).lower() in allowed or name == "VirtualMachineSizeTypes",
            f"InvalidParameter: {value!r} is not a valid {name}",
        )
        return
    given = {field.lower(): item for field, item in value.items() if item not in (None, "")}
    for field, (text, type_) in _fields(model).items():
        if field not in given:
            require(" Required." not in text, f"InvalidParameter: {name} needs {field}")
        elif (inner := re.search(r"models\.(\w+)", type_)) and "dict[" not in type_:
            for item in given[field] if isinstance(given[field], list) else [given[field]]:
                _check_model(service, inner[1], value=item)
        elif type_.strip() == "int" and (
            limits := re.search(r"(?:between|from) (\d+) (?:and|to) (\d+)", text)
        ):
            require(
                int(limits[1]) <= given[field] <= int(limits[2]), f"InvalidParameter: {field} {limits[0]}"
            )


def _check_security_rule(resources: Resources, key: str, body: Document) -> None:
    """Source: the model `SecurityRule`. For overlapping ranges, see `collapse_cidrs`.

    Azure's error narrows the model's rule: "Rules cannot have the same Priority and Direction".
    """
    rule, rules = body["properties"], key.rpartition("/")[0]
    others = [
        each["properties"] for other, each in resources.items() if _contains(rules, other) and other != key
    ]
    taken = [each["priority"] for each in others if each["direction"] == rule["direction"]]
    require(rule["priority"] not in taken, "SecurityRuleConflict")
    pairs = combinations(map(IPv4Network, rule.get("sourceAddressPrefixes", ())), 2)
    require(not any(one.overlaps(other) for one, other in pairs), "OverlappingSubnetsNotPermitted")


def _check_load_balancer(resources: Resources, key: str, body: Document) -> None:
    """A private address must be in its subnet, unreserved and unused.

    Source: https://learn.microsoft.com/en-us/azure/virtual-network/ip-services/private-ip-addresses
    """
    for frontend in (each["properties"] for each in body["properties"]["frontendIPConfigurations"]):
        if address := frontend.get("privateIPAddress"):
            subnet = resources[frontend["subnet"]["id"].lower()]["properties"]
            cidr = IPv4Network(subnet.get("addressPrefix") or subnet["addressPrefixes"][0])
            require(IPv4Address(address) in cidr, "PrivateIPAddressNotInSubnet")
            require(cidr[3] < IPv4Address(address) < cidr[-1], "PrivateIPAddressInReservedRange")
            others = [each for other, each in resources.items() if not _contains(key, other)]
            require(("privateIPAddress", address) not in walk(others), "PrivateIPAddressInUse")


def _check_egress(resources: Resources, subnet_id: str) -> None:
    """VMs in a private subnet need egress to download extensions and packages.

    This is stricter than Azure, which creates the VM and fails later.
    Source: https://learn.microsoft.com/en-us/azure/virtual-network/ip-services/default-outbound-access
    """
    subnet = resources[subnet_id.lower()]["properties"]
    gateway = resources[subnet["natGateway"]["id"].lower()]["properties"] if "natGateway" in subnet else {}
    next_hop = _find_default_route(resources, subnet)
    has_egress = next_hop in FORCED_TUNNEL or (gateway.get("publicIpAddresses") and next_hop != "None")
    require(has_egress, "the subnet has no route to the internet")


def _find_default_route(resources: Resources, subnet: Document) -> str:
    """Return the next hop of 0.0.0.0/0 in a subnet's route table; empty if there is no such route."""
    table = resources[subnet["routeTable"]["id"].lower()]["properties"] if "routeTable" in subnet else {}
    routes = (each["properties"] for each in table.get("routes", ()))
    return next((each["nextHopType"] for each in routes if each["addressPrefix"] == "0.0.0.0/0"), "")


def _check_outbound_type(resources: Resources, outbound_type: str, subnet_id: str) -> None:
    """`userDefinedRouting` needs a default route to an appliance or a gateway, and a user's NAT gateway must exist.

    Next hop: https://github.com/hashicorp/terraform-provider-azurerm/issues/8609
    Missing route: https://github.com/MicrosoftDocs/azure-docs/issues/108240
    NAT gateway: https://learn.microsoft.com/en-us/azure/aks/egress-outboundtype
    """
    subnet = resources[subnet_id.lower()]["properties"]
    if outbound_type == "userDefinedRouting":
        next_hop = _find_default_route(resources, subnet)
        require(next_hop, "RouteTableMissingDefaultRouteError")
        require(next_hop in FORCED_TUNNEL, f"RouteTableInvalidNextHop: {next_hop}")
    elif outbound_type == "userAssignedNATGateway":
        require("natGateway" in subnet, "the subnet has no NAT gateway")
        _check_egress(resources, subnet_id)


def _check_vm(resources: Resources, key: str, body: Document) -> None:
    """The custom data of a VM or scale set must fit. Its disks and interface must be unshared and in its zone.

    Zones: https://github.com/jenkins-infra/azure/pull/1406; a disk without a zone is not checked.
    One VM per disk: `maxShares` of the model `DiskProperties`.
    One VM per interface: https://github.com/pulumi/pulumi-azure/issues/441
    """
    # Source: https://github.com/Azure/ResourceModules/pull/1242. This subscription has the feature only if it is used.
    require(
        dict(walk(body)).get("encryptionAtHost") is not False,
        "InvalidParameter: encryptionAtHost is not valid",
    )
    # Source: https://learn.microsoft.com/en-us/azure/virtual-machines/nvme-overview
    sizes = [each.get("sku", {}).get("name", "") for each in (resources.get(key, body), body)]
    require(
        len({size.endswith("_v6") for size in sizes}) == 1, "InvalidParameter: another disk controller type"
    )
    custom_data = dict(walk(body)).get("customData", "")
    require(len(b64decode(custom_data)) <= MAX_CUSTOM_DATA_BYTES, "InvalidParameter: customData is too long")
    used = _references(key, body)
    for part in [each for each in used if kind_of(each) in {"disks", "networkinterfaces"}]:
        for other in find_all(resources, "virtualmachines"):
            require(other["id"].lower() == key or part not in _references(key, other), f"InUse: {part}")
        require(resources[part].get("zones") in (None, body.get("zones")), f"{part} is in another zone")
        used |= _references(part, resources[part])
    for subnet in (each for each in used if kind_of(each) == "subnets"):
        _check_egress(resources, subnet)


def _check_kubernetes(resources: Resources, _key: str, body: Document) -> None:
    """The control plane needs roles on the subnet and on the kubelet identity.

    Subnet: https://github.com/MicrosoftDocs/azure-docs/pull/12084. Stricter than Azure, where the cluster is
    created and fails later: https://github.com/Azure/AKS/issues/357
    Identity: Azure's error `CustomKubeletIdentityMissingPermissionError`, which names the role, and
    https://github.com/MicrosoftDocs/azure-docs/issues/90844
    """
    cluster, (identity,) = body["properties"], body["identity"]["userAssignedIdentities"]
    subnet = cluster["agentPoolProfiles"][0]["vnetSubnetID"]
    _check_outbound_type(resources, cluster["networkProfile"]["outboundType"], subnet)
    principal = resources[identity.lower()]["properties"]["principalId"]
    assignments = [each["properties"] for each in find_all(resources, "roleassignments")]
    kubelet = cluster["identityProfile"]["kubeletidentity"]["resourceId"]
    for scope, role in ((subnet, "Network Contributor"), (kubelet, "Managed Identity Operator")):
        roles = [
            resources[each["roleDefinitionId"].lower()]["properties"]["roleName"]
            for each in assignments
            if each["principalId"] == principal and _contains(each["scope"].lower(), scope.lower())
        ]
        require(role in roles, f"the control plane needs {role} for {scope}")


def _check_role_assignment(resources: Resources, key: str, body: Document) -> None:
    """A role assignment must be unique and within the role's assignable scopes.

    Sources: https://github.com/ansible-collections/azure/issues/1137 and
    https://github.com/Azure/Azure-Landing-Zones/issues/2501
    """
    new, scope = body["properties"], key.rpartition("/providers/")[0]
    scopes = resources[new["roleDefinitionId"].lower()]["properties"].get("assignableScopes", [""])
    require(any(_contains(each.lower(), scope) for each in scopes), "RoleAssignmentScopeNotAssignable")
    for other in (each["properties"] for each in find_all(resources, "roleassignments")):
        same = all(other[name] == new[name] for name in ("principalId", "roleDefinitionId"))
        require(not same or other["scope"].lower() != scope, "RoleAssignmentExists")


RULES: dict[str, Callable[[Resources, str, Document], None]] = {
    "loadbalancers": _check_load_balancer,
    "managedclusters": _check_kubernetes,
    "roleassignments": _check_role_assignment,
    "securityrules": _check_security_rule,
    "virtualmachines": _check_vm,
    "virtualmachinescalesets": _check_vm,
}
