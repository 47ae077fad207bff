"""A fake of Google's APIs for Terraform. Run it as `python gcp_api.py PORT`.

It stores each resource and returns it with the fields that Google adds. It rejects requests that violate the discovery
documents or arrive before their dependencies. Requests that others depend on are delayed to expose missing ordering.
`PUT /fake` changes `CONDITIONS`, and lists the resources.
"""

# The handlers have one branch per request type, and `http.server` dictates their names.
# ruff: noqa: C901, N815, PLR0912

import json
import re
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

import gcp_storage
from discovery import find_problems
from emulators import serve

type Document = dict[str, Any]
RESOURCES: dict[str, Document] = {}
"""Every resource by its path, such as `projects/shop/global/networks/shop`."""
POLICIES: dict[str, Document] = {}
"""IAM policy of each resource."""
RECORDS: dict[str, dict[str, Document]] = {}
"""DNS records of each zone."""
TAGS: dict[str, Document] = {}
"""Tag keys, values and bindings by name."""
SERVICES = {"cloudresourcemanager.googleapis.com", "serviceusage.googleapis.com"}
"""The enabled APIs. The manual tells users to enable these two before the first deployment."""
APIS = {"domains": "dns", "kms": "cloudkms", "resourcemanager": "cloudresourcemanager"}
"""Maps a URL prefix of this fake to the API's name, where they differ."""
AGENTS = {"compute-system": "compute", "container-engine-robot": "container"}
"""Service agents that are created when their API is enabled."""
LINK = re.compile(
    r"projects/[\w-]+/(?:global|(?:regions|zones)/[\w-]+)/(?:addresses|backendServices|disks|healthChecks|instanceGroups"
    r"|networks|securityPolicies|sslCertificates|sslPolicies|subnetworks|targetHttps?Proxies|urlMaps)/[\w-]+"
)
"""Matches a reference to a Compute Engine resource."""
SLOW_SECONDS = 1
OMITTED = {"instanceFlexibilityPolicy", "privateVisibilityConfig", "resourcePolicies"}
"""Fields that Google does not return if they are empty."""
CONDITIONS: Document = {"boot_seconds": 0, "broken_image": "", "over_quota": ""}
"""How long VMs boot, an image that never becomes healthy, and a collection whose quota is used up."""
CHANGED_AT: dict[str, float] = {}
"""When each resource was last created or updated."""
ID_PARAMETERS = ("repository_id", "repositoryId", "secretId", "bucketId")
"""Query parameters that name a new resource."""


def normalize(value: Any, base: str) -> Any:
    """Normalize a request body as Google does: drop empty values and expand links to resources."""
    if isinstance(value, dict):
        items = {name: normalize(item, base) for name, item in value.items()}
        if "/addresses/" in items.get("IPAddress", ""):
            items["IPAddress"] = RESOURCES[items["IPAddress"].removeprefix(base)]["address"]
        for name in OMITTED & items.keys():
            if not any(items[name].values()):
                del items[name]
        return {name: item for name, item in items.items() if item is not None}
    if isinstance(value, list):
        return [normalize(item, base) for item in value if item is not None]
    if isinstance(value, str) and "/instanceTemplates/" in value:  # referenced by numeric ID
        return next(
            (item["selfLink"] for item in list(RESOURCES.values()) if value.endswith(f"/{item['id']}")), value
        )
    return (
        f"{base}{value}" if isinstance(value, str) and "/addresses/" in value and value[0] == "p" else value
    )


