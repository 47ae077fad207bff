"""The symptoms that `docs/reference/aether-bugs.md` names, on one real node with and without the web repairs."""

from __future__ import annotations

import socket

import pytest
from cluster_scenarios import NEEDS_REAL_NODES
from haproxy import read_response
from repair_options import load_repairs
from servers import wait_for
from single_node import KEY, run_node
from web_slices import JARS

from aether_infra.applications.jars import Blueprint
from aether_infra.cli.main import run

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
SLICES = ("items", "tools")
SILENCE_SECONDS = 10


@pytest.fixture(scope="module", params=[True, False], ids=["repaired", "control"])
def is_repaired(request):
    return request.param


@pytest.fixture(scope="module")
def client(is_repaired, tmp_path_factory):
    directory = tmp_path_factory.mktemp("node")
    agent = load_repairs(directory, without="" if is_repaired else "web,service")
    instances = {f"com.example:shop-{name}:1.0.0": 1 for name in SLICES}
    blueprint = directory / "blueprint.jar"
    blueprint.write_bytes(Blueprint("com.example:shop:1.0.0", {}, {}).with_slices(instances).jar)
    jars = [str(JARS / f"shop-{name}-1.0.0.jar") for name in SLICES]
    with run_node(directory, agent) as node, node.connect() as client, pytest.MonkeyPatch.context() as patch:
        patch.setenv("AETHER_API_KEY", KEY)
        assert run(["app", "deploy", str(blueprint), *jars, "--url", node.url]) == 0
        client.headers["X-API-Key"] = KEY
        wait_for(lambda: client.get("/echo/a").is_success, "the slices")
        yield client


def test_a_clients_mistake_gets_400_and_no_stack_trace(client, is_repaired):
    expected = 400 if is_repaired else 500
    assert client.post("/items", content="{").status_code == expected
    assert client.get("/items?limit=x").status_code == expected
    assert ("\\tat " in client.get("/fail/database").text) != is_repaired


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
