"""A fake of DigitalOcean's API for Terraform. Run it as `python digitalocean_api.py PORT`.

It stores each resource, and rejects invalid values, missing fields and missing dependencies. Unless noted, the rules
come from `specification/resources` in https://github.com/digitalocean/openapi (as of 2026-08). Given a checkout of that
repository, it also validates requests against it: see `digitalocean_specification.py`. The account owns example.com.
`PUT /fake` changes `CONDITIONS`, and lists the resources. `DELETE /fake` deletes them all.
"""

# The handlers have one branch per request type, and `http.server` dictates their names.
# ruff: noqa: C901, N815

import json
import re
import time
import uuid
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler
from ipaddress import ip_network
from itertools import count
from typing import Any, Final
from urllib.parse import parse_qsl, unquote, urlsplit

import digitalocean_spaces
from digitalocean_specification import find_problems
from emulators import serve
from jsonschema import Draft202012Validator

type Document = dict[str, Any]


def fields(required: str, **properties: Any) -> Document:
    """The schema of an object."""
    return {"type": "object", "required": required.split(), "properties": properties}


def choice(*values: str) -> Document:
    """The schema of an enumeration."""
    return {"enum": list(values)}


def between(minimum: float, maximum: float) -> Document:
    """The schema of a number."""
    return {"type": "number", "minimum": minimum, "maximum": maximum}


def like(pattern: str) -> Document:
    """The schema of a string that matches a pattern."""
    return {"type": "string", "pattern": f"^(?:{pattern})$"}