def find_rejections(api: str, command: str, path: str, body: Document) -> Iterator[str]:
    """Yield Google's error for each missing dependency or conflict.

    Source: the error handling in https://github.com/hashicorp/terraform-provider-google (as of 2026-12).
    """
    resources, text = dict(RESOURCES), json.dumps(body)
    if f"{api}.googleapis.com" not in SERVICES and command != "GET":
        yield f"SERVICE_DISABLED: {api}"
    for name, domain in re.findall(r"(?<![\w-])([\w-]+)@([\w-]+)\.iam\.gserviceaccount\.com", text):
        account = f"projects/{domain}/serviceAccounts/{name}@{domain}.iam.gserviceaccount.com"
        is_agent = domain.startswith("gcp-sa-") or f"{AGENTS.get(domain)}.googleapis.com" in SERVICES
        if not is_agent and account not in resources:
            yield f"badRequest: the service account {name}@{domain} does not exist"
    for link in LINK.findall(text):
        if not {link, link.replace("/instanceGroups/", "/instanceGroupManagers/")} & resources.keys():
            yield f"notFound: {link}"
    if command == "POST" and f"{path}/{body.get('name')}" in resources:
        yield f"alreadyExists: {path}/{body['name']}"
    if command == "PATCH" and "/firewalls/" in path and path not in resources:
        yield f"notFound: {path}"
    # Source: https://cloud.google.com/compute/resource-usage
    if command == "POST" and path.rpartition("/")[2] == CONDITIONS["over_quota"]:
        yield f"QUOTA_EXCEEDED: {CONDITIONS['over_quota']}"
    # Source: `createInstances` in the discovery document, and its field `deletionProtection`.
    existing = {each["name"] for each in resources.get(path.rpartition("/")[0], {}).get("configs", ())}
    if path.endswith("/createInstances") and existing & {each["name"] for each in body["instances"]}:
        yield f"alreadyExists: an instance of {path}"
    if command == "DELETE" and resources.get(path, {}).get("deletionProtection"):
        yield f"resourceInUseByAnotherResource: {path} is protected against deletion"
    link = path.replace("/instanceGroupManagers/", "/instanceGroups/")
    for name, resource in resources.items() if command == "DELETE" else ():
        if name != path and link in LINK.findall(json.dumps(resource)):
            yield f"resourceInUseByAnotherResource: {name} uses {path}"


def finished(path: str, base: str, target: Document) -> Document:
    """Build a completed operation, with the fields of every service's format."""
    scope = re.match(r"projects/[^/]+/(?:global|\w+/[^/]+)", path)
    name = f"{scope[0] if scope else path}/operations/1"
    return {
        "name": "1" if "/compute/" in base or "/container/" in base else name,
        "selfLink": f"{base}{name}",
        "targetLink": target.get("selfLink"),
        "targetId": target.get("id", "1"),
        "status": "DONE",
        "done": True,
        "response": {"@type": "any", **target},
    }


def complete(path: str, base: str, resource: Document) -> Document:
    """Add the server-generated fields to a new resource."""
    collection, name = path.split("/")[-2:]
    location = re.search(r"/(?:zones|regions|locations)/([^/]+)", path)
    common = {
        "id": str(abs(hash(path))),
        "name": name
        if re.search("/(?:compute|container|domains)/|/(?:sinks|exclusions)/", base + path)
        else path,
        "projectId": path.split("/")[1],
        "selfLink": f"{base}{path}",
        "fingerprint": "AAAA",
        "labelFingerprint": "AAAA",
        "creationTimestamp": "2026-01-01T00:00:00.000-07:00",
        "status": "RUNNING" if "/container/" in base else "READY",
        "state": "ENABLED",
        "lifecycleState": "ACTIVE",
    }
    if location and f"/zones/{location[1]}" in path:
        common["zone"] = f"{base}{path.split('/zones/', maxsplit=1)[0]}/zones/{location[1]}"
    elif location and f"/regions/{location[1]}" in path:
        common["region"] = f"{base}{path.split('/regions/', maxsplit=1)[0]}/regions/{location[1]}"
    address = {"address": resource.get("address") or "203.0.113.9", "networkTier": "PREMIUM"}
    extra = {
        "addresses": address | {"addressType": resource.get("addressType") or "EXTERNAL"},
        "disks": {"sizeGb": str(resource.get("sizeGb", 10)), "physicalBlockSizeBytes": "4096"},
        "instanceGroupManagers": {
            "status": {
                "isStable": True,
                "versionTarget": {"isReached": True},
                "allInstancesConfig": {"effective": True},
                "stateful": {"hasStatefulConfig": True, "perInstanceConfigs": {"allEffective": True}},
            },
            "instanceGroup": f"{base}{path.replace('instanceGroupManagers', 'instanceGroups')}",
        },
        "serviceAccounts": {"email": name, "uniqueId": "1", **resource.get("serviceAccount", {})},
        "subnetworks": {"gatewayAddress": "10.0.0.1"},
    }
    if collection == "instanceTemplates":
        resource["properties"]["scheduling"].setdefault("automaticRestart", False)
    return {**common, **extra.get(collection, {}), **resource, "name": common["name"]}


