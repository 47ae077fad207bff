"""Fake DigitalOcean API with Droplets, tags and domain records."""

import gzip
import re
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from aether_infra.cluster.tags import node_tags
from aether_infra.digitalocean.nodes import DigitaloceanNodes, DigitaloceanSettings
from fake_node_apis.server import FakeCloud, Request, address, find_violation, serve

DROPLET = {
    "region": "fra1",
    "size": "s-4vcpu-8gb",
    "image": "ubuntu-24-04-x64",
    "vpc_uuid": "vpc",
    "tags": ["aether"],
    "user_data": b64encode(gzip.compress(b"#cloud-config")).decode(),
}
DROPLET_RULES = {
    # https://github.com/digitalocean/openapi, droplet_create.yml
    "name": r"[a-zA-Z0-9]?[a-z0-9A-Z.\-]*[a-z0-9A-Z]",
    "size": ".+",
    "image": ".+",
}
MISSING = 404, {"id": "not_found", "message": "The resource you requested could not be found."}


class FakeDigitalocean(FakeCloud):
    """One account. Lists return one item per page, to exercise pagination."""

    def __init__(self) -> None:
        super().__init__()
        self.droplets: dict[int, dict[str, Any]] = {}
        self.records: dict[int, dict[str, Any]] = {}

    def add(self, name: str, tags: list[str]) -> dict[str, Any]:
        id_ = next(self.numbers)
        addresses = [
            {"ip_address": "203.0.113.7", "type": "public"},
            {"ip_address": address(id_), "type": "private"},
        ]
        self.droplets[id_] = {
            "id": id_,
            "name": name,
            "status": "active",
            "size_slug": "s-4vcpu-8gb",
            "tags": tags,
            "created_at": "2026-12-01T12:00:00Z",
            "networks": {"v4": addresses},
        }
        return self.droplets[id_]

    def write_record(self, id_: int, body: dict[str, Any]) -> dict[str, Any]:
        """Store a record. The API drops a trailing dot, which terraform-provider-digitalocean has to add back."""
        self.records[id_] = {**body, "id": id_, "data": body["data"].removesuffix(".")}
        return {"domain_record": self.records[id_]}

    def handle(self, request: Request) -> tuple[int, Any]:
        body, query = request.body, request.query
        match request.method, request.path.removeprefix("/v2/").split("/"):
            case "GET", ["droplets"]:
                found = [
                    droplet
                    for droplet in self.droplets.values()
                    if query.get("tag_name") in (None, *droplet["tags"])
                    and query.get("name") in (None, droplet["name"])
                ]
                page = int(query.get("page", "1"))
                pages = {"next": "…"} if page < len(found) else {}
                return 200, {"droplets": found[page - 1 : page], "links": {"pages": pages}, "meta": {}}
            case "POST", ["droplets"]:
                if self.full_zones:
                    message = "Size is not available in this region."
                    return 422, {"id": "unprocessable_entity", "message": message}
                if problem := find_violation(body, DROPLET_RULES):
                    return 422, {"id": "unprocessable_entity", "message": problem}
                assert all(re.fullmatch(r"[a-zA-Z0-9:_-]{1,255}", tag) for tag in body["tags"]), body["tags"]
                assert body["user_data"] == "#cloud-config"
                return 202, {"droplet": self.add(body["name"], body["tags"])}
            case "DELETE", ["droplets", id_]:
                return (204, None) if self.droplets.pop(int(id_), None) else MISSING
            case "POST" | "DELETE", ["tags", "traffic", "resources"]:
                droplet = self.droplets.get(int(body["resources"][0]["resource_id"]))
                if droplet is None:
                    return MISSING
                others = [tag for tag in droplet["tags"] if tag != "traffic"]
                droplet["tags"] = [*others, "traffic"] if request.method == "POST" else others
                return 204, None
            case "GET", ["domains", "example.com", "records"]:
                found = [
                    each for each in self.records.values() if f"{each['name']}.example.com" == query["name"]
                ]
                return 200, {"domain_records": found, "links": {}, "meta": {}}
            case "POST", ["domains", "example.com", "records"]:
                # A CNAME record must be the only record of its name: RFC 2181, section 10.1.
                if body["type"] == "CNAME" and any(
                    each["name"] == body["name"] for each in self.records.values()
                ):
                    message = "CNAME records cannot share a name with other records."
                    return 422, {"id": "unprocessable_entity", "message": message}
                return 201, self.write_record(max(self.records, default=0) + 1, body)
            case "PUT", ["domains", "example.com", "records", id_] if int(id_) in self.records:
                return 200, self.write_record(int(id_), body)
            case "DELETE", ["domains", "example.com", "records", id_]:
                return (204, None) if self.records.pop(int(id_), None) else MISSING
        return MISSING


class DigitaloceanDeployment:
    config = ""
    zones = ("",)

    def __init__(self, cloud: FakeDigitalocean) -> None:
        self.cloud = cloud
        for name, number in (("orders", 1), ("orders", 2), ("orders", 3), ("other", 1)):
            tags = node_tags(name, "core", node_id=f"node-{number}")
            cloud.add(f"{name}-node-{number}", [f"{key}:{value}" for key, value in tags.items()])
        cloud.add("registry", ["aether-cluster:orders"])
        self._connect(DROPLET)

    def _connect(self, droplet: dict[str, Any]) -> None:
        settings = DigitaloceanSettings(
            cluster_name="orders",
            machine_template=droplet,
            load_balancer_tag="traffic",
            dns_zone="example.com",
        )
        self.nodes = DigitaloceanNodes(settings, self.cloud.url)

    def targets(self) -> set[str]:
        return {str(id_) for id_, droplet in self.cloud.droplets.items() if "traffic" in droplet["tags"]}

    def records(self) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for each in self.cloud.records.values():
            found.setdefault(f"{each['name']}.example.com", []).append(each["data"])
        return found

    def exhaust(self, zones: list[str]) -> None:
        self.cloud.full_zones = set(zones)

    def update_template(self) -> None:
        self._connect({**DROPLET, "size": "s-8vcpu-16gb"})


@contextmanager
def _open() -> Iterator[DigitaloceanDeployment]:
    cloud = FakeDigitalocean()
    with serve(cloud), pytest.MonkeyPatch.context() as patch:
        patch.setenv("DIGITALOCEAN_TOKEN", "test")
        yield DigitaloceanDeployment(cloud)


DEPLOYMENTS = {"digitalocean": _open}
