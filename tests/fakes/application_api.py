"""A fake of the part of a core node that deploys applications, with the bugs of Aether 1.0.0-alpha.

- A slice that fails permanently removes its blueprint (ClusterDeploymentManager.unloadBlueprintSlices).
- A slice that loads together with a slice that it depends on fails (real nodes: in three of four deployments).
- The slice scaler remembers every version that was replaced in place, and a load peak brings it back (ControlLoop).
- Stopping an instance removes its node from every route (HttpRouteRegistry.onNodeRoutesRemove).
- A library that no repository has works only in the first version that a slice names (SharedDependencyLoader).
- The slices of a blueprint are read from the first repository only (AetherNode.compositeRepository).
- A slice that the blueprint no longer names keeps running (ClusterDeploymentManager.handleAppBlueprintChange).
- A blueprint is rejected if a slice publishes to a table to which none of its slices subscribes (PubSubValidator).

With `runs_two_versions`, the nodes have the repairs in `bundle/java/repairs/`:

- A slice runs for as long as a blueprint lists it, and a failure deletes only its own blueprint (Versions.java).
- A second version of an application starts only if the key `applied` or `desired` names it (Versions.isAnnounced).
- Stopping an instance leaves the other routes of its node (RemoteRoutes.java).
"""

import hashlib
import io
import json
import re
import threading
import tomllib
import zipfile
from collections.abc import Collection, Iterable
from contextlib import AbstractContextManager
from datetime import UTC, datetime
from typing import Any

from aether_server import ROLES, Response, base, serve_on_loopback
from attrs import define, field

NODES = ("node-1", "node-2", "node-3")
STATES = ("LOADING", "ACTIVATING", "ACTIVE")
"""States of an instance, one for each query."""
VIEWER_PATHS = re.compile(
    r"/api/(status|health|nodes|nodes/lifecycle|node/lifecycle/[\w-]+|cluster/topology"
    r"|blueprints|slices|node/slices|node/routes"
    r"|metrics|metrics/(comprehensive|derived|history|prometheus|transport)|node-metrics|invocation-metrics)"
)
"""What a VIEWER may read from a node with the repairs (Viewers.java)."""
TRACE = """java.lang.reflect.InvocationTargetException
\tat java.base/java.lang.reflect.Method.invoke(Method.java:565)
Caused by: java.lang.IllegalStateException: Failed to load class: {}
\t... 9 more"""


class RefusedError(Exception):
    """The node responds with status 500 and this message."""


