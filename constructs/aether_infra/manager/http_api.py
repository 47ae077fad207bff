"""The manager's HTTP API (`/api/cloud`), health checks, metrics and dashboard."""

import asyncio
import base64
import hashlib
import re
from collections import Counter
from collections.abc import Callable, Mapping
from importlib.metadata import version
from importlib.resources import files
from typing import Annotated, Any, Final, Literal

from attrs import asdict, frozen
from fastapi import APIRouter, Depends, FastAPI, Header, Query, Request, params
from fastapi.dependencies.utils import get_flat_params
from fastapi.responses import HTMLResponse, JSONResponse, PlainTextResponse
from pydantic import BaseModel, ConfigDict, Field

from aether_infra.cluster.api_keys import API_KEYS, ApiKeyError, Permission, parse_api_keys
from aether_infra.errors import AetherInfraError
from aether_infra.manager.aether import Health
from aether_infra.manager.assembly import RuntimeManager
from aether_infra.manager.cloud_interface import CloudError, Node
from aether_infra.manager.journal import DesiredState, JournalError, Kind, Operation, Scale
from aether_infra.manager.observer import Observation
from aether_infra.manager.operations import NotFoundError, RejectedError, find_desired_state

PREFIX: Final = "/api/cloud"
MIN_KEY_LENGTH: Final = 16
MAX_ITEMS: Final = 1000
STALE_SECONDS: Final = 300.0
"""The manager is not ready if its latest observation is older than this."""
STATUS_OF_ERROR: Final[dict[type[AetherInfraError], int]] = {
    NotFoundError: 404,
    RejectedError: 409,
    CloudError: 502,
    JournalError: 503,
}


@frozen
class Caller:
    """The authenticated sender of a request."""

    name: str
    role: Permission


class ApiKeys:
    """The keys that the API accepts. Only their hashes are kept.

    Args:
        text: keys in the format of `AETHER_API_KEYS`, `KEY:NAME:service:ROLE;…`. ROLE is VIEWER (the default),
            OPERATOR or ADMIN.

    Raises:
        ApiKeyError: there is no key, or a key is invalid.
    """

    def __init__(self, text: str) -> None:
        self._callers: dict[bytes, Caller] = {}
        for number, each in enumerate(parse_api_keys(text), 1):
            if len(each.key) < MIN_KEY_LENGTH:
                raise ApiKeyError(
                    f"key {number} of {API_KEYS} must have at least {MIN_KEY_LENGTH} characters"
                )
            self._callers[_hash(each.key)] = Caller(each.name, each.role)

    def find(self, key: str) -> Caller | None:
        """Look up the caller with this key. Because hashes are compared, the timing reveals nothing about a key."""
        return self._callers.get(_hash(key))


# Requests

ShortString = Annotated[str, Field(max_length=500)]


class Body(BaseModel):
    """Fields that every request body accepts."""

    model_config = ConfigDict(extra="forbid")
    reason: ShortString = ""
    """Recorded in the journal."""


class CreateBody(Body):
    """A worker to create."""

    zone: ShortString = ""
    """Defaults to any zone that has capacity."""
    machine_type: ShortString = ""
    """Defaults to the machine type of the cluster's workers."""


class NodeBody(Body):
    """Options for changing a node."""

    core: bool = False
    """Confirms a change to a core node. Requires the ADMIN role."""
    replace: bool = False
    """Whether a terminated worker is replaced."""


class ScaleBody(Body):
    """The desired number of workers. 0 is always allowed, for example before the cluster is destroyed."""

    workers: int | None = Field(None, ge=0)
    """Null enables autoscaling."""


class DnsBody(Body):
    """A DNS record."""

    name: str = Field(max_length=253)
    type: Literal["A", "AAAA", "CNAME", "TXT"]
    values: list[Annotated[str, Field(max_length=2000)]] = Field(max_length=100)
    """An empty list deletes the record."""
    ttl_seconds: int = Field(60, ge=1, le=86400)


def _manager(request: Request) -> RuntimeManager:
    manager: RuntimeManager = request.app.state.manager
    return manager


def _require_role(role: Permission) -> Callable[..., Caller]:
    """Build a dependency that requires a key with at least this role, in `X-API-Key` or as a bearer token."""

    def check(request: Request) -> Caller:
        headers = request.headers
        key = headers.get("x-api-key") or headers.get("authorization", "").removeprefix("Bearer ")
        if not key:
            raise HttpError(401, "the X-API-Key header is missing")
        keys: ApiKeys = request.app.state.keys
        caller = keys.find(key)
        if caller is None:
            raise HttpError(403, "invalid API key")
        if caller.role < role:
            raise HttpError(
                403, f"this request requires the {role.name} role; {caller.name} is {caller.role.name}"
            )
        return caller

    return check


