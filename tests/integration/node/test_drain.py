"""How a real node treats kept connections when it drains and stops, with the repairs and without them."""

import socket
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from http.client import HTTPResponse
from pathlib import Path

import pytest
from cluster_scenarios import NEEDS_REAL_NODES
from raw_http import read_response
from repair_options import load_repairs
from servers import wait_for
from single_node import KEY, Node, run_node

from aether_infra.cluster.aether_versions import DEFAULT_RELEASE

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]


@pytest.fixture
def cleanup() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack


def connect(node: Node) -> socket.socket:
    return socket.create_connection(("127.0.0.1", node.application_port), 60)


def get(client: socket.socket, path: str = "/hello/you") -> HTTPResponse:
    client.sendall(f"GET {path} HTTP/1.1\r\nHost: shop\r\nX-API-Key: {KEY}\r\n\r\n".encode())
    return read_response(client)


def check(node: Node, path: str = DEFAULT_RELEASE.node_port_path) -> int:
    with connect(node) as client:
        return get(client, path).status


def stop_under_traffic(node: Node) -> set[int]:
    """The statuses that a client gets until its connection ends."""
    with connect(node) as client:
        statuses = {get(client).status}
        node.process.terminate()
        with suppress(ConnectionError):
            while statuses == {200}:
                statuses.add(get(client).status)
    return statuses


def test_without_the_repairs_a_node_passes_the_check_but_fails_requests_when_it_stops(tmp_path: Path) -> None:
    with run_node(tmp_path) as node:
        assert check(node) == 200
        assert stop_under_traffic(node) > {200}


def test_a_node_drains_returns_and_stops_without_an_error(tmp_path: Path, cleanup: ExitStack) -> None:
    options = (load_repairs(tmp_path), f"-Daether-infra.drain={tmp_path}")
    node = cleanup.enter_context(run_node(tmp_path, *options))
    assert (tmp_path / "repairs.txt").read_text() == "loaded\napplied\n"
    busy, idle = (cleanup.enter_context(connect(node)) for _ in range(2))
    assert not get(busy).will_close
    assert not get(idle).will_close

    (tmp_path / "draining").touch()
    wait_for(lambda: check(node) == 503, "the drain")
    assert check(node, "/health") == 200
    response = get(busy)
    assert (response.status, response.will_close, busy.recv(1)) == (200, True, b"")
    (tmp_path / "drained").touch()
    assert idle.recv(1) == b""

    (tmp_path / "draining").unlink()
    wait_for(lambda: check(node) == 200, "the end of the drain")
    assert stop_under_traffic(node) == {200}