REGION: Final = like(r"[a-z]{3}\d")
TAGS: Final = {"type": ["array", "null"], "items": like(r"[\w:-]{1,255}")}
CIDR: Final = like(r"\d+(?:\.\d+){3}/\d+")
HOST_NAME: Final = like(r"[A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?")
FIREWALL_RULE: Final = fields(
    "protocol", protocol=choice("tcp", "udp", "icmp"), ports=like(r"\d+(?:-\d+)?|all")
)
FORWARDING_RULE: Final = fields(
    "entry_protocol entry_port target_protocol target_port",
    entry_protocol=choice("http", "https", "http2", "http3", "tcp", "udp"),
    entry_port=between(1, 65535),
    target_protocol=choice("http", "https", "http2", "tcp", "udp"),
    target_port=between(1, 65535),
)
NODE_POOL: Final = fields("name size count", name=HOST_NAME, count=between(1, 512), tags=TAGS)
DROPLET: Final = {
    "region": REGION,
    "tags": TAGS,
    "vpc_uuid": {"type": "string"},
    "user_data": {"type": "string", "maxLength": 64 * 1024},
}
SCHEMAS: Final[dict[str, Document]] = {
    "vpcs": fields("name region", name=like(r"[A-Za-z0-9.-]+"), region=REGION, ip_range=CIDR),
    "tags": fields("name", name=TAGS["items"]),
    "account/keys": fields("name public_key", public_key=like(r"ssh-\w+ [A-Za-z0-9+/=]+(?: .*)?")),
    "registry": fields(
        "name subscription_tier_slug",
        name=like("[a-z0-9-]{1,63}"),
        subscription_tier_slug=choice("starter", "basic", "professional"),
        region=choice("nyc3", "sfo3", "ams3", "sgp1", "fra1"),
    ),
    "certificates": fields("name", name=like(r"[\w.-]+"), type=choice("custom", "lets_encrypt")),
    "load_balancers": fields(
        "forwarding_rules",
        name=HOST_NAME,
        region=REGION,
        size_unit=between(1, 100),
        network=choice("EXTERNAL", "INTERNAL"),
        type=choice("REGIONAL", "REGIONAL_NETWORK", "GLOBAL"),
        http_idle_timeout_seconds=between(30, 600),
        tls_cipher_policy=choice("DEFAULT", "STRONG"),
        forwarding_rules={"type": "array", "minItems": 1, "items": FORWARDING_RULE},
        # Thresholds: https://docs.digitalocean.com/products/networking/load-balancers/details/limits (as of 2026-11)
        health_check=fields(
            "protocol port",
            protocol=choice("http", "https", "tcp"),
            port=between(1, 65535),
            path=like("/.*"),
            check_interval_seconds=between(3, 300),
            response_timeout_seconds=between(3, 300),
            unhealthy_threshold=between(2, 10),
            healthy_threshold=between(2, 10),
        ),
    ),
    "firewalls": fields(
        "name",
        name=like(r"[A-Za-z0-9][A-Za-z0-9.-]+"),
        inbound_rules={"type": ["array", "null"], "items": FIREWALL_RULE},
        outbound_rules={"type": ["array", "null"], "items": FIREWALL_RULE},
    ),
    "volumes": fields(
        "name size_gigabytes region",
        name=like("[a-z][a-z0-9-]{0,63}"),
        size_gigabytes=between(1, 16384),
        region=REGION,
        tags=TAGS,
    ),
    "droplets": fields("name region size image", name=HOST_NAME, **DROPLET),
    "droplets/autoscale": fields(
        "name config droplet_template",
        config=fields(
            "",
            min_instances=between(0, 500),
            max_instances=between(0, 1000),
            target_number_instances=between(0, 1000),
            target_cpu_utilization=between(0, 1),
            cooldown_minutes=between(0, 20),
        ),
        droplet_template=fields("region image size ssh_keys", **DROPLET),
    ),
    "kubernetes/clusters": fields(
        "name region version node_pools",
        name=HOST_NAME,
        region=REGION,
        version=like(r"1\.\d+\.\d+-do\.\d+"),
        node_pools={"type": "array", "minItems": 1, "items": NODE_POOL},
    ),
    "node_pools": NODE_POOL,
    "records": fields("type name data", type=choice("A", "AAAA", "CNAME", "TXT"), ttl=between(30, 2**31)),
    "projects": fields("name purpose", name={"type": "string", "maxLength": 175}),
    "monitoring/alerts": fields(
        "alerts compare description enabled entities tags type value window",
        compare=choice("GreaterThan", "LessThan"),
        window=choice("5m", "10m", "30m", "1h"),
        type=like(r"v1/(?:insights/(?:droplet|lbaas|autoscale)|dbaas/alerts)/\w+"),
    ),
    "uptime/checks": fields("", type=choice("ping", "http", "https"), target=like(r"https?://.+")),
    "alerts": fields(
        "", type=choice("latency", "down", "down_global", "ssl_expiry"), period=like(r"\d+[mh]")
    ),
}
"""The schema of a create request, by collection."""
SINGULAR: Final = {
    "account/keys": "ssh_key",
    "droplets/autoscale": "autoscale_pool",
    "kubernetes/clusters": "kubernetes_cluster",
    "monitoring/alerts": "policy",
    "node_pools": "node_pool",
    "records": "domain_record",
    "registry": "registry",
    "uptime/checks": "check",
}
"""The key of a resource in a response, where it is not the collection's name without the final s."""
RESERVED_NETWORKS: Final = ("10.244.0.0/16", "10.245.0.0/16", "10.246.0.0/24", "10.229.0.0/16")
"""Source: https://docs.digitalocean.com/products/networking/vpc/details/limits/ (as of 2026-11)."""
SLOW_SECONDS: Final = 1
"""Delay for resources that others reference by name, to expose missing dependencies."""
VERSION: Final = "1.34.1-do.0"
ACTION: Final = {"id": 1, "status": "completed", "completed_at": "2026-01-01T00:00:00Z"}
DOMAIN: Final = {"name": "example.com", "ttl": 1800, "zone_file": ""}

