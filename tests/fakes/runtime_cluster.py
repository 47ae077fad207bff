"""A fake of the management API of Aether 1.0.0-rc4, for all nodes of one cluster, with the repairs of releases.

It serves only the routes that we use. `tests/runtime/test_contract.py` checks it and real nodes with the same tests.
Sources, in https://github.com/pragmaticalabs/pragmatica (1.0.0-rc4):

- [routes] ManagementRoute.java and ManagementRoutePermissions.java: paths, roles, and which node serves a route
- [status] StatusRoutes.java
- [slices] SliceRoutes.java, SliceSpec.java and SliceManifest.java
- [repository] MavenProtocolHandler.java
- [seats] ClusterConfigRoutes.java and BootstrapModule.java

Changes take effect at once. A slice JAR with an entry `fail` cannot load, and the entry's content is the cause.
"""

from __future__ import annotations

import hashlib
import json
import re
import threading
import time
import tomllib
import zipfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from http import HTTPStatus
from io import BytesIO
from typing import Any
from urllib.parse import unquote, urlsplit

from aether_server import ROLES, Response

MIN_INSTANCES = 3  # [slices]
ENVELOPE_VERSIONS = range(1000, 1008)  # [slices]
ROUTES = (  # [routes]
    ("GET", "/api/v1/whoami", "VIEWER", "LOCAL", "whoami"),
    ("GET", "/api/v1/metrics", "VIEWER", "LOCAL", "metrics"),
    ("GET", "/api/v1/metrics/prometheus", "VIEWER", "LOCAL", "prometheus"),
    ("GET", "/api/v1/metrics/comprehensive", "VIEWER", "LOCAL", "progress"),
    ("GET", "/api/v1/events", "VIEWER", "LOCAL", "events"),
    ("GET", "/api/v1/nodes/status", "VIEWER", "LEADER", "status"),
    ("GET", "/api/v1/nodes/status/([^/]+)", "VIEWER", "LOCAL", "status"),
    ("GET", "/api/v1/nodes/lifecycle", "VIEWER", "LEADER", "lifecycles"),
    ("GET", "/api/v1/routes", "VIEWER", "LEADER", "routes"),
    ("GET", "/api/v1/slices", "VIEWER", "LEADER", "slices"),
    ("POST", "/api/v1/scale", "OPERATOR", "LEADER", "scale"),
    ("GET", "/api/v1/schema/status", "VIEWER", "LEADER", "schemas"),
    ("GET", "/api/v1/config", "VIEWER", "LEADER", "settings"),
    ("GET", "/api/v1/config/overrides", "VIEWER", "LEADER", "overrides"),
    ("POST", "/api/v1/config", "OPERATOR", "LEADER", "set_override"),
    ("DELETE", "/api/v1/config/([^/]+)", "OPERATOR", "LEADER", "delete_override"),
    ("GET", "/api/v1/cluster/config", "VIEWER", "LEADER", "seats"),
    ("POST", "/api/v1/cluster/config", "OPERATOR", "LEADER", "describe"),
    ("POST", "/api/v1/cluster/scale", "OPERATOR", "LEADER", "resize"),
    ("GET", "/api/v1/blueprints", "VIEWER", "LEADER", "blueprints"),
    ("POST", "/api/v1/blueprints", "ADMIN", "LEADER", "apply"),
    ("POST", "/api/v1/blueprints/deploy", "OPERATOR", "LEADER", "deploy"),
    ("GET", "/api/v1/blueprints/status/([^/]+)", "VIEWER", "LEADER", "blueprint_status"),
    ("GET", "/api/v1/blueprints/([^/]+)", "VIEWER", "LEADER", "blueprint"),
    ("DELETE", "/api/v1/blueprints/([^/]+)", "ADMIN", "LEADER", "delete"),
    ("GET", "/repository/info/(.+)", "VIEWER", "LEADER", "file_info"),
    ("GET", "/repository/(.+)", "VIEWER", "LEADER", "download"),
    ("PUT", "/repository/(.+)", "OPERATOR", "LEADER", "upload"),
)


