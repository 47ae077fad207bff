"""Fake Oracle Cloud API with compute instances, load balancer backends and DNS records."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from aether_infra.cluster.tags import node_tags
from aether_infra.oracle.nodes import OracleNodes, OracleSettings
from fake_node_apis.server import FakeCloud, Request, find_violation, serve

DOMAINS = ("Uocm:EU-FRANKFURT-1-AD-1", "Uocm:EU-FRANKFURT-1-AD-2")
MISSING = (
    404,
    {"code": "NotAuthorizedOrNotFound", "message": "Authorization failed or requested resource not found."},
)


REQUIRED = {
    # Source: `attribute_map` and the "[Required]" markers of the models in Oracle's SDK.
    "launch": {
        "instanceType": "compute",
        "launchDetails.compartmentId": ".+",
        "launchDetails.displayName": ".{1,255}",
    },
    "create backend": {"ipAddress": r"[\d.]+", "port": r"\d{1,5}"},
    "update backend": dict.fromkeys(("weight", "backup", "drain", "offline"), r"True|False|\d+"),
}


class FakeOracle(FakeCloud):
    """One compartment."""

    def __init__(self) -> None:
        super().__init__()
        self.instances: dict[str, dict[str, Any]] = {}
        self.pool: list[dict[str, Any]] = []
        self.tokens: dict[str, dict[str, Any]] = {}
        self.backends: dict[str, dict[str, Any]] = {}
        self.dns: dict[str, list[Any]] = {}

    def add(self, name: str, domain: str, tags: dict[str, str]) -> dict[str, Any]:
        id_ = f"ocid1.instance.{len(self.instances)}"
        self.instances[id_] = {
            "id": id_,
            "displayName": name,
            "availabilityDomain": domain,
            "shape": "VM.Standard.E5.Flex",
            "freeformTags": tags,
            "lifecycleState": "RUNNING",
            "timeCreated": "2026-12-01T12:00:00.000Z",
        }
        return self.instances[id_]

    def handle(self, request: Request) -> tuple[int, Any]:
        body, path = request.body, re.sub(r"^/\d{8}/", "", request.path).split("/")
        match request.method, path:
            case "GET", ["instances"]:
                return 200, list(self.instances.values())
            case "POST", ["instanceConfigurations", _, "actions", "launch"]:
                if problem := find_violation(body, REQUIRED["launch"]):
                    return 400, {"code": "InvalidParameter", "message": problem}
                details, token = body["launchDetails"], request.headers["opc-retry-token"]
                if len(token) > 64:  # https://docs.oracle.com/en-us/iaas/Content/API/Concepts/usingapi.htm
                    return 400, {"code": "InvalidParameter", "message": "opc-retry-token is too long"}
                if details["availabilityDomain"] in self.full_zones:
                    return 500, {"code": "InternalError", "message": "Out of host capacity."}
                if token not in self.tokens:
                    self.tokens[token] = self.add(
                        details["displayName"], details["availabilityDomain"], details["freeformTags"]
                    )
                return 200, self.tokens[token]
            case "DELETE", ["instances", id_]:
                if id_ not in self.instances:
                    return MISSING
                self.instances[id_]["lifecycleState"] = "TERMINATED"
                return 204, None
            case "PUT", ["instancePools", "pool"]:
                for instance in self.pool[body["size"] :]:
                    instance["lifecycleState"] = "TERMINATED"
                return 200, body
            case "GET", ["vnicAttachments"]:
                return 200, [
                    {"instanceId": id_, "vnicId": f"vnic.{id_}", "lifecycleState": "ATTACHED"}
                    for id_ in self.instances
                ]
            case "GET", ["vnics", id_]:
                return 200, {"id": id_, "privateIp": f"10.0.0.{id_.rpartition('.')[2]}"}
            case "GET", ["loadBalancers", "lb", "backendSets", "application", "backends"]:
                return 200, list(self.backends.values())
            case "POST", ["loadBalancers", "lb", "backendSets", "application", "backends"]:
                if problem := find_violation(body, REQUIRED["create backend"]):
                    return 400, {"code": "InvalidParameter", "message": problem}
                name = f"{body['ipAddress']}:{body['port']}"
                if name in self.backends:
                    return 400, {"code": "InvalidParameter", "message": f"{name} exists"}
                self.backends[name] = {
                    "name": name, "weight": 1, "drain": False, "backup": False, "offline": False, **body,
                }  # fmt: skip
                return 204, None
            case "PUT", ["loadBalancers", "lb", "backendSets", "application", "backends", name]:
                if problem := find_violation(body, REQUIRED["update backend"]):
                    return 400, {"code": "InvalidParameter", "message": problem}
                self.backends[name] |= body
                return 204, None
            case "DELETE", ["loadBalancers", "lb", "backendSets", "application", "backends", name]:
                return (204, None) if self.backends.pop(name, None) else MISSING
            case "PUT", ["zones", "zone", "records", name, "A"]:
                self.dns[name] = [each["rdata"] for each in body["items"]]
                return 200, body
        return 404, {"code": "NoRoute", "message": f"{request.method} {request.path}"}


class OracleDeployment:
    config = "tests/configs/oracle-vm-manager.toml"
    zones = DOMAINS

    def __init__(self, cloud: FakeOracle) -> None:
        self.cloud = cloud
        for name, number in (("orders", 1), ("orders", 2), ("orders", 3), ("other", 1)):
            cloud.add(f"{name}-node-{number}", DOMAINS[0], node_tags(name, "core", node_id=f"node-{number}"))
        cloud.add("registry", DOMAINS[0], {"aether-cluster": "orders"})
        self._connect("ocid1.instanceconfiguration.1")

    def _connect(self, configuration: str, worker_group: str = "") -> None:
        settings = OracleSettings(
            cluster_name="orders",
            region="eu-frankfurt-1",
            compartment_id="compartment",
            availability_domains=DOMAINS,
            instance_configuration_id=configuration,
            load_balancer_id="lb",
            backend_sets={"application": 8070},
            worker_group=worker_group,
            dns_zone_id="zone",
        )
        self.nodes = OracleNodes(settings, self.cloud.url)

    def targets(self) -> set[str]:
        return {each["ipAddress"] for each in self.cloud.backends.values() if not each["drain"]}

    def records(self) -> dict[str, list[str]]:
        return self.cloud.dns

    def exhaust(self, zones: list[str]) -> None:
        self.cloud.full_zones = set(zones)

    def add_worker_group(self, size: int) -> None:
        tags = node_tags("orders", "worker")
        self.cloud.pool = [self.cloud.add(f"inst-{number}", DOMAINS[0], tags) for number in range(size)]
        self._connect("ocid1.instanceconfiguration.1", "pool")

    def update_template(self) -> None:
        self._connect("ocid1.instanceconfiguration.2")


@contextmanager
def _open() -> Iterator[OracleDeployment]:
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048).private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.TraditionalOpenSSL,
        serialization.NoEncryption(),
    )
    config = {
        "user": "ocid1.user.oc1..a",
        "tenancy": "ocid1.tenancy.oc1..a",
        "fingerprint": ":".join(["00"] * 16),
        "key_file": "",
        "key_content": key.decode(),
        "region": "eu-frankfurt-1",
    }
    cloud = FakeOracle()
    with serve(cloud), pytest.MonkeyPatch.context() as patch:
        patch.setattr("oci.config.from_file", lambda: config)
        yield OracleDeployment(cloud)


DEPLOYMENTS = {"oracle": _open}
