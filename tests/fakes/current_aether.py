"""A strict fake of Aether 1.0.0-rc4 and later, written from upstream's documentation. Not verified with a real node.

`Api` is the management API. `serve` puts it on a port for tests of the CLI and the manager, and `current_bin/java` runs
it as one process of a cluster. Sources, in https://github.com/pragmaticalabs/pragmatica below `aether/docs/`:

- [routes] reference/management-routes.md (83b95d34): paths, roles, and which node serves a route
- [api] reference/management-api.md (007daa99): bodies, statuses and error documents
- [repository] operators/artifact-repository.md (04e83179)
- [keys] BootstrapAdminKeyLeg.java (5be3909b) and ApiKeyRoutes.java (105623c7) in `aether/node`
- [responses] ManagementApiResponses.java and NodeLifecycleRoutes.java in `aether/node`: fields
- [deployment] in `aether/aether-deployment`: BlueprintService.buildAllCommands (3ffa7142), and `declaredTarget`,
  `handleAppBlueprintChange` and `handleAppBlueprintRemoval` in ClusterDeploymentState (c4cdbe81)
- [envelope] contributors/envelope-versioning.md (0b3fd29a), "Runtime Compatibility Check"

A slice JAR with an entry `fail` cannot load; the entry's content is the cause.
"""

from __future__ import annotations

import hashlib
import json
import re
import threading
import tomllib
import zipfile
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from http import HTTPStatus
from io import BytesIO
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from aether_server import ROLES, Response, base, serve_on_loopback

MIN_INSTANCES = 3  # [api] POST /api/v1/scale
ENVELOPE_VERSIONS = range(1000, 1008)  # [envelope]
BOOTSTRAP_KEY = "aeth_bootstrap"  # [keys] an admin key that the first leader derives from the cluster secret
ROUTES = (  # [routes]; LEADER also stands for a task group, which needs a leader
    ("GET", "{}/whoami", "VIEWER", "LOCAL", "whoami"),
    ("GET", "{}/warnings", "VIEWER", "LOCAL", "warnings"),
    ("GET", "{}/metrics", "VIEWER", "LOCAL", "metrics"),
    ("GET", "{}/events", "VIEWER", "LOCAL", "events"),
    ("GET", "{}/nodes/status", "VIEWER", "LEADER", "status"),
    ("GET", "{}/nodes/status/([^/]+)", "VIEWER", "LOCAL", "status"),
    ("GET", "{}/nodes/routes/([^/]+)", "VIEWER", "LOCAL", "routes"),
    ("GET", "{}/(?:nodes/)?routes", "VIEWER", "LEADER", "routes"),
    ("GET", "{}/nodes", "VIEWER", "LEADER", "nodes"),
    ("GET", "{}/nodes/lifecycle", "VIEWER", "LEADER", "lifecycles"),
    ("GET", "{}/cluster/topology", "VIEWER", "LEADER", "topology"),
    ("GET", "{}/cluster/keys", "VIEWER", "LEADER", "list_keys"),
    ("POST", "{}/cluster/keys/revoke/([^/]+)", "ADMIN", "LEADER", "revoke_key"),
    ("GET", "{}/slices", "VIEWER", "LEADER", "slices"),
    ("GET", "{}/schema/status", "VIEWER", "LEADER", "schemas"),
    ("GET", "{}/config(?:/overrides)?", "VIEWER", "LEADER", "overrides"),
    ("POST", "{}/config", "OPERATOR", "LEADER", "set_config"),
    ("DELETE", "{}/config/([^/]+)", "OPERATOR", "LEADER", "delete_config"),
    ("GET", "{}/controller/config", "VIEWER", "LEADER", "controller"),
    ("POST", "{}/controller/config", "OPERATOR", "LEADER", "controller"),
    ("POST", "{}/scale", "OPERATOR", "LEADER", "scale"),
    ("GET", "{}/blueprints", "VIEWER", "LEADER", "blueprints"),
    ("POST", "{}/blueprints", "ADMIN", "LEADER", "apply"),
    ("POST", "{}/blueprints/deploy", "OPERATOR", "LEADER", "deploy"),
    ("GET", "{}/blueprints/status/([^/]+)", "VIEWER", "LEADER", "blueprint_status"),
    ("GET", "{}/blueprints/([^/]+)", "VIEWER", "LEADER", "blueprint"),
    ("DELETE", "{}/blueprints/([^/]+)", "ADMIN", "LEADER", "delete"),
    ("GET", "/repository/info/(.+)", "VIEWER", "LEADER", "file_info"),
    ("GET", "/repository/(.+)", "VIEWER", "LEADER", "download"),
    ("PUT|POST", "/repository/(.+)", "OPERATOR", "LEADER", "upload"),
)