class RejectionError(Exception):
    """An error response: its status, and a problem's detail or plain bytes."""


@dataclass
class Target:
    """The desired instances of a slice."""

    artifact: str
    instances: int
    minimum: int
    routes: list[tuple[str, str]]


@dataclass
class State:
    """What the nodes of a cluster share."""

    voters: list[str]
    leader: str
    """Empty if there is none."""
    started_at: dict[str, float]
    """The running processes. One that is not a voter waits for a seat."""
    seats: int = 3
    seat_limits: tuple[int, int] = (3, 15)
    """The minimum is the size at formation, and the maximum is Aether's default without CORE_MAX. [seats]"""
    seats_version: int = 1
    decisions: int = 0
    overrides: dict[str, str] = field(default_factory=dict)
    files: dict[str, bytes] = field(default_factory=dict)
    blueprints: dict[str, dict[str, int]] = field(default_factory=dict)
    failures: dict[str, str] = field(default_factory=dict)
    targets: dict[str, Target] = field(default_factory=dict)
    """The slices that run, by artifact."""
    events: list[dict[str, Any]] = field(default_factory=list)
    migrations: list[dict[str, Any]] = field(default_factory=list)
    """The entries of the schema status (SchemaRoutes.java). The fake runs no script, so a test sets them."""

    @property
    def live_voters(self) -> list[str]:
        """The voters whose process runs."""
        return [voter for voter in self.voters if voter in self.started_at]

    @property
    def has_quorum(self) -> bool:
        """Whether most voters run."""
        return 2 * len(self.live_voters) > len(self.voters)

    def remove(self, process: str) -> None:
        """Forget a process that has ended. It keeps its seat, and the other voters elect a leader if they can."""
        del self.started_at[process]
        if not self.has_quorum:
            self.leader = ""
        elif self.leader == process:
            self.leader = self.live_voters[0]


