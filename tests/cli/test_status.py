"""`aether-infra status`, against a fake node."""

import json
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from ipaddress import IPv4Address
from pathlib import Path

import pytest
from servers import reserve_port, run_server

from aether_infra.cli.main import run
from aether_infra.operations.health import check_cluster
from aether_infra.remote.management_api import ApiError, ManagementApi

NODE = Path(__file__).parents[1] / "fakes/container_bin/java"


@pytest.fixture
def start_node(tmp_path: Path) -> Iterator[Callable[..., str]]:
    """Start a node on localhost, with the ids of its cluster, and return the URL of its management API."""
    processes = ExitStack()

    def start(*core_nodes: str) -> str:
        port = reserve_port()
        settings = tmp_path / "aether.toml"
        settings.write_text("[app-http]\nenabled = true\nport = 0\n", encoding="utf-8")
        environment = {
            "AETHER_API_KEYS": "key:operator:service:ADMIN",
            "CLUSTER_PEERS": ",".join(f"{node_id}:localhost:{port}" for node_id in core_nodes),
            "CLUSTER_PORT": str(port),
            "CORE_MAX": str(len(core_nodes)),
            "MANAGEMENT_PORT": str(port),
            "NODE_ID": core_nodes[0],
        }
        command = [sys.executable, str(NODE), f"--config={settings}"]
        processes.enter_context(run_server(command, port, env=environment))
        return f"http://127.0.0.1:{port}"

    with processes:
        yield start


@pytest.fixture(autouse=True)
def api_key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AETHER_API_KEY", "key")


def test_whole_cluster_is_healthy(start_node: Callable[..., str], capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["status", "--url", start_node("node-1")]) == 0
    assert (
        capsys.readouterr().out
        == "Cluster is healthy: 1 core node, 0 workers, leader node-1.\n\nNODE    ROLE  STATUS\nnode-1  core  leader\n"
    )