class ProblemError(Exception):
    """An error response: status and detail."""


def problem(status: int, detail: str) -> Response:
    """A problem document. [api]"""
    return status, {
        "type": "about:blank",
        "title": HTTPStatus(status).phrase,
        "status": status,
        "detail": detail,
    }


def jar_path(artifact: str) -> str:
    """Path of a JAR in a Maven repository."""
    group, name, version = artifact.split(":")
    return f"{group.replace('.', '/')}/{name}/{version}/{name}-{version}.jar"


def find_load_failure(content: bytes) -> str:
    """The reason why a node cannot load a slice JAR; empty if it can."""
    with zipfile.ZipFile(BytesIO(content)) as jar:
        files = {name: jar.read(name) for name in jar.namelist()}
    envelope = re.search(rb"(?m)^Envelope-Version: (\d+)", files.get("META-INF/MANIFEST.MF", b""))
    if envelope and int(envelope[1]) not in ENVELOPE_VERSIONS:  # [envelope] a JAR without one loads
        return f"Envelope format version {int(envelope[1])} not supported by this runtime"
    return files.get("fail", b"").decode()


class Api:
    """The management API of one node. `state` is what consensus replicates."""

    def __init__(
        self, node_id: str, voters: list[str], keys: Mapping[str, str], prefix: str = "/api/v1"
    ) -> None:
        self.node_id, self.voters, self.keys, self.prefix = node_id, voters, keys, prefix
        self.alive, self.leader = list(voters), voters[0]
        self.stuck: list[str] = []
        """The nodes whose instances never become active."""
        self.local_repository: Path | None = None
        self.forward: Callable[[str, str, str, bytes], Response] | None = None
        self.state: dict[str, Any] = {
            "version": 0, "files": {}, "blueprints": {}, "outcomes": {}, "config": {}, "controller": {}, "events": [],
            "targets": {},
        }  # fmt: skip
        self.not_found: list[str] = []
        """Requests outside the table."""
        self.lock = threading.RLock()

    def handle(self, method: str, url: str, key: str, body: bytes) -> Response:  # noqa: PLR0911 - one per rule
        """Respond to a request with a status, and JSON or bytes."""
        path = urlsplit(url).path
        if path in {"/health/live", "/health/ready"}:  # [api] local, and never with a key
            ready = bool(self.leader)
            up = ready or path == "/health/live"
            return 200 if up else 503, {
                "status": "UP" if up else "DOWN",
                "nodeId": self.node_id,
                "ready": ready,
            }
        keys = {
            **self.keys,
            **({} if self.state.get("revoked") == "immediately" else {BOOTSTRAP_KEY: "ADMIN"}),
        }
        if key not in keys:  # [api] Authentication
            return problem(403, "Invalid API key") if key else problem(401, "Missing X-API-Key header")
        for methods, pattern, role, served_by, name in ROUTES:
            match = re.fullmatch(pattern.format(self.prefix), path)
            if not match or method not in methods.split("|"):
                continue
            if ROLES.index(keys[key]) < ROLES.index(role):
                return 403, {"error": f"Forbidden: {keys[key]} role insufficient (requires {role})"}
            if served_by == "LEADER" and not self.leader:  # [api] Request Routing
                return problem(503, "No leader elected")
            if served_by == "LEADER" and self.leader != self.node_id and self.forward:
                return self.forward(method, url, key, body)
            with self.lock:
                self.state["version"] += method != "GET"
                try:
                    return 200, getattr(self, f"_{name}")(body, *map(unquote, match.groups()))
                except ProblemError as error:
                    return problem(*error.args)
        self.not_found.append(f"{method} {path}")
        return problem(404, f"No route for {method} {path}")

    def running(self) -> dict[str, int]:
        """The number of instances of each slice."""
        return {each["artifact"]: each["count"] for each in self.state["targets"].values()}

    def _list_keys(self, _: bytes) -> Any:  # [keys]
        return [{"keyId": "bootstrap-admin", "status": "REVOKED" if self.state.get("revoked") else "ACTIVE"}]

    def _revoke_key(self, body: bytes, id_: str) -> Any:  # [keys]
        if id_ != "bootstrap-admin":
            raise ProblemError(404, f"API key not found: {id_}")
        request = json.loads(body)
        grace = 0 if request["immediate"] else request["gracePeriodMs"]
        self.state["revoked"] = "later" if grace else "immediately"
        return {"keyId": id_, "status": "REVOKED", "gracePeriodMs": grace}

    def _whoami(self, _: bytes) -> Any:
        return {"principal": "api-key:test", "authenticated": True}

    def _warnings(self, _: bytes) -> Any:
        return {}

    def _metrics(self, _: bytes) -> Any:
        return {"load": {node: {"cpu.usage": 0.25} for node in self.alive}, "deployments": {}}

    def _events(self, _: bytes) -> Any:
        return self.state["events"]

    def _status(self, _: bytes, node_id: str = "") -> Any:
        if node_id and node_id not in self.alive:
            raise ProblemError(503, f"Node {node_id} is not reachable")
        node_id = node_id or self.leader
        nodes = [
            {"id": node, "isLeader": node == self.leader, "derivedStatus": "READY"} for node in self.alive
        ]
        cluster = {"nodeCount": len(nodes), "leaderId": self.leader or "none", "quorate": bool(self.leader)}
        own = {"nodeId": node_id, "isLeader": node_id == self.leader, "leader": cluster["leaderId"]}
        return {"cluster": cluster | {"nodes": nodes}, "lifecycleState": "READY", **own}

    def _routes(self, _: bytes, _node_id: str = "") -> Any:
        return {"routes": [{"method": "GET", "path": "/ping", "nodes": self.alive}] if self.running() else []}

    def _nodes(self, _: bytes) -> Any:
        roles = {node: "CORE" if node in self.voters else "WORKER" for node in self.alive}
        return {
            "nodes": [{"nodeId": n, "role": role, "isLeader": n == self.leader} for n, role in roles.items()]
        }

    def _lifecycles(self, _: bytes) -> Any:
        return [{"nodeId": node, "state": "READY", "updatedAt": 0} for node in self.alive]

    def _topology(self, _: bytes) -> Any:
        # Whether a dead voter stays in `coreNodes` is not documented, so the fake takes the harder case.
        core = [node for node in self.voters if node in self.alive]
        return {"coreCount": len(core), "clusterSize": len(self.voters), "coreNodes": core, "workerCount": 0}

    def _slices(self, _: bytes) -> Any:
        return {
            "slices": [
                {
                    "artifact": artifact,
                    "targetInstances": count,
                    "version": artifact.rpartition(":")[2],
                    "instances": [
                        {"nodeId": node, "state": "LOADING" if node in self.stuck else "ACTIVE"}
                        for node in self.alive[:count]
                    ],
                }
                for artifact, count in self.running().items()
            ]
        }

    def _schemas(self, _: bytes) -> Any:
        return {"datasources": []}

    def _overrides(self, _: bytes) -> Any:
        return self.state["config"]

    def _set_config(self, body: bytes) -> Any:
        request = json.loads(body)
        self.state["config"][request["key"]] = request["value"]
        return {"status": "config_set", **request}

    def _delete_config(self, _: bytes, key: str) -> Any:
        self.state["config"].pop(key, None)
        return {"status": "config_removed", "key": key}

    def _controller(self, body: bytes) -> Any:
        self.state["controller"] |= json.loads(body or b"{}")
        return self.state["controller"]

    def _scale(self, body: bytes) -> Any:
        request = json.loads(body)
        self._check_instances(request["instances"])
        if target := self.state["targets"].get(base(request["artifact"])):
            target["count"] = request["instances"]
            return {"status": "scaled", **request}
        raise ProblemError(500, "Slice is not part of any active blueprint. Deploy via blueprint.")

    def _check_instances(self, count: int) -> None:
        if count < MIN_INSTANCES:
            raise ProblemError(400, f"Requested {count} instances; a slice must run at least 3 instances")

    def _blueprints(self, _: bytes) -> Any:
        found = self.state["blueprints"].items()
        return {"blueprints": [{"id": id_, "sliceCount": len(slices)} for id_, slices in found]}

    def _blueprint(self, _: bytes, id_: str) -> Any:
        if id_ not in self.state["blueprints"]:
            raise ProblemError(404, "Blueprint not found")
        slices = self.state["blueprints"][id_].items()
        return {
            "id": id_,
            "slices": [{"artifact": a, "instances": n, "isDependency": False} for a, n in slices],
        }

    def _blueprint_status(self, body: bytes, id_: str) -> Any:
        if id_ in self.state["outcomes"]:  # [api] the outcome outlives the blueprint
            return {"id": id_, "overallStatus": "ROLLED_BACK", "slices": [], **self.state["outcomes"][id_]}
        slices = self._blueprint(body, id_)["slices"]
        return {"id": id_, "overallStatus": "DEPLOYED", "slices": slices, "cause": "", "failingSlices": []}

    def _delete(self, body: bytes, id_: str) -> Any:
        self._blueprint(body, id_)
        del self.state["blueprints"][id_]
        # [deployment] Only the slices that the blueprint still owns are stopped.
        self.state["targets"] = {
            name: each for name, each in self.state["targets"].items() if each["owner"] != id_
        }
        return {"status": "deleted", "id": id_}

    def _deploy(self, body: bytes) -> Any:
        with zipfile.ZipFile(BytesIO(self._resolve(json.loads(body)["artifact"]))) as jar:
            return self._apply(jar.read("META-INF/blueprint.toml")) | {"status": "pending"}

    def _apply(self, body: bytes) -> Any:
        blueprint = tomllib.loads(body.decode())
        id_ = blueprint["id"]
        slices = {each["artifact"]: each.get("instances", MIN_INSTANCES) for each in blueprint["slices"]}
        self.state["outcomes"].pop(id_, None)
        for artifact, count in slices.items():
            self._check_instances(count)
            # [api] One failing slice rolls back the whole blueprint. [responses] Events have `at`.
            if cause := find_load_failure(self._resolve(artifact)):
                self.state["outcomes"][id_] = {"cause": cause, "failingSlices": [artifact]}
                details = {"artifact": artifact, "nodeId": self.node_id, "reason": cause}
                event = {
                    "type": "DEPLOYMENT_FAILED",
                    "severity": "WARNING",
                    "summary": cause,
                    "details": details,
                }
                self.state["events"].append(event | {"at": {"packed": self.state["version"]}})
                return {"status": "applied", "blueprint": id_}
        # [deployment] Other versions of the blueprint stay. A slice has one target, which the last blueprint owns, and
        # which keeps its instance count unless that is below the new minimum.
        self.state["blueprints"][id_] = slices
        for each in blueprint["slices"]:
            artifact, count = each["artifact"], slices[each["artifact"]]
            if old := self.state["targets"].get(base(artifact)):
                count = max(old["count"], each.get("minAvailable", (count + 1) // 2))
            self.state["targets"][base(artifact)] = {"artifact": artifact, "count": count, "owner": id_}
        return {"status": "applied", "blueprint": id_}

    def _resolve(self, artifact: str) -> bytes:
        path = jar_path(artifact)
        if path in self.state["files"]:
            return bytes.fromhex(self.state["files"][path])
        if self.local_repository and (self.local_repository / path).is_file():
            return (self.local_repository / path).read_bytes()
        raise ProblemError(500, f"Artifact not found: {artifact}")

    def _upload(self, body: bytes, path: str) -> Any:
        if "-SNAPSHOT" in path:  # [repository] Write-Once Coordinates
            raise ProblemError(400, "SNAPSHOT versions are not accepted")
        known = path in self.state["files"]
        if self.state["files"].setdefault(path, body.hex()) != body.hex():
            raise ProblemError(409, f"{path} is stored with other content; publish under a new version")
        return {"status": "already-present" if known else "uploaded"}

    def _download(self, _: bytes, path: str) -> bytes:
        if path.removesuffix(".sha1") not in self.state["files"]:
            raise ProblemError(404, f"{path} was never written")
        content = bytes.fromhex(self.state["files"][path.removesuffix(".sha1")])
        return (
            hashlib.sha1(content, usedforsecurity=False).hexdigest().encode()
            if path.endswith(".sha1")
            else content
        )

    def _file_info(self, body: bytes, path: str) -> Any:
        *_, name, version = path.split("/")
        return {"sha1": self._download(body, f"{path}/{name}-{version}.jar.sha1").decode()}


def serve(api: Api) -> AbstractContextManager[str]:
    """Serve an API on a free loopback port, and yield its URL."""
    return serve_on_loopback(api.handle)
