"""The guarantees of `docs/how-to/web-api.md` on one real node of Aether 1.0.0-rc4, and a control for each repair."""

import http.client
import json
import os
import re
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import urlsplit
from zipfile import ZipFile

import httpx
import pytest
from bare_nodes import JAVA_OPTIONS, NEEDS_RC4, NODE_JAR
from browser import browser
from compile_java import find_jdk
from lone_node import ADMIN_KEY, CLIENT_KEY
from raw_http import read_response
from shop import CALLERS, TEAMS, add_patterns, build_project, build_shop, read_sources, run_shop
from shop_requests import (
    ALLOW_ORIGIN,
    COMBINED,
    EXCEPTIONS,
    ITEM,
    ORIGIN,
    PUBLIC_ROUTES,
    REPAIRED,
    UNREPAIRED,
    Row,
    find_problems,
    preflight,
)

from aether_infra.applications.bug_checks.route_access import Mode, read_access_rules
from aether_infra.cli.main import run
from aether_infra.remote.management_api import ManagementApi
from aether_infra.runtime import bundle
from aether_infra.runtime.routes import DIALECT

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
MIB = 2**20
SILENCE_SECONDS = 5
START = "POST /health/live HTTP/1.1\r\nHost: shop\r\n"
OLD_START = f"{START.replace('1.1', '1.0')}Connection: keep-alive\r\n"
CHUNKS = "\r\n1\r\nx\r\n0\r\n\r\n"
PLAIN = f"{START}Content-Length: 1\r\n\r\nx"
SMUGGLING = {
    "chunked": f"{START}Transfer-Encoding: chunked\r\n{CHUNKS}",
    "old-with-two-lengths": f"{OLD_START}Content-Length: 1\r\nContent-Length: 2\r\n\r\nx",
    "rejected-expectation": f"{START}Expect: nothing\r\nContent-Length: 500\r\n\r\n",
    "websocket-draft": f"{START.replace('POST', 'GET')}Sec-WebSocket-Key1: a\r\nSec-WebSocket-Key2: b\r\n\r\n12345678",
}
"""Netty 4.2.18 reads what follows each of these as the next request."""
MALFORMED = {
    "line-break-in-extension": f'{START}Transfer-Encoding: chunked\r\n\r\n1;a="\r\nx\r\n0\r\n\r\n',
    "chunked-is-not-last": f"{START}Transfer-Encoding: chunked, identity\r\n{CHUNKS}",
    "size-overflows": f"{START}Transfer-Encoding: chunked\r\n\r\n100000001\r\nx\r\n0\r\n\r\n",
    "old-with-both-lengths": f"{OLD_START}Content-Length: 1\r\nTransfer-Encoding: chunked\r\n{CHUNKS}",
    "control-character": f"\1{PLAIN}",
}


def request(line: str = "GET /echo/a", headers: str = "", body: str = "", version: str = "HTTP/1.1") -> str:
    return f"{line} {version}\r\nHost: shop\r\nX-API-Key: {CLIENT_KEY}\r\n{headers}\r\n{body}"


def upload(size: int, headers: str = "") -> str:
    return request("POST /notes", f"{headers}Content-Length: {size}\r\n", "x" * size)


def upload_chunk(size: int, trailers: str = "") -> str:
    body = f"{size:x}\r\n{'x' * size}\r\n0\r\n{trailers}\r\n"
    return request("POST /notes", "Transfer-Encoding: chunked\r\n", body)


