"""Real HAProxy with the image's configuration, in front of a socket on which the test plays the node."""

from __future__ import annotations

import os
import select
import shutil
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from http.client import HTTPResponse

import pytest
from servers import TIMEOUT_SECONDS, reserve_port, run_server

from aether_infra.cli.bundled import ROOT
from aether_infra.cluster.proxy import Proxy

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("haproxy"), reason="needs HAProxy")]


def format_request(line: str = "GET /", headers: str = "") -> bytes:
    return f"{line} HTTP/1.1\r\nHost: shop\r\n{headers}\r\n".encode()


def read_response(client: socket.socket) -> HTTPResponse:
    with HTTPResponse(client) as response:
        response.begin()
        response.text = response.read().decode()
        return response


def respond(connection: socket.socket, status: int = 200, headers: str = "Connection: close\r\n") -> None:
    connection.sendall(f"HTTP/1.1 {status} Any\r\nContent-Length: 0\r\n{headers}\r\n".encode())


class RunningProxy:
    """Both ends of a proxy whose limit is one request."""

    def __init__(self, settings: Proxy, sockets: ExitStack) -> None:
        self.settings = settings
        self.sockets = sockets
        self.node = sockets.enter_context(socket.create_server(("127.0.0.1", settings.node_port)))
        self.node.settimeout(TIMEOUT_SECONDS)

    def send(self, line: str = "GET /", headers: str = "", port: int = 0) -> socket.socket:
        client = socket.create_connection(("127.0.0.1", port or self.settings.port), TIMEOUT_SECONDS)
        client.sendall(format_request(line, headers))
        return self.sockets.enter_context(client)

    def receive(self) -> socket.socket:
        """Wait for a request on a new connection to the node."""
        connection = self.sockets.enter_context(self.node.accept()[0])
        connection.settimeout(TIMEOUT_SECONDS)
        assert connection.recv(2**16)
        return connection

    def has_new_connection(self) -> bool:
        return bool(select.select([self.node], [], [], 0)[0])

    def control(self, line: str = "GET /") -> dict[str, int]:
        numbers = read_response(self.send(line, port=self.settings.control_port)).text.split()
        return dict(zip(("requests", "errors", "shed"), map(int, numbers), strict=True))


@contextmanager
def run_proxy(timeout_seconds: int = TIMEOUT_SECONDS) -> Iterator[RunningProxy]:
    ports = {name: reserve_port() for name in ("port", "node_port", "control_port")}
    settings = Proxy(limit=1, timeout_seconds=timeout_seconds, **ports)
    environment = os.environ | settings.environment
    environment |= {"AETHER_INFRA_PROXY_ACCEPTING": "1", "AETHER_INFRA_PROXY_IDLE_SECONDS": "600"}
    command = ["haproxy", "-db", "-f", ROOT / "tools/node-image/haproxy.cfg"]
    with run_server(command, settings.control_port, env=environment), ExitStack() as sockets:
        yield RunningProxy(settings, sockets)


@pytest.fixture
def proxy() -> Iterator[RunningProxy]:
    with run_proxy() as running:
        yield running


def assert_unavailable(client: socket.socket) -> None:
    response = read_response(client)
    assert (response.status, response.getheader("Retry-After")) == (503, "1")


def test_requests_beyond_the_limit_are_shed_on_a_connection_that_stays_usable(proxy):
    client = proxy.send()
    respond(proxy.receive())
    assert read_response(client).status == 200
    slow = proxy.send()
    running = proxy.receive()
    for _ in range(2):
        client.sendall(format_request())
        assert_unavailable(client)
    respond(running)
    assert read_response(slow).status == 200
    assert not proxy.has_new_connection()
    assert proxy.control() == {"requests": 4, "errors": 0, "shed": 2}


def test_a_request_counts_until_the_node_responds_even_if_its_client_has_left(proxy):
    client = proxy.send()
    proxy.receive()
    client.close()
    assert_unavailable(proxy.send())


