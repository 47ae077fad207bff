"""Typed responses of the management API. Each function sends one request, and raises an ApiError if it fails."""

import json
import re
from collections.abc import Collection, Mapping
from http import HTTPStatus
from typing import Final, NamedTuple, Self

from attrs import frozen

from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.runtime.responses import slot_of

MAX_CAUSE_LENGTH: Final = 500
STACK_FRAME: Final = re.compile(r"at \S+\(.*\)|\.\.\. \d+ more|(Composite|Cause):")


class Route(NamedTuple):
    """An HTTP route of an application."""

    method: str
    path: str

    def covers(self, declared: Route) -> bool:
        """Whether this published route, whose path is a prefix, serves a route that a JAR declares."""
        path = f"{declared.path.partition('?')[0]}/"
        return self.method == declared.method and path.startswith(self.path)


class Migration(NamedTuple):
    """The state of one datasource's migrations."""

    status: str
    last_script: str
    cause: str
    """Why they have failed; empty if only the leader's log has the cause."""

    @classmethod
    def parse(cls, datasource: Mapping[str, str]) -> Self:
        """Read an entry of the schema status. The repairs append the cause to the script (`migrations/Runs.java`)."""
        script, _, cause = datasource.get("lastMigration", "").partition("\n")
        return cls(datasource["status"], script, " ".join(cause.split()))


@frozen
class ListedSlice:
    """A slice as Aether lists it. `instances.py` corrects the states."""

    artifact: str
    states: Mapping[str, str]
    """The state of each instance, by node."""
    target: int | None
    """The instance count that Aether maintains; None if this version is stopping, or the entry is stale."""


@frozen
class Failure:
    """An event that reports a failed instance."""

    event: str
    """The event as JSON. Events have no ids, so only this distinguishes them."""
    artifact: str
    node: str
    cause: str

    def __str__(self) -> str:
        return f"{self.artifact} failed on {self.node}: {self.cause}"


def read_slices(api: ManagementApi) -> list[ListedSlice]:
    """Every slice that has a target or an instance."""
    slices = []
    with api.expecting("list of slices"):
        for each in api.fetch(api.routes.slices).get("slices", []):
            states = {instance["nodeId"]: instance["state"] for instance in each.get("instances", [])}
            is_current = each.get("version") == each["artifact"].rpartition(":")[2]
            target = int(each["targetInstances"]) if is_current else None
            slices.append(ListedSlice(each["artifact"], states, target))
    return slices


def read_targets(api: ManagementApi) -> dict[str, int]:
    """The instance counts that Aether maintains, by artifact."""
    return {each.artifact: each.target for each in read_slices(api) if each.target is not None}


def read_blueprint_ids(api: ManagementApi) -> list[str]:
    """The ids of all blueprints, sorted."""
    with api.expecting("list of blueprints"):
        return sorted(str(each["id"]) for each in api.fetch(api.routes.blueprints).get("blueprints", []))


def read_blueprint_slices(api: ManagementApi, id_: str) -> dict[str, int]:
    """The instance counts of a blueprint by slice; empty if the cluster lacks the blueprint."""
    try:
        blueprint = api.fetch(api.routes.blueprint.format(id_))
    except ApiError as error:
        if error.status == HTTPStatus.NOT_FOUND or "Blueprint not found" in str(error):
            return {}
        raise
    with api.expecting("blueprint"):
        return {each["artifact"]: int(each["instances"]) for each in blueprint.get("slices", [])}


def read_routes(api: ManagementApi) -> list[Route]:
    """The routes that the cluster serves. Their paths are prefixes."""
    return list(read_route_nodes(api))


def read_route_nodes(api: ManagementApi) -> dict[Route, list[str]]:
    """The nodes that have published each route."""
    with api.expecting("list of routes"):
        routes = api.fetch(api.routes.routes).get("routes", [])
        return {Route(each["method"], each["path"]): list(each.get("nodes", [])) for each in routes}


def read_migrations(api: ManagementApi) -> dict[str, Migration]:
    """The migrations by datasource."""
    with api.expecting("schema status"):
        return {
            each["datasource"]: Migration.parse(each)
            for each in api.fetch(api.routes.schema_status).get("datasources", [])
        }


def check_migrations(api: ManagementApi, datasources: Collection[str]) -> str:
    """Describe the migrations in progress. Raises a CommandError if one has failed."""
    if not datasources:
        return ""
    for datasource, migration in read_migrations(api).items():
        if datasource not in datasources or migration.status == "COMPLETED":
            continue
        if migration.status == "FAILED" and migration.cause:
            raise CommandError(f"the migrations of [{datasource}] failed: {migration.cause}")
        if migration.status == "FAILED":
            raise CommandError(
                f"the migrations of [{datasource}] up to {migration.last_script} failed. The leader's log has "
                "the database's error: aether-infra logs"
            )
        return f"the migrations of [{datasource}] are {migration.status}"
    return ""


def read_settings(api: ManagementApi) -> dict[str, str]:
    """The settings of a node, by dotted key."""
    with api.expecting("configuration"):
        return {key: str(value) for key, value in api.fetch(api.routes.config).items()}


def read_activations(api: ManagementApi) -> dict[tuple[str, str], bool]:
    """Whether the latest event of an instance is its activation, by artifact and node."""
    with api.expecting("list of events"):
        return {
            (each["details"]["artifact"], slot_of(each["details"]["nodeId"])): each["type"]
            == "DEPLOYMENT_COMPLETED"
            for each in api.fetch(api.routes.events)
            if each["type"].startswith("DEPLOYMENT_")
        }


def read_failures(api: ManagementApi) -> list[Failure]:
    """The failed instances among the node's recent events, oldest first."""
    failures = []
    with api.expecting("list of events"):
        for event in api.fetch(api.routes.events):
            if event["type"] == "DEPLOYMENT_FAILED":
                details = event["details"]
                cause = root_cause(details.get("reason", ""))
                node = slot_of(details["nodeId"])
                failures.append(Failure(json.dumps(event), details["artifact"], node, cause))
    return failures


def root_cause(reason: str) -> str:
    """The part of a Java stack trace that explains it: the innermost cause, or else the first lines."""
    lines = [line for line in map(str.strip, reason.splitlines()) if line and not STACK_FRAME.fullmatch(line)]
    causes = [line.removeprefix("Caused by: ") for line in lines if line.startswith("Caused by: ")]
    explanation = ": ".join(dict.fromkeys(causes[-1:] or lines[:3]))
    return explanation[:MAX_CAUSE_LENGTH] or "no reason given"