class HttpError(AetherInfraError):
    """An error with an HTTP status."""

    def __init__(self, status: int, message: str) -> None:
        self.status = status
        super().__init__(message)


Cluster = Annotated[RuntimeManager, Depends(_manager)]
Viewer = Annotated[Caller, Depends(_require_role(Permission.VIEWER))]
Operator = Annotated[Caller, Depends(_require_role(Permission.OPERATOR))]
Admin = Annotated[Caller, Depends(_require_role(Permission.ADMIN))]
Key = Annotated[str, Header(alias="Idempotency-Key", max_length=200)]
DryRun = Annotated[bool, Query(description="Validate the request without executing it.")]
Limit = Annotated[int, Query(ge=1, le=MAX_ITEMS)]


async def _check_parameters(request: Request) -> None:
    """Reject unknown query parameters, so that a misspelled or misplaced `dry_run` changes nothing."""
    if not request.scope["route"].body_field and re.search(rb"(?i)dry.?run", await request.body()):
        raise HttpError(422, "this request takes no body: use ?dry_run=true")
    parameters = get_flat_params(request.scope["route"].dependant)
    known = {each.alias for each in parameters if isinstance(each.field_info, params.Query)}
    if unknown := sorted(set(request.query_params) - known):
        expected = f"; expected: {', '.join(sorted(known))}" if known else ""
        raise HttpError(422, f"unknown query parameter {', '.join(unknown)}{expected}")


router = APIRouter(prefix=PREFIX, dependencies=[Depends(_check_parameters)])


# Nodes


@router.post("/nodes", status_code=202)
async def create_node(
    manager: Cluster, caller: Operator, body: CreateBody, key: Key = "", *, dry_run: DryRun = False
) -> dict[str, Any]:
    """Create a worker, and register it with the load balancer once it serves."""
    options = {"zone": body.zone, "machine_type": body.machine_type}
    operation = _operation("create", caller, body, key, options=options)
    return asdict(await manager.operations.submit(operation, dry_run=dry_run))


@router.post("/nodes/{node}/{kind}", status_code=202)
async def change_node(  # noqa: PLR0917 - FastAPI passes them by name
    manager: Cluster,
    caller: Operator,
    node: str,
    kind: Literal["terminate", "drain", "activate"],
    body: NodeBody,
    key: Key = "",
    *,
    dry_run: DryRun = False,
) -> dict[str, Any]:
    """Terminate, drain or activate a node, given its instance id or node id."""
    if body.core and caller.role < Permission.ADMIN:
        raise HttpError(403, f"core nodes require the ADMIN role; {caller.name} is {caller.role.name}")
    options = {"core": True} if body.core else {}
    operation = _operation(kind, caller, body, key, machine_id=node, options=options)
    return asdict(await manager.operations.submit(operation, keep_scale=body.replace, dry_run=dry_run))


@router.put("/targets/{node}", status_code=202)
async def register_target(
    manager: Cluster, caller: Operator, node: str, key: Key = "", *, dry_run: DryRun = False
) -> dict[str, Any]:
    """Register a node with the load balancer. Equivalent to `activate`."""
    return await change_node(manager, caller, node, "activate", NodeBody(), key, dry_run=dry_run)


@router.delete("/targets/{node}", status_code=202)
async def deregister_target(
    manager: Cluster, caller: Operator, node: str, key: Key = "", *, dry_run: DryRun = False
) -> dict[str, Any]:
    """Deregister a worker from the load balancer. Equivalent to `drain`."""
    return await change_node(manager, caller, node, "drain", NodeBody(), key, dry_run=dry_run)


@router.get("/nodes")
async def list_nodes(manager: Cluster, _: Viewer) -> dict[str, Any]:
    """List all nodes as of the controller's latest observation, without calling the cloud API."""
    observation = manager.observer.latest or await manager.observer.observe()
    states = manager.journal.desired_states()
    age = asyncio.get_running_loop().time() - observation.at
    nodes = [_describe(manager, node, observation, states) for node in observation.nodes]
    return {
        "age_seconds": round(age, 1),
        "nodes": sorted(nodes, key=lambda node: (node["role"], node["node_id"])),
    }


@router.get("/nodes/{node}")
async def get_node(manager: Cluster, _: Viewer, node: str) -> dict[str, Any]:
    """Get a node by its instance id or node id."""
    observation = manager.observer.latest or await manager.observer.observe()
    found = observation.node(node)
    if found is None:
        raise NotFoundError(f"{manager.cluster.name} has no node {node}")
    return _describe(manager, found, observation, manager.journal.desired_states())