@pytest.mark.parametrize("framing", ["Content-Length: 99999", "Transfer-Encoding: chunked"])
def test_slow_uploads_block_only_other_uploads(proxy, framing):
    def start_upload() -> socket.socket:
        client = proxy.send("POST /", f"{framing}\r\n")
        client.sendall(b"ffff\r\n" + b"x" * 20000)
        return client

    proxy.send("POST /", "Content-Length: 5\r\n")
    start_upload()
    proxy.receive()
    assert_unavailable(start_upload())
    client = proxy.send("POST /", "Content-Length: 5\r\n")
    client.sendall(b"small")
    respond(proxy.receive())
    assert read_response(client).status == 200


def test_no_client_inherits_a_connection_that_has_carried_trailers(proxy):
    client = proxy.send("POST /", f"Transfer-Encoding: chunked\r\n\r\n0\r\nTag: {'x' * 9000}\r\n")
    connection = proxy.receive()
    respond(connection, headers="")
    assert read_response(client).status == 200
    with suppress(ConnectionResetError):
        assert not connection.recv(1)


def test_health_checks_are_not_shed(proxy):
    proxy.send()
    proxy.receive()
    check = proxy.send("GET /health")
    respond(proxy.receive())
    assert read_response(check).status == 200


def test_a_node_that_cannot_serve_gets_no_new_request_but_completes_its_own(proxy):
    client = proxy.send()
    running = proxy.receive()
    proxy.control("POST /accepting/0")
    respond(running)
    assert read_response(client).status == 200
    proxy.control("GET /accepting/1")
    for _ in range(2):
        client.sendall(format_request("POST /accepting/1"))
        assert_unavailable(client)
    assert proxy.control("POST /accepting/1") == {"requests": 3, "errors": 2, "shed": 0}
    client = proxy.send()
    respond(proxy.receive())
    assert read_response(client).status == 200


def test_failures_of_the_node_are_errors_and_not_shed_load(proxy):
    client = proxy.send()
    respond(proxy.receive(), 503, "Retry-After: 7\r\nConnection: close\r\n")
    assert read_response(client).getheader("Retry-After") == "7"
    proxy.node.close()
    assert_unavailable(proxy.send())
    assert proxy.control() == {"requests": 2, "errors": 2, "shed": 0}


def test_a_request_is_not_repeated_if_a_reused_connection_breaks(proxy):
    client = proxy.send()
    connection = proxy.receive()
    respond(connection, headers="")
    assert read_response(client).status == 200
    other = proxy.send()
    assert connection.recv(2**16)
    connection.close()
    assert other.recv(12) in {b"HTTP/1.1 502", b""}  # HAProxy 3.0 closes the connection, as the node did
    assert not proxy.has_new_connection()


def test_a_request_that_hangs_frees_its_place_and_idle_connections_outlast_that():
    with run_proxy(timeout_seconds=3) as proxy:
        idle = proxy.send("GET /" + "x" * 5000)
        read_response(idle)
        client = proxy.send()
        proxy.receive()
        assert read_response(client).status == 504
        time.sleep(1)
        idle.sendall(format_request())
        proxy.receive()


@pytest.mark.parametrize(
    ("line", "headers", "statuses"),
    [
        ("GET /", f"Cookie: {'x' * 9000}\r\n", {431}),
        ("GET /health", f"Tag: {'x' * 100}\r\n" * 80, {431}),
        ("GET /", f"Cookie: {'x' * 15900}\r\n", {400, 431}),
        (f"GET /?{'x' * 4090}", "", {414}),
        (f"{'X' * 4090} /", "", {400}),
        ("GET /", "Tag: a\x01b\r\n", {400}),
        ("GET /", "Tag: a\x00b\r\n", {400}),
    ],
    ids=["cookie", "many headers", "full buffer", "URL", "method", "control character", "null"],
)
def test_what_netty_cannot_decode_does_not_reach_the_node(proxy, line, headers, statuses):
    assert read_response(proxy.send(line, headers)).status in statuses
    assert not proxy.has_new_connection()
    client = proxy.send(f"GET /{'x' * 3990}", f"Cookie: é\t{'x' * 8000}\r\n")
    respond(proxy.receive())
    assert read_response(client).status == 200