@pytest.mark.parametrize(
    ("running", "end"),
    [(3, ""), (5, " The number of core nodes is changing: n1 still uses a cluster size of 3.")],
)
def test_nodes_beyond_the_cluster_size_are_not_a_problem(
    running: int, end: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    listed = ["n1", "n2", "n3", "n4", "n5"]
    nodes = [{"id": node} for node in listed[:running]]
    responses = {
        "/api/status": {"nodeId": "n1", "cluster": {"leaderId": "n1", "nodes": nodes}},
        "/api/cluster/topology": {"coreNodes": listed, "clusterSize": 3},
    }
    monkeypatch.setattr("aether_infra.operations.health._check_state", lambda *call, **_: call[-1])
    monkeypatch.setattr(ManagementApi, "fetch", lambda _, path: responses[path])
    health = check_cluster(ManagementApi("", ""))
    assert (health.problems, health.summary) == (
        [],
        f"{running} core nodes, 0 workers, leader n1.{end}",
    )


def test_missing_node_is_named(start_node: Callable[..., str], capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["status", "--url", start_node("node-1", "node-2", "node-3")]) == 1
    output = capsys.readouterr().err
    assert "node-2 is not connected to node-1\n" in output
    assert "there is no quorum: 1 of 3" in output
    assert "node-1 has no leader" in output


@pytest.mark.parametrize(
    ("key", "message"),
    [
        ("other", "rejects the API key in AETHER_API_KEY"),
        ("", "needs an API key. Set AETHER_API_KEY"),
        ("schlüssel", "an API key must be one word of ASCII characters"),
    ],
)
def test_missing_or_invalid_key(
    key: str,
    message: str,
    start_node: Callable[..., str],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setenv("AETHER_API_KEY", key)
    assert run(["status", "--url", start_node("node-1")]) == 1
    assert message in capsys.readouterr().err


@pytest.mark.further
def test_key_with_a_newline_from_a_file(
    start_node: Callable[..., str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AETHER_API_KEY", "key\n")
    monkeypatch.setenv("http_proxy", "http://127.0.0.1:9")  # must be bypassed for localhost
    monkeypatch.delenv("no_proxy", raising=False)
    assert run(["status", "--url", start_node("node-1")]) == 0


@pytest.mark.parametrize("body", ["[1]", '{"status": "ok"}', "<html>", '{"cluster": {"nodes": 3}}'])
@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("status", "is not the management API of an Aether node"),
        ("app list", "is not the management API of an Aether node"),
        ("node list", "no manager is responding"),
    ],
)
def test_another_service_is_not_mistaken_for_a_node(
    body: str, command: str, message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    class Service(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(body.encode())

        def log_message(self, *_: object) -> None:
            """Log nothing."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Service) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        assert run([*command.split(), "--url", f"http://127.0.0.1:{server.server_port}"]) == 1
        server.shutdown()
    assert message in capsys.readouterr().err


@pytest.mark.parametrize(
    ("outputs", "message"),
    [
        (
            {
                "application_url": {"value": "http://127.0.0.1"},
                "runtime": {"value": {"ports": {"management": "PORT"}}},
            },
            "http://127.0.0.1:PORT/api/v1/whoami does not respond",
        ),
        (
            {"runtime": {"value": {"management_url": "http://localhost:PORT"}}},
            "http://localhost:PORT/api/",
        ),
        ({}, "the outputs have no application_url"),
        ({"runtime": {"value": "java"}}, "the outputs have no application_url"),
        ([], "does not contain Terraform outputs"),
    ],
)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])  # PowerShell's > writes the last two
def test_outputs_lead_to_the_load_balancer(
    encoding: str, outputs: object, message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "outputs.json"
    port = str(reserve_port())
    file.write_text(json.dumps(outputs).replace('"PORT"', port).replace("PORT", port), encoding)
    assert run(["status", "--outputs", str(file)]) == 1
    assert message.replace("PORT", port) in capsys.readouterr().err


def test_outputs_never_send_a_key_to_a_public_address_without_tls(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("aether_infra.remote.safe_addresses.ip_address", lambda _: IPv4Address("203.0.113.9"))
    file, url = tmp_path / "outputs.json", f"http://127.0.0.1:{reserve_port()}"
    file.write_text(json.dumps({"runtime": {"value": {"management_url": url}}}), "utf-8")
    assert run(["status", "--outputs", str(file)]) == 1
    assert f"{url} is neither encrypted nor private" in capsys.readouterr().err


@pytest.mark.further
def test_the_stack_of_a_configuration_is_found_by_its_outputs(
    start_node: Callable[..., str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    stack, terraform = tmp_path / "stacks/aws", tmp_path / "terraform"
    stack.mkdir(parents=True)
    outputs = json.dumps({"runtime": {"value": {"management_url": start_node("node-1")}}})
    (stack / "cdk.tf.json").write_text(f'{{"output": {outputs}}}', "utf-8")
    terraform.write_text(
        f"#!/bin/sh\n[ \"$*\" = '-chdir={stack} output -json' ] && echo '{outputs}'\n", "utf-8"
    )
    terraform.chmod(0o700)
    monkeypatch.setenv("TERRAFORM_BINARY_NAME", str(terraform))
    monkeypatch.setenv("CDKTF_OUTDIR", str(tmp_path))
    assert run(["status", "--stack", "aws"]) == 0


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("response", "message"),
    [
        (b"HTTP/1.0 302 Found\r\nLocation: /sign-in\r\n\r\n", "redirects to /sign-in"),
        (b"HTTP/1.0 403 Forbidden\r\n\r\n<html>", "a firewall or proxy"),
        (b"HTTP/1.0 200 OK\r\n\r\n", "timed out"),
    ],
)
def test_client_follows_no_redirect_and_keeps_its_deadline(response: bytes, message: str) -> None:
    paths, done = [], threading.Event()

    class Service(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            paths.append(self.path)
            self.wfile.write(response)
            while b"200" in response and not done.wait(0.1):  # a response that never ends
                self.wfile.write(b" ")

    with ThreadingHTTPServer(("127.0.0.1", 0), Service) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        api = ManagementApi(f"http://127.0.0.1:{server.server_port}", "key")
        try:
            with pytest.raises(ApiError, match=message):
                api.within(2 if b"200" in response else 60).fetch("/api/status")
        finally:
            done.set()
            server.shutdown()
    assert paths == ["/api/status"]
