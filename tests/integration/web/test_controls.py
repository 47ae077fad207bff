"""The symptoms that `docs/reference/aether-bugs.md` names, on one real node with and without the web repairs."""

import re
import socket
from contextlib import suppress
from urllib.parse import urlsplit

import pytest
from cluster_scenarios import NEEDS_REAL_NODES
from raw_http import read_response
from repair_options import load_repairs
from servers import wait_for
from single_node import KEY, run_node
from web_slices import JARS

from aether_infra.applications.jars import Blueprint
from aether_infra.cli.main import run

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
SLICES = ("items", "tools")
SILENCE_SECONDS = 10
START = "POST /health/live HTTP/1.1\r\nHost: shop\r\n"
OLD_START = f"{START.replace('1.1', '1.0')}Connection: keep-alive\r\n"
CHUNKS = "\r\n1\r\nx\r\n0\r\n\r\n"
PLAIN = f"{START}Content-Length: 1\r\n\r\nx"
AMBIGUOUS = {
    "chunked": f"{START}Transfer-Encoding: chunked\r\n{CHUNKS}",
    "line-break-in-extension": f'{START}Transfer-Encoding: chunked\r\n\r\n1;a="\r\nx\r\n0\r\n\r\n',
    "chunked-is-not-last": f"{START}Transfer-Encoding: chunked, identity\r\n{CHUNKS}",
    "size-overflows": f"{START}Transfer-Encoding: chunked\r\n\r\n100000001\r\nx\r\n0\r\n\r\n",
    "old-with-both-lengths": f"{OLD_START}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n{CHUNKS}",
    "old-with-two-lengths": f"{OLD_START}Content-Length: 1\r\nContent-Length: 2\r\n\r\nx",
    "control-character": f"\1{PLAIN}",
    "rejected-expectation": f"{START}Expect: nothing\r\nContent-Length: 500\r\n\r\n",
    "websocket-draft": f"{START.replace('POST', 'GET')}Sec-WebSocket-Key1: a\r\nSec-WebSocket-Key2: b\r\n\r\n12345678",
}
"""Netty 4.2.9 reads what follows each of these as the next request."""


@pytest.fixture(scope="module", params=[True, False], ids=["repaired", "control"])
def is_repaired(request):
    return request.param


@pytest.fixture(scope="module")
def node(is_repaired, tmp_path_factory):
    directory = tmp_path_factory.mktemp("node")
    agent = load_repairs(directory, without="" if is_repaired else "web,service")
    instances = {f"com.example:shop-{name}:1.0.0": 1 for name in SLICES}
    blueprint = directory / "blueprint.jar"
    blueprint.write_bytes(Blueprint("com.example:shop:1.0.0", {}, {}).with_slices(instances).jar)
    jars = [str(JARS / f"shop-{name}-1.0.0.jar") for name in SLICES]
    with run_node(directory, agent) as node, pytest.MonkeyPatch.context() as patch:
        patch.setenv("AETHER_API_KEY", KEY)
        assert run(["app", "deploy", str(blueprint), *jars, "--url", node.url]) == 0
        yield node


@pytest.fixture(scope="module")
def client(node):
    with node.connect() as client:
        client.headers["X-API-Key"] = KEY
        wait_for(lambda: client.get("/echo/a").is_success, "the slices")
        yield client


def test_a_clients_mistake_gets_400_and_no_stack_trace(client, is_repaired):
    expected = 400 if is_repaired else 500
    assert client.post("/items", content="{").status_code == expected
    assert client.get("/items?limit=x").status_code == expected
    assert ("\\tat " in client.get("/fail/database").text) != is_repaired


def test_a_server_error_has_its_cause_only_in_the_log(node, client, is_repaired):
    response = client.get("/fail/500")
    request_id = response.json()["requestId"]
    assert response.status_code == 500
    assert ("try again tomorrow" in response.text) != is_repaired
    wait_for(lambda: re.search(f"{request_id}.*try again tomorrow", node.log.read_text("utf-8")), "the cause")
    assert client.get("/fail/404").json()["detail"] == "no such item"


