"""Fake Compute Engine and Cloud DNS."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from discovery import find_problems
from google.auth.credentials import AnonymousCredentials

from aether_infra.cluster.tags import node_tags
from aether_infra.gcp.nodes import GcpNodes, GcpSettings
from fake_node_apis.server import FakeCloud, Request, address, serve

ZONES = ["europe-west4-a", "europe-west4-b", "europe-west4-c"]


NAME = r"[a-z](?:[-a-z0-9]{0,61}[a-z0-9])?"
"""Pattern of `Instance.name` in https://compute.googleapis.com/$discovery/rest?version=v1"""


def error(status: int, reason: str) -> tuple[int, Any]:
    return status, {"error": {"code": status, "message": reason, "errors": [{"reason": reason}]}}


class FakeGcp(FakeCloud):
    """The instances, instance groups and DNS records of one project."""

    def __init__(self) -> None:
        super().__init__()
        self.instances: dict[tuple[str, str], dict[str, Any]] = {}
        self.groups: dict[str, set[str]] = {zone: set() for zone in ZONES}
        self.records: dict[tuple[str, str], dict[str, Any]] = {}
        self.operations: dict[str, Any] = {}

    def add(self, zone: str, name: str, labels: dict[str, str]) -> None:
        number = next(self.numbers)
        assert all(re.fullmatch(r"[a-z0-9_-]{0,63}", value) for value in labels.values()), labels
        self.instances[zone, name] = {
            "id": str(number),
            "name": name,
            "labels": labels,
            "status": "RUNNING",
            "zone": f"zones/{zone}",
            "machineType": f"zones/{zone}/machineTypes/e2-standard-4",
            "creationTimestamp": "2026-12-01T12:00:00.000-08:00",
            "networkInterfaces": [{"networkIP": address(number)}],
        }

    def operation(self, zone: str, code: str = "") -> tuple[int, Any]:
        name = f"operation-{len(self.operations)}"
        self.operations[name] = {"name": name, "zone": zone, "status": "EXECUTED_FAILURES"}
        if code:
            self.operations[name]["error"] = {"errors": [{"code": code, "message": "no capacity"}]}
        return 200, {"name": name, "zone": zone, "status": "RUNNING"}

    def handle(self, request: Request) -> tuple[int, Any]:
        body, parts = (
            request.body,
            re.sub(r"^/(compute|dns)/v1/projects/project/", "", request.path).split("/"),
        )
        _, api, _, path = request.path.split("/", 3)
        for problem in find_problems(api, f"{request.method} {path}", request.query, body):
            return error(400, problem)
        match request.method, parts:
            case "POST", ["regions", "europe-west4", "instanceGroupManagers", "old", "resize"]:
                for key in [key for key in self.instances if key[1].startswith("old-")][
                    int(request.query["size"]) :
                ]:
                    del self.instances[key]
                return self.operation(ZONES[0])
            case "GET", ["aggregated", "instances"]:
                cluster = re.fullmatch(r'labels\.aether-cluster="(.*)"', request.query["filter"])[1]  # type: ignore[index]
                found = [
                    each
                    for each in self.instances.values()
                    if each["labels"].get("aether-cluster") == cluster
                ]
                return 200, {
                    "items": {"zones/a": {"instances": found}, "zones/b": {"warning": {"code": "NO_RESULTS"}}}
                }
            case "POST", ["zones", zone, "instances"]:
                # By name or id: https://cloud.google.com/compute/docs/reference/rest/v1/instances/insert
                if not re.fullmatch(
                    rf"projects/project/global/instanceTemplates/({NAME}|\d+)",
                    request.query["sourceInstanceTemplate"],
                ):
                    return error(400, f"invalid template {request.query['sourceInstanceTemplate']}")
                if (zone, body["name"]) in self.instances:
                    return error(409, "alreadyExists")
                if zone in self.full_zones:
                    return self.operation(zone, "ZONE_RESOURCE_POOL_EXHAUSTED")
                self.add(zone, body["name"], body["labels"])
                return self.operation(zone)
            case "DELETE", ["zones", zone, "instances", name]:
                found = self.instances.pop((zone, name), None)
                return self.operation(zone) if found else error(404, "notFound")
            case "POST", ["zones", _, "operations", name, "wait"]:
                return 200, self.operations[name]
            case "POST", ["zones", zone, "instanceGroups", "workers", change]:
                name = body["instances"][0]["instance"].rpartition("/")[2]
                if (name in self.groups[zone]) == (change == "addInstances"):
                    return error(400, "memberAlreadyExists" if change == "addInstances" else "memberNotFound")
                self.groups[zone] ^= {name}
                return self.operation(zone)
            case "GET", ["managedZones", "example", "rrsets"]:
                return 200, {"rrsets": list(self.records.values())}
            case "POST", ["managedZones", "example", "changes"]:
                for each in body.get("deletions", ()):
                    assert self.records.pop((each["name"], each["type"]))["rrdatas"] == each["rrdatas"]
                for each in body.get("additions", ()):
                    assert (each["name"], each["type"]) not in self.records
                    self.records[each["name"], each["type"]] = each
                return 200, {"id": "1", "status": "pending", "startTime": "2026-12-01T12:00:00.000Z"}
        return error(404, f"{request.method} {request.path}")


class GcpDeployment:
    config = "tests/configs/gcp-vm-manager.toml"
    zones = ZONES

    def __init__(self, cloud: FakeGcp) -> None:
        self.cloud = cloud
        for number, zone in enumerate(ZONES, 1):
            cloud.add(zone, f"orders-node-{number}", node_tags("orders", "core", node_id=f"node-{number}"))
        cloud.add(ZONES[0], "other-node-1", node_tags("other", "core", node_id="node-1"))
        cloud.add(ZONES[0], "registry", {"aether-cluster": "orders"})
        self._connect("1001")

    def _connect(self, template: str) -> None:
        settings = GcpSettings(
            cluster_name="orders",
            project="project",
            zones=ZONES,
            instance_template=f"projects/project/global/instanceTemplates/worker?uniqueId={template}",
            instance_groups=dict.fromkeys(ZONES, "workers"),
            dns_zone="example",
            worker_group="old",
        )
        self.nodes = GcpNodes(settings, self.cloud.url)

    def targets(self) -> set[str]:
        names = set().union(*self.cloud.groups.values())
        return {
            f"{each['id']}-{each['name']}" for each in self.cloud.instances.values() if each["name"] in names
        }

    def records(self) -> dict[str, list[str]]:
        return {name.rstrip("."): each["rrdatas"] for (name, _), each in self.cloud.records.items()}

    def exhaust(self, zones: list[str]) -> None:
        self.cloud.full_zones = set(zones)

    def update_template(self) -> None:
        self._connect("1002")


@contextmanager
def _open() -> Iterator[GcpDeployment]:
    cloud = FakeGcp()
    with serve(cloud), pytest.MonkeyPatch.context() as patch:
        patch.setattr("google.auth.default", lambda **_: (AnonymousCredentials(), None))
        yield GcpDeployment(cloud)


DEPLOYMENTS = {"gcp": _open}