ORDINARY = {
    "UTF-8 in the path": request("GET /echo/Åà日本"),
    "UTF-8 in the query": request("GET /echo/a?q=café"),
    "unescaped punctuation": request('GET /echo/a?q={"a":[1|2^`<>\\]}'),
    "fragment": request("GET /echo/a#top"),
    "long URL": request(f"GET /echo/{'x' * 3900}"),
    "HTTP/1.0": request(version="HTTP/1.0"),
    "no host": request().replace("Host: shop\r\n", ""),
    "many headers": request(headers="".join(f"H{number}: 1\r\n" for number in range(800))),
    "unusual headers": request(headers="A_b.c!#$%&'*+^`|~: é\r\nEmpty:\r\nFolded: a\r\n b\r\n"),
    "large cookie": request(headers=f"Cookie: {'x' * 8000}\r\n"),
    "close": request(headers="Connection: close\r\n"),
    "offer of HTTP/2": request(headers="Connection: Upgrade\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABk\r\n"),
    "large body": upload(9 * MIB),
    "100-continue": upload(MIB, "Expect: 100-continue\r\n"),
    "large chunk": upload_chunk(MIB),
    "trailer": upload_chunk(10, "Digest: 1\r\n"),
}
INVALID = (
    request("GET http://other/echo/a"),
    *(request(version=each) for each in ("RTSP/1.0", "H/1.1", "/1.1", "HTTP/1.1.1", "HTTP")),
    *(request(f"GET /echo/a{each}b") for each in "\0\v\x1c\x7f"),
    *(request(headers=f"A{each}b: 1\r\n") for each in " \0\r(,é"),
    upload(10, "Expect: nothing\r\n"),
    upload(11 * MIB, "Expect: 100-continue\r\n"),
    upload_chunk(10, f"Tag: {'x' * 9000}\r\n"),
    upload_chunk(11 * MIB),
)


@pytest.fixture(scope="module")
def jars(tmp_path_factory):
    return add_patterns(build_shop(tmp_path_factory.mktemp("shop")))


def check(node, rows, seconds=60):
    return find_problems(("127.0.0.1", node.application_port), rows, CALLERS, seconds)


def list_ports(node):
    return node.application_port, urlsplit(node.url).port


def exchange(port, text, limit, marker=b"HTTP/1.1 "):
    """Return what arrives until it has the marker that many times, or the node closes the connection."""
    received = b""
    with socket.create_connection(("127.0.0.1", port), 60) as connection, suppress(ConnectionError):
        connection.sendall(text.encode())
        while received.count(marker) < limit and (data := connection.recv(65536)):
            received += data
    return received


def count_responses(port, text, limit):
    return exchange(port, text, limit).count(b"HTTP/1.1 ")


def list_bodies(node):
    """Pipeline slow and fast requests, and return the bodies in the order of their arrival."""
    text = (
        request("GET /raw/late")
        + upload(5)
        + request("GET /raw/late")
        + upload(MIB)
        + request("GET /raw/451")
    )
    return re.findall(rb"\r\n\r\n(late|\d+|blocked)", exchange(node.application_port, text, 5))


