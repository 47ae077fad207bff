"""The HTTP client for the nodes and the runtime manager."""

import errno
import json
import os
import re
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from http import HTTPStatus
from http.client import HTTPException
from ipaddress import ip_address
from math import inf
from typing import Any, Final, Self
from urllib.parse import urlsplit

from attrs import evolve, field, frozen

from aether_infra.cluster.api_keys import API_KEY, parse_api_key
from aether_infra.cluster.dialects import ALPHA, Dialect, Routes
from aether_infra.errors import AetherInfraError
from aether_infra.remote.local_ports import has_lost_tunnel
from aether_infra.runtime import routes as runtime_routes
from aether_infra.runtime.responses import is_identity

JAR_SECONDS: Final = 600
"""The timeout for a JAR, which may go through a slow tunnel."""
TIMEOUT_SECONDS: Final = {"GET": 30, "PUT": JAR_SECONDS}
"""Timeouts by HTTP method. The download of a JAR may take longer, as long as it receives data."""
CHANGE_SECONDS: Final = 120
"""The timeout for other methods, during which a node may download JARs."""
WRITE_SECONDS: Final = 5
WRITE_ATTEMPTS: Final = 4
NO_ROUTE: Final = (errno.ENETUNREACH, errno.EHOSTUNREACH)
NEEDED_ROLE: Final = re.compile(r"cannot access (OPERATOR|ADMIN) endpoint")
"""How a node names the role that a key lacks (RoleEnforcer.java)."""
CORE_NODE_ID: Final = re.compile(r"(?:aether-)?node-\d+")


class ApiError(AetherInfraError):
    """A failed request. `status` is the HTTP status, or 0 if there was no response."""

    def __init__(self, message: str, status: int = 0) -> None:
        self.status = status
        super().__init__(message)


class NoResponseError(ApiError):
    """A request timed out or had no route, as happens behind a firewall. A refused connection is an `ApiError`."""


def key_from_environment() -> str:
    """The key in `$AETHER_API_KEY`; empty if there is none.

    Raises:
        ApiKeyError: the key is not valid in an HTTP header.
    """
    key = os.environ.get(API_KEY, "").strip()
    return key and parse_api_key(key)


class _NoRedirects(urllib.request.HTTPRedirectHandler):
    """The API key must not follow a redirect to another host."""

    def redirect_request(self, *_: Any, **__: Any) -> None:
        return None


@cache
def _direct_opener() -> urllib.request.OpenerDirector:
    """A proxy cannot reach localhost."""
    return urllib.request.build_opener(_NoRedirects, urllib.request.ProxyHandler({}))


@cache
def _proxy_opener(**proxies: str) -> urllib.request.OpenerDirector:
    """Each opener reads all the system's CA certificates, which takes longer than a request."""
    return urllib.request.build_opener(_NoRedirects, urllib.request.ProxyHandler(proxies))


