"""An HTTP server for fakes of cloud APIs, with failure injection."""

import json
import random
import re
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from itertools import count
from typing import Any, Protocol
from urllib.parse import parse_qsl, unquote, urlsplit

from attrs import define, field

from aether_infra.manager.cloud_interface import NodeProvider

Json = Any


@define(kw_only=True)
class Request:
    """A request from an SDK."""

    method: str
    path: str
    query: dict[str, str]
    headers: dict[str, str]
    """Keyed by lower-case name."""
    body: Json


EXECUTED_FAILURES = {"lost response", "malformed response"}
"""Failures that occur after the request has taken effect."""
STATUS_OF_FAILURE = {
    "unavailable": 503,
    "lost response": 503,
    "no credentials": 401,
    "too many requests": 429,
    "malformed response": 200,
}


@define
class Outage:
    """The failures that are currently injected into an API."""

    rng: random.Random = field(factory=random.Random)
    failures: Sequence[str] = ()
    """Keys of `STATUS_OF_FAILURE`. Each failing request gets a random one."""
    rate: float = 1.0
    """The fraction of requests that fail."""

    @contextmanager
    def pause(self) -> Iterator[None]:
        """Suspend the outage."""
        failures, self.failures = self.failures, ()
        yield
        self.failures = failures

    def next_failure(self) -> str:
        """Choose the failure of the next request; empty if it succeeds."""
        fails = self.failures and self.rng.random() < self.rate
        return self.rng.choice(self.failures) if fails else ""


@define
class FakeCloud:
    """Base class of the fake APIs. Subclasses implement `handle`."""

    outage: Outage = field(factory=Outage, init=False)

    numbers: Iterator[int] = field(factory=partial(count, 1), init=False)
    """A sequence for unique ids and addresses."""
    canned_responses: list[tuple[int, Json]] = field(factory=list, init=False)
    """Status and body of the next responses, regardless of the request."""
    full_zones: set[str] = field(factory=set, init=False)
    """Zones without capacity."""
    requests: list[Request] = field(factory=list, init=False)
    url: str = field(default="", init=False)

    def handle(self, request: Request) -> tuple[int, Json]:
        """Execute a request, and return the status and JSON body."""
        raise NotImplementedError

    def respond(self, request: Request) -> tuple[int, Json]:
        """Execute a request, unless a failure is injected."""
        if self.canned_responses:
            return self.canned_responses.pop(0)
        failure = self.outage.next_failure()
        if not failure or failure in EXECUTED_FAILURES:
            response = self.handle(request)
        if not failure:
            return response
        if failure == "malformed response":  # For example, a proxy's error page.
            return 200, b"<html></html>"
        error = {"code": failure, "message": failure}
        return STATUS_OF_FAILURE[failure], {**error, "error": error}


def address(number: int) -> str:
    """A unique private IP address for each number."""
    return f"10.0.{number // 250}.{number % 250 + 1}"


def find_violation(body: Json, rules: dict[str, str]) -> str:
    """Check a request body against a service's rules. Returns the first violation, or an empty string.

    Args:
        body: the request body.
        rules: a pattern for each required field, by path, such as `properties.osProfile.computerName`.
    """
    for path, pattern in rules.items():
        value = body
        for name in path.split("."):
            value = value.get(name) if isinstance(value, dict) else None
        if value is None:
            return f"{path} is required"
        if not re.fullmatch(pattern, str(value)):
            return f"{path} must match {pattern}; got {value!r}"
    return ""


class FakeDeployment(Protocol):
    """A cluster `orders` with three core nodes on a fake cloud, next to a node of the cluster `other`."""

    nodes: NodeProvider
    """The provider under test."""
    config: str
    """A configuration whose manager role should allow the provider's requests."""
    cloud: FakeCloud
    zones: list[str]

    def targets(self) -> set[str]:
        """Ids or addresses of the nodes that are registered with the load balancer."""

    def records(self) -> dict[str, list[str]]:
        """Values of the A records in the DNS zone, by name."""

    def exhaust(self, zones: list[str]) -> None:
        """Make exactly these zones run out of capacity."""

    def update_template(self) -> None:
        """Change the worker template, and reconnect."""


@contextmanager
def serve(cloud: FakeCloud) -> Iterator[None]:
    """Serve a fake cloud at `cloud.url`."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True  # Otherwise every response waits 40 ms for a delayed ACK.

        def handle_request(self) -> None:
            content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            url = urlsplit(self.path)
            request = Request(
                method=self.command,
                path=unquote(url.path),
                query=dict(parse_qsl(url.query)),
                headers={name.lower(): value for name, value in self.headers.items()},
                body=json.loads(content or "null"),
            )
            cloud.requests.append(request)
            status, response = cloud.respond(request)
            body = response if isinstance(response, bytes) else json.dumps(response).encode()
            body = b"" if response is None else body
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = handle_request  # noqa: N815 - names of http.server

        def log_message(self, *_: object) -> None:
            """Suppress the access log."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        cloud.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