def with_rollout_status(path: str, group: Document) -> Document:
    """Add the status of a managed instance group, whose VMs must boot and pass their health check.

    Right after a change, the group still reports that it is stable. Only `versionTarget` shows the pending update.
    Source: https://cloud.google.com/compute/docs/instance-groups/getting-info-about-migs#checking_group_status
    """
    if not (group.get("targetSize") or group.get("configs")):
        return group
    template = RESOURCES["projects/" + group["versions"][0]["instanceTemplate"].partition("/projects/")[2]]
    is_broken = bool(CONDITIONS["broken_image"]) and CONDITIONS["broken_image"] in json.dumps(template)
    age, boot_seconds = time.monotonic() - CHANGED_AT[path], CONDITIONS["boot_seconds"]
    is_reached = age >= boot_seconds and not is_broken
    status = {"isStable": is_reached or age < boot_seconds / 2, "versionTarget": {"isReached": is_reached}}
    return group | {"status": group["status"] | status}


def from_template(template: Document, given: Document, collection: str) -> Document:
    """Build an instance from a template."""
    instance = template["properties"] | {name: value for name, value in given.items() if value}
    boot = {"source": f"{collection.removesuffix('instances')}disks/{given['name']}"}
    disks = [boot | disk for disk in instance["disks"]]
    return instance | {"disks": disks, "status": "RUNNING", "networkInterfaces": [{"networkIP": "10.0.0.9"}]}


