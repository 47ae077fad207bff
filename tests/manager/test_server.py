"""Black-box tests of the HTTP API: behavior, authorization and request limits."""

import asyncio
import re
import socket
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import httpx
import pytest
from attrs import frozen
from click.testing import CliRunner, Result
from servers import TIMEOUT_SECONDS, run_demo_manager, wait_for

from aether_infra.cli.node import command
from aether_infra.cluster.api_keys import ApiKeyError, Permission
from aether_infra.manager.http_api import ApiKeys
from aether_infra.manager.server import MAX_BODY_BYTES, Guard, is_private

KEYS = {role: f"{role.lower()}-0123456789abcdef" for role in Permission.__members__}
FAST_DEMO = """
from functools import partial
from aether_infra.manager import operations
demo.DemoCloud = partial(demo.DemoCloud, boot_seconds=0.1, stop_seconds=0.1)
demo.Timeouts = lambda **_: operations.Timeouts(poll_seconds=0.2, drain_seconds=0.1)
"""


@frozen
class Server:
    """A running `serve --demo` process."""

    port: int
    process: int

    def client(self, role: str = "ADMIN") -> httpx.Client:
        url, headers = f"http://127.0.0.1:{self.port}/api/cloud", {"X-API-Key": KEYS[role]}
        # The server may close an idle connection just as it is reused. Loading CA certificates is slow.
        transport = httpx.HTTPTransport(limits=httpx.Limits(max_keepalive_connections=0), verify=False)
        return httpx.Client(base_url=url, headers=headers, timeout=TIMEOUT_SECONDS, transport=transport)

    def get(self, path: str, headers: dict[str, str] | None = None) -> httpx.Response:
        """Send a request that has no API key unless `headers` has one."""
        with self.client() as client:
            del client.headers["X-API-Key"]
            return client.get(f"http://127.0.0.1:{self.port}{path}", headers=headers)

    def memory_mib(self) -> int:
        status = Path(f"/proc/{self.process}/status").read_text(encoding="utf-8")
        return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) // 1024  # type: ignore[index]


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    keys = ";".join(f"{key}:{role.lower()}::{role}" for role, key in KEYS.items())
    with run_demo_manager(keys, FAST_DEMO) as (port, process):
        server = Server(port, process.pid)
        wait_for(lambda: server.get("/health/ready").is_success, "the manager")
        yield server
        process.terminate()
        assert process.wait(TIMEOUT_SECONDS) == 0


@pytest.mark.further
def test_worker_is_created_and_terminated(server: Server) -> None:
    with server.client() as client:
        response = client.post("/nodes", json={"reason": "a test"}, headers={"Idempotency-Key": "k1"})
        assert response.status_code == 202
        again = client.post("/nodes", json={"reason": "a test"}, headers={"Idempotency-Key": "k1"})
        assert again.json()["id"] == response.json()["id"]
        operation = wait_for_operation(client, response.json()["id"])
        assert (operation["state"], operation["reason"]) == ("succeeded", "a test")
        nodes = {node["node_id"]: node for node in client.get("/nodes").json()["nodes"]}
        assert nodes[operation["node_id"]]["status"] == "serving"
        response = client.post(f"/nodes/{operation['node_id']}/terminate", json={})
        assert wait_for_operation(client, response.json()["id"])["state"] == "succeeded"


def wait_for_operation(client: httpx.Client, operation_id: str) -> dict[str, str]:
    def find() -> dict[str, str] | None:
        operation: dict[str, str] = client.get(f"/operations/{operation_id}").json()
        return None if operation["state"] in {"running", "undoing"} else operation

    return wait_for(find, operation_id)


@pytest.mark.parametrize(
    ("role", "method", "path", "body", "status"),
    [
        ("VIEWER", "GET", "/nodes", None, 200),
        ("VIEWER", "PUT", "/scale", {"workers": 2}, 403),
        ("VIEWER", "POST", "/nodes", {}, 403),
        ("OPERATOR", "POST", "/nodes?dry_run=true", {}, 202),
        ("OPERATOR", "POST", "/nodes/node-1/terminate?dry_run=true", {"core": True}, 403),
        ("OPERATOR", "DELETE", "/targets/node-1", None, 409),
        ("VIEWER", "GET", "/nodes/node-1", None, 200),
        ("VIEWER", "GET", "/nodes/node-9", None, 404),
        ("ADMIN", "POST", "/nodes?dryrun=true", {}, 422),
        ("ADMIN", "PUT", "/targets/node-1", {"dry_run": True}, 422),
        ("ADMIN", "POST", "/operations/op-1/cancel", {"dry_run": True}, 422),
        ("ADMIN", "GET", "/nodes?page=2", None, 422),
        ("OPERATOR", "PUT", "/dns", {"name": "a.example.com", "type": "A", "values": ["1.2.3.4"]}, 403),
        ("ADMIN", "PUT", "/dns", {"name": "a.example.com", "type": "A", "values": ["1.2.3.4"]}, 202),
        ("ADMIN", "POST", "/nodes/node-1/terminate?dry_run=true", {"core": True}, 202),
        ("ADMIN", "POST", "/nodes/i-1/terminate", {}, 404),
        ("ADMIN", "PUT", "/scale", {"workers": 99}, 422),
        ("ADMIN", "PUT", "/scale", {"wrokers": 2}, 422),
        ("ADMIN", "GET", "/operations/op-1", None, 404),
        ("ADMIN", "GET", "/events?limit=0", None, 422),
    ],
)
def test_roles_and_errors(
    server: Server, role: str, method: str, path: str, body: dict[str, object] | None, status: int
) -> None:
    with server.client(role) as client:
        response = client.request(method, path, json=body)
        assert response.status_code == status, response.text