def test_a_fraction_is_no_integer(client, is_repaired):
    response = client.put("/items", content='{"id": 1.9}')
    assert response.status_code == (400 if is_repaired else 200)
    assert ("fraction" if is_repaired else "update 1") in response.text
    for whole in ("20", "20.0", "2e1"):
        assert client.put("/items", content=f'{{"id": {whole}}}').json() == {"text": "update 20"}


def count_responses(port, text, limit, marker=b"HTTP/1.1 "):
    """Fewer than the limit means that the node has closed the connection."""
    received = b""
    with socket.create_connection(("127.0.0.1", port), 60) as connection, suppress(ConnectionError):
        connection.sendall(text.encode())
        while received.count(marker) < limit and (data := connection.recv(65536)):
            received += data
    return received.count(marker)


@pytest.mark.parametrize("name", AMBIGUOUS)
def test_nothing_runs_after_an_ambiguous_request(node, client, is_repaired, name):
    smuggled = f"GET /smuggled/{name}/ HTTP/1.1\r\nHost: shop\r\nX-API-Key: {KEY}\r\n\r\n"
    for port in (node.application_port, urlsplit(node.url).port):
        assert count_responses(port, AMBIGUOUS[name] + smuggled, 2) == (1 if is_repaired else 2)
        assert count_responses(port, PLAIN + AMBIGUOUS[name] + smuggled, 3) == (2 if is_repaired else 3)
    client.get(f"/after/{name}/")
    wait_for(lambda: f"/after/{name}/" in node.log.read_text("utf-8"), "the log")
    assert (f"/smuggled/{name}/" in node.log.read_text("utf-8")) != is_repaired


def test_a_connection_has_a_limit_of_pipelined_requests(node, client, is_repaired):
    """Each of the first requests takes 20 ms."""
    request = f"GET {{}} HTTP/1.1\r\nHost: shop\r\nX-API-Key: {KEY}\r\n\r\n"
    assert client.get("/echo/a").is_success
    text = request.format("/fail/map") * 400 + request.format("/echo/last")
    assert count_responses(node.application_port, text, 1, b'"last"') == (0 if is_repaired else 1)


def test_pipelined_requests_and_chunked_uploads_work(node, client):
    for port in (node.application_port, urlsplit(node.url).port):
        assert count_responses(port, f"{PLAIN}\r\n{PLAIN}{PLAIN}", 3) == 3
    chunks = [b'{"name": "', *[b"a" * 50_000] * 20, b'"}']
    for headers in ({}, {"Expect": "100-continue"}):
        assert client.post("/items", content=iter(chunks), headers=headers).json() == {
            "text": "create 1000000"
        }
    url = f"{node.url}/repository/com/example/chunks/1.0.0/chunks-1.0.0.jar"
    assert client.put(url, content=iter(chunks)).is_success
    assert client.get(url).content == b"".join(chunks)


def test_the_dashboards_websocket_works(node):
    """The key is the example of RFC 6455, and the frame is an empty ping."""
    handshake = (
        "GET /ws/dashboard HTTP/1.1\r\nHost: shop\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
    )
    with socket.create_connection(("127.0.0.1", urlsplit(node.url).port), 60) as connection:
        connection.sendall(handshake.encode())
        received = connection.recv(65536)
        assert received.startswith(b"HTTP/1.1 101")
        connection.sendall(b"\x89\x80mask")
        while b"\x8a\x00" not in received:
            received = connection.recv(65536)
            assert received


def test_a_slice_chooses_any_status(client, is_repaired):
    assert client.get("/fail/412").status_code == (412 if is_repaired else 500)


def test_large_headers_leave_no_connection_hanging(client, is_repaired):
    request = f"GET /echo/a HTTP/1.1\r\nHost: shop\r\nX-API-Key: {KEY}\r\n{{}}\r\n"
    with socket.create_connection((client.base_url.host, client.base_url.port), 60) as connection:
        connection.sendall(request.format(f"Cookie: {'a' * 9000}\r\n").encode())
        response = read_response(connection)
        if is_repaired:
            assert (response.status, response.will_close) == (431, True)
        else:
            connection.sendall(request.format("").encode())
            connection.settimeout(SILENCE_SECONDS)
            with pytest.raises(TimeoutError):
                connection.recv(1)
