"""A fake of Oracle Cloud's APIs. `oracle_rules` validates the requests."""

import re
import time
from itertools import count
from pathlib import Path
from typing import Any

import oracle_storage
from cloud_proxy import CloudApi, Document, Response, merge, require, walk
from oracle_rules import check_deletion, check_request

DOMAIN = "oracle.test"
HOME_REGION = "us-ashburn-1"
TIME = "2026-01-01T00:00:00Z"
IMAGE, SERVICES = "ocid1.image.oc1..linux", "ocid1.service.oc1..all"
PACKAGES = {
    "iaas": "core",
    "kms": "key_management",
    "objectstorage": "object_storage",
    "vaults": "vault",
    "containerengine": "container_engine",
}
"""Maps the first label of a host name to its SDK package, where they differ."""
STATES = {
    "core": "AVAILABLE",
    "artifacts": "AVAILABLE",
    "instance": "RUNNING",
    "instancepool": "RUNNING",
    "key": "ENABLED",
}
"""The lifecycle state of a ready resource by type or service, where it is not `ACTIVE`."""
OKE_IMAGES = [f"Oracle-Linux-8.10-{arm}2025.09.16-0-OKE-1.34.1-1330" for arm in ("", "aarch64-")]
CATALOG: dict[str, Any] = {
    "availabilityDomains": [
        {"name": f"test:AD-{number}", "compartmentId": "tenancy"} for number in (1, 2, 3)
    ],
    "bootVolumeAttachments": [],
    "clusterOptions": {"kubernetesVersions": ["v1.33.10", "v1.34.1"]},
    "images": [{"id": IMAGE}],
    "n": "namespace",
    "nodePoolOptions": {
        "sources": [{"sourceType": "IMAGE", "imageId": IMAGE, "sourceName": name} for name in OKE_IMAGES]
    },
    "privateIps": [],
    "regions": [{"key": "FRA", "name": "eu-frankfurt-1"}, {"key": "IAD", "name": HOME_REGION}],
    "services": [
        {"id": SERVICES, "name": "All FRA Services In Oracle Services Network", "cidrBlock": "all-services"}
    ],
    "tenancies": {"id": "ocid1.tenancy.oc1..test", "homeRegionKey": "IAD"},
    "volumeBackupPolicyAssignments": [],
}
"""The responses that are the same in every tenancy, by the first path segment."""
HEALTH_REFRESH_SECONDS = 180
"""Source: https://docs.oracle.com/en-us/iaas/Content/Balance/Tasks/load_balancer_health_management.htm"""
EMPTY: Document = {
    name: {} for name in ("definedTags", "extendedMetadata", "securityAttributes", "systemTags")
}
"""Fields that Oracle returns even if they are empty."""
MISSING: Response = (404, {"code": "NotAuthorizedOrNotFound", "message": "not found"}, {})


