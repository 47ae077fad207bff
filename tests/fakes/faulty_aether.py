"""A cluster of Aether 1.0.0-alpha in virtual time, with the faults that real nodes have shown.

Sources, in https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha):

- Only the leader starts and stops instances, when it sees a blueprint change. It ignores a blueprint whose slices
  belong to another one. A new leader rebuilds its state from blueprints and slice targets (ClusterDeploymentManager).
- If an instance fails permanently, the leader rolls its blueprint back, unless each slice has started an instance since
  the blueprint was applied (ClusterDeploymentManager.java:846,1610). It stops all of its slices, or else restores the
  blueprint that was waiting for its slices before (lines 841 and 1642). It replaces the instance only when the slice's
  target is written again (lines 759 and 1574).
- The autoscaler adds or removes an instance of every slice, but caps the count at the number of connected nodes. So a
  rising load lowers it while a node is away (ControlLoop.java:515). The new count is also the minimum, and the slice no
  longer belongs to its blueprint (line 531). The autoscaler waits while any instance starts or stops (line 449).
- A node cannot load a slice whose JAR the repository has lost. A blueprint needs only the manifests of its slices' JARs
  (RepositoryDependencyLoader).
- A node repeats an unanswered write after 30 s. If that was part of a stop, it then unloads the next instance of the
  same artifact, which can stay listed as `ACTIVE` (NodeDeploymentManager.handleUnloading).
- A node keeps the bytes that it has loaded for an artifact until it unloads it (SliceStore).
- Each node has its own index of instances (DeploymentMap) and its own events. It keeps the last 1,000: one for each
  write of `LOAD` or `ACTIVE`. An unloading instance also writes `ACTIVE` (ClusterEventAggregator).
- A slice can be scaled only if a blueprint has it, and not below its minimum, which then stays (SliceRoutes).
- Consensus identifies a batch by a hash of its content, and can drop or repeat one (RabiaEngine). A repeated write
  leaves a running instance listed as `LOADING` or `ACTIVATING`: about one in six, on five real nodes.

With `runs_two_versions`, the rules of `application_api.py` apply. A failure then deletes a starting blueprint only if
the slice runs nowhere (Versions.rollBack), and a new leader stops the slices of a deleted one (Versions.removeOrphans).
"""

import heapq
import io
import itertools
import json
import random
import tomllib
import zipfile
from collections import Counter
from collections.abc import Callable
from enum import Enum, auto
from functools import partial
from math import ceil, inf
from typing import Any, NamedTuple

from aether_server import base
from application_api import Cluster, RefusedError
from attrs import define, field

DETECTION_SECONDS = 18
"""How long the other nodes list one that has died, even as their leader. Measured with three nodes."""
ELECTION_SECONDS = 20
LOGIN_FAILURE = 'FATAL: password authentication failed for user "shop"'


class Fault(Enum):
    """What goes wrong by chance."""

    STALE_ROW = auto()
    STUCK_INSTANCE = auto()
    SLOW_INSTANCE = auto()
    WRONG_STATE = auto()
    IGNORED_BLUEPRINT = auto()
    REPEATED_WRITE = auto()
    NO_RESPONSE = auto()


class Behavior(Enum):
    """How a slice starts. The value is its `Slice-Class`."""

    WORKS = "Works"
    SLOW = "Slow"
    VERY_SLOW = "VerySlow"
    FAILS = "Fails"
    HANGS = "Hangs"


START_SECONDS = {
    Behavior.WORKS: 0,
    Behavior.SLOW: 8,
    Behavior.VERY_SLOW: 25,
    Behavior.FAILS: inf,
    Behavior.HANGS: inf,
}


@define
class Instance:
    jar: bytes
    active_at: float
    is_stopping: bool = False
    is_lost: bool = False
    """Whether its node has unloaded it, although it is still listed."""
    listed_as: str = "ACTIVE"
    """Its state in the list of slices once it runs."""


