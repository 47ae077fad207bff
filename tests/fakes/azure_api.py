"""A fake of Azure Resource Manager and Key Vault with an empty subscription. `azure_rules` validates the requests."""

import json
import re
import time
from base64 import b64encode, urlsafe_b64encode
from copy import deepcopy
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from typing import Any
from uuid import NAMESPACE_URL, uuid4, uuid5

from azure_rules import check_deletion, check_resource, find_all, kind_of
from cloud_proxy import CloudApi, Document, Response, merge, require

URL = "https://management.azure.test"
TENANT = "00000000-0000-0000-0000-000000000001"
BASTION_CIDR = "10.9.4.0/26"
METADATA = {
    "name": "Test",
    "resourceManager": URL,
    "microsoftGraphResourceId": URL,
    "authentication": {
        "loginEndpoint": URL,
        "audiences": [URL],
        "tenant": "common",
        "identityProvider": "AAD",
    },
    "suffixes": {"keyVaultDns": "vault.azure.test", "storage": "storage.azure.test"},
}
NAMESPACES = (
    "Authorization Compute ContainerRegistry ContainerService CostManagement KeyVault ManagedIdentity "
    "MarketplaceOrdering Network OperationalInsights OperationsManagement Resources Storage"
)
CHILDREN = {
    "loadbalancers": {
        name: name
        for name in ("frontendIPConfigurations", "backendAddressPools", "probes", "loadBalancingRules")
    },
    "networksecuritygroups": {"securityRules": "securityRules"},
    "virtualnetworks": {"subnets": "subnets"},
    "managedclusters": {"agentPoolProfiles": "agentPools"},
}
"""Maps a resource type to its list properties whose items are child resources, and to their types."""
PLATFORM = "/subscriptions/platform/resourceGroups/platform/providers/Microsoft.Network"
ROUTE_TABLE = f"{PLATFORM}/routeTables/existing"
MISSING: Response = (404, {"error": {"code": "ResourceNotFound", "message": "not found"}}, {})


def _uuid(text: str) -> str:
    return str(uuid5(NAMESPACE_URL, text))


def _operation(status: str = "Succeeded", seconds: float = 0) -> dict[str, str]:
    """The headers of an operation that is in progress for a while, and then has this status.

    Source: https://learn.microsoft.com/en-us/azure/azure-resource-manager/management/async-operations
    """
    url = f"{URL}/operations/{status}/{time.monotonic() + seconds}"
    return {"Azure-AsyncOperation": url, "Retry-After": "0"}


