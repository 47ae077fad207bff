"""The timeouts, the limit on uploads and the counts of one real node that has `max_concurrent_requests`."""

import re
import select
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
from cluster_scenarios import NEEDS_REAL_NODES
from raw_http import read_response
from repair_options import load_repairs
from servers import wait_for
from single_node import KEY, Node, build_with_router, run_node

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
MIB = 2**20
TIMEOUT_SECONDS = 10
IDLE_SECONDS = 15
SHOP = "https://shop.example.com"
type Send = Callable[[str], socket.socket]


@pytest.fixture(scope="module")
def node(tmp_path_factory) -> Iterator[Node]:
    directory = tmp_path_factory.mktemp("node")
    jar = build_with_router(Path(__file__).with_name("routers") / "slow/HelloRoutes.java", directory)
    (directory / "request-counts").write_text("0 0 0\n")
    properties = {
        "drain": directory,
        "max-concurrent-requests": 1,
        "request-timeout-seconds": TIMEOUT_SECONDS,
        "idle-margin-seconds": IDLE_SECONDS - TIMEOUT_SECONDS,
    }
    options = [
        load_repairs(directory),
        *(f"-Daether-infra.{name}={each}" for name, each in properties.items()),
    ]
    with run_node(directory, *options, application=jar, cors_origins=[SHOP]) as started:
        yield started


@pytest.fixture
def send(node) -> Iterator[Send]:
    """Opens a connection, and sends a text on it."""
    with ExitStack() as clients:

        def send(text: str) -> socket.socket:
            client = clients.enter_context(socket.create_connection(("127.0.0.1", node.application_port), 60))
            client.sendall(text.encode())
            return client

        send(get("/health")).recv(1)  # The node writes its counts only after its first connection.
        yield send


def request(headers: str = "", body: str = "", line: str = "GET /hello/you HTTP/1.1") -> str:
    return f"{line}\r\nHost: shop\r\nX-API-Key: {KEY}\r\nOrigin: {SHOP}\r\n{headers}\r\n{body}"


def upload(size: int, headers: str = "") -> str:
    return request(f"{headers}Content-Length: {size}\r\n", "x" * size)


def upload_chunk(size: int, trailers: str = "") -> str:
    return request("Transfer-Encoding: chunked\r\n", f"{size:x}\r\n{'x' * size}\r\n0\r\n{trailers}\r\n")


def get(path: str) -> str:
    return request(line=f"GET {path} HTTP/1.1")


def read_rest(client: socket.socket) -> bytes:
    """Everything that arrives until the node closes the connection."""
    with client.makefile("rb") as stream:
        return stream.read()


def assert_rejected(client: socket.socket, status: int) -> None:
    """A page can read the rejection, and the header by which the node counts it stays inside."""
    response = read_response(client)
    assert response.status == status
    assert response.headers["Retry-After"] == ("1" if status == 503 else None)
    assert response.headers["Access-Control-Allow-Origin"] == SHOP
    assert response.headers["Content-Type"] == "application/problem+json"
    assert not [name for name in response.headers if "shed" in name.lower()]


def read_counts(node: Node) -> list[int]:
    """The numbers of responses, errors and shed requests. The second write began after this call."""
    file = node.log.with_name("request-counts")
    for _ in range(2):
        written = file.stat().st_mtime_ns
        wait_for(lambda written=written: file.stat().st_mtime_ns != written, "the counts")
    return [int(each) for each in file.read_text().split()]


def count_since(before: list[int], node: Node) -> list[int]:
    return [now - then for now, then in zip(read_counts(node), before, strict=True)]


ORDINARY_REQUESTS = {
    "UTF-8 in the path": request(line="GET /hello/Åà日本 HTTP/1.1"),
    "UTF-8 in the query": request(line="GET /hello/you?q=café HTTP/1.1"),
    "unescaped punctuation": request(line='GET /hello/you?q={"a":[1|2^`<>\\]} HTTP/1.1'),
    "fragment": request(line="GET /hello/you#top HTTP/1.1"),
    "long URL": request(line=f"GET /hello/{'x' * 3900} HTTP/1.1"),
    "HTTP/1.0": request(line="GET /hello/you HTTP/1.0"),
    "HEAD": request(line="HEAD /hello/you HTTP/1.1"),
    "no host": request().replace("Host: shop\r\n", ""),
    "many headers": request("".join(f"H{number}: 1\r\n" for number in range(800))),
    "unusual headers": request("A_b.c!#$%&'*+^`|~: é\r\nEmpty:\r\nFolded: a\r\n b\r\n"),
    "large cookie": request(f"Cookie: {'x' * 8000}\r\n"),
    "close": request("Connection: close\r\n"),
    "offer of HTTP/2": request(
        "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\n"
    ),
    "small body": upload(10),
    "large body": upload(9 * MIB),
    "100-continue": upload(MIB, "Expect: 100-continue\r\n"),
    "small chunk": upload_chunk(10),
    "large chunk": upload_chunk(MIB),
    "trailer": upload_chunk(10, "Digest: 1\r\n"),
}
INVALID_REQUESTS = (
    request(line="GET http://other/hello/you HTTP/1.1"),
    *(request(line=f"GET /hello/you {each}") for each in ("RTSP/1.0", "H/1.1", "/1.1", "HTTP/1.1.1", "HTTP")),
    *(request(line=f"GET /hello/a{each}b HTTP/1.1") for each in "\0\v\x1c\x7f"),
    *(request(f"A{each}b: 1\r\n") for each in " \0\r(,é"),
    upload(10, "Expect: nothing\r\n"),
    upload(10, "Expect:\r\n"),
    upload(11 * MIB, "Expect: 100-continue\r\n"),
    upload_chunk(10, f"Tag: {'x' * 9000}\r\n"),
    upload_chunk(11 * MIB),
)