@define
class Cluster:
    """The cluster state: JARs, blueprints and instances."""

    keys: dict[str, str]
    """Role by API key."""
    jars: dict[str, bytes] = field(factory=dict)
    blueprints: dict[str, dict[str, int]] = field(factory=dict)
    loaded: dict[str, dict[str, Any]] = field(factory=dict)
    """The running slices by artifact, each with its blueprint, its loaded JAR and its age."""
    events: list[dict[str, Any]] = field(factory=list)
    leader: str = NODES[0]
    hang: bool = False
    """Whether the next instance on the last node stays in the state LOADING."""
    config: dict[str, str] = field(factory=dict)
    """The dynamic configuration."""
    settings: dict[str, str] = field(factory=dict)
    schemas: dict[str, str] = field(factory=dict)
    """Status by datasource."""
    scaler: set[str] = field(factory=set)
    unrouted: set[str] = field(factory=set)
    """Slices that only the nodes with an instance still serve."""
    libraries: dict[str, str] = field(factory=dict)
    storage: str = ""
    """The disk status that the supervisors report; empty if there are no supervisors."""
    accepts_writes: bool = True
    maven: dict[str, bytes] = field(factory=dict)
    """The JARs of a remote repository, which is served below `/maven`."""
    has_repairs: bool = False
    """Whether the nodes accept a publisher without a subscriber."""
    runs_two_versions: bool = True
    is_standalone: bool = False
    """Whether it is a cluster of one node, which needs no key to start a second version."""

    @property
    def first_repository(self) -> dict[str, bytes]:
        return self.maven if self.settings.get("slice.repositories", "").startswith("[remote:") else self.jars

    @property
    def updates(self) -> str:
        """The last word of a supervisor's report."""
        return "0" if self.runs_two_versions else "1"

    def read_manifest(self, artifact: str) -> dict[str, str]:
        if artifact not in self.first_repository:
            raise RefusedError(f"Artifact not found: {artifact}")
        try:
            with zipfile.ZipFile(io.BytesIO(self.first_repository[artifact])) as jar:
                entry = jar.getinfo("META-INF/MANIFEST.MF")
                del entry.CRC  # java.util.zip.ZipFile does not verify it
                text = jar.read(entry).decode()
        except zipfile.BadZipFile:
            raise RefusedError(
                "java.util.zip.ZipException: zip END header not found\n\tat java.base/…"
            ) from None
        manifest = dict(re.findall(r"(?m)^([\w-]+): (.*)$", text.replace("\r", "").replace("\n ", "")))
        if "Slice-Class" not in manifest:
            raise RefusedError("Missing required manifest attribute: Slice-Class. Slice JARs must declare …")
        if manifest["Slice-Artifact"] != artifact:
            declared = manifest["Slice-Artifact"]
            raise RefusedError(
                f"Artifact mismatch: requested {artifact} but JAR manifest declares {declared}"
            )
        return manifest

    def needs(self, artifact: str, section: str) -> list[str]:
        with zipfile.ZipFile(io.BytesIO(self.first_repository[artifact])) as jar:
            files = [jar.read(name) for name in jar.namelist() if re.match("META-INF/dependencies/.", name)]
        return (
            b"".join(files).decode().partition(f"[{section}]")[2].partition("[")[0].replace("^", "").split()
        )

    def list_tables(self, artifacts: Iterable[str], prefix: str) -> set[str]:
        tables = set()
        for artifact in artifacts:
            with zipfile.ZipFile(io.BytesIO(self.first_repository[artifact])) as jar:
                for name in filter(re.compile(r"META-INF/slice/.+\.manifest").fullmatch, jar.namelist()):
                    tables |= {*re.findall(rf"(?m)^{prefix}\.\d+\.config=(\S+)", jar.read(name).decode())}
        return tables

    def validate(self, artifacts: Collection[str]) -> None:
        for artifact in artifacts:
            self.read_manifest(artifact)
        published = self.list_tables(artifacts, "publish.topic")
        orphans = published and published - self.list_tables(artifacts, "topic.subscription")
        if orphans and not self.has_repairs:
            raise RefusedError(
                f"Publisher topics with no subscribers in blueprint: {', '.join(sorted(orphans))}"
            )

    def find_failure(self, artifact: str, running: set[str]) -> str:
        class_ = self.read_manifest(artifact)["Slice-Class"]
        if class_.endswith("NoFactory"):
            return TRACE.format(class_)
        for library in self.needs(artifact, "shared"):
            if self.libraries.setdefault(base(library), library) != library and library not in self.jars:
                return f"Artifact not found in any repository: {library}"
        missing = set(self.needs(artifact, "slices")) - running
        return f"Composite:\n  Artifact already registered: {min(missing)}" if missing else ""

    def may_share(self, owner: str, id_: str) -> bool:
        """Whether the leader accepts a blueprint although another one owns a version of its slices."""
        is_announced = self.config.get("aether-infra.applied", "").split()[:2] == ["replacing", id_]
        is_recorded = f";current {id_} " in self.config.get("aether-infra.desired", "")
        is_next_version = base(owner) == base(id_) and (is_announced or is_recorded or self.is_standalone)
        return owner in {"", id_} or (self.runs_two_versions and is_next_version)

    def find_owner(self, artifact: str) -> str:
        """A blueprint that keeps a slice running when its owner is deleted; empty if there is none."""
        owners = (id_ for id_, slices in self.blueprints.items() if artifact in slices)
        return next(owners, "") if self.runs_two_versions else ""

    def deploy(self, coordinates: str) -> dict[str, Any]:
        if coordinates not in self.jars:
            raise RefusedError(f"Artifact not found: {coordinates}")
        with zipfile.ZipFile(io.BytesIO(self.jars[coordinates])) as jar:
            document = tomllib.loads(jar.read("META-INF/blueprint.toml").decode())
            scripts = [jar.read(name) for name in jar.namelist() if name.endswith(".sql")]
        id_, wanted = document["id"], {each["artifact"]: each["instances"] for each in document["slices"]}
        self.validate(wanted)
        if scripts:
            self.schemas["database"] = "FAILED" if b"syntax error" in b"".join(scripts) else "COMPLETED"
        self.blueprints[id_] = wanted
        answer = {"status": "deployed", "blueprint": id_, "slices": len(wanted)}
        same = {name for name in self.loaded if base(name) in map(base, wanted)}
        owners = {name: self.loaded[name]["owner"] or "" for name in same}
        if not all(self.may_share(owner, id_) for owner in owners.values()):
            return answer  # only the log says that it was rejected
        self.unload({name for name in same - wanted.keys() if owners[name] in {"", id_}})
        running = {name for name, each in self.loaded.items() if each["age"] >= len(STATES)}
        self.scaler |= wanted.keys()
        for artifact, count in wanted.items():
            if artifact not in self.loaded and (reason := self.find_failure(artifact, running)):
                self.fail(artifact, reason)
                self.delete(id_)
                break
            new = {"jar": self.first_repository[artifact], "age": 0, "hangs": self.hang}
            self.loaded[artifact] = self.loaded.get(artifact, new) | {"owner": id_, "count": count}
            self.hang = False
        return answer

    def delete(self, id_: str) -> None:
        owned = {name for name, each in self.loaded.items() if each["owner"] == id_}
        for name in {*map(base, [*owned, *self.blueprints.pop(id_, ())])}:
            self.scaler -= {*sorted(each for each in self.scaler if base(each) == name)[-1:]}
        for name in owned:
            self.loaded[name]["owner"] = self.find_owner(name)
        self.unload({name for name in owned if not self.loaded[name]["owner"]})

    def unload(self, artifacts: set[str]) -> None:
        self.loaded = {name: each for name, each in self.loaded.items() if name not in artifacts}
        self.unrouted = set(self.loaded) if artifacts and not self.runs_two_versions else self.unrouted

    def peak(self) -> None:
        """The scaler writes the target of every version that it knows, without the blueprint that owns it."""
        for artifact in sorted(self.scaler, reverse=True):
            self.unload({name for name in self.loaded if base(name) == base(artifact)} - {artifact})
            new = {"jar": self.jars[artifact], "age": len(STATES), "hangs": False, "count": len(NODES)}
            self.loaded[artifact] = self.loaded.get(artifact, new) | {"owner": None}

    def serves_everywhere(self, artifact: str) -> bool:
        return self.loaded[artifact]["count"] >= len(NODES) or artifact not in self.unrouted

    def overrides(self) -> dict[str, str]:
        saved = self.config.get("aether-infra.desired", "0").partition(";")[0] if self.storage == "ok" else 0
        report = f"{saved} {self.storage} {self.updates}"
        reports = {f"aether-infra.node.{node}": report for node in NODES if self.storage}
        return self.config | reports

    def fail(self, artifact: str, reason: str) -> None:
        details = {"artifact": artifact, "nodeId": NODES[0], "reason": reason}
        event = {"timestamp": datetime.now(UTC).isoformat(), "type": "DEPLOYMENT_FAILED", "details": details}
        self.events.append(event)

    def slices(self) -> list[dict[str, Any]]:
        found = []
        for artifact, each in self.loaded.items():
            state = STATES[min(each["age"], len(STATES) - 1)]
            each["age"] += 1
            states = dict.fromkeys(NODES[: each["count"]], state) | (
                {NODES[-1]: "LOADING"} if each["hangs"] else {}
            )
            instances = [{"nodeId": node, "state": state} for node, state in states.items()]
            target = {"targetInstances": each["count"], "version": artifact.rpartition(":")[2]}
            found.append({"artifact": artifact, "instances": instances, **target})
        return found

    def answer(self, method: str, path: str, body: bytes) -> Any:
        """The response to a request: a string, JSON, or None if there is no such route."""
        match [method, *path.strip("/").split("/")]:
            case ["GET", "api", "status"]:
                nodes = [{"id": node} for node in NODES]
                return {"nodeId": NODES[0], "cluster": {"leaderId": self.leader, "nodes": nodes}}
            case ["GET", "api", "cluster", "topology"]:
                return {"coreNodes": list(NODES)}
            case ["GET", "api", "nodes"]:
                return {"nodes": [{"nodeId": node, "role": "CORE"} for node in NODES]}
            case ["GET", "api", "config"]:
                return self.settings
            case ["GET", "api", "config", "overrides"]:
                return self.overrides()
            case ["POST", "api", "config"]:
                if not self.accepts_writes:
                    raise RefusedError("Operation timed out")
                request = json.loads(body)
                self.config[request["key"]] = request["value"]
                return {"status": "config_set"}
            case ["DELETE", "api", "config", key]:
                self.config.pop(key, None)
                return {"status": "config_removed"}
            case ["GET", "api", "schema", "status"]:
                found = [
                    {"datasource": name, "status": status, "lastMigration": "V001__tables.sql"}
                    for name, status in self.schemas.items()
                ]
                return {"datasources": found} if found else {}
            case ["GET", "api", "events"]:
                return self.events
            case ["GET", "api", "slices"]:
                return {"slices": slices} if (slices := self.slices()) else {}
            case ["GET", "api", "blueprints"]:
                return {"blueprints": [{"id": id_} for id_ in self.blueprints]} if self.blueprints else {}
            case ["GET", "api", "blueprint", id_] if id_ in self.blueprints:
                wanted = self.blueprints[id_].items()
                return {
                    "id": id_,
                    "slices": [{"artifact": name, "instances": count} for name, count in wanted],
                }
            case ["GET", "api", "blueprint", _]:
                raise RefusedError("Blueprint not found")
            case ["GET", "api", "node", "routes"]:
                return (
                    {"routes": [{"method": "GET", "path": "/hello/", "nodes": NODES}]} if self.loaded else {}
                )
            case ["POST", "api", "blueprint", "deploy"]:
                return self.deploy(json.loads(body)["artifact"])
            case ["DELETE", "api", "blueprint", id_]:
                self.delete(id_)
                return {"status": "deleted", "id": id_}
            case [_, "repository", *group, name, version, file]:
                artifact = f"{'.'.join(group)}:{name}:{version}"
                if method == "PUT":
                    self.jars[artifact] = body
                    return ""
                if artifact in self.jars:
                    jar = self.jars[artifact]
                    return (
                        hashlib.sha1(jar, usedforsecurity=False).hexdigest()
                        if file.endswith(".sha1")
                        else jar
                    )
            case ["GET", "maven", *group, name, version, _]:
                return self.maven.get(f"{'.'.join(group)}:{name}:{version}")
            case ["GET", "hello", name]:  # the application: the first word is in its class
                jars = [each["jar"] for key, each in self.loaded.items() if ":demo-hello:" in key]
                # Of two equal routes, the newer one wins (LocalRoutes.java).
                code = zipfile.Path(io.BytesIO(jars[-1]), "demo/Hello.class").read_bytes()
                word = re.search(rb"(\w+), \x01", code)
                return {"message": f"{word[1].decode() if word else 'Hello'}, {name}!"}
        return None


def find_role(method: str, path: str) -> str:
    """The role that a request needs."""
    if method == "GET":
        is_private = path.startswith(("/api/", "/repository/")) and not VIEWER_PATHS.fullmatch(path)
        return "OPERATOR" if is_private else "VIEWER"
    return "ADMIN" if "/api/blueprint" in path else "OPERATOR"


def serve(cluster: Cluster) -> AbstractContextManager[str]:
    """Serve requests on localhost, and yield the URL."""
    lock = threading.Lock()

    def handle(method: str, path: str, key: str, body: bytes) -> Response:
        if not key:
            return 401, {"error": "X-API-Key header required"}
        role = cluster.keys.get(key)
        needed = find_role(method, path)
        if role is None:
            return 403, {"error": "Invalid API key"}
        if ROLES.index(role) < ROLES.index(needed):
            return 403, {"error": f"Access denied: role {role} cannot access {needed} endpoint"}
        try:
            with lock:
                found = cluster.answer(method, path, body)
        except RefusedError as error:
            return 500, {"error": str(error)}
        if found is None:
            return 404, {"error": "Not found"}
        return 200, found.encode() if isinstance(found, str) else found

    return serve_on_loopback(handle)