class Count(NamedTuple):
    """The instances that a blueprint or a target asks for."""

    wanted: int
    minimum: int


@define
class Rollback:
    """What the leader remembers of a blueprint until each of its slices has activated an instance."""

    slices: dict[str, Count]
    pending: set[str]
    previous: dict[str, Count] | None


@define
class FaultyCluster(Cluster):
    """`faults` has the number of times that each fault will still occur."""

    rng: random.Random = field(kw_only=True)
    nodes: list[str] = field(kw_only=True)
    faults: Counter[Fault] = field(factory=Counter)
    now: float = 1000
    dead: dict[str, float] = field(factory=dict)
    """When each lost node died."""
    targets: dict[str, tuple[str, str]] = field(factory=dict)
    """The artifact and the owning blueprint of each slice, by name. The owner of a detached slice is empty."""
    others: dict[str, str] = field(factory=dict)
    """The owner of each artifact that runs although another version has the target."""
    counts: dict[str, Count] = field(factory=dict)
    """By artifact."""
    rollbacks: dict[str, Rollback] = field(factory=dict)
    """The rollbacks that are armed, by blueprint."""
    misconfigured: set[str] = field(factory=set)
    """The nodes that can load no slice, as with a wrong password for the database."""
    failed: set[str] = field(factory=set)
    """The artifacts whose missing instances the leader does not replace."""
    instances: dict[tuple[str, str], Instance] = field(factory=dict)
    """By artifact and node."""
    stale: dict[tuple[str, str], str] = field(factory=dict)
    """States that only the followers list, by artifact and node."""
    stops: Counter[str] = field(factory=Counter)
    """How often a serving slice was stopped, by artifact."""
    migrations: int = 0
    """How many migration scripts the deployed blueprints have had."""
    _timers: list[tuple[float, int, Callable[[], object]]] = field(factory=list)
    _order: Any = field(factory=itertools.count)

    @property
    def alive(self) -> list[str]:
        return [node for node in self.nodes if node not in self.dead]

    @property
    def connected(self) -> list[str]:
        return [each for each in self.nodes if self.now < self.dead.get(each, inf) + DETECTION_SECONDS]

    @property
    def has_leader(self) -> bool:
        return self.leader in self.alive

    def serving(self, artifact: str) -> set[bytes]:
        """The JARs with which an artifact responds to requests."""
        found = (self.instances.get((artifact, node)) for node in self.alive)
        started = (each for each in found if each and each.active_at <= self.now)
        return {each.jar for each in started if not each.is_stopping and not each.is_lost}

    def list_running(self, node: str) -> set[str]:
        """The artifacts from which a node responds."""
        own = {artifact: each for (artifact, holder), each in self.instances.items() if holder == node}
        return {
            name
            for name, each in own.items()
            if each.active_at <= self.now and not (each.is_stopping or each.is_lost)
        }

    def later(self, seconds: float, action: Callable[[], object]) -> None:
        heapq.heappush(self._timers, (self.now + seconds, next(self._order), action))

    def advance(self, seconds: float) -> None:
        self.now += seconds
        while self._timers and self._timers[0][0] <= self.now:
            heapq.heappop(self._timers)[2]()

    def occurs(self, fault: Fault, probability: float = 0.5) -> bool:
        if self.faults[fault] > 0 and self.rng.random() < probability:
            self.faults[fault] -= 1
            return True
        return False

    def kill(self, node: str) -> None:
        self.dead[node] = self.now
        self.later(
            DETECTION_SECONDS,
            lambda: [self.instances.pop(key) for key in [*self.instances] if key[1] == node],
        )
        if node == self.leader:
            self.later(DETECTION_SECONDS, lambda: setattr(self, "leader", "none"))
            self.later(ELECTION_SECONDS, self._elect)

    def rejoin(self, node: str) -> None:
        """Start a new process of a node that the others have dropped."""
        assert node not in self.connected
        del self.dead[node]
        self._reconcile()

    def autoscale(self, step: int) -> None:
        """Let the autoscaler react to a rising load with a step of 1, or to a falling one with -1."""
        is_busy = any(each.is_stopping or each.active_at > self.now for each in self.instances.values())
        if is_busy or not self.has_leader:
            return
        for name, (artifact, _) in self.targets.items():
            wanted, minimum = self.counts[artifact]
            count = min(max(wanted + step, minimum), len(self.connected))
            if count != wanted and (step > 0 or wanted > minimum):
                self.targets[name], self.counts[artifact] = (artifact, ""), Count(count, count)
                self._start(artifact)

    def _elect(self) -> None:
        self.leader, self.rollbacks, self.failed = self.alive[0], {}, set()
        for id_, slices in self.blueprints.items():
            for artifact, count in slices.items():
                self.counts.setdefault(artifact, Count(count, count))
                target, owner = self.targets.setdefault(base(artifact), (artifact, id_))
                if self.runs_two_versions and target != artifact and owner != id_:
                    self.others[artifact] = id_
        if self.runs_two_versions:
            for owner in {*self.others.values(), *(owner for _, owner in self.targets.values())}:
                if owner and owner not in self.blueprints:
                    self._release(owner)
        self._reconcile()

    def deploy(self, coordinates: str) -> dict[str, Any]:
        if coordinates not in self.jars:
            raise RefusedError(f"Artifact not found: {coordinates}")
        with zipfile.ZipFile(io.BytesIO(self.jars[coordinates])) as jar:
            self.migrations += sum(name.endswith(".sql") for name in jar.namelist())
            return self.publish(jar.read("META-INF/blueprint.toml"))

    def publish(self, text: bytes) -> dict[str, Any]:
        document = tomllib.loads(text.decode())
        id_, slices = document["id"], {}
        self.validate([each["artifact"] for each in document["slices"]])
        for each in document["slices"]:
            count = each["instances"]
            slices[each["artifact"]] = Count(count, each.get("minAvailable", ceil(count / 2)))
        self.blueprints[id_] = {artifact: count.wanted for artifact, count in slices.items()}
        owners = {self.targets[base(each)][1] for each in slices if base(each) in self.targets}
        owners |= {owner for each, owner in self.others.items() if base(each) in map(base, slices)}
        is_accepted = all(self.may_share(owner, id_) for owner in owners)
        if self.has_leader and is_accepted and not self.occurs(Fault.IGNORED_BLUEPRINT):
            earlier = self.rollbacks.get(id_)
            self.rollbacks[id_] = Rollback(slices, {*slices}, earlier and earlier.slices)
            self._set_targets(id_, slices)
        return {"status": "deployed", "blueprint": id_}

    def _set_targets(self, id_: str, slices: dict[str, Count]) -> None:
        for artifact in slices:
            target, owner = self.targets.get(base(artifact), (artifact, id_))
            if target != artifact and owner not in {"", id_} and self.runs_two_versions:
                self.others[target] = owner
            self.others.pop(artifact, None)
        self.targets |= {base(artifact): (artifact, id_) for artifact in slices}
        self.counts |= slices
        self.failed -= slices.keys()
        self._reconcile()

    def delete(self, id_: str) -> None:
        self.blueprints.pop(id_, None)
        if self.has_leader:
            if self.runs_two_versions:
                self.rollbacks.pop(id_, None)
            self._release(id_)
            self._reconcile()

    def _release(self, id_: str) -> None:
        owners = self.others | dict(self.targets.values())
        self.targets, self.others = {}, {}
        for artifact, owner in reversed(owners.items()):
            heir = self.find_owner(artifact) if owner == id_ else owner
            if owner == id_ and not heir:
                continue
            if self.targets.setdefault(base(artifact), (artifact, heir))[0] != artifact:
                self.others[artifact] = heir

    def _reconcile(self) -> None:
        if not self.has_leader:
            return
        wanted = [*(artifact for artifact, _ in self.targets.values()), *self.others]
        self.stops.update(
            {artifact for artifact, _ in self.instances if artifact not in wanted and self.serving(artifact)}
        )
        for key, instance in self.instances.items():
            if key[0] not in wanted and not instance.is_stopping:
                self._unload(key)
        for artifact in wanted:
            if artifact not in self.failed:
                self._start(artifact)

    def break_instance(self, artifact: str, node: str) -> None:
        """Let an instance of a deployed blueprint fail permanently."""
        del self.instances[artifact, node]
        if artifact in self.failed or not self.has_leader:
            return
        self.failed.add(artifact)
        if self.runs_two_versions:
            owner = (self.others | dict(self.targets.values())).get(artifact, "")
            if owner in self.rollbacks and not self.serving(artifact):
                self.delete(owner)
        elif id_ := next((id_ for id_, each in self.rollbacks.items() if artifact in each.slices), None):
            self._roll_back(id_)

    def _roll_back(self, id_: str) -> None:
        rollback = self.rollbacks.pop(id_)
        if rollback.previous:
            self.blueprints[id_] = {artifact: count.wanted for artifact, count in rollback.previous.items()}
            self._set_targets(id_, rollback.previous)
        else:
            self.targets = {
                name: each for name, each in self.targets.items() if each[0] not in rollback.slices
            }
            self.delete(id_)

    def _unload(self, key: tuple[str, str]) -> None:
        self.instances[key].is_stopping = True
        self.later(self.rng.uniform(0.1, 0.6), partial(self._unloaded, key))

    def _fail_to_load(self, artifact: str, node: str, cause: str) -> None:
        def fail() -> None:
            if self.instances.get((artifact, node)) is instance and not instance.is_stopping:
                self._record("DEPLOYMENT_FAILED", artifact, node, reason=cause)
                self.break_instance(artifact, node)

        self.instances[artifact, node] = instance = Instance(b"", inf)
        self._record("DEPLOYMENT_STARTED", artifact, node)
        self.later(self.rng.uniform(0.2, 1.2), fail)

    def _start(self, artifact: str) -> None:
        placed = [key for key in self.instances if key[0] == artifact]
        wanted = self.counts[artifact].wanted
        for key in [key for key in placed if not self.instances[key].is_stopping][wanted:]:
            self._unload(key)
        free = [node for node in self.alive if (artifact, node) not in self.instances]
        nodes = free[::-1][: max(0, wanted - len(placed))]
        if not nodes:
            return
        class_ = self.read_manifest(artifact)["Slice-Class"] if artifact in self.jars else ""
        behavior = next((each for each in Behavior if each.value == class_), None)
        for node in nodes:
            if not behavior or node in self.misconfigured:
                self._fail_to_load(artifact, node, LOGIN_FAILURE if behavior else f"Cannot load {artifact}")
                continue
            seconds = START_SECONDS[behavior] + self.rng.uniform(0.3, 1.2)
            # With one lost node, some instance of the slice is still healthy.
            if node == self.nodes[-1] and self.occurs(Fault.STUCK_INSTANCE):
                seconds = inf
            elif node == self.nodes[-1] and self.occurs(Fault.SLOW_INSTANCE):
                seconds += self.rng.uniform(4, 40)
            self.instances[artifact, node] = instance = Instance(self.jars[artifact], self.now + seconds)
            if self.occurs(Fault.WRONG_STATE):
                instance.listed_as = self.rng.choice(["LOADING", "ACTIVATING"])
            self._record("DEPLOYMENT_STARTED", artifact, node)
            self.later(seconds, partial(self._activated, instance, artifact, node))
            self.stale.pop((artifact, node), None)
        if behavior is Behavior.FAILS:
            owner = self.others.get(artifact) or self.targets[base(artifact)][1]
            self.later(0.5, partial(self._fail, artifact, owner))

    def _activated(self, instance: Instance, artifact: str, node: str) -> None:
        if not instance.is_stopping and node in self.alive:
            self._record("DEPLOYMENT_COMPLETED", artifact, node)

    def _record(self, type_: str, artifact: str, node: str, **details: str) -> None:
        event = {
            "timestamp": self.now,
            "type": type_,
            "details": {"artifact": artifact, "nodeId": node, **details},
        }
        self.events = [*self.events, event][-1000:]
        if type_ == "DEPLOYMENT_COMPLETED":
            for each in self.rollbacks.values():
                each.pending.discard(artifact)
            self.rollbacks = {id_: each for id_, each in self.rollbacks.items() if each.pending}

    def _fail(self, artifact: str, id_: str) -> None:
        jars = [
            each.jar for key, each in self.instances.items() if key[0] == artifact and not each.is_stopping
        ]
        if any(b"Slice-Class: Fails" in jar for jar in jars):
            self.fail(artifact, "the database is missing")
            if self.has_leader:
                self.rollbacks.pop(id_, None)
                self.delete(id_)

    def _unloaded(self, key: tuple[str, str]) -> None:
        self.instances.pop(key, None)
        self._record("DEPLOYMENT_COMPLETED", *key)
        if self.occurs(Fault.STALE_ROW):
            # NodeDeploymentManager.unpublishEndpointsForSlice writes ACTIVE once more before the row is removed.
            self.stale[key] = self.rng.choice(["UNLOADING", "ACTIVE"])
        self._reconcile()

    def request(self, node: str, method: str, path: str, body: bytes) -> Any:
        """The response of one node, as `answer` returns it."""
        if method in {"POST", "DELETE"} and self.occurs(Fault.REPEATED_WRITE, 0.2):
            self.later(self.rng.uniform(0.05, 0.4), lambda: self._route(node, method, path, body))
        return self._route(node, method, path, body)

    def _route(self, node: str, method: str, path: str, body: bytes) -> Any:
        match method, path:
            case "GET", "/api/status":
                return {
                    "nodeId": node,
                    "cluster": {"leaderId": self.leader, "nodes": [{"id": id_} for id_ in self.connected]},
                }
            case "GET", "/api/cluster/topology":
                return {"coreNodes": self.nodes}
            case "GET", "/api/slices":
                return {"slices": self._list_slices(node)}
            case "POST", "/api/blueprint":
                return self.publish(body)
            case "POST", "/api/scale":
                return self._scale(**json.loads(body))
        return self.answer(method, path, body)

    def answer(self, method: str, path: str, body: bytes) -> Any:
        if path == "/api/nodes/lifecycle":
            return [{"nodeId": each, "state": "ON_DUTY", "updatedAt": 0} for each in self.connected]
        return super().answer(method, path, body)

    def overrides(self) -> dict[str, str]:
        return self.config

    def _scale(self, artifact: str, instances: int) -> dict[str, str]:
        if not any(artifact in slices for slices in self.blueprints.values()):
            raise RefusedError("Slice is not part of any active blueprint")
        minimum = self.counts[artifact].minimum
        if instances < minimum:
            raise RefusedError(f"Requested {instances} instances but blueprint minimum is {minimum}")
        self.counts[artifact] = Count(instances, minimum)
        self._start(artifact)
        return {"status": "scaled"}

    def _list_slices(self, observer: str) -> list[dict[str, Any]]:
        states = {} if observer == self.leader else dict(self.stale)
        for key, each in self.instances.items():
            states[key] = (
                "UNLOADING"
                if each.is_stopping
                else each.listed_as
                if each.active_at <= self.now
                else "ACTIVATING"
            )
        found = []
        for artifact in sorted({artifact for artifact, _ in states}):
            rows = [
                {"nodeId": node, "state": state} for (name, node), state in states.items() if name == artifact
            ]
            target = {"targetInstances": len(rows), "minInstances": 1}
            if base(artifact) in self.targets:
                current = self.targets[base(artifact)][0]
                target = dict(
                    zip(target, self.counts[current], strict=True), version=current.rpartition(":")[2]
                )
            found.append({"artifact": artifact, "instances": rows, **target})
        return found
