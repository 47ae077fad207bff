"""What the fakes of Aether's management API share: the HTTP server, the roles and Maven coordinates.

- `application_api.py` has the deployment bugs of 1.0.0-alpha that always occur, for tests of commands.
  `faulty_aether.py` adds those that depend on timing, for the simulation.
- `runtime_cluster.py` is 1.0.0-rc4.
"""

from __future__ import annotations

import io
import json
import threading
from base64 import b64decode
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from email.message import Message
from functools import cache
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.request import BaseHandler, Request
from urllib.response import addinfourl

ROLES = ("VIEWER", "OPERATOR", "ADMIN")
Response = tuple[int, Any]
"""A status, and JSON or bytes."""
Handle = Callable[[str, str, str, bytes], Response]
"""Responds to a method, a path, an API key and a body."""


def base(artifact: str) -> str:
    """Coordinates without the version."""
    return artifact.rpartition(":")[0]


def _encode(content: Any) -> bytes:
    return content if isinstance(content, bytes) else json.dumps(content, separators=(",", ":")).encode()


def listen(address: tuple[str, int], handle: Handle, poll_seconds: float = 0.05) -> ThreadingHTTPServer:
    """Serve requests in a thread. Below `/maven/`, which stands for a remote repository, the password is the key."""

    class Handler(BaseHTTPRequestHandler):
        def respond(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
            status, document = handle(self.command, self.path, self.read_key(), body)
            content = _encode(document)
            self.send_response(status)
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            with suppress(ConnectionError):  # wget does not read the body of an error
                self.wfile.write(content)

        def read_key(self) -> str:
            if self.path.startswith("/maven/"):
                credentials = b64decode(self.headers.get("Authorization", "").removeprefix("Basic "))
                return credentials.decode().partition(":")[2]
            return self.headers.get("X-API-Key", "")

        do_GET = do_POST = do_PUT = do_DELETE = respond  # noqa: N815 - names of the base class

        def log_message(self, *_: Any) -> None:
            pass

    server = ThreadingHTTPServer(address, Handler)
    threading.Thread(target=server.serve_forever, args=[poll_seconds], daemon=True).start()
    return server


class _DirectCalls(BaseHandler):
    """Passes the CLI's requests to a fake in the same process, which takes less than half the time of HTTP."""

    handler_order = 100  # before urllib's own handler, which gets the requests for all other ports

    def __init__(self) -> None:
        self.handles: dict[str, Handle] = {}
        """By host and port."""

    def http_open(self, request: Request) -> addinfourl | None:
        if request.host not in self.handles:
            return None
        key = request.get_header("X-api-key", "")
        handle = self.handles[request.host]
        status, document = handle(request.get_method(), request.selector, key, request.data or b"")
        response = addinfourl(io.BytesIO(_encode(document)), Message(), request.full_url, status)
        response.msg = HTTPStatus(status).phrase
        return response


@cache
def _install_direct_calls() -> _DirectCalls:
    from aether_infra.remote.management_api import _direct_opener  # The fake nodes run without our package.

    calls = _DirectCalls()
    _direct_opener().add_handler(calls)
    return calls


@contextmanager
def serve_on_loopback(handle: Handle) -> Iterator[str]:
    """Serve requests on a free port, and yield the URL.

    A `ManagementApi` in this process bypasses the port. To test its use of a socket, call `listen` instead.
    """
    handles = _install_direct_calls().handles
    with listen(("127.0.0.1", 0), handle, poll_seconds=0.01) as server:
        host = f"127.0.0.1:{server.server_port}"
        handles[host] = handle
        try:
            yield f"http://{host}"
        finally:
            del handles[host]
            server.shutdown()