def find_idle_worker(client: httpx.Client) -> dict[str, str] | None:
    """Find a serving worker that no operation is changing."""
    nodes = client.get("/nodes").json()["nodes"]
    operations = client.get("/operations").json()
    busy = {each["node_id"] for each in operations if each["state"] in {"running", "undoing"}}
    workers = (node for node in nodes if (node["role"], node["status"]) == ("worker", "serving"))
    return next((node for node in workers if node["node_id"] not in busy), None)


def test_dry_run_changes_nothing(server: Server) -> None:
    """Every mutating route supports `dry_run`."""
    with server.client() as client:
        paths = client.get(f"http://127.0.0.1:{server.port}/openapi.json").json()["paths"]
        changes = {
            (method, path)
            for path, methods in paths.items()
            for method, details in methods.items()
            if method != "get"
            and "dry_run" not in {parameter["name"] for parameter in details.get("parameters", ())}
        }
        assert changes == set()
        worker = wait_for(lambda: find_idle_worker(client), "an idle worker")
        record = {"name": "dry.example.com", "type": "A", "values": ["10.0.0.1"]}
        before = client.get("/operations").json(), client.get("/scale").json()["workers"]
        for method, path, body in (
            ("PUT", "/scale", {"workers": 7}),
            ("PUT", "/dns", record),
            ("PUT", f"/targets/{worker['id']}", None),
            ("DELETE", f"/targets/{worker['id']}", None),
            ("POST", f"/nodes/{worker['id']}/terminate", {}),
        ):
            response = client.request(method, path, json=body, params={"dry_run": True})
            assert response.is_success, response.text
        after = client.get("/operations").json(), client.get("/scale").json()["workers"]
        known = {operation["id"] for operation in before[0]}
        assert [each for each in after[0] if each["id"] not in known and each["actor"] == "admin"] == []
        assert after[1] != 7


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({}, 401),
        ({"X-API-Key": "wrong"}, 403),
        ({"X-API-Key": KEYS["VIEWER"]}, 200),
        ({"Authorization": f"Bearer {KEYS['VIEWER']}"}, 200),
        ({"X-API-Key": KEYS["VIEWER"], "Origin": "https://evil.example"}, 403),
        ({"X-API-Key": KEYS["VIEWER"], "Origin": "null"}, 403),
        ({"X-API-Key": KEYS["VIEWER"], "Host": "evil.example"}, 403),
        ({"X-API-Key": KEYS["VIEWER"], "Host": "localhost:8081", "Origin": "http://localhost:8081"}, 200),
        ({"X-API-Key": KEYS["VIEWER"], "Host": ""}, 403),
        ({"X-API-Key": KEYS["VIEWER"], "Host": "[::1"}, 403),
        ({"X-API-Key": KEYS["VIEWER"], "Origin": "http://[::1"}, 403),
    ],
)
def test_requires_a_key_and_rejects_cross_origin_requests(
    server: Server, headers: dict[str, str], status: int
) -> None:
    assert server.get("/api/cloud/cluster", headers).status_code == status


