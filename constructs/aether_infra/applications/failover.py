"""A connection to a cluster that switches to another core node if its node fails."""

import json
import time
from collections.abc import Callable, Iterable, Mapping
from http import HTTPStatus
from ipaddress import ip_address
from math import inf
from typing import Any, Final, Self
from urllib.parse import urlsplit

from attrs import define, evolve, field, frozen

from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import WRITE_ATTEMPTS, WRITE_SECONDS, ApiError, ManagementApi
from aether_infra.runtime.responses import NO_QUORUM

REQUEST_SECONDS: Final = 2
TRANSFER_SECONDS: Final = 15
"""The timeouts of the first attempt to read a document and to transfer a JAR. Each retry doubles them."""
UPLOAD_SECONDS_PER_MIB: Final = 4
"""Extra time for an upload. Retrying is unsafe: it reports success before the first attempt has reached all nodes."""
RETRY_SECONDS: Final = 0.25
UNREACHABLE_SECONDS: Final = 30
NODE_FAILURES: Final = (0, HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.GATEWAY_TIMEOUT)
"""The statuses that mean a failed node: no response (0), or a load balancer's response for a dead target."""


class NoCoreNodeError(CommandError):
    """No core node has responded for a long time."""


@define
class Endpoint:
    """The node that currently receives the requests."""

    url: str
    find_others: Callable[[], Iterable[str]]
    """Yields the URLs of core nodes. It may open a tunnel for each."""
    failing_since: float | None = None
    read_seconds: float = REQUEST_SECONDS
    """The first timeout for a document. It grows on a slow cluster, where an abandoned request only adds load."""
    slow_at: float = -inf
    """When a node last responded slowly."""

    def note_response(self, seconds: float) -> None:
        """Adapt the read timeout to the time that a node has taken to respond with a document."""
        self.read_seconds = max(self.read_seconds, 2 * seconds)
        if seconds > REQUEST_SECONDS:
            self.slow_at = time.monotonic()


@frozen
class FailoverApi(ManagementApi):
    """Repeats a request on another core node if the current node fails. Every request must be idempotent."""

    endpoint: Endpoint = field(kw_only=True)

    @classmethod
    def wrap(cls, api: ManagementApi, find_others: Callable[[], Iterable[str]]) -> Self:
        """Add failover to a connection."""
        return cls(api.url, api.key, api.dialect, api.deadline, endpoint=Endpoint(api.url, find_others))

    @property
    def current(self) -> ManagementApi:
        """The current node, without failover."""
        return ManagementApi(self.endpoint.url, self.key, self.dialect, self.deadline)

    def write(self, method: str, path: str, body: Any = None, seconds: float = WRITE_SECONDS) -> None:
        """Send an idempotent change. Each retry doubles the timeout, because the cluster may only be slow."""
        data = None if body is None else json.dumps(body).encode()
        for attempt in range(1, WRITE_ATTEMPTS + 1):
            try:
                self.at_most(seconds).send(method, path, data)
            except ApiError as error:
                if error.status or attempt == WRITE_ATTEMPTS:
                    raise
                seconds *= 2
            else:
                return

    def at_most(self, seconds: float) -> Self:
        """Like `within`, but never later than the current deadline."""
        return evolve(self, deadline=min(self.deadline, time.monotonic() + seconds))

    def send(
        self, method: str, path: str, body: bytes | None = None, type_: str = "application/json"
    ) -> bytes:
        """Send a request until a node responds.

        Raises:
            ApiError: the node rejects it, or the deadline has passed.
            NoCoreNodeError: no node responds.
        """
        is_document = method == "GET" and not path.startswith("/repository/")
        seconds = self.endpoint.read_seconds if is_document else _first_timeout(path, body or b"")
        while True:
            sent_at = time.monotonic()
            try:
                response = self.at_most(seconds).current.send(method, path, body, type_)
            except ApiError as error:
                is_isolated = str(error).endswith((" is inactive", NO_QUORUM))  # ConsensusError.java
                if error.status not in NODE_FAILURES and not is_isolated:
                    raise
                self._recover(error, is_isolated=is_isolated)
                if time.monotonic() + RETRY_SECONDS >= self.deadline:
                    raise
            else:
                self.endpoint.failing_since = None
                if is_document:
                    self.endpoint.note_response(time.monotonic() - sent_at)
                return response
            seconds *= 2
            time.sleep(RETRY_SECONDS)

    def _recover(self, error: ApiError, *, is_isolated: bool) -> None:
        endpoint = self.endpoint
        if not is_isolated and self._responds(endpoint.url):
            endpoint.failing_since = None
            return
        endpoint.failing_since = endpoint.failing_since or time.monotonic()
        gives_up_at = endpoint.failing_since + UNREACHABLE_SECONDS
        # Isolated nodes respond to the probe, so the search would alternate between them forever.
        is_hopeless = is_isolated and time.monotonic() > gives_up_at
        if not is_hopeless and self._switch_node(error):
            return
        if time.monotonic() > gives_up_at:
            raise NoCoreNodeError(f"no core node is available: {error}")

    def _switch_node(self, error: ApiError) -> bool:
        for url in self.endpoint.find_others():
            if url != self.endpoint.url and self._responds(url):
                report(f"{error}; continuing with {url}")
                self.endpoint.url = url
                return True
        return False

    def _responds(self, url: str) -> bool:
        try:
            ManagementApi(url, self.key, self.dialect).within(self.endpoint.read_seconds).fetch(
                self.routes.status
            )
        except ApiError:
            return False
        return True


def _first_timeout(path: str, body: bytes) -> float:
    if path.startswith("/repository/"):
        return TRANSFER_SECONDS + UPLOAD_SECONDS_PER_MIB * len(body) / 2**20
    return inf  # the caller sets the timeout of a write


def find_peers(url: str, addresses: Mapping[str, str]) -> list[str]:
    """Return the URLs of all core nodes if `url` has a core node's address. Otherwise they are probably unreachable."""
    parts = urlsplit(url)
    if parts.hostname not in addresses.values():
        return []
    # Accept only private addresses: they receive the API key, and a less privileged key can write the list.
    hosts = sorted(filter(_is_private, addresses.values()))
    return [parts._replace(netloc=f"{host}:{parts.port}" if parts.port else host).geturl() for host in hosts]


def _is_private(host: str) -> bool:
    try:
        return not ip_address(host).is_global
    except ValueError:
        return False
