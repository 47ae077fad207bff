"""No API key reaches another program that listens on the local port of a tunnel or a manager."""

import os
import socket
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import aether_server
import psutil
import pytest
from deployed_cluster import Deployment, task
from servers import reserve_port, run_server, wait_for

from aether_infra.cli import manager_api
from aether_infra.cli.main import run
from aether_infra.remote import executables, tunnels
from aether_infra.remote.executables import AccessError, Executable
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.port_owners import is_held_by

PYTHON = Executable(sys.executable)
SERVER = """
import socket, sys, time
server = socket.create_server((sys.argv[1], int(sys.argv[2])))
time.sleep(300)
"""
MANAGER = """
import os, socket, sys
os.setuid(int(sys.argv[2]))
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    with server.accept()[0] as client:
        if request := client.recv(4096):
            os.write(1, request)
            client.sendall(b'HTTP/1.0 200 OK\\r\\n\\r\\n{"cluster": "shop", "place": "local", "nodes": []}')
"""
"""Prints each request."""
NOBODY = 65534


@contextmanager
def run_other_program(port: int) -> Iterator[list[str]]:
    """Serve HTTP on a port, and yield the keys that arrive."""
    keys: list[str] = []

    def handle(_method: str, _path: str, key: str, _body: bytes) -> aether_server.Response:
        keys.append(key)
        return 403, {"error": "Invalid API key"}

    with aether_server.listen(("127.0.0.1", port), handle) as server:
        yield keys
        server.shutdown()


def test_a_command_uses_the_next_node_if_another_program_takes_the_port_first(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws")
    taken = reserve_port()
    monkeypatch.setattr(tunnels, "free_port", iter([taken, reserve_port()]).__next__)
    with run_other_program(taken) as keys:
        code = run(["app", "list"])
    assert keys == []
    assert code == 0, capsys.readouterr().err


def test_no_request_is_sent_after_the_tunnel_has_exited() -> None:
    port = reserve_port()
    with PYTHON.listen(port, "-ISc", SERVER, "127.0.0.1", str(port)) as is_open:
        [process] = [each for each in psutil.Process().children() if is_held_by(each.pid, port)]
        process.kill()
        wait_for(lambda: not is_open(), "the end of the tunnel")
        api = ManagementApi(f"http://127.0.0.1:{port}", "admin-key")
        with run_other_program(port) as keys, pytest.raises(ApiError, match="its tunnel has closed"):
            api.fetch("/api/status")
    assert keys == []


@pytest.mark.linux
def test_a_tunnel_that_only_gets_the_port_of_another_address_is_not_used(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """gcloud keeps running if it can listen on any address of localhost."""
    monkeypatch.setattr(executables, "TUNNEL_START_SECONDS", 0.5)
    port = reserve_port()
    with (
        socket.create_server(("127.0.0.1", port)),
        pytest.raises(AccessError, match=f"port {port} belongs to a program that it has not started"),
        PYTHON.listen(port, "-ISc", SERVER, "127.0.0.2", str(port)),
    ):
        pass


def test_a_child_of_the_cli_may_listen() -> None:
    """`aws ssm` leaves that to its plugin."""
    port = reserve_port()
    server = [sys.executable, "-ISc", SERVER, "127.0.0.1", str(port)]
    with Executable("sh").listen(port, "-c", '"$@"; exit', "sh", *server) as is_open:
        assert is_open()


@pytest.mark.linux
@pytest.mark.parametrize("is_own", [True, False])
def test_a_node_command_offers_the_key_only_to_a_local_manager_of_the_same_user(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], *, is_own: bool
) -> None:
    if not is_own and os.geteuid() != 0:
        pytest.skip("needs root")
    deployed.create("aws", {"aws ecs describe-tasks": {"tasks": [task("manager", 4)]}})
    port = reserve_port()
    monkeypatch.setattr(manager_api, "MANAGER_PORT", port)
    monkeypatch.setattr(manager_api, "LOCAL_URL", f"http://127.0.0.1:{port}")
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    user = os.geteuid() if is_own else NOBODY
    with run_server([sys.executable, "-ISc", MANAGER, str(port), str(user)], port):
        assert run(["node", "list"]) == 0
    assert ("admin-key" in capfd.readouterr().out) == is_own
    assert bool(deployed.calls("aws ssm start-session")) != is_own