class AzureApi(CloudApi):
    """The fake. Its `resources` are keyed by lowercase ID.

    Attributes:
        registered: the registered resource providers, in lowercase.
        failing: matches the IDs whose creation Azure accepts but then fails. If a run command matches, its node fails
            the rollout.
    """

    provider = "hashicorp/azurerm"
    slow = r"PUT .*/(roleAssignments|accessPolicies|natGateways)/.*"

    def __init__(self) -> None:
        super().__init__()
        self.registered = {"microsoft.authorization", "microsoft.resources"}
        self.failing = ""
        self._hosts = count(4)

    def environment(self, key: Path) -> dict[str, str]:
        """Return the environment variables that point the provider at this fake."""
        login = {"ARM_TENANT_ID": TENANT, "ARM_CLIENT_ID": TENANT, "ARM_CLIENT_SECRET": key.name}
        return {"ARM_METADATA_HOSTNAME": URL.removeprefix("https://"), "ARM_USE_CLI": "false", **login}

    def add_existing(self, config: str) -> None:
        """Create the resources that a configuration references by ID, a Bastion's subnet, and its secrets' vaults."""
        subscription = re.findall(r'subscription_id = "(.*?)"', config)[0]
        vaults = f"/subscriptions/{subscription}/resourceGroups/keys/providers/Microsoft.KeyVault/vaults"
        secrets = re.findall(r"https://([\w-]+)\.vault[\w.]+(/secrets/[\w-]+)", config)
        ids = re.findall(r'"(/subscriptions/.*?)"', config) + [
            f"{vaults}/{''.join(each)}" for each in secrets
        ]
        for id_ in ("/".join(each.split("/")[:parts]) for parts in (5, 9, 11) for each in ids):
            subnet = {"addressPrefixes": ["10.9.0.0/22"], "routeTable": {"id": ROUTE_TABLE}}
            self._store(id_, {"location": "westeurope", "properties": subnet if "/subnets/" in id_ else {}})
        self.set_default_route("VirtualAppliance")
        for network in find_all(self.resources, "virtualnetworks"):
            self._store(
                f"{network['id']}/subnets/AzureBastionSubnet",
                {"properties": {"addressPrefixes": [BASTION_CIDR]}},
            )

    def set_default_route(self, next_hop: str | None) -> None:
        """Replace the routes of the existing subnets."""
        route = {"name": "default", "properties": {"addressPrefix": "0.0.0.0/0", "nextHopType": next_hop}}
        self._store(ROUTE_TABLE, {"properties": {"routes": [route] if next_hop else []}})

    def add_nat_gateway(self, subnet_id: str) -> None:
        """Give an existing subnet a NAT gateway."""
        gateway = f"{PLATFORM}/natGateways/egress"
        self._store(
            gateway, {"properties": {"publicIpAddresses": [{"id": f"{PLATFORM}/publicIPAddresses/a"}]}}
        )
        self.resources[subnet_id.lower()]["properties"]["natGateway"] = {"id": gateway}

    def respond(self, method: str, host: str, path: str, query: dict[str, str], body: Any) -> Response:
        """Handle a request."""
        if ".vault." in host:
            return self._respond_vault(method, host, path.rstrip("/"), body)
        if "/roleDefinitions/" in path:  # they belong to the subscription regardless of scope
            path = re.sub("/resourceGroups/.*(?=/providers/Microsoft.Authorization)", "", path)
        if (result := self._respond_special(path, query.get("$filter", ""), body)) is not None:
            return 200, result, {"Retry-After": "0"}
        key = path.lower()
        if method == "GET":
            if key.count("/") % 2:
                return 200, {"value": self._list(key)}, {}
            return (200, self._read(key), {}) if key in self.resources else MISSING
        if method in {"PUT", "PATCH"}:
            self.put(path, merge(self._read(key), body) if method == "PATCH" else body)
            status = 201 if kind_of(key) in {"roleassignments", "roledefinitions"} else 200
            outcome = "Failed" if re.fullmatch(self.failing, path) else "Succeeded"
            response = self._read(key)
            self.resources[key]["properties"]["provisioningState"] = outcome
            return status, response, _operation(outcome, self.boot_seconds * (kind_of(key) == "runcommands"))
        if method == "DELETE":
            self.delete(key)
        elif "/virtualmachine" in key:
            self.events.append(" ".join(reversed(key.rsplit("/", 1))))  # an action, such as "start"
        return (
            202 if method == "DELETE" and kind_of(key) in {"managedclusters", "agentpools"} else 200,
            {},
            _operation(),
        )

    def put(self, id_: str, body: Document) -> None:
        """Create or replace a resource."""
        for namespace in re.findall("/providers/([^/]+)", id_.lower()):
            # Source: as for `check_resource`.
            require(namespace in self.registered, f"MissingSubscriptionRegistration: {namespace}")
        check_resource(self.resources, id_, body)
        self.events.append(f"{'update' if id_.lower() in self.resources else 'create'} {id_.lower()}")
        self._store(id_, deepcopy(body))

    def delete(self, key: str) -> None:
        """Delete a resource and its children."""
        check_deletion(self.resources, key)
        self.events.append(f"delete {key}")
        for each in [each for each in self.resources if f"{each}/".startswith(f"{key}/")]:
            del self.resources[each]

    def _store(self, id_: str, body: Document) -> None:
        key, properties = id_.lower(), body.setdefault("properties", {})
        body |= {"id": id_, "name": id_.rpartition("/")[2]}
        properties |= {"provisioningState": "Succeeded", **self._add_fields(id_, body)}
        if not properties.get("additionalCapabilities"):
            properties.pop("additionalCapabilities", None)
        if identity := self.resources.get(key, {}).get("identity"):
            body.setdefault("identity", identity)  # the provider omits it when it attaches a disk
        self.resources[key] = body
        for field, type_ in CHILDREN.get(kind_of(key), {}).items():
            children = {f"{id_}/{type_}/{each['name']}": each for each in properties.pop(field, None) or ()}
            for old in self._list(f"{key}/{type_.lower()}"):
                if old["id"] not in children and type_ != "agentPools":
                    del self.resources[old["id"].lower()]
            for child_id, child in children.items():
                self._store(child_id, {"properties": child} if type_ == "agentPools" else child)

    def _read(self, key: str) -> Document:
        resource = deepcopy(self.resources[key])
        for field, type_ in CHILDREN.get(kind_of(key), {}).items():
            children = self._list(f"{key}/{type_.lower()}")
            flat = [each["properties"] | {"name": each["name"]} for each in children]
            resource["properties"][field] = flat if type_ == "agentPools" else children
        return resource

    def _list(self, collection: str) -> list[Document]:
        return [self._read(key) for key in self.resources if key.rpartition("/")[0] == collection]

    def _add_fields(self, id_: str, body: Document) -> Document:
        """Fill in the server-generated fields of a resource, and return its additional properties."""
        kind, name, properties = kind_of(id_), body["name"], body["properties"]
        if kind == "networkinterfaces":
            for each in properties["ipConfigurations"]:
                each["id"] = f"{id_}/ipConfigurations/{each['name']}"
                each["properties"].setdefault("privateIPAddress", f"10.0.0.{next(self._hosts)}")
        if kind == "virtualmachines":
            disk = properties["storageProfile"]["osDisk"]
            if "id" not in disk["managedDisk"]:
                disk["name"] = f"{name}_OsDisk_{next(self._hosts)}"
                disk["managedDisk"]["id"] = f"{id_.rsplit('/', 2)[0]}/disks/{disk['name']}"
                encryption = {
                    "diskEncryptionSetId": disk["managedDisk"].get("diskEncryptionSet", {}).get("id")
                }
                fields = {"creationData": {"createOption": "FromImage"}, "encryption": encryption}
                sku = {"name": disk["managedDisk"]["storageAccountType"]}
                self._store(
                    disk["managedDisk"]["id"],
                    {"location": body["location"], "sku": sku, "properties": fields},
                )
        generated: dict[str, Document] = {
            "diskencryptionsets": {"encryptionType": "EncryptionAtRestWithCustomerKey"},
            "dnszones": {"nameServers": ["ns1.azure.test."]},
            "managedclusters": {"oidcIssuerProfile": {"enabled": True, "issuerURL": f"{URL}/{name}"}},
            "publicipaddresses": {"ipAddress": f"192.0.2.{len(name)}"},
            "registries": {"loginServer": f"{name}.azurecr.test"},
            "roleassignments": {"scope": id_.rpartition("/providers/")[0]},
            "roledefinitions": self._add_timestamps(id_.lower()),
            "subnets": {
                "privateEndpointNetworkPolicies": "Disabled",
                "privateLinkServiceNetworkPolicies": "Enabled",
            },
            "userassignedidentities": {
                "principalId": _uuid(id_),
                "clientId": _uuid(name),
                "tenantId": TENANT,
            },
            "vaults": {"vaultUri": f"https://{name}.vault.azure.test/"},
        }
        return generated.get(kind, {})

    def _add_timestamps(self, key: str) -> Document:
        """Source: https://learn.microsoft.com/en-us/rest/api/authorization/role-definitions/create-or-update"""
        now = datetime.now(UTC).isoformat(timespec="microseconds")
        created = self.resources.get(key, {}).get("properties", {}).get("createdOn", now)
        return {"createdOn": created, "updatedOn": now}

    def _respond_special(self, path: str, filter_: str, body: Document) -> Document | None:  # noqa: C901, PLR0911, PLR0912
        """Handle the paths that are not resources: logins, searches and instance views."""
        wanted = re.findall("'(.*?)'", filter_)
        match path.strip("/").split("/"):
            case ["metadata", "endpoints"]:
                return METADATA
            case [*_, "token"]:
                claims = json.dumps({"oid": TENANT, "tid": TENANT, "appid": TENANT}).encode()
                token = f"e30.{urlsafe_b64encode(claims).decode().rstrip('=')}.e30"
                return {"access_token": token, "token_type": "Bearer", "expires_in": 86400}
            case ["operations", status, ends_at]:
                return {"status": status if time.monotonic() >= float(ends_at) else "InProgress"}
            case ["subscriptions", id_]:
                return {"subscriptionId": id_, "tenantId": TENANT}
            case ["subscriptions", _, "providers"]:
                names = [*(f"Microsoft.{name}" for name in NAMESPACES.split()), "microsoft.insights"]
                return {"value": list(map(self._describe_namespace, names))}
            case ["subscriptions", _, "providers", name, *action] if action in ([], ["register"]):
                self.registered |= {name.lower()} if path.endswith("/register") else set()
                return self._describe_namespace(name)
            case ["subscriptions", _, "resources"] | ["subscriptions", _, "providers", _, "vaults"]:
                vaults = find_all(self.resources, "vaults")
                return {
                    "value": [each for each in vaults if "name eq" not in filter_ or each["name"] in wanted]
                }
            case ["subscriptions", id_, *_, "roleDefinitions"] if wanted:  # a built-in role
                role = f"/subscriptions/{id_}/providers/Microsoft.Authorization/roleDefinitions/{_uuid(wanted[0])}"
                self._store(role, {"properties": {"roleName": wanted[0], "type": "BuiltInRole"}})
                return {"value": [self._read(role.lower())]}
            case [*_, "checkNameAvailability"]:
                # Source: https://learn.microsoft.com/en-us/rest/api/containerregistry/registries/check-name-availability
                taken = [
                    each["name"] for each in find_all(self.resources, body["type"].rpartition("/")[2].lower())
                ]
                return {"nameAvailable": body["name"] not in taken}
            case [*_, "virtualMachines", _, "instanceView"]:
                # The power state is that of the VM, even while its node is booting or has failed. Source:
                # https://learn.microsoft.com/en-us/azure/virtual-machines/states-billing
                return {"statuses": [{"code": "PowerState/running"}]}
            case [*_, "dnsZones", _, "SOA", "@"]:
                return {"properties": {"SOARecord": {}}}
            case [*_, "listClusterUserCredential"]:
                cluster = {"name": "a", "cluster": {"server": URL, "certificate-authority-data": "YQ=="}}
                config = json.dumps({"clusters": [cluster], "users": [{"name": "a", "user": {"token": "a"}}]})
                return {
                    "kubeconfigs": [{"name": "clusterUser", "value": b64encode(config.encode()).decode()}]
                }
            case [*_, "accessPolicies", action]:
                vault = self.resources[path.lower().rsplit("/", 2)[0]]["properties"]
                (policy,) = body["properties"]["accessPolicies"]
                others = [each for each in vault["accessPolicies"] if each["objectId"] != policy["objectId"]]
                vault["accessPolicies"] = others if action == "remove" else [*others, policy]
                return body
        return None

    def _describe_namespace(self, name: str) -> Document:
        state = "Registered" if name.lower() in self.registered else "NotRegistered"
        return {"namespace": name, "registrationState": state}

    def _respond_vault(self, method: str, host: str, path: str, body: Document) -> Response:
        """Handle a Key Vault data plane request, if an access policy allows it."""
        if not path.startswith("/secrets/"):
            return (204, None, {}) if method == "DELETE" else MISSING
        (vault,) = (
            each for each in find_all(self.resources, "vaults") if host.startswith(f"{each['name']}.")
        )
        policies = [each for each in vault["properties"]["accessPolicies"] if each["objectId"] == TENANT]
        allowed = {name.lower() for each in policies for name in each["permissions"]["secrets"]}
        needed = "set" if method in {"PUT", "PATCH"} else method.lower()
        # Source: https://github.com/CDCgov/prime-reportstream/issues/17088
        require(needed in allowed, f"Forbidden: no secrets {needed} permission")
        url, path = f"https://{host}{path}", "/".join(path.split("/")[:3])
        key = f"{vault['id']}{path}".lower()
        if method == "GET" and url in self.resources.get(key, {}).get("versions", ()):
            return 200, self.resources[key] | {"id": url, "value": self.resources[key]["versions"][url]}, {}
        if method == "PUT":  # Each value is a new version: /rest/api/keyvault/secrets/set-secret.
            # Source: https://learn.microsoft.com/en-us/azure/key-vault/secrets/about-secrets
            value = body.get(
                "value", ""
            )  # a client first asks for the authentication challenge, without a body
            require(len(value.encode()) <= 25 * 1024, "BadParameter: the secret is too large")
            url = f"https://{host}{path}/{uuid4().hex}"
            body |= {"id": url, "versions": {url: value}}
        if needed == "set":
            self.resources[key] = merge(self.resources.get(key), body)
        if key not in self.resources:
            return MISSING
        return 200, self.resources.pop(key) if method == "DELETE" else self.resources[key], {}