TEAM: Final = "99525feb-0000-4000-8000-000000000001"
UNIQUE_NAMES: Final = {"certificates", "node_pools", "projects", "vpcs"}
"""The specification does not say so of node pools, so the fake may be stricter than DigitalOcean."""
CONDITIONS: Document = {"boot_seconds": 0, "failing": "(?!)", "deleting_reads": 1}
"""How long a Droplet is `new`, and a pattern of the requests that fail, such as `POST droplets`. A Droplet is then
`active` whatever its node does, because the status is only that of the VM. `deleting_reads` is how often a deleted
autoscale pool is still found."""
CREATED_AT: dict[str, float] = {}
DELETING: dict[str, list[Document]] = {}
"""For each deleted autoscale pool, what the next reads still find."""
NUMBERS: Final = count(1000)

RESOURCES: dict[str, dict[str, Document]] = {}
"""All resources by collection and ID. A nested collection is keyed by its full path."""


def all_in(collection: str) -> list[Document]:
    """List the resources in a collection."""
    return list(RESOURCES.get(collection, {}).values())


def exists(collection: str, id_: str) -> bool:
    """Whether a resource exists, by id or name."""
    return any(
        str(id_) in {str(each.get("id")), each.get("name"), each.get("fingerprint")}
        for each in all_in(collection)
    )


def missing(body: Document) -> Iterator[str]:
    """Yield the dependencies of a create request that do not exist."""
    wanted = [("vpcs", body.get("vpc_uuid"))]
    wanted += [
        ("tags", body.get("tag")),
        *(("tags", tag) for tag in body.get("tags") or [] if "inbound_rules" in body),
    ]
    wanted += [("account/keys", key) for key in body.get("ssh_keys") or [] if not str(key).isdecimal()]
    wanted += [("certificates", rule.get("certificate_id")) for rule in body.get("forwarding_rules", [])]
    wanted += [
        ("volumes", each["id"] if isinstance(each, dict) else each) for each in body.get("volumes") or []
    ]
    for rule in body.get("inbound_rules") or []:
        wanted += [("load_balancers", id_) for id_ in rule["sources"].get("load_balancer_uids", [])]
        wanted += [("tags", tag) for tag in rule["sources"].get("tags", [])]
    for collection, id_ in wanted:
        if id_ and not exists(collection, id_):
            yield f"{collection}: {id_} does not exist"


def conflicts(collection: str, body: Document) -> Iterator[str]:
    """Yield the conflicts of a create request with the account or with other resources."""
    if collection == "registry" and all_in("registry"):
        yield "an account has only one registry"
    others = [each for path in list(RESOURCES) if path.endswith(collection) for each in all_in(path)]
    if collection in UNIQUE_NAMES and any(each["name"] == body["name"] for each in others):
        yield f"the name {body['name']} is already in use"
    if collection == "vpcs" and body.get("ip_range"):
        ranges = [*RESERVED_NETWORKS, *(each["ip_range"] for each in all_in("vpcs"))]
        if any(ip_network(body["ip_range"]).overlaps(ip_network(other)) for other in ranges):
            yield f"{body['ip_range']} overlaps another network"
    for name in body.get("dns_names") or []:
        if not f".{name}".endswith(f".{DOMAIN['name']}"):
            yield f"the account's DNS has no domain of {name}"
    for each in all_in("vpcs"):
        if each["id"] == body.get("vpc_uuid") and body.get("region", each["region"]) != each["region"]:
            yield "the VPC is in another region"
    for rule in body.get("forwarding_rules", []):
        if (
            rule["entry_protocol"] == "https"
            and not rule.get("certificate_id")
            and not rule.get("tls_passthrough")
        ):
            yield "a forwarding rule for HTTPS needs a certificate"
    for each in all_in("droplets"):
        if set(each.get("volume_ids", [])) & {volume["id"] for volume in body.get("volumes") or []}:
            yield f"a volume is attached to {each['name']}"