@pytest.mark.further
def test_node_commands(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("aether_infra.cli.node.POLL_SECONDS", 0.1)

    def run(*arguments: str) -> Result:
        environment = {
            "AETHER_API_KEY": KEYS["ADMIN"],
            "AETHER_MANAGER_URL": f"http://127.0.0.1:{server.port}/",
            "http_proxy": "http://127.0.0.1:9",  # Loopback requests must bypass the proxy.
            "no_proxy": "",
        }
        return CliRunner().invoke(command, arguments, env=environment)

    listed = run("list")
    assert (listed.exit_code, "Cluster demo (demo in memory)" in listed.stderr) == (0, True)
    assert re.search(r"^node-1 +core \(leader\) +serving ", listed.stdout, re.MULTILINE)
    created = run("create")
    assert "succeeded" in created.stderr
    rows = run("list").stdout.splitlines()
    assert {row.split()[1] for row in rows if row.endswith(" org.example:demo:1.0.0")} == {"worker"}
    assert run("terminate", created.stdout.strip(), "--dry-run").stdout.startswith("Allowed: terminate")
    assert "pass --core" in str(run("terminate", "node-1").exception)
    assert run("terminate", created.stdout.strip(), "--no-wait").stdout.startswith("op-")
    assert run("scale", "0").stdout == "0\n"
    assert "worker" not in run("list").stdout
    assert "or auto" in run("scale", "none").stderr
    assert run("scale", "auto").stdout == "automatic\n"


@pytest.mark.parametrize(
    ("fields", "end"),
    [
        ({"cpu_is_host_load": True}, "50% (host load) i-1"),
        (
            {"standalone": True, "applications": ["a:b:1"], "problems": ["behind"], "reason": ""},
            "i-1 a:b:1 (behind)",
        ),
    ],
)
def test_node_list_describes_a_worker(
    fields: dict[str, object], end: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = {"id": "i-1", "node_id": "w", "role": "worker", "status": "serving", "leader": False, "cpu": 0.5}
    node |= dict.fromkeys(("zone", "machine_type", "address", "reason"), "")
    node |= {"standalone": False, "cpu_is_host_load": False} | fields
    monkeypatch.setattr("aether_infra.cli.node._connect", lambda: Mock(fetch=lambda _: {"nodes": [node]}))
    assert " ".join(CliRunner().invoke(command, ["list"]).stdout.split()).endswith(end)


def test_public_domain_names_are_not_private() -> None:
    private = [
        "127.0.0.1",
        "::1",
        "localhost",
        "aether-manager",
        "manager.aether.internal",
        "aether-manager.aether.svc",
    ]
    assert all(map(is_private, private))
    assert not any(map(is_private, ["", "evil.example", "127.0.0.1.evil.example", "internal.evil.com"]))
    assert is_private("nodes.example.com", ("nodes.example.com",))


@pytest.mark.further
def test_incomplete_requests_do_not_block_other_clients(server: Server) -> None:
    with ExitStack() as stack:
        connections = []
        for number in range(1100):
            connection = stack.enter_context(
                socket.create_connection(("127.0.0.1", server.port), TIMEOUT_SECONDS)
            )
            connection.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\n" if number % 2 else b"")
            connections.append(connection)
        assert server.get("/health/live").status_code == 200
        assert connections[0].recv(1) == b"", "the server must close it"


@pytest.mark.linux  # reads /proc
def test_oversized_body_is_rejected_without_buffering_it(server: Server) -> None:
    before = server.memory_mib()

    def endless() -> Iterator[bytes]:
        for _ in range(800):
            yield b" " * 2**20

    headers = {"X-API-Key": "wrong", "Content-Type": "application/json"}
    # The server may close the connection during the upload.
    with server.client() as client, suppress(httpx.NetworkError, httpx.RemoteProtocolError):
        assert client.post("/nodes", content=endless(), headers=headers).status_code == 413
    assert server.memory_mib() < before + 50
    with server.client() as client:
        assert client.post("/nodes", content=b" " * (MAX_BODY_BYTES + 1)).status_code == 413


def test_stalled_body_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("aether_infra.manager.server.BODY_TIMEOUT_SECONDS", 0.01)
    app, send = AsyncMock(), AsyncMock()
    scope = {"type": "http", "headers": [(b"host", b"localhost")]}
    asyncio.run(Guard(app)(scope, asyncio.Event().wait, send))
    assert (send.call_args_list[0].args[0]["status"], app.called) == (408, False)


@pytest.mark.further
def test_invalid_keys_do_not_lock_out_a_valid_one(server: Server) -> None:
    with server.client("VIEWER") as client:
        for _ in range(100):
            assert client.get("/scale", headers={"X-API-Key": "wrong"}).status_code == 403
        assert client.get("/scale").status_code == 200


def test_metrics_contain_no_request_data(server: Server) -> None:
    with server.client("VIEWER") as client:
        client.request("EVIL", "/nodes")
        text = client.get(f"http://127.0.0.1:{server.port}/metrics").text
    assert 'aether_nodes{role="core",serving="true"} 3' in text
    assert "EVIL" not in text


@pytest.mark.parametrize(
    "text",
    [
        "",
        "short:a::ADMIN",
        "0123456789abcdef:a::ROOT",
        "0123456789abcdefé",
    ],
)
def test_invalid_keys_are_rejected(text: str) -> None:
    with pytest.raises(ApiKeyError, match="AETHER_API_KEYS"):
        ApiKeys(text)
