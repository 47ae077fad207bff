"""Read the state of a cluster: its nodes, applications, routes, migrations and deployment failures."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from http import HTTPStatus
from typing import Final
from urllib.parse import quote

from attrs import frozen

from aether_infra.applications.desired import Entry, Record, SharedState, Version
from aether_infra.applications.instances import read_instances
from aether_infra.applications.jars import base_of
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ApiError, ManagementApi

MAX_CAUSE_LENGTH: Final = 500
OWN_GROUP: Final = "infra.aether:"
"""Blueprints in this group are tools of the supervisors, not applications."""


@frozen
class Membership:
    """The nodes of a cluster, as one of them sees them."""

    observer: str
    leader: str
    """Empty if there is none."""
    core: Sequence[str]
    connected: Collection[str]
    size: int
    """The cluster size from which the observer computes the quorum."""

    @property
    def connected_core(self) -> list[str]:
        """The core nodes that are connected."""
        return [node for node in self.core if node in self.connected]

    @property
    def quorum(self) -> int:
        """The number of core nodes that a change needs."""
        return self.size // 2 + 1

    @property
    def workers(self) -> int:
        """The number of connected workers."""
        return len({*self.connected} - {*self.core})


@frozen
class RunningSlice:
    """A slice, and where it runs."""

    artifact: str
    wanted: int
    """Number of instances that the blueprint requests."""
    instances: Mapping[str, str]
    """State of each instance, by node."""

    @property
    def active(self) -> list[str]:
        """Nodes on which it serves requests."""
        return sorted(node for node, state in self.instances.items() if state == "ACTIVE")

    @property
    def complete(self) -> bool:
        """Whether all instances serve requests."""
        return len(self.active) >= self.wanted and len(self.active) == len(self.instances)

    @property
    def progress(self) -> str:
        """A summary of its instances, for messages."""
        waiting = [
            f", {state} on {node}" for node, state in sorted(self.instances.items()) if state != "ACTIVE"
        ]
        return f"{self.artifact} has {len(self.active)} of {self.wanted} instances{''.join(waiting)}"


@frozen
class Application:
    """The slices of one blueprint."""

    id: str
    slices: Sequence[RunningSlice]

    @property
    def name(self) -> str:
        """Its id without the version."""
        return base_of(self.id)

    @property
    def complete(self) -> bool:
        """Whether every slice has all its instances."""
        return all(each.complete for each in self.slices)


def read_membership(api: ManagementApi) -> Membership:
    """Read the nodes of the cluster."""
    with api.expecting("status"):
        status = api.fetch(api.routes.status)
        connected = {node["id"] for node in status["cluster"]["nodes"]}
        topology = api.fetch(api.routes.topology) if api.routes.topology else {}
        listed = topology.get("coreNodes", sorted(connected))
        size = int(topology.get("clusterSize", len(listed)))
        # Nodes beyond `size` are new or retiring. A pod keeps deleted nodes in its list until it restarts.
        core = [*listed[:size], *(node for node in listed[size:] if node in connected)]
        leader = status["cluster"].get("leaderId") or "none"
        return Membership(status["nodeId"], "" if leader == "none" else leader, core, connected, size)


def read_targets(api: ManagementApi) -> dict[str, int]:
    """The instance counts that Aether maintains, by artifact. Other instances are stopping, or are stale entries."""
    with api.expecting("list of slices"):
        return {
            each["artifact"]: int(each["targetInstances"])
            for each in api.fetch(api.routes.slices).get("slices", [])
            if each.get("version") == each["artifact"].rpartition(":")[2]
        }


def read_blueprint_slices(api: ManagementApi, id_: str) -> dict[str, int] | None:
    """The instance counts of a blueprint by slice; None if the cluster lacks the blueprint."""
    with api.expecting("blueprint"):
        try:
            slices = api.fetch(api.routes.blueprint.format(id_)).get("slices", [])
        except ApiError as error:
            if error.status == HTTPStatus.NOT_FOUND or "Blueprint not found" in str(error):
                return None
            raise
        return {each["artifact"]: int(each["instances"]) for each in slices}


def read_blueprint_ids(api: ManagementApi) -> list[str]:
    """The ids of the applications' blueprints."""
    with api.expecting("list of blueprints"):
        ids = [each["id"] for each in api.fetch(api.routes.blueprints).get("blueprints", [])]
        return sorted(id_ for id_ in ids if not id_.startswith(OWN_GROUP))