def test_ordinary_requests_pass_and_invalid_ones_harm_no_other_client(send):
    statuses = {
        name: read_response(send(text), text.partition(" ")[0]).status
        for name, text in ORDINARY_REQUESTS.items()
    }
    assert statuses == dict.fromkeys(ORDINARY_REQUESTS, 200)
    for text in INVALID_REQUESTS:
        with suppress(ConnectionError):
            read_response(send(text))
        assert read_response(send(upload(MIB))).text == f"got {MIB}", text[:120]


def test_a_connection_stays_usable_after_an_oversized_body(send):
    client = send(upload(11 * MIB))
    assert read_response(client).status == 413
    client.sendall(upload(9 * MIB).encode())
    assert read_response(client).text == f"got {9 * MIB}"


def test_pipelined_requests_get_their_responses_in_order(send):
    last = request("Connection: close\r\n")
    client = send(get("/hello/late") + upload(5) + get("/hello/late") + upload(MIB) + last)
    bodies = re.findall(rb"\r\n\r\n(late|got \d+)", read_rest(client))
    assert bodies == [b"late", b"got 5", b"late", f"got {MIB}".encode(), b"got 0"]


def test_a_request_that_hangs_gets_504_and_then_frees_its_place(node, send):
    before = read_counts(node)
    assert read_response(send(get("/hello/error"))).status == 503
    hanging = send(get("/hello/never"))
    wait_for(lambda: "A request hangs" in node.log.read_text("utf-8"), "the request")
    assert_rejected(send(request()), 503)
    assert read_response(send(get("/health"))).status == 200
    assert_rejected(hanging, 504)
    assert read_rest(hanging) == b""
    assert count_since(before, node) == [3, 2, 1]
    wait_for(lambda: read_response(send(request())).status == 200, "a free place")


def test_slow_clients_block_nobody_and_lose_their_connections(send):
    download = send(get("/hello/large"))
    assert download.recv(12) == b"HTTP/1.1 200"
    started = time.monotonic()
    idle, slow_headers, slow_body = send(request()), send(request()[:-2]), send(upload(5)[:-1])
    assert read_response(idle).status == 200

    # This upload takes longer than the timeout, but keeps arriving.
    steady = send(request(f"Content-Length: {6 * MIB}\r\n"))
    for _ in range(6):
        assert time.monotonic() - started >= IDLE_SECONDS or not select.select([idle], [], [], 0)[0]
        time.sleep(TIMEOUT_SECONDS / 5)
        steady.sendall(b"x" * MIB)
    assert read_response(steady).text == f"got {6 * MIB}"

    assert read_rest(slow_headers).startswith(b"HTTP/1.1 408")
    assert_rejected(slow_body, 408)
    assert read_rest(idle) == b""
    assert read_rest(send("")) == b""  # By now, the download has stalled for twice that time.
    assert read_rest(send("")) == b""
    with suppress(ConnectionResetError):
        assert len(read_rest(download)) < 32 * MIB


def test_unfinished_uploads_have_a_budget_that_spares_small_requests(node, send):
    before = read_counts(node)
    clients = [send(upload(9 * MIB)[:-1]) for _ in range(2)]
    assert read_response(send(upload(10_000))).status == 200
    read_counts(node)  # The node reads what has been sent meanwhile.
    statuses = []
    for client in clients:
        client.sendall(b"x")
        statuses.append(read_response(client).status)
    assert sorted(statuses) == [200, 503]
    assert count_since(before, node) == [3, 0, 1]

    send(upload(9 * MIB)[:-1]).close()
    wait_for(lambda: read_response(send(upload(9 * MIB))).status == 200, "the release of the budget")


def test_a_node_that_cannot_serve_rejects_every_request(node, send):
    before = read_counts(node)
    flag = node.log.with_name("rejecting")
    flag.touch()
    try:
        for text in (request(), get("/unknown"), get("/health")):
            assert_rejected(send(text), 503)
    finally:
        flag.unlink()
    assert read_response(send(request())).status == 200
    assert count_since(before, node) == [3, 2, 0]