def complete(collection: str, body: Document) -> Document:
    """Add the server-generated fields to a new resource."""
    number = next(NUMBERS)
    common = {"id": str(uuid.uuid4()), "created_at": "2026-01-01T00:00:00Z", "status": "active"}
    region = {"slug": body.get("region"), "name": "", "features": [], "sizes": [], "available": True}
    extra: dict[str, Document] = {
        "account/keys": {"id": number, "fingerprint": f"3b:16:{number}"},
        "certificates": {"state": "verified", "sha1_fingerprint": "aa", "not_after": "2027-01-01T00:00:00Z"},
        "droplets": {
            "id": number,
            "region": region,
            "image": {"id": 1, "slug": body.get("image")},
            "size": {"slug": body.get("size")},
            "size_slug": body.get("size"),
            "memory": 8192,
            "vcpus": 4,
            "disk": 160,
            "features": ["monitoring", "private_networking"],
            "volume_ids": [each["id"] for each in body.get("volumes") or []],
            "networks": {
                "v4": [
                    {"ip_address": f"10.130.0.{number % 250}", "type": "private"},
                    {"ip_address": f"203.0.113.{number % 250}", "type": "public"},
                ]
            },
        },
        "kubernetes/clusters": {
            "endpoint": "https://cluster.example.com",
            "ipv4": "203.0.113.10",
            "status": {"state": "running"},
            "node_pools": [complete("node_pools", pool) for pool in body.get("node_pools", [])],
        },
        "load_balancers": {"ip": "203.0.113.9", "region": region},
        "monitoring/alerts": {"uuid": common["id"]},
        "node_pools": {
            "count": body.get("count") or body.get("min_nodes"),
            "nodes": [
                {
                    "id": str(uuid.uuid4()),
                    "name": f"{body.get('name')}-{index}",
                    "status": {"state": "running"},
                }
                for index in range(body.get("count") or body.get("min_nodes") or 0)
            ],
        },
        "projects": {"owner_id": 1, "owner_uuid": TEAM},
        "records": {"id": number},
        "registry": {"storage_usage_bytes": 0},
        "tags": {
            "resources": {"count": 0}
            | {
                kind: {"count": 0}
                for kind in ("droplets", "images", "volumes", "volume_snapshots", "databases")
            }
        },
        "volumes": {"region": region, "droplet_ids": []},
        "vpcs": {"urn": f"do:vpc:{common['id']}", "default": False},
    }
    return {**common, **body, **extra.get(collection, {})}