class OracleApi(CloudApi):
    """The fake. Its `resources` are keyed by OCID, or by path if they have none.

    Attributes:
        failing: matches the names of instances that fail with "Out of host capacity".
    """

    provider = "oracle/oci"
    slow = r"(POST|PUT) .*/(policies.*|listeners|addSecurityRules)"

    def __init__(self) -> None:
        super().__init__()
        self.resources = {IMAGE: {}, SERVICES: {}}
        self.failing = "(?!)"
        self._numbers = count(1)
        self._unresolved: set[str] = set()
        """Host names that fail their first lookup."""
        self._launched_at: dict[str, float] = {}
        self._health: dict[str, tuple[float, str]] = {}
        """When each backend's health was last refreshed, and the result."""
        self._past: dict[str, Document] = {}
        """Work requests, and deleted resources that are still readable."""

    def environment(self, key: Path) -> dict[str, str]:
        """Return the environment variables that point the provider at this fake."""
        login = {"OCI_TENANCY_OCID": "tenancy", "OCI_USER_OCID": "user", "OCI_FINGERPRINT": "00"}
        return {
            "OCI_DOMAIN_NAME_OVERRIDE": DOMAIN,
            "domain_name_override": DOMAIN,
            "OCI_PRIVATE_KEY_PATH": str(key),
            "CURL_CA_BUNDLE": str(key.with_name("authority.pem")),
            **login,
        }

    def add_existing(self, config: str) -> None:
        """Create the resources that a configuration references by OCID."""
        compartment = re.findall(r'compartment_id = "(.*?)"', config)[0]
        for id_ in re.findall(r'"(ocid1\..*?)"', config):
            self.resources[id_] = {"id": id_, "compartmentId": compartment, "cidrBlock": "10.9.0.0/16"}

    def respond(self, method: str, host: str, path: str, query: dict[str, str], body: Any) -> Response:  # noqa: PLR0911
        """Handle a request."""
        label, path = host.partition(".")[0], re.sub(r"^/\d{8}", "", path).rstrip("/")
        service = "load_balancer" if path.startswith("/loadBalancer") else PACKAGES.get(label, label)
        if host in self._unresolved:
            # Source: https://github.com/oracle/terraform-provider-oci/issues/1955
            require(method == "HEAD", f"lookup {host}: no such host")
            self._unresolved.remove(host)
            return 503, None, {}
        if re.match("/n/[^/]+/b", path):
            if method == "POST":
                check_request(self.resources, service, f"POST {path}", body)
            return oracle_storage.respond(self.resources, method, path, query, body)
        if method == "HEAD":
            return 404, None, {}
        if method == "GET":
            result = self._read(path, query)
            return MISSING if result is None else (200, result, {})
        # Source: https://github.com/oracle/terraform-provider-oci/issues/1596
        require(service != "identity" or HOME_REGION in host, "NotAllowed: go to your home region")
        check_request(self.resources, service, f"{method} {path}", body)
        if any(each not in self.resources for each in re.findall(r"ocid1\.[^/]+", path)):
            return MISSING
        if (result := self._act(method, path, body)) is not None:
            return 200, result, {}
        key = _key(re.sub("/(kmsKey|actions/changeCompartment)$", "", path))
        if method == "POST" and "/actions/" not in path:
            key = self._create(service, path, body)
            action, result = "create", self.resources[key]
        elif method == "DELETE":
            action, result = "delete", self._delete(key)
        else:
            action, result = "update", merge(self.resources[key], body)
            self.resources[key] = result
        self.events.append(f"{action} {_kind(key)} {result.get('displayName') or result.get('name')}")
        return 200, result, {} if service == "core" else self._add_work_request(action, key)

    def _read(self, path: str, query: dict[str, str]) -> Any:  # noqa: C901, PLR0911
        match path.split("/")[1:]:
            case [first, *_] if first in CATALOG:
                return CATALOG[first]
            case ["instances" | "policies" as collection]:
                found = (
                    each
                    for key, each in self.resources.items()
                    if key.startswith(f"ocid1.{_kind(f'/{collection}/')}.")
                )
                members = [
                    each
                    for key, each in self._past.items()
                    if key.endswith("/member") and key.partition("/")[0] in self.resources
                ]
                workers = members if collection == "instances" else []
                return [each for each in (*found, *workers) if query.get("name") in {None, each.get("name")}]
            case ["instances", id_] if self._is_booting(id_):
                return self.resources[id_] | {
                    "lifecycleState": "PROVISIONING"
                }  # source: the model `Instance`
            case [*_, "backends", name, "health"]:
                return {"status": self._read_health(name.partition(":")[0]), "healthCheckResults": []}
            case ["vnicAttachments"]:  # in this fake, a VNIC shares its instance's OCID
                return [{"vnicId": query["instanceId"], "lifecycleState": "ATTACHED"}]
            case ["vnics", id_] if id_ in self.resources:
                return {"id": id_, "isPrimary": True, **self.resources[id_]["createVnicDetails"]}
            case ["loadBalancers", id_] if id_ in self.resources:
                listeners = {each["name"]: each for each in self._list(f"{path}/listeners")}
                return self.resources[id_] | {"listeners": listeners}
            case [*_, "backendSets", _] if path in self.resources:
                return self.resources[path] | {"backends": self._list(f"{path}/backends")}
            case ["instancePools", id_, "instances"] if id_ in self.resources:
                return [self._past[f"{id_}/member"]]
            case [*_, "securityRules"]:
                return self._list(path)
            case ["zones", _, "records", *_]:
                return self.resources.get(path, {"items": []})
        return self.resources.get(_key(path)) or self._past.get(_key(path))

    def _is_booting(self, id_: str) -> bool:
        return id_ in self.resources and time.monotonic() < self._launched_at.get(id_, 0) + self.boot_seconds

    def _read_health(self, address: str) -> str:
        """The status of a backend as of its last refresh."""
        if (
            address not in self._health
            or time.monotonic() > self._health[address][0] + HEALTH_REFRESH_SECONDS
        ):
            found = [key for key, each in self.resources.items() if ("privateIp", address) in walk(each)]
            self._health[address] = (
                time.monotonic(),
                "OK" if found and not self._is_booting(found[0]) else "CRITICAL",
            )
        return self._health[address][1]

    def replace_workers(self) -> None:
        """Terminate the members of the instance pools, which launch new ones from their current configuration."""
        for key, pool in self.resources.items():
            if _kind(key) == "instancepool":
                self._launch_member(pool)

    def list_instances(self) -> list[Document]:
        """The running instances, including the members of pools."""
        instances: list[Document] = self._read("/instances", {})
        return instances

    def _launch_member(self, pool: Document) -> None:
        """A member keeps the configuration that it was launched with. Source: the model `InstanceSummary`."""
        configuration = self.resources[pool["instanceConfigurationId"]]
        self._past[f"{pool['id']}/member"] = configuration["instanceDetails"]["launchDetails"] | {
            "id": f"worker-{next(self._numbers)}",
            "state": "Running",
            "lifecycleState": "RUNNING",
            "availabilityDomain": "test:AD-1",
            "region": "fra",
            "timeCreated": TIME,
            "instanceConfigurationId": configuration["id"],
        }

    def _list(self, collection: str) -> list[Document]:
        return [each for key, each in self.resources.items() if key.rpartition("/")[0] == collection]

    def _act(self, method: str, path: str, body: Document) -> Any:
        """Handle a request that does not simply create, update or delete one resource."""
        match path.split("/")[1:]:
            case [groups, id_, "actions", action] if action.endswith("SecurityRules"):
                rules = [{"id": str(next(self._numbers)), **each} for each in body.get("securityRules", ())]
                for rule in rules:
                    self.resources[f"/{groups}/{id_}/securityRules/{rule['id']}"] = rule
                    self.events.append(f"create rule {rule['description']}")
                for number in body.get("securityRuleIds", ()):
                    rule = self.resources.pop(f"/{groups}/{id_}/securityRules/{number}")
                    self.events.append(f"delete rule {rule['description']}")
                return {"securityRules": rules}
            case [_, id_, "actions", "scheduleDeletion"]:
                self._past[id_] = self._delete(id_) | {"lifecycleState": "PENDING_DELETION"}
                return self._past[id_]
            case [*_, "kubeconfig", "content"]:
                cluster = {"server": f"https://{DOMAIN}", "certificate-authority-data": "YQ=="}
                return {"clusters": [{"cluster": cluster}]}
            case ["zones", _, "records", name, _]:
                items = [each for each in body.get("items", ()) if each.get("operation", "ADD") == "ADD"]
                self.resources[path] = {"items": items}
                self.events.append(f"{'create' if items else 'delete'} record {name}")
                return self.resources[path] if items and method != "DELETE" else self.resources.pop(path)
        return None

    def _create(self, service: str, path: str, body: Document) -> str:
        # Source: https://github.com/jpetazzo/ampernetacle/issues/54
        require(not re.fullmatch(self.failing, body.get("displayName", "")), "Out of host capacity")
        kind, number = _kind(f"{path}/"), next(self._numbers)
        if path.startswith(("/loadBalancers/", "/clusters/", "/tagNamespaces/")):
            name = body.get("name") or body.get("addonName") or f"{body['ipAddress']}:{body['port']}"
            key, body["name"] = f"{path}/{name}", name
            # Source: `name` of the models `Backend`, `CreateBackendSetDetails`, `CreateListenerDetails` and
            # `CreateRuleSetDetails`.
            require(kind == "addon" or key not in self.resources, f"Conflict: {name} exists")
        else:
            key = body["id"] = f"ocid1.{kind}.oc1..{number:a>60}"
        generated: dict[str, Document] = {
            "instancepool": {
                "loadBalancers": [
                    each | {"id": "1", "lifecycleState": "ATTACHED"}
                    for each in body.get("loadBalancers") or ()
                ],
            },
            "loadbalancer": {
                "ipAddresses": [{"ipAddress": "10.0.4.2", "isPublic": not body.get("isPrivate")}]
            },
            "repository": {"namespace": CATALOG["n"]},
            "log": {"logGroupId": path.split("/")[-2]},
            "publicip": {"ipAddress": f"192.0.2.{number % 256}"},
            "tag": {"id": f"ocid1.tagdefinition.oc1..{number}", "tagNamespaceId": path.split("/")[-2]},
            "vault": {"managementEndpoint": f"https://kms.{DOMAIN}"},
            "vcn": {"cidrBlock": body.get("cidrBlocks", [""])[0], "defaultSecurityListId": f"{key}-list"},
            "zone": {"nameservers": [{"hostname": f"ns1.{DOMAIN}"}]},
        }
        self._launched_at[key] = time.monotonic()
        if kind == "instancepool":
            self._launch_member(body)
        if kind == "autoscalingconfiguration":  # source: `initial` of the model `Capacity`
            self.resources[body["resource"]["id"]]["size"] = body["policies"][0]["capacity"]["initial"]
        if kind == "vault":
            self._unresolved.add(f"kms.{DOMAIN}")
        if kind == "vcn":
            self.resources[f"{key}-list"] = {"id": f"{key}-list", "vcnId": key, "lifecycleState": "AVAILABLE"}
        state = STATES.get(kind) or STATES.get(service, "ACTIVE")
        self.resources[key] = (
            EMPTY | body | {"lifecycleState": state, "timeCreated": TIME, **generated.get(kind, {})}
        )
        return key

    def _delete(self, key: str) -> Document:
        check_deletion(self.resources, key)
        resource = self.resources[key]
        for each in [each for each in self.resources if re.search(f"{re.escape(key)}($|/|-list)", each)]:
            del self.resources[each]
        return resource

    def _add_work_request(self, action: str, key: str) -> dict[str, str]:
        """Add a completed work request for a change, and return its response header."""
        id_ = f"ocid1.loadbalancerworkrequest.oc1..{next(self._numbers)}"
        self._past[id_] = {
            "id": id_,
            "status": "SUCCEEDED",
            "lifecycleState": "SUCCEEDED",
            "timeFinished": TIME,
            "loadBalancerId": re.findall(r"ocid1\.[^/]+", key)[0],
            "resources": [{"entityType": _kind(key), "actionType": f"{action.upper()}D", "identifier": key}],
        }
        return {"opc-work-request-id": id_}


def _key(path: str) -> str:
    name = path.rpartition("/")[2]
    return name if name.startswith("ocid1.") else path


def _kind(key: str) -> str:
    """The type of a resource, such as `policy`."""
    if key.startswith("ocid1."):
        return key.split(".")[1]
    return re.sub("ies$", "y", key.split("/")[-2].lower()).removesuffix("s")
