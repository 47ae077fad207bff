"""The timeouts, the budget for uploads and the counts of one real node of 1.0.0-rc4, and their control."""

import json
import re
import select
import socket
import time
from contextlib import ExitStack, contextmanager, suppress

import pytest
from bare_nodes import NEEDS_RC4
from floods import build_work
from lone_node import CLIENT_KEY, run_lone_node
from raw_http import read_response

from aether_infra.cluster.request_limit import LIMIT_VARIABLE, TIMEOUT_VARIABLE

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
MIB = 2**20
TIMEOUT_SECONDS = 10
IDLE_SECONDS = 15
SHOP = "https://shop.example.com"
HEADERS = f"Host: shop\r\nX-API-Key: {CLIENT_KEY}\r\nOrigin: {SHOP}\r\n"


@pytest.fixture(scope="module")
def jars(tmp_path_factory):
    return list(build_work(tmp_path_factory.mktemp("build")).iterdir())


@contextmanager
def run_limited(home, jars, omit=""):
    (home / "request-counts").write_text("0 0 0\n")
    variables = {
        LIMIT_VARIABLE: "1",
        TIMEOUT_VARIABLE: str(TIMEOUT_SECONDS),
        "AETHER_INFRA_CORS_ORIGINS": SHOP,
    }
    options = [
        f"-Daether-infra.drain={home}",
        f"-Daether-infra.idle-margin-seconds={IDLE_SECONDS - TIMEOUT_SECONDS}",
    ]
    with (
        run_lone_node(home, omit=omit, variables=variables, options=options) as node,
        node.connect() as client,
    ):
        node.deploy(jars)
        node.wait_for("it serves", lambda: client.get("/work").is_success)
        yield node


@pytest.fixture(scope="module")
def node(tmp_path_factory, jars):
    with run_limited(tmp_path_factory.mktemp("node"), jars) as node:
        yield node


@contextmanager
def connect(node):
    """Yield a function that opens a connection, and sends a text on it."""
    with ExitStack() as clients:

        def send(text):
            client = clients.enter_context(socket.create_connection(("127.0.0.1", node.application_port), 60))
            client.sendall(text.encode())
            return client

        yield send


@pytest.fixture
def send(node):
    with connect(node) as send:
        yield send


def get(path):
    return f"GET {path} HTTP/1.1\r\n{HEADERS}\r\n"


def upload(size):
    body = json.dumps({"text": "x" * size})
    headers = f"{HEADERS}Content-Type: application/json\r\nContent-Length: {len(body)}"
    return f"POST /upload HTTP/1.1\r\n{headers}\r\n\r\n{body}"


def read_rest(client):
    """Everything that arrives until the node closes the connection."""
    with client.makefile("rb") as stream:
        return stream.read()


def assert_rejected(client, status):
    """A page can read the rejection, and the header by which the node counts it stays inside."""
    response = read_response(client)
    assert response.status == json.loads(response.text)["status"] == status
    assert response.headers["Retry-After"] == ("1" if status == 503 else None)
    assert response.headers["Access-Control-Allow-Origin"] == SHOP
    assert response.headers["Content-Type"].startswith("application/problem+json")
    assert not [name for name in response.headers if "shed" in name.lower()]


def read_counts(node):
    """The numbers of responses, errors and shed requests. The second write began after this call."""
    file = node.log.with_name("request-counts")
    for _ in range(2):
        written = file.stat().st_mtime_ns
        node.wait_for("it writes its counts", lambda written=written: file.stat().st_mtime_ns != written)
    return [int(each) for each in file.read_text().split()]


def count_since(before, node):
    return [now - then for now, then in zip(read_counts(node), before, strict=True)]


def test_an_oversized_body_leaves_its_connection_and_the_budget_usable(send):
    client = send(upload(11 * MIB))
    assert read_response(client).status == 413
    client.sendall(upload(9 * MIB).encode())
    assert f"got {9 * MIB}" in read_response(client).text