class TestRepairedNode:
    @pytest.fixture(scope="class", params=[0, 32], ids=["unlimited", "limited"])
    @staticmethod
    def node(request, jars, tmp_path_factory):
        with run_shop(tmp_path_factory.mktemp("node"), jars, limit=request.param) as started:
            yield started

    @pytest.mark.parametrize("repair", ["", *REPAIRED])
    def test_each_request_gets_its_response(self, node, repair):
        assert check(node, REPAIRED.get(repair, [*UNREPAIRED, *COMBINED])) == []

    def test_the_log_has_each_cause_with_the_id_of_its_request(self, node):
        causes = dict.fromkeys(range(len(EXCEPTIONS)), r"java\.")
        others = {"/fail/500": "try again tomorrow", "/raw/503": "outage", "/raw/failure": "failure"}
        rows = [*EXCEPTIONS, *(Row(f"GET {path}", 0) for path in others)]
        with closing(
            http.client.HTTPConnection("127.0.0.1", node.application_port, timeout=60)
        ) as connection:
            for row, cause in zip(rows, [*causes.values(), *others.values()], strict=True):
                id_ = row.send(connection, CALLERS)[0].headers["X-Request-Id"]
                pattern = f"{id_}.*{cause}"
                node.wait_for(
                    pattern, lambda pattern=pattern: re.search(pattern, node.log.read_text("utf-8")), 30
                )

    @pytest.mark.parametrize("name", SMUGGLING | MALFORMED)
    def test_an_ambiguous_request_is_the_last_on_its_connection(self, node, name):
        text = (SMUGGLING | MALFORMED)[name] + request(f"GET /smuggled/{name}")
        for port in list_ports(node):
            assert count_responses(port, text, 2) == 1
            assert count_responses(port, PLAIN + text, 3) == 2
        assert check(node, [Row(f"GET /after/{name}", 404)]) == []
        node.wait_for("the log", lambda: f"/after/{name}" in node.log.read_text("utf-8"), 30)
        assert f"/smuggled/{name}" not in node.log.read_text("utf-8")

    def test_responses_keep_the_order_of_their_requests(self, node):
        assert list_bodies(node) == [b"late", b"5", b"late", str(MIB).encode(), b"blocked"]
        for port in list_ports(node):
            assert count_responses(port, f"{PLAIN}\r\n{PLAIN}{PLAIN}", 3) == 3

    def test_too_many_pipelined_requests_close_the_connection(self, node):
        for count, expected in ((100, True), (400, False)):
            text = request("GET /raw/late") + request() * count + request("GET /echo/last")
            assert (b'"last"' in exchange(node.application_port, text, 1, b'"last"')) == expected

    def test_unusual_requests_pass_and_invalid_ones_affect_nobody_else(self, node):
        def send(text):
            with socket.create_connection(("127.0.0.1", node.application_port), 60) as connection:
                connection.sendall(text.encode())
                return read_response(connection)

        assert {name: send(text).status for name, text in ORDINARY.items()} == dict.fromkeys(ORDINARY, 200)
        for text in INVALID:
            with suppress(ConnectionError):
                assert send(text).status < 500, text[:120]
            assert send(upload(MIB)).text == str(MIB), text[:120]

    def test_an_oversized_body_leaves_its_connection_usable(self, node):
        with socket.create_connection(("127.0.0.1", node.application_port), 60) as connection:
            connection.sendall(upload(11 * MIB).encode())
            assert read_response(connection).status == 413
            connection.sendall(upload(9 * MIB).encode())
            assert read_response(connection).text == str(9 * MIB)

    def test_the_management_api_takes_chunks_and_websockets(self, node):
        """The key is the example of RFC 6455, and the frame is an empty ping."""
        chunks = [b"a" * 50_000] * 20
        path = "/repository/com/example/chunks/1.0.0/chunks-1.0.0.jar"
        assert node.manage("PUT", path, content=iter(chunks)).is_success
        assert node.manage("GET", path).content == b"".join(chunks)
        headers = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
        handshake = request("GET /ws/dashboard", f"{headers}Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n")
        with socket.create_connection(("127.0.0.1", urlsplit(node.url).port), 60) as connection:
            connection.sendall(handshake.encode())
            received = connection.recv(65536)
            assert received.startswith(b"HTTP/1.1 101")
            connection.sendall(b"\x89\x80mask")
            while b"\x8a\x00" not in received:
                received = connection.recv(65536)
                assert received

    def test_neither_list_opens_the_management_api(self, node):
        for row in (
            Row("GET /api/v1/health", 401, headers={"Origin": ORIGIN}),
            preflight("/api/v1/health", ORIGIN),
        ):
            method, path = row.request.split()
            response = httpx.request(method, node.url + path, headers=row.headers, timeout=60)
            assert (response.status_code, response.headers.get(ALLOW_ORIGIN)) == (401, None)

    def test_app_deploy_can_read_the_access_rules(self, node):
        rules = read_access_rules(ManagementApi(node.url, ADMIN_KEY, DIALECT))
        assert (rules.mode, [*map(str, rules.public_routes)]) == (Mode.API_KEY, [*PUBLIC_ROUTES])


@pytest.mark.parametrize("repair", REPAIRED)
def test_its_requests_fail_without_a_repair(jars, tmp_path, repair):
    with run_shop(tmp_path, jars, omit=repair) as node:
        assert [row for row in REPAIRED[repair] if not check(node, [row], SILENCE_SECONDS)] == []
        if repair == "connections":
            assert list_bodies(node)[0] != b"late"
            for port in list_ports(node):
                assert {count_responses(port, each + PLAIN, 2) for each in SMUGGLING.values()} == {2}


def test_aether_needs_no_repair_for_the_other_requests_but_skips_a_role(jars, tmp_path):
    with run_shop(tmp_path, jars, omit="all") as node:
        assert check(node, UNREPAIRED) == []
        assert check(node, [Row("GET /orders/7//", 200, "admin orders", "nobody")]) == []