def read_desired(api: ManagementApi, state: SharedState) -> Record:
    """The record, plus any blueprints from other tools that the leader has not adopted yet."""
    current = {name: each for name, each in state.record.current.items() if not name.startswith(OWN_GROUP)}
    ids, targets = (read_blueprint_ids(api), read_targets(api)) if state.is_applied else ([], {})
    for id_ in ids:
        known, instances = current.get(base_of(id_)), read_blueprint_slices(api, id_)
        if known and known.id in ids and known.id != id_ and targets.keys() >= known.slices.keys():
            continue  # Aether keeps blueprints that it has rejected or replaced
        if instances and (not known or known.id != id_ or instances.keys() - known.slices.keys()):
            current[base_of(id_)] = Version.adopt(id_, instances)
    return Record(state.record.generation, current, state.record.previous)


def describe(api: ManagementApi, record: Record, core_nodes: int) -> list[Application]:
    """Compare the desired applications with the instances that run."""
    instances, targets = read_instances(api), read_targets(api)

    def describe_slice(entry: Entry) -> RunningSlice:
        scaled = min(entry.instances, targets.get(entry.artifact, core_nodes), core_nodes)
        wanted = core_nodes if api.dialect.drops_routes else scaled
        return RunningSlice(entry.artifact, wanted, instances.get(entry.artifact, {}))

    return [
        Application(version.id, list(map(describe_slice, version.slices.values())))
        for _, version in sorted(record.current.items())
    ]


def find_problems(api: ManagementApi, state: SharedState, desired: Sequence[Application]) -> Iterator[str]:
    """Yield the differences between the desired applications and what runs, and what the leader is waiting for."""
    for application in desired:
        yield from (
            f"{application.name}: {each.progress}" for each in application.slices if not each.complete
        )
    for id_, reason in sorted(state.stalled.items()):
        yield f"{'every application' if id_ == '*' else id_} {reason}"
    wanted = {base_of(each.artifact): each.artifact for application in desired for each in application.slices}
    for artifact in sorted(read_targets(api).keys() - wanted.values()):
        version = wanted.get(base_of(artifact))
        yield f"{artifact} runs, but {f'the desired version is {version}' if version else 'is not deployed'}"


def read_routes(api: ManagementApi) -> list[tuple[str, str]]:
    """HTTP method and path prefix of every route that the cluster serves."""
    with api.expecting("list of routes"):
        return [(each["method"], each["path"]) for each in api.fetch(api.routes.routes).get("routes", [])]


def read_migrations(api: ManagementApi) -> dict[str, tuple[str, str]]:
    """The status and the last migration of every datasource."""
    with api.expecting("schema status"):
        found = api.fetch(api.routes.schema_status).get("datasources", [])
        return {each["datasource"]: (each["status"], each.get("lastMigration", "")) for each in found}


def check_migrations(api: ManagementApi, datasources: Collection[str]) -> str:
    """Describe the migrations in progress. Raises a CommandError if one has failed."""
    for datasource, (status, script) in read_migrations(api).items() if datasources else ():
        if datasource in datasources and status == "FAILED":
            raise CommandError(
                f"the migrations of [{datasource}] up to {script} failed. The leader's log has the database's "
                "error: aether-infra logs"
            )
        if datasource in datasources and status != "COMPLETED":
            return f"the migrations of [{datasource}] are {status}"
    return ""


def read_settings(api: ManagementApi) -> dict[str, str]:
    """The settings of a node, by dotted key."""
    with api.expecting("configuration"):
        return {key: str(value) for key, value in api.fetch(api.routes.config).items()}


def read_failures(api: ManagementApi) -> dict[str, tuple[str, str]]:
    """The artifact and a description of every failed instance, by a key that identifies the event."""
    failures = {}
    with api.expecting("list of events"):
        for event in api.fetch(api.routes.events):
            if event["type"] == "DEPLOYMENT_FAILED":
                details = event["details"]
                artifact, cause = details["artifact"], root_cause(details.get("reason", ""))
                failures[json.dumps(event)] = artifact, f"{artifact} failed on {details['nodeId']}: {cause}"
    return failures


def read_rollback_cause(api: ManagementApi, id_: str) -> str:
    """The cause of a blueprint's rollback; empty if there was none, or if this release does not report it."""
    if not api.dialect.failed_statuses:
        return ""
    with api.expecting("blueprint status"):
        status = api.fetch(api.routes.blueprint_status.format(quote(id_)))
        has_failed = status["overallStatus"] in api.dialect.failed_statuses
        return f"{id_} was rolled back: {root_cause(status['cause'])}" if has_failed else ""


def root_cause(reason: str) -> str:
    """The lines of a Java stack trace that explain it: the first, and the innermost cause."""
    frames = re.compile(r"at \S+\(.*\)|\.\.\. \d+ more|(Composite|Cause):")
    lines = [line for line in map(str.strip, reason.splitlines()) if line and not frames.fullmatch(line)]
    causes = [line.removeprefix("Caused by: ") for line in lines if line.startswith("Caused by: ")]
    return ": ".join(dict.fromkeys(causes[-1:] or lines[:3]))[:MAX_CAUSE_LENGTH] or "no reason given"