def test_pipelined_requests_keep_their_order_and_need_one_place(send):
    last = get("/do/light").replace("\r\n\r\n", "\r\nConnection: close\r\n\r\n")
    client = send(get("/do/wait-500") + upload(5) + get("/do/wait-500") + upload(MIB) + last)
    bodies = re.findall(r'"text":"([^"]+)"', read_rest(client).decode())
    assert bodies == ["done", "got 5", "done", f"got {MIB}", "done"]


def test_a_handler_that_hangs_gets_504_and_then_frees_its_place(node, send):
    before = read_counts(node)
    assert read_response(send(get("/do/error"))).status == 500
    hanging = send(get("/do/never"))
    node.wait_for("the request hangs", lambda: "A request hangs" in node.log.read_text("utf-8"))
    assert_rejected(send(get("/work")), 503)
    assert read_response(send(get("/health"))).status == 200
    assert_rejected(hanging, 504)
    assert read_rest(hanging) == b""
    assert count_since(before, node) == [3, 2, 1]
    assert read_response(send(get("/work"))).status == 200


def test_slow_clients_block_nobody_and_are_disconnected(send):
    download = send(get("/do/large"))
    assert download.recv(12) == b"HTTP/1.1 200"
    started = time.monotonic()
    idle, slow_headers, slow_body = send(get("/work")), send(get("/work")[:-2]), send(upload(5)[:-1])
    assert read_response(idle).status == 200
    idle.sendall(b"\r\n")  # An empty line does not begin a request.

    # This upload takes longer than the timeout, but keeps arriving.
    text = upload(6 * MIB)
    steady = send(text[: -6 * MIB])
    for start in range(len(text) - 6 * MIB, len(text), MIB):
        assert time.monotonic() - started >= IDLE_SECONDS or not select.select([idle], [], [], 0)[0]
        time.sleep(TIMEOUT_SECONDS / 5)
        steady.sendall(text[start : start + MIB].encode())
    assert f"got {6 * MIB}" in read_response(steady).text

    assert read_rest(slow_headers).startswith(b"HTTP/1.1 408")
    assert_rejected(slow_body, 408)
    assert read_rest(idle) == b""
    assert read_rest(send("")) == b""  # By now, the download has stalled for twice that time.
    assert read_rest(send("")) == b""
    with suppress(ConnectionResetError):
        assert len(read_rest(download)) < 32 * MIB


def finish_uploads(clients):
    statuses = []
    for client in clients:
        client.sendall(b"}")
        statuses.append(read_response(client).status)
    return sorted(statuses)


def test_unfinished_uploads_share_a_budget_that_spares_small_requests(node, send):
    before = read_counts(node)
    clients = [send(upload(9 * MIB)[:-1]) for _ in range(2)]
    assert read_response(send(upload(10_000))).status == 200
    read_counts(node)  # The node reads what has been sent meanwhile.
    assert finish_uploads(clients) == [200, 503]
    assert count_since(before, node) == [3, 0, 1]

    send(upload(9 * MIB)[:-1]).close()
    node.wait_for("the budget is free", lambda: read_response(send(upload(9 * MIB))).status == 200)


def test_a_node_that_has_not_joined_rejects_every_request(node, send):
    before = read_counts(node)
    flag = node.log.with_name("rejecting")
    flag.touch()
    try:
        for path in ("/work", "/unknown", "/health"):
            assert_rejected(send(get(path)), 503)
    finally:
        flag.unlink()
    assert read_response(send(get("/work"))).status == 200
    assert count_since(before, node) == [3, 2, 0]


def test_without_the_repair_nothing_times_out_and_nothing_is_counted(tmp_path, jars):
    with run_limited(tmp_path, jars, omit="connection-limits") as control, connect(control) as send:
        uploads = [send(upload(9 * MIB)[:-1]) for _ in range(2)]
        waiting = [send(""), send(get("/work")[:-2]), send(get("/do/never")), *uploads]
        assert not select.select(waiting, [], [], IDLE_SECONDS + 5)[0]
        assert finish_uploads(uploads) == [200, 200]
        assert (tmp_path / "request-counts").read_text() == "0 0 0\n"