def test_a_browser_lets_only_a_page_of_a_listed_origin_read_responses(jars, tmp_path):
    server = ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    listed, other = (f"http://{host}:{server.server_port}" for host in ("127.0.0.1", "localhost"))
    client = CALLERS["client"] | {"Content-Type": "application/json"}
    with server, run_shop(tmp_path / "node", jars, origin=listed) as node, browser(tmp_path) as page:

        def fetch(path, **options):
            url = f"http://127.0.0.1:{node.application_port}{path}"
            read = "async r => `${r.status} ${r.headers.has('X-Request-Id')} ${await r.text()}`"
            return page.run(f"fetch('{url}', {json.dumps(options)}).then({read}, error => error.name)")

        page.open(listed).until(f"origin == '{listed}'")
        assert fetch("/items/7") == '200 true {"text":"get 7"}'
        assert fetch("/items", method="PUT", headers=client, body=ITEM).startswith("200 true {")
        assert fetch("/users/salaries", headers=client).startswith("403 true {")
        page.open(other).until(f"origin == '{other}'")
        assert fetch("/items/7") == fetch("/users/me", headers=client) == "TypeError"
        server.shutdown()


def test_no_check_is_skipped_during_releases(tmp_path, monkeypatch):
    monkeypatch.setenv("AETHER_API_KEY", ADMIN_KEY)
    jars = build_shop(tmp_path)
    guarded = [
        Row("GET /users/salaries", 403),
        Row("GET /users/salaries", 401, caller="nobody"),
        Row("GET /items/7/reviews", 401, caller="nobody"),
        Row("GET /users/salaries", 200, caller="admin"),
    ]

    def release(node):
        for number in range(3):
            for path in jars:
                with ZipFile(path, "a") as jar:
                    jar.writestr(f"build-{number}", "")
            assert run(["app", "deploy", *map(str, jars), "--url", node.url]) == 0

    with run_shop(tmp_path / "node", jars) as node, ThreadPoolExecutor() as pool:
        releases = pool.submit(release, node)
        while not releases.done():
            assert check(node, guarded) == []
        releases.result()


def run_probe(name, omit, *class_path):
    """Run a source file with Aether's classes and the repairs, and return its results."""
    command = [find_jdk() / "bin/java", *JAVA_OPTIONS, f"-javaagent:{bundle.NODE_JAR}=on"]
    command += [f"-Daether-infra.repairs={omit and f'omit={omit}'}"]
    command += ["-cp", os.pathsep.join(map(str, [NODE_JAR, *class_path])), Path(__file__).with_name(name)]
    return dict(re.findall(r"RESULT (\w+) (.+)", subprocess.check_output(command, text=True, timeout=300)))


@pytest.mark.parametrize("omit", ["", "slice-errors"], ids=["repaired", "control"])
def test_the_error_of_a_slice_on_another_node_gets_its_status(omit, tmp_path):
    (tmp_path / "RemoteErrors.errors").write_text("404 .*NotFound.*\n", "utf-8")
    problems = {
        name: json.loads(body) for name, body in run_probe("RemoteErrors.java", omit, tmp_path).items()
    }
    statuses = {name: problem["status"] for name, problem in problems.items()}
    mapped = {} if omit else {"matched": 404, "chosen": 409}
    assert statuses == dict.fromkeys(("matched", "chosen", "unmatched", "of_aether", "forged"), 500) | mapped
    assert problems["matched"]["detail"] == (
        "Remote invocation failed: no such item" if omit else "no such item"
    )


@pytest.mark.parametrize("omit", ["", "retries"], ids=["repaired", "control"])
def test_a_forwarded_post_runs_again_only_after_a_refusal(omit):
    results = run_probe("Forwarding.java", omit)
    repeated = "sent 2, answered"
    for method in ("GET", "POST", "PATCH"):
        expected = repeated if omit or method == "GET" else "sent 1, failed"
        assert results[f"{method}_is_slow"] == results[f"{method}_leaves"] == expected
        assert results[f"{method}_declines"] == results[f"{method}_drains"] == repeated


def test_the_committed_jar_is_current_and_swaps_its_parameters(tmp_path):
    def read_classes(path):
        with ZipFile(path) as jar:
            return {each.filename: each.CRC for each in jar.filelist if each.filename.endswith(".class")}

    built = build_project(tmp_path / "teams", "teams", read_sources(TEAMS))
    assert read_classes(built[-1]) == read_classes(TEAMS / built[-1].name), f"copy {built[-1]} to {TEAMS}"
    with run_shop(tmp_path / "node", built) as node:
        rows = [
            Row("GET /teams/sales/members/anna", 200, "sales in anna"),
            Row("POST /teams/sales", 200, "anna in sales", body='{"name": "anna"}'),
        ]
        assert check(node, rows) == []
