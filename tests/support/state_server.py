"""A server for Terraform's `http` backend. Source: https://developer.hashicorp.com/terraform/language/backend/http

A state is locked with `LOCK` at its own address, or as on GitLab, with `POST` at `<address>/lock`. As on GitLab, a
write must have the ID of that state's lock, and no ID if the state is not locked. Source: `lock_matches?` in
https://gitlab.com/gitlab-org/gitlab/-/blob/master/app/services/terraform/remote_state_handler.rb (as of 2027-01).
"""

import json
import select
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs

from attrs import define, field


@define
class States:
    """The stored states, by the path of their address."""

    url: str = ""
    stored: dict[str, bytes] = field(factory=dict)
    is_writable: bool = True
    locks: dict[str, bytes] = field(factory=dict)
    """The description of each lock's holder."""
    save_seconds: float = 0
    """How long a write takes. It is lost if the client is gone by then, like an unfinished upload."""
    is_saving: bool = False


class _Handler(BaseHTTPRequestHandler):
    def __init__(self, *arguments: Any, states: States) -> None:
        self.states = states
        super().__init__(*arguments)

    def do_GET(self) -> None:
        self.reply(200 if self.states.stored.get(self.path) else 404, self.states.stored.get(self.path, b""))

    def do_POST(self) -> None:
        if self.path.endswith("/lock"):
            self.do_LOCK()
            return
        body = self.rfile.read(int(self.headers["Content-Length"]))
        holder = json.loads(self.states.locks.get(self.state, b"{}")).get("ID")
        if not self.states.is_writable:
            self.reply(403)
        elif parse_qs(self.path.partition("?")[2]).get("ID", [None]) != [holder]:
            self.reply(409)
        elif self.wait_with_client():
            self.states.stored[self.state] = body
            self.reply(200)

    def wait_with_client(self) -> bool:
        """Let the time for a write pass, and return whether the client is still connected."""
        self.states.is_saving = True
        is_closed = select.select([self.connection], [], [], self.states.save_seconds)[0]
        self.states.is_saving = False
        return not is_closed

    def do_LOCK(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        holder = self.states.locks.setdefault(self.state, body)
        self.reply(200 if holder == body else 409, holder)

    def do_UNLOCK(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length") or 0))
        self.states.locks.pop(self.state, None)
        self.reply(200)

    do_DELETE = do_UNLOCK  # noqa: N815

    @property
    def state(self) -> str:
        return self.path.partition("?")[0].removesuffix("/lock")

    def reply(self, status: int, body: bytes = b"") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        """Log nothing."""


@contextmanager
def serve_states() -> Iterator[States]:
    """Serve states on localhost."""
    states = States()
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(_Handler, states=states)) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        states.url = f"http://127.0.0.1:{server.server_port}"
        try:
            yield states
        finally:
            server.shutdown()