@frozen
class ManagementApi:
    """The management API of any core node, or the API of the runtime manager."""

    url: str
    key: str = field(repr=False)
    dialect: Dialect = ALPHA
    deadline: float = inf
    """The `time.monotonic` value at which requests time out."""

    @classmethod
    def connect(cls, url: str, key: str, timeout_seconds: float = inf) -> Self:
        """Connect to a node, and identify its API dialect.

        Raises:
            ApiError: nothing responds, it is not an Aether node, it is a worker, or it rejects the key.
        """
        api = cls(url.rstrip("/"), key).within(timeout_seconds)
        # An image's tag proves nothing, because tags move. Both probes also work without a quorum.
        if is_identity(api.find(runtime_routes.DIALECT.probe)):
            return evolve(api, dialect=runtime_routes.DIALECT, deadline=inf)
        if api.find(ALPHA.probe) is not None:
            match api.find(ALPHA.routes.status):
                case {"cluster": {"leaderId": _}} as status:
                    _reject_worker(api, status)
                    return evolve(api, deadline=inf)
        raise ApiError(f"{url} is not the management API of an Aether node")

    @property
    def routes(self) -> Routes:
        """The paths of the node's version of Aether."""
        return self.dialect.routes

    def within(self, seconds: float) -> Self:
        """The same API with a deadline."""
        return evolve(self, deadline=time.monotonic() + seconds)

    @contextmanager
    def expecting(self, what: str) -> Iterator[None]:
        """Turn the errors of reading an unexpected JSON document into an ApiError."""
        try:
            yield
        except AttributeError, LookupError, OverflowError, TypeError, ValueError:
            raise ApiError(f"{self.url} responded with an unexpected {what}") from None

    def find(self, path: str) -> Any:
        """Get a JSON document; None if the path does not serve one."""
        try:
            return self.fetch(path)
        except ApiError as error:
            if error.status != HTTPStatus.NOT_FOUND:
                raise
            return None

    def fetch(self, path: str, method: str = "GET", body: Any = None) -> Any:
        """Send JSON, and return the JSON of the response.

        Raises:
            ApiError: the request fails, or the response is not JSON.
        """
        try:
            return json.loads(self.send(method, path, None if body is None else json.dumps(body).encode()))
        except RecursionError, ValueError:
            raise ApiError(f"{self.url}{path} responded without JSON", HTTPStatus.NOT_FOUND) from None

    def write(self, method: str, path: str, body: Any = None, seconds: float = WRITE_SECONDS) -> None:
        """Send an idempotent change. A node sometimes never reports the outcome of consensus, so this retries."""
        data = None if body is None else json.dumps(body).encode()
        for attempt in range(1, WRITE_ATTEMPTS + 1):
            try:
                evolve(self, deadline=min(self.deadline, time.monotonic() + seconds)).send(method, path, data)
            except ApiError as error:
                if error.status or attempt == WRITE_ATTEMPTS:
                    raise
            else:
                return

    def send(
        self, method: str, path: str, body: bytes | None = None, type_: str = "application/json"
    ) -> bytes:
        """Send a request, and return the body of the response.

        Raises:
            ApiError: the node rejects it, or does not respond in time.
        """
        silence = TIMEOUT_SECONDS.get(method, CHANGE_SECONDS)
        limit = JAR_SECONDS if path.startswith("/repository/") else silence
        timeout = min(limit, self.deadline - time.monotonic())
        outcome: list[bytes | ApiError] = []
        if timeout > 0:
            # The timeout of a socket restarts with every byte, so it does not limit a slow response.
            thread = threading.Thread(
                target=lambda: outcome.append(
                    self._exchange(method, path, body, type_, min(silence, timeout))
                ),
                daemon=True,
            )
            thread.start()
            thread.join(timeout)
        if not outcome:
            raise NoResponseError(f"{self.url}{path} does not respond: timed out")
        if isinstance(outcome[0], ApiError):
            raise outcome[0]
        return outcome[0]

    def _exchange(
        self, method: str, path: str, body: bytes | None, type_: str, timeout: float
    ) -> bytes | ApiError:
        """Send one request. It uses urllib, because httpx would add a quarter of a second to every command."""
        url = f"{self.url}{path}"
        if has_lost_tunnel(urlsplit(self.url).netloc):  # Another program may have its port by now.
            return ApiError(f"{url} does not respond: its tunnel has closed")
        headers = {"Content-Type": type_}
        if self.key:
            headers["X-API-Key"] = self.key
        opener = _direct_opener() if is_loopback(self.url) else _proxy_opener(**urllib.request.getproxies())
        try:
            request = urllib.request.Request(url, body, headers, method=method)  # noqa: S310 - the operator's URL
            with opener.open(request, timeout=timeout) as response:
                return bytes(response.read())
        except urllib.error.HTTPError as error:
            with error:
                return ApiError(self._explain(error, path), error.code)
        except (HTTPException, OSError, ValueError) as error:
            reason = getattr(error, "reason", None) or error or type(error).__name__
            is_blocked = isinstance(reason, TimeoutError) or getattr(reason, "errno", None) in NO_ROUTE
            message = f"{url} does not respond: {reason}"
            return NoResponseError(message) if is_blocked else ApiError(message)

    def _explain(self, error: urllib.error.HTTPError, path: str) -> str:
        """Build the message for an error response."""
        try:
            document = json.load(error)
        except HTTPException, OSError, ValueError:
            document = None
        reason = self.dialect.error_reason(document)
        if location := error.headers.get("Location"):
            return f"{self.url} redirects to {location}. The API key does not follow redirects: use a node's own URL"
        if error.code == HTTPStatus.FORBIDDEN and document is None:
            return f"a firewall or proxy in front of {self.url} blocked {path}. A WAF may limit the size of a request"
        if error.code == HTTPStatus.UNAUTHORIZED or (error.code == HTTPStatus.FORBIDDEN and not self.key):
            return f"{self.url} needs an API key. Set AETHER_API_KEY: aether-infra key --role admin prints it"
        if error.code == HTTPStatus.FORBIDDEN:
            source = " in AETHER_API_KEY" if self.key == key_from_environment() else ""
            message = f"{self.url} rejects the API key{source}: {reason or 'it is invalid'}"
            if needed := NEEDED_ROLE.search(reason):
                return f"{message}. aether-infra key --role {needed[1].lower()} prints a key that can"
            return message
        return f"{self.url}{path}: {reason or f'{error.code} {error.reason}'}"


def _reject_worker(api: ManagementApi, status: Any) -> None:
    """Such a worker looks like a healthy cluster of one. A node that is only cut off keeps its cluster's size."""
    match status:
        case {"nodeId": str(name), "cluster": {"nodes": [_]}} if not CORE_NODE_ID.fullmatch(name):
            topology = api.find(api.routes.topology)
            if isinstance(topology, dict) and topology.get("clusterSize") == 1:
                raise ApiError(
                    f"{api.url} is the worker {name}, which cannot show or change the cluster. "
                    "Use the URL of a core node, or omit --url and AETHER_URL",
                    HTTPStatus.MISDIRECTED_REQUEST,
                )


def is_loopback(url: str) -> bool:
    """Whether a URL points to localhost."""
    host = urlsplit(url).hostname or ""
    try:
        return ip_address(host).is_loopback
    except ValueError:
        return host == "localhost" or host.endswith(".localhost")