def _describe(
    manager: RuntimeManager, node: Node, observation: Observation, states: Mapping[str, DesiredState]
) -> dict[str, Any]:
    health = observation.health
    status = _find_status(manager, node, health, find_desired_state(states, node))
    details = {"status": status, "leader": node.node_id == health.leader, "cpu": health.cpu.get(node.node_id)}
    is_measured = node.node_id in health.core_cpu or node.node_id in health.reports
    details["cpu_is_host_load"] = node.node_id in health.cpu and not is_measured
    listed = asdict(node)
    del listed["drains_itself"]
    can_terminate = not listed.pop("irreplaceable")
    return listed | details | _describe_worker(node, health) | {"can_terminate": can_terminate}


def _find_status(manager: RuntimeManager, node: Node, health: Health, desired: DesiredState | None) -> str:
    # A worker that serves has started, even if the cloud's list does not say so yet. For a core node that proves
    # nothing, because the response may come from its predecessor, which has the same node id.
    has_started = node.state == "starting" and node.role == "worker" and node.node_id in health.serving
    if node.state != "running" and not has_started:
        return node.state
    if desired == "drain" or node.node_id in health.drained:
        return "drained"
    if node.node_id in health.serving:
        return "joining" if manager.operations.awaits_registration(node, desired) else "serving"
    if node.node_id in health.unobserved:
        return "unknown"
    if (report := health.reports.get(node.node_id)) and report.state == "failed":
        return "failed"
    return "joining" if node.node_id in health.live else "silent"


def _describe_worker(node: Node, health: Health) -> dict[str, Any]:
    """What a worker reports. Other nodes have the same fields, but empty."""
    report = health.reports.get(node.node_id)
    return {
        "standalone": report is not None,
        "applications": list(report.applications) if report else [],
        "problems": list(report.problems) if report else [],
        "reason": health.explain_worker(node.node_id),
    }


# Scale and DNS


@router.get("/scale")
async def get_scale(manager: Cluster, _: Viewer) -> dict[str, Any]:
    """Get the desired number of workers and the reason for the latest scaling decision."""
    scale = manager.journal.scale()
    bounds = {"min_workers": manager.cluster.min_workers, "max_workers": manager.cluster.max_workers}
    return (asdict(scale) if scale else {}) | bounds | {"reason": manager.controller.reason}


@router.put("/scale")
async def set_scale(
    manager: Cluster, caller: Operator, body: ScaleBody, *, dry_run: DryRun = False
) -> dict[str, Any]:
    """Set the number of workers, or enable autoscaling."""
    cluster = manager.cluster
    scale = manager.journal.scale() or Scale(workers=manager.cluster.min_workers)
    if body.workers and not cluster.min_workers <= body.workers <= cluster.max_workers:
        raise HttpError(
            422, f"workers must be {cluster.min_workers} to {cluster.max_workers}, or 0; got {body.workers}"
        )
    automatic = body.workers is None
    scale = Scale(workers=scale.workers if body.workers is None else body.workers, automatic=automatic)
    text = f"The number of workers is {'automatic' if automatic else scale.workers}. {body.reason}".strip()
    if dry_run:
        return await get_scale(manager, caller) | asdict(scale)
    manager.journal.set_scale(scale, actor=caller.name, reason=text)
    manager.operations.changed.set()
    return await get_scale(manager, caller)


@router.put("/dns", status_code=202)
async def update_dns_record(
    manager: Cluster, caller: Admin, body: DnsBody, key: Key = "", *, dry_run: DryRun = False
) -> dict[str, Any]:
    """Create, replace or delete a record in the cluster's DNS zone."""
    options = body.model_dump(exclude={"reason"})
    operation = _operation("dns", caller, body, key, options=options)
    return asdict(await manager.operations.submit(operation, dry_run=dry_run))


# Status and history


@router.get("/cluster")
async def describe(manager: Cluster, caller: Viewer) -> dict[str, Any]:
    """Identify the cluster and the caller."""
    return {
        "cluster": manager.cluster.name,
        "place": manager.place,
        "worker_mode": "standalone",
        "version": version("aether-infra"),
        "caller": caller.name,
        "role": caller.role.name,
    }


@router.get("/health")
async def get_health(manager: Cluster, _: Viewer) -> dict[str, Any]:
    """Get the quorum status and the instances of each slice. `slices` is null if no core node reports them."""
    observation = manager.observer.latest or await manager.observer.observe()
    health = observation.health
    quorum = manager.cluster.quorum
    source = observation.node(health.leader or min(health.ready, default=""))
    slices = await manager.aether.read_slices(source) if source else None
    return {
        "core_nodes": manager.cluster.core_nodes,
        "ready": sorted(health.ready),
        "quorum": quorum,
        "has_quorum": health.has_quorum(quorum),
        "leader": health.leader,
        "slices": slices and [_describe_slice(each) for each in slices if isinstance(each, dict)],
    }


def _describe_slice(found: Mapping[str, Any]) -> dict[str, Any]:
    states = Counter(each.get("state") for each in found.get("instances") or () if isinstance(each, dict))
    target = found.get("targetInstances") or states.total()
    return {
        "artifact": found.get("artifact"),
        "active": states["ACTIVE"],
        "failed": states["FAILED"],
        "target": target,
    }