class Api(BaseHTTPRequestHandler):
    """The API under `/v2/`."""

    protocol_version = "HTTP/1.1"

    def respond(self, content: Document | None = None, status: int = 200) -> None:
        """Send a response."""
        body = b"" if content is None else json.dumps(content).encode()
        self.send_response(204 if content is None else status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def reject(self, status: int, message: str) -> None:
        """Send an error."""
        print("rejected:", message, flush=True)  # noqa: T201 - a log
        self.respond({"id": "unprocessable_entity", "message": message}, status)

    def handle_request(self) -> None:
        """Validate and execute one request."""
        length = int(self.headers.get("Content-Length") or 0)
        content = self.rfile.read(length)
        if self.headers["Host"].endswith(digitalocean_spaces.DOMAIN):
            self.serve_spaces(content)
            return
        body = json.loads(content or "{}")
        url = urlsplit(self.path)
        path, query = unquote(url.path).removeprefix("/v2/").strip("/"), dict(parse_qsl(url.query))
        print(self.command, path, json.dumps(body)[:300], flush=True)  # noqa: T201 - a log
        if url.path == "/fake":
            CONDITIONS.update(body)
            if self.command == "DELETE":
                RESOURCES.clear()
            self.respond({name: [each.get("name") for each in all_in(name)] for name in list(RESOURCES)})
        elif re.fullmatch(CONDITIONS["failing"], f"{self.command} {path}"):
            self.reject(422, "The service is currently unavailable")
        elif not self.headers.get("Authorization", "").removeprefix("Bearer ").strip():
            self.reject(401, "Unable to authenticate you")
        elif problems := list(find_problems(self.command, f"/v2/{path}", body)):
            self.reject(422, "; ".join(problems))
        elif not self.serve_fixed(path):
            collection, id_ = self.split(path)
            if self.command == "POST":
                self.create(collection, body)
            elif self.command in {"PUT", "PATCH"}:
                self.change(collection, id_, body)
            elif self.command == "DELETE":
                self.delete(collection, id_)
            else:
                self.find(collection, id_, query)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = do_HEAD = handle_request

    def serve_spaces(self, content: bytes) -> None:
        """Handle a request for a bucket or an object."""
        url = urlsplit(self.path)
        request = (self.command, unquote(url.path).lstrip("/"))
        query = dict(parse_qsl(url.query, keep_blank_values=True))
        buckets = RESOURCES.setdefault("buckets", {})
        status, body, headers = digitalocean_spaces.respond(buckets, request, query, self.headers, content)
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    def serve_fixed(self, path: str) -> bool:
        """Serve the responses that are the same in every account. Returns whether the path was one of them."""
        responses: dict[str, Document] = {
            "domains": {"domains": [DOMAIN], "links": {}, "meta": {"total": 1}},
            f"domains/{DOMAIN['name']}": {"domain": DOMAIN},
            "kubernetes/options": {
                "options": {"versions": [{"slug": VERSION, "kubernetes_version": VERSION.partition("-")[0]}]}
            },
            "projects/default": {"project": {"id": "first", "is_default": True, "owner_uuid": TEAM}},
            "registries/subscription": {"subscription": {"tier": {"slug": "basic"}}},
            "registry/subscription": {"subscription": {"tier": {"slug": "basic"}}},
        }
        if path == "kubernetes/registry":  # clusters that can pull its images
            self.respond()
            return True
        if path.endswith("docker-credentials"):
            responses[path] = {"auths": {"registry.digitalocean.com": {"auth": "YTpi"}}}
        if path.endswith("/kubeconfig"):
            responses[path] = {}
        if path.endswith("/credentials"):
            responses[path] = {
                "server": "https://cluster.example.com",
                "certificate_authority_data": "YQ==",
                "token": "t",
            }
        if path in responses:
            self.respond(responses[path])
        return path in responses

    def split(self, path: str) -> tuple[str, str]:
        """Split a path into collection and ID."""
        path = re.sub("^registries/", "registry/", path).removesuffix("/dangerous")
        parent, _, last = path.rpartition("/")
        known = any(
            path == name or path.endswith(f"/{name}")
            for name in [*SCHEMAS, "members", "actions", "resources"]
        )
        return (path, "") if known else (parent, last)

    def create(self, collection: str, body: Document) -> None:
        """Create a resource, if the specification allows it."""
        kind = next((name for name in SCHEMAS if collection == name or collection.endswith(f"/{name}")), "")
        if collection.endswith("/resources"):
            urns = [each for each in body["resources"] if isinstance(each, str)]
            RESOURCES.setdefault(collection, {}).update({urn: {"urn": urn, "status": "ok"} for urn in urns})
            self.respond({"resources": all_in(collection)}, 201)
            return
        if collection.endswith("/actions"):
            parent, id_, _ = collection.split("/")
            changes = {
                "power_off": {"status": "off"},
                "resize": {"size_gigabytes": body.get("size_gigabytes")},
                "shutdown": {"status": "off"},
            }
            RESOURCES[parent].get(id_, {}).update(changes.get(body["type"], {}))
        if not kind:  # such as an action
            self.respond({"action": ACTION, "resources": [], "links": {}}, 201)
            return
        problems = [
            f"{'.'.join(map(str, error.absolute_path))}: {error.message[:200]}"
            for error in Draft202012Validator(SCHEMAS[kind]).iter_errors(body)
        ]
        problems += [*missing(body), *missing(body.get("droplet_template", {}))] if not problems else []
        problems += conflicts(kind, body) if not problems else []
        if problems:
            self.reject(422, "; ".join(problems))
            return
        time.sleep(SLOW_SECONDS * (kind in {"account/keys", "certificates", "tags"}))
        resource = complete(kind, body)
        key = resource["name"] if kind in {"tags", "registry"} else str(resource["id"])
        CREATED_AT[key] = time.monotonic()
        RESOURCES.setdefault(collection, {})[key] = resource
        for tag in body.get("tags") or []:  # a new tag is created
            RESOURCES.setdefault("tags", {}).setdefault(tag, complete("tags", {"name": tag}))
        links = {
            "actions": [{"id": 1, "rel": "create", "href": f"http://{self.headers['Host']}/v2/actions/1"}]
        }
        self.respond({self.name_of(kind): resource, "links": links}, 201)

    def name_of(self, kind: str) -> str:
        """Return the key of a resource in a response."""
        return SINGULAR.get(kind, kind[:-1])

    def change(self, collection: str, id_: str, body: Document) -> None:
        """Change a resource."""
        resource = RESOURCES.get(collection, {}).get(id_)
        if resource is None:
            self.reject(404, f"{collection}/{id_} does not exist")
            return
        kind = next(name for name in SCHEMAS if collection == name or collection.endswith(f"/{name}"))
        fixed = {"id", "region", "status", "nodes"}
        resource |= {name: value for name, value in body.items() if name not in fixed}
        self.respond({self.name_of(kind): resource})

    def delete(self, collection: str, id_: str) -> None:
        """Delete a resource unless it is in use."""
        users = [*all_in("droplets"), *all_in("load_balancers"), *all_in("kubernetes/clusters")]
        if collection == "vpcs" and any(user.get("vpc_uuid") == id_ for user in users):
            self.reject(409, "Can not delete VPC with members")
            return
        if collection == "vpcs" and RESOURCES[collection].get(id_, {}).get("default"):
            self.reject(403, "Can not delete default VPCs")
            return
        # Source: https://github.com/digitalocean/terraform-provider-digitalocean/issues/1605
        if collection == "droplets/autoscale" and id_ in RESOURCES.get(collection, {}):
            DELETING[id_] = [RESOURCES[collection][id_] | {"status": "deleting"}] * CONDITIONS[
                "deleting_reads"
            ]
        RESOURCES.get(collection, {}).pop(id_, None)
        self.respond()

    def find(self, collection: str, id_: str, query: dict[str, str]) -> None:
        """Return a resource, or list a collection."""
        kind = next((name for name in SCHEMAS if collection == name or collection.endswith(f"/{name}")), "")
        found = RESOURCES.get(collection, {})
        for name, tag in found.items() if collection == "tags" else ():
            tag["resources"]["droplets"]["count"] = sum(name in each["tags"] for each in all_in("droplets"))
        if collection == "actions" or collection.endswith("/actions"):
            self.respond({"action": ACTION})
        elif id_ and id_ in found:
            is_booting = (
                kind == "droplets" and time.monotonic() < CREATED_AT[id_] + CONDITIONS["boot_seconds"]
            )
            self.respond({self.name_of(kind): found[id_] | ({"status": "new"} if is_booting else {})})
        elif DELETING.get(id_):
            self.respond({self.name_of(kind): DELETING[id_].pop()})
        elif id_ and kind == "droplets/autoscale":  # the provider matches on this message
            self.reject(404, f"autoscale group with id {id_} not found")
        elif id_:
            self.reject(404, f"{collection}/{id_} does not exist")
        else:
            items = [each for each in found.values() if query.get("name") in {None, each.get("name")}]
            plural = {"kubernetes/clusters": "kubernetes_clusters", "account/keys": "ssh_keys"}.get(
                kind, collection
            )
            self.respond({plural.rpartition("/")[2]: items, "links": {}, "meta": {"total": len(items)}})

    def log_message(self, *_: object) -> None:
        """Disable the access log."""


if __name__ == "__main__":
    serve(Api)