class Api(BaseHTTPRequestHandler):
    """All services, each under its own URL prefix."""

    protocol_version = "HTTP/1.1"

    def respond(self, content: Document, status: int = 200) -> None:
        """Send a response."""
        body = json.dumps(content).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def handle_request(self) -> None:
        """Validate and execute one request."""
        length = int(self.headers.get("Content-Length") or 0)
        content = self.read_chunks() if self.headers["Transfer-Encoding"] else self.rfile.read(length)
        url = urlsplit(self.path)
        if "/storage/v1/b" in url.path:
            path = unquote(url.path.partition("/storage/v1/")[2]).rstrip("/")
            self.serve_storage(path, dict(parse_qsl(url.query)), content)
            return
        body: Document = json.loads(content or "{}")
        query = dict(parse_qsl(url.query))
        # Some clients mangle the path prefix, because their regular expression expects HTTPS.
        service = re.match(r"/([a-z]+)", url.path)[1].removesuffix("v")  # type: ignore[index]
        if service == "fake":
            CONDITIONS.update(body)
            self.respond({"resources": [*RESOURCES, *TAGS, *gcp_storage.BUCKETS]})
            return
        if service == "tags":
            self.serve_tags(url.path.removeprefix("/tags/v3/").rstrip("/"), query, body)
            return
        base = f"http://{self.headers['Host']}/{service}/v1/"
        path, _, verb = url.path[url.path.find("/projects/") + 1 :].partition(":")
        api, line = APIS.get(service, service), f"{self.command} {path}{':' * bool(verb)}{verb}"
        if problems := [
            *find_problems(api, line, query, body),
            *find_rejections(api, self.command, path, body),
        ]:
            self.respond({"error": {"code": 400, "message": "; ".join(problems)}}, 400)
            return
        if verb == "batchEnable" or self.command in {"PATCH", "PUT"} or "accountId" in body:
            time.sleep(SLOW_SECONDS)
        self.execute(service, base, (path, verb), query, normalize(body, base))

    def execute(
        self, service: str, base: str, target: tuple[str, str], query: dict[str, str], body: Document
    ) -> None:
        """Execute a valid request."""
        path, verb = target
        # Older methods omit `global` from the path.
        path = re.sub(r"^(projects/[^/]+)/(?=targetHttps?Proxies)", r"\1/global/", path)
        print(self.command, service, path, verb, json.dumps(body)[:300], flush=True)  # noqa: T201 - a log
        parts = path.split("/")
        if "operations" in parts[:-1]:
            self.respond(finished("/".join(parts[: parts.index("operations")]), base, {}))
        elif verb in {"getIamPolicy", "setIamPolicy"}:
            if verb == "setIamPolicy":
                POLICIES[path] = body["policy"]
            self.respond({"bindings": [], "etag": "AAAA", **POLICIES.get(path, {})})
        elif service == "serviceusage":
            self.serve_services(path, verb, body)
        elif service in {"cloudbilling", "resourcemanager"}:
            self.respond({"projectId": parts[1], "projectNumber": "123456789012", "lifecycleState": "ACTIVE"})
        elif {"rrsets", "changes"} & set(parts):
            self.change_records(path.partition("/managedZones/")[2].split("/")[0], query.get("name"), body)
        elif verb == "addVersion":
            self.create(f"{path}/versions/1", base, {})
        elif self.command == "GET":
            self.find(path)
        elif self.command == "DELETE":
            RESOURCES.pop(f"{path}/versions/1", None)  # a secret is deleted with its versions
            self.respond(finished(path, base, RESOURCES.pop(path, {})))
        elif self.command in {"PATCH", "PUT"} or path in RESOURCES:
            path = "/".join([path, *filter(None, [query.get("autoscaler")])])
            RESOURCES[path] = complete(path, base, RESOURCES.get(path, {}) | body)
            CHANGED_AT[path] = time.monotonic()
            self.respond(self.result(path, base))
        elif "/".join(parts[:-1]) in RESOURCES and parts[-1] != "nodePools":  # a verb, such as .../setLabels
            self.change("/".join(parts[:-1]), parts[-1], base, body)
        else:
            names = [query.get(name) for name in ID_PARAMETERS]
            inner = next(
                (value for value in body.values() if isinstance(value, dict) and "name" in value), {}
            )
            if "accountId" in body:
                names = [f"{body['accountId']}@{parts[1]}.iam.gserviceaccount.com"]
            if template := query.get("sourceInstanceTemplate"):
                body = from_template(
                    RESOURCES[normalize(f"/{template}", base).removeprefix(base)], body, base + path
                )
            if "roleId" in body:
                names, body = [body["roleId"]], body["role"]
            name = next(filter(None, names), body.get("name") or inner.get("name"))
            self.create(f"{path}/{name}", base, inner if service == "container" else body)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = handle_request

    def read_chunks(self) -> bytes:
        """Read a body without a length, as which the provider uploads an object."""
        content = b""
        while size := int(self.rfile.readline(), 16):
            content += self.rfile.read(size + 2)[:size]
        self.rfile.readline()
        return content

    def serve_storage(self, path: str, query: dict[str, str], content: bytes) -> None:
        """Handle Cloud Storage. A change of a policy is slow, so that a VM which does not wait for it comes first."""
        type_ = self.headers.get("Content-Type", "")
        is_upload = type_.startswith("multipart/")
        body = gcp_storage.parse_upload(type_, content) if is_upload else json.loads(content or "{}")
        if is_upload:
            body = {"name": query.get("name")} | body
        if problems := list(find_rejections("storage", self.command, path, body | {"text": ""})):
            self.respond({"error": {"code": 400, "message": "; ".join(problems)}}, 400)
            return
        if self.command == "PUT":
            time.sleep(SLOW_SECONDS)
        print(self.command, "storage", path, flush=True)  # noqa: T201 - a log
        status, result = gcp_storage.respond(self.command, path, body)
        self.respond(result, status)

    def serve_tags(self, path: str, query: dict[str, str], body: Document) -> None:
        """Handle tags. A binding names its resource by ID: https://cloud.google.com/compute/docs/tag-resources."""
        problems = list(find_problems("tags", f"{self.command} {path}", query, body))
        ids = {each["id"] for each in list(RESOURCES.values())}
        if "tagValue" in body and body["parent"].rpartition("/")[2] not in ids:
            problems.append(f"notFound: {body['parent']}")
        if problems:
            self.respond({"error": {"code": 400, "message": "; ".join(problems)}}, 400)
        elif self.command == "GET":
            bindings = [each for each in TAGS.values() if each["parent"] == query.get("parent")]
            self.respond(TAGS.get(path, {"tagBindings": bindings}))
        elif self.command == "POST":
            name = f"{path}/{abs(hash(str(body)))}"
            TAGS[name] = body | {"name": name}
            self.respond(finished(name, "", TAGS[name]))
        else:
            self.respond(finished(path, "", TAGS.pop(path)))

    def serve_services(self, path: str, verb: str, body: Document) -> None:
        """Enable and list APIs. The provider enables a single one with `enable`, and several with `batchEnable`."""
        SERVICES.update([path.rpartition("/")[2]] if verb == "enable" else body.get("serviceIds", []))
        if path.endswith("/services") and self.command == "GET":
            services = [
                {"name": f"{path}/{name}", "config": {"name": name}, "state": "ENABLED"}
                for name in sorted(SERVICES)
            ]
            self.respond({"services": services})
        else:
            self.respond({"name": "operations/1", "done": True, "response": {}})

    def change_records(self, zone: str, name: str | None, body: Document) -> None:
        """Change or list DNS records."""
        records = RECORDS.setdefault(zone, {})
        for record in body.get("deletions", []):
            records.pop(record["name"] + record["type"], None)
        for record in body.get("additions", []):
            records[record["name"] + record["type"]] = record
        found = [record for record in records.values() if name in (None, record["name"])]
        self.respond({"id": "1", "status": "done", "rrsets": found})

    def create(self, path: str, base: str, resource: Document) -> None:
        """Create a resource."""
        CHANGED_AT[path] = time.monotonic()
        RESOURCES[path] = complete(path, base, resource)
        self.respond(self.result(path, base))

    def result(self, path: str, base: str) -> Document:
        """Build the response to a change: an operation, or the resource itself for synchronous APIs."""
        resource = RESOURCES[path]
        is_synchronous = (
            re.search("/(?:iam|secretmanager|domains|logging)/", base) and "/buckets/" not in path
        )
        return resource if is_synchronous else finished(path, base, resource)

    def change(self, path: str, verb: str, base: str, body: Document) -> None:
        """Execute a custom method of a resource."""
        if verb == "listPerInstanceConfigs":
            self.respond({"items": RESOURCES[path].get("configs", [])})
            return
        if verb == "createInstances":
            RESOURCES[path].setdefault("configs", []).extend(body["instances"])
        elif verb in {"deleteInstances", "deletePerInstanceConfigs"}:
            RESOURCES[path]["configs"] = []
        elif verb == "setSecurityPolicy":
            RESOURCES[path]["securityPolicy"] = body.get("securityPolicy", "")
        elif verb.startswith("set"):
            RESOURCES[path] |= body
        self.respond(finished(path, base, RESOURCES[path]))

    def find(self, path: str) -> None:
        """Return a resource, or list a collection."""
        if path in RESOURCES:
            self.respond(with_rollout_status(path, RESOURCES[path]))
            return
        collection, _, id_ = path.rpartition("/")
        is_boot_disk = path.replace("/disks/", "/instances/") in RESOURCES
        if collection.endswith("/zones") or is_boot_disk:
            self.respond({"name": id_, "region": id_.rpartition("-")[0]})
            return
        resources = dict(RESOURCES)  # other requests change it meanwhile
        for name, item in resources.items():
            if name.rpartition("/")[0] == collection and item["id"] == id_:
                self.respond(item)
                return
        items = [item for name, item in resources.items() if name.rpartition("/")[0] == path]
        if items:
            self.respond({"items": items})
        else:
            self.respond({"error": {"code": 404, "message": f"{path} not found", "status": "NOT_FOUND"}}, 404)

    def log_message(self, *_: object) -> None:
        """Disable the access log."""


if __name__ == "__main__":
    serve(Api)