@router.get("/operations")
async def list_operations(manager: Cluster, _: Viewer, limit: Limit = 100) -> list[dict[str, Any]]:
    """List operations, newest first."""
    return [asdict(operation) for operation in manager.journal.latest(limit)]


@router.get("/operations/{operation_id}")
async def get_operation(manager: Cluster, _: Viewer, operation_id: str) -> dict[str, Any]:
    """Get an operation and its events, newest first."""
    operation = manager.journal.operation(operation_id)
    if operation is None:
        raise NotFoundError(f"there is no operation {operation_id}")
    events = manager.journal.events(operation_id=operation_id, limit=MAX_ITEMS)
    return asdict(operation) | {"events": [asdict(event) for event in events]}


@router.post("/operations/{operation_id}/cancel", status_code=202)
async def cancel_operation(
    manager: Cluster, caller: Operator, operation_id: str, *, dry_run: DryRun = False
) -> dict[str, Any]:
    """Cancel an operation and roll it back."""
    return asdict(manager.operations.cancel(operation_id, caller.name, dry_run=dry_run))


@router.get("/events")
async def list_events(manager: Cluster, _: Viewer, limit: Limit = 100) -> list[dict[str, Any]]:
    """List events, newest first."""
    return [asdict(event) for event in manager.journal.events(limit=limit)]


def _operation(kind: Kind, caller: Caller, body: Body, key: str, **values: Any) -> Operation:
    return Operation(id="", kind=kind, actor=caller.name, reason=body.reason, idempotency_key=key, **values)


# The application


def create_app(manager: RuntimeManager, keys: ApiKeys) -> FastAPI:
    """Create the ASGI application."""
    app = FastAPI(
        title="Aether Infra manager", version=version("aether-infra"), docs_url=None, redoc_url=None
    )
    app.state.manager = manager
    app.state.keys = keys
    app.include_router(router)

    @app.exception_handler(AetherInfraError)
    async def handle_error(_: Request, error: AetherInfraError) -> JSONResponse:
        status = next((status for kind, status in STATUS_OF_ERROR.items() if isinstance(error, kind)), 500)
        return JSONResponse({"error": str(error)}, error.status if isinstance(error, HttpError) else status)

    @app.get("/health/live", include_in_schema=False)
    async def live() -> dict[str, str]:
        return {"status": "UP"}

    @app.get("/health/ready", include_in_schema=False)
    async def ready() -> JSONResponse:
        latest = manager.observer.latest
        seen = latest is not None and asyncio.get_running_loop().time() - latest.at < STALE_SECONDS
        up = seen and manager.journal.writable
        return JSONResponse({"status": "UP" if up else "DOWN"}, 200 if up else 503)

    @app.get("/metrics", include_in_schema=False)
    async def metrics(_: Viewer) -> PlainTextResponse:
        return PlainTextResponse(render_metrics(manager))

    page = files(__package__).joinpath("dashboard.html").read_text(encoding="utf-8")
    scripts = re.findall(r"<(script|style)>(.*?)</\1>", page, re.DOTALL)
    hashes = {tag: base64.b64encode(_hash(text)).decode() for tag, text in scripts}
    policy = (
        "default-src 'none'; connect-src 'self'; img-src data:; base-uri 'none'; frame-ancestors 'none'; "
        + "; ".join(f"{tag}-src 'sha256-{digest}'" for tag, digest in hashes.items())
    )

    @app.get("/", include_in_schema=False)
    async def dashboard() -> HTMLResponse:
        return HTMLResponse(
            page, headers={"Content-Security-Policy": policy, "Referrer-Policy": "no-referrer"}
        )

    return app


def render_metrics(manager: RuntimeManager) -> str:
    """Render the metrics in the Prometheus text format."""
    latest = manager.observer.latest or Observation()
    scale = manager.journal.scale()
    serving = latest.health.serving
    nodes = Counter((node.role, node.node_id in serving) for node in latest.nodes)
    loads = [latest.health.cpu[node_id] for node_id in serving if node_id in latest.health.cpu]
    lines = [
        f'aether_nodes{{role="{role}",serving="{str(serves).lower()}"}} {count}'
        for (role, serves), count in sorted(nodes.items())
    ]
    lines += [
        f"aether_workers_needed {scale.workers if scale else 0}",
        f"aether_cpu_load {sum(loads) / len(loads) if loads else 0:.3f}",
        f"aether_operations_unfinished {len(manager.journal.unfinished())}",
        f"aether_journal_writable {int(manager.journal.writable)}",
    ]
    return "\n".join([*lines, ""])


def _hash(text: str) -> bytes:
    return hashlib.sha256(text.encode()).digest()