class RuntimeCluster:
    """The nodes of one cluster. `keys` has the role of each API key."""

    def __init__(self, ids: Sequence[str], keys: Mapping[str, str]) -> None:
        self.state = State(
            list(ids), ids[0], dict.fromkeys(ids, time.time() - 3600), len(ids), (len(ids), 15)
        )
        self.keys = keys
        self.name = "contract"
        self.settings = {
            "app-http.port": "8070",
            "slice.repositories": "[builtin]",
            "infra.public.enforced": "true",
        }
        self.stuck: set[str] = set()
        """The processes whose instances never finish loading."""
        self.not_found: list[str] = []
        """The requests for routes that the fake lacks."""
        self._lock = threading.RLock()
        self._node = ""
        self._role = ""

    def handle(self, node: str, method: str, url: str, key: str, body: bytes) -> Response:
        """Respond to a request that a process has received."""
        with self._lock:
            try:
                self._node = node
                status, document = self._route(method, urlsplit(url).path, key, body)
            except RejectionError as error:
                status, detail = error.args
                problem = {"title": HTTPStatus(status).phrase, "status": status, "detail": detail}
                return status, detail if isinstance(detail, bytes) else problem
            return status, _omit_empty(document)

    def _route(self, method: str, path: str, key: str, body: bytes) -> Response:
        if path in {"/health/live", "/health/ready"}:
            return self._probe(is_readiness=path == "/health/ready")
        if key not in self.keys:
            raise RejectionError(*((403, "Invalid API key") if key else (401, "X-API-Key header required")))
        self._role = self.keys[key]
        for route_method, pattern, role, server, name in ROUTES:
            if route_method != method or not (match := re.fullmatch(pattern, path)):
                continue
            if ROLES.index(self.keys[key]) < ROLES.index(role):
                raise RejectionError(
                    403, f"Access denied: role {self.keys[key]} cannot access {role} endpoint"
                )
            if server == "LEADER":
                self._forward(self.state.leader)
            self.state.decisions += method != "GET"
            return 200, getattr(self, f"_{name}")(body, *map(unquote, match.groups()))
        self.not_found.append(f"{method} {path}")
        return 404, f"File not found: {path}".encode()

    def _forward(self, process: str) -> None:
        if process not in self.state.started_at:
            reason = f"Per-node forward target {process} is not connected" if process else "No leader elected"
            raise RejectionError(503, f"Management forward failed: {reason}")
        self._node = process

    def _probe(self, *, is_readiness: bool) -> Response:
        """Once a node has joined, only the components of its readiness show a lost quorum. [status]"""
        is_ready = self._node in self.state.voters
        document = {"status": "UP", "nodeId": self._node, "ready": is_ready}
        if not is_readiness:
            return 200, document
        status = "UP" if is_ready and self.state.has_quorum else "DOWN"
        components = [{"name": name, "status": status} for name in ("consensus", "quorum")]
        document |= {"status": "UP" if is_ready else "DOWN", "components": components}
        return 200 if is_ready else 503, document

    def _whoami(self, _: bytes) -> Any:
        return {"authorizationRole": self._role}

    def _metrics(self, _: bytes) -> Any:
        return {"load": {process: {"cpu.usage": 0.25} for process in self.state.started_at}}

    def _prometheus(self, _: bytes) -> bytes:
        return f"# TYPE aether_cluster_nodes gauge\naether_cluster_nodes {len(self.state.started_at)}.0\n".encode()

    def _progress(self, _: bytes) -> Any:
        return {"consensus": {"decisionsCount": self.state.decisions, "oldestPendingBatchAgeMs": 0}}

    def _events(self, _: bytes) -> Any:
        return self.state.events

    def _add_event(self, type_: str, severity: str, summary: str, **details: str) -> None:
        at = {"packed": time.time_ns() // 10**6 << 16, "nodeId": {"id": self._node}}
        event = {"type": type_, "at": at, "severity": severity, "summary": summary, "details": details}
        self.state.events.append(event)

    def _status(self, _: bytes, process: str = "") -> Any:
        """Without a quorum, a node does not even count itself as present. [status]"""
        state = self.state
        self._forward(process or self._node)
        status = "READY" if state.has_quorum else "UNKNOWN"
        leader = state.leader or "none"
        return {
            "uptimeSeconds": int(time.time() - state.started_at[self._node]),
            "cluster": {
                "leaderId": leader,
                "nodes": [{"id": each, "derivedStatus": status} for each in state.started_at],
            },
            "nodeId": self._node,
            "leader": leader,
            "isLeader": self._node == leader,
            "voterReconfiguration": {
                "stage": "STABLE" if state.voters else "GENESIS_PENDING",
                "installedVoters": state.voters,
            },
        }

    def _lifecycles(self, _: bytes) -> Any:
        return [{"nodeId": each, "state": "READY", "updatedAt": 0} for each in self.state.started_at]

    def _schemas(self, _: bytes) -> Any:
        return {"datasources": self.state.migrations} if self.state.migrations else {}

    def _settings(self, _: bytes) -> Any:
        return self.settings | self.state.overrides

    def _overrides(self, _: bytes) -> Any:
        return self.state.overrides

    def _set_override(self, body: bytes) -> Any:
        request = json.loads(body)
        key = request.get("key")
        if not (key and request.get("value")):
            raise RejectionError(400, "Missing key or value field")
        self.state.overrides[key] = request["value"]
        self._add_event("CONFIG_CHANGED", "INFO", f"Config set: {key} (cluster)", key=key)
        return {"status": "config_set"}

    def _delete_override(self, _: bytes, key: str) -> Any:
        self.state.overrides.pop(key, None)
        return {"status": "config_removed"}

    def _seats(self, _: bytes) -> Any:
        state = self.state
        minimum, maximum = state.seat_limits
        limits = {"coreMin": minimum, "coreMax": maximum}
        return {
            "clusterName": self.name,
            "coreCount": state.seats,
            "configVersion": state.seats_version,
            **limits,
        }

    def _describe(self, body: bytes) -> Any:  # [seats]
        state = self.state
        description = tomllib.loads(json.loads(body)["tomlContent"])
        limits = description["cluster"]["core"]
        state.seat_limits = (limits["min"], limits["max"])
        state.seats = sum(source["core"]["count"] for source in description["source"].values())
        state.seats_version += 1
        return {"configVersion": state.seats_version}

    def _resize(self, body: bytes) -> Any:  # [seats]
        state = self.state
        request = json.loads(body)
        count = request["count"]
        if request["expectedVersion"] != state.seats_version:
            raise RejectionError(409, "Config version conflict")
        if count < MIN_INSTANCES or count % 2 == 0:
            raise RejectionError(400, f"Invalid core count: {count}. Must be an odd number >= 3")
        minimum, maximum = state.seat_limits
        if count < minimum:
            raise RejectionError(409, f"Quorum safety violation: {count} is below {minimum}")
        if count > maximum:
            raise RejectionError(400, f"Invalid core max: {maximum}")
        state.seats = count
        state.seats_version += 1
        return {"success": True}

    def _place(self, target: Target) -> dict[str, str]:
        """The state of each instance of a slice. A node has at most one."""
        nodes = self.state.live_voters[: target.instances]
        return {node: "LOADING" if node in self.stuck else "ACTIVE" for node in nodes}

    def _slices(self, _: bytes) -> Any:
        slices = [
            {
                "artifact": target.artifact,
                "targetInstances": target.instances,
                "version": target.artifact.rpartition(":")[2],
                "instances": [
                    {"nodeId": node, "state": state} for node, state in self._place(target).items()
                ],
            }
            for target in self.state.targets.values()
        ]
        return {"slices": slices}

    def _routes(self, _: bytes) -> Any:
        routes = [
            {
                "method": method,
                "path": f"{path.partition('{')[0].rstrip('/')}/",
                "nodes": [*self._place(target)],
            }
            for target in self.state.targets.values()
            for method, path in target.routes
        ]
        return {"routes": routes}

    def _scale(self, body: bytes) -> Any:  # [slices]
        request = json.loads(body)
        count = request["instances"]
        target = self.state.targets.get(request["artifact"])
        if count < MIN_INSTANCES:
            raise RejectionError(400, f"Requested {count} instances; a slice must run at least 3 instances")
        if not target:
            raise RejectionError(409, "Slice is not part of any active blueprint. Deploy via blueprint.")
        if count < target.minimum:
            raise RejectionError(400, f"Requested {count} instances, below minAvailable")
        target.instances = count
        return {"status": "scaled"}

    def _blueprints(self, _: bytes) -> Any:
        return {"blueprints": [{"id": id_} for id_ in self.state.blueprints]}

    def _blueprint(self, _: bytes, id_: str) -> Any:
        if id_ not in self.state.blueprints:
            raise RejectionError(404, "Blueprint not found")
        slices = self.state.blueprints[id_].items()
        return {"id": id_, "slices": [{"artifact": name, "instances": count} for name, count in slices]}

    def _blueprint_status(self, body: bytes, id_: str) -> Any:
        if cause := self.state.failures.get(id_):
            return {
                "id": id_,
                "overallStatus": "FAILED",
                "cause": cause,
                "timestampMs": time.time_ns() // 10**6,
            }
        self._blueprint(body, id_)
        return {"id": id_, "overallStatus": "IN_PROGRESS" if self.stuck else "DEPLOYED", "timestampMs": 0}

    def _delete(self, _: bytes, id_: str) -> Any:
        state = self.state
        state.blueprints.pop(id_, None)
        state.failures.pop(id_, None)
        declared = {name for slices in state.blueprints.values() for name in slices}
        state.targets = {name: target for name, target in state.targets.items() if name in declared}
        return {"status": "deleted", "id": id_}

    def _deploy(self, body: bytes) -> Any:
        files = self._unpack(json.loads(body)["artifact"])
        if "META-INF/blueprint.toml" not in files:
            raise RejectionError(
                400, "Blueprint rejected: Blueprint artifact missing META-INF/blueprint.toml"
            )
        return self._apply(files["META-INF/blueprint.toml"]) | {"status": "pending"}

    def _apply(self, body: bytes) -> Any:
        """A slice that cannot load fails its blueprint, after a response with status 200. [slices]"""
        blueprint = tomllib.loads(body.decode())
        id_ = blueprint["id"]
        targets = []
        failures = {}
        for table in blueprint["slices"]:
            artifact, count = table["artifact"], table.get("instances", MIN_INSTANCES)
            if count < MIN_INSTANCES:
                raise RejectionError(
                    400, f"Blueprint rejected: Slice {artifact} declares instances = {count}"
                )
            files = self._unpack(artifact)
            minimum = table.get("minAvailable", (count + 1) // 2)
            targets.append(Target(artifact, count, minimum, _list_routes(files)))
            if cause := _find_load_failure(files):
                failures[artifact] = cause
        self.state.failures.pop(id_, None)
        for artifact, cause in failures.items():
            self.state.failures[id_] = cause
            summary = f"Deployment of {artifact} failed on {self._node}: {cause}"
            self._add_event(
                "DEPLOYMENT_FAILED", "WARNING", summary, artifact=artifact, nodeId=self._node, reason=cause
            )
        self.state.blueprints[id_] = {target.artifact: target.instances for target in targets}
        self._start([each for each in targets if each.artifact not in failures])
        return {"status": "applied", "blueprint": id_}

    def _start(self, targets: Sequence[Target]) -> None:
        for target in targets:
            self.state.targets[target.artifact] = target
            for node in set(self._place(target)) - self.stuck:
                summary = f"Deployed {target.artifact} on {node}"
                self._add_event(
                    "DEPLOYMENT_COMPLETED", "INFO", summary, artifact=target.artifact, nodeId=node
                )

    def _unpack(self, artifact: str) -> dict[str, bytes]:
        group, name, version = artifact.split(":")
        content = self.state.files.get(f"{group.replace('.', '/')}/{name}/{version}/{name}-{version}.jar")
        if content is None:
            raise RejectionError(500, f"Artifact not found: {artifact}")
        if not zipfile.is_zipfile(BytesIO(content)):
            return {}
        with zipfile.ZipFile(BytesIO(content)) as jar:
            return {entry: jar.read(entry) for entry in jar.namelist()}

    def _upload(self, body: bytes, path: str) -> Any:  # [repository]
        if self.state.files.setdefault(path, body) != body:
            raise RejectionError(409, b"The artifact is already stored with different content")
        return {"sha1": hashlib.sha1(body, usedforsecurity=False).hexdigest()}

    def _download(self, _: bytes, path: str) -> bytes:
        if path.endswith(".sha1"):
            content = self._download(_, path.removesuffix(".sha1"))
            return hashlib.sha1(content, usedforsecurity=False).hexdigest().encode()
        if path not in self.state.files:
            raise RejectionError(404, b"Artifact not found")
        return self.state.files[path]

    def _file_info(self, _: bytes, directory: str) -> Any:
        *_group, name, version = directory.split("/")
        content = self.state.files.get(f"{directory}/{name}-{version}.jar")
        if content is None:
            raise RejectionError(500, "Artifact not found")
        return {"size": len(content)}


def _omit_empty(document: Any) -> Any:
    """Aether's JSON has no field whose value is an empty list or string."""
    if isinstance(document, list):
        return [*map(_omit_empty, document)]
    if isinstance(document, dict):
        return {name: _omit_empty(value) for name, value in document.items() if value not in ([], "")}
    return document


def _list_routes(files: Mapping[str, bytes]) -> list[tuple[str, str]]:
    descriptors = b"\n".join(content for name, content in files.items() if name.endswith(".manifest"))
    return re.findall(r"(?m)^route\.\d+\.method=(\w+)\nroute\.\d+\.path=(.*)$", descriptors.decode())


def _find_load_failure(files: Mapping[str, bytes]) -> str:
    envelope = re.search(rb"(?m)^Envelope-Version: (\d+)", files.get("META-INF/MANIFEST.MF", b""))
    if envelope and int(envelope[1]) not in ENVELOPE_VERSIONS:  # [slices] A JAR without a number loads.
        return f"Envelope format version {int(envelope[1])} not supported by this runtime"
    return files.get("fail", b"").decode()
