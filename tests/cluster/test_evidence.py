"""The observers of the core nodes agree with the table of evidence in docs/supervisor.md."""

import os
import re
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from types import SimpleNamespace
from typing import NamedTuple
from unittest.mock import patch
from urllib.request import urlopen

import pytest
from core_nodes import CoreNodes, EcsApi, Node
from doc_pages import ROOT
from pod_supervisor import run_supervisor
from quorum_check import COMMANDS
from servers import reserve_port

from aether_infra.aws.deployed.fargate.services import Services
from aether_infra.cluster.evidence import judge_nodes
from aether_infra.cluster.machine import quorum_check_command
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP
from aether_infra.digitalocean.deployed import exchange

REFUSES, HANGS = -1, 0
INVALID_NAME = "no..name"
"""The resolver rejects it without a query."""
CORE = ("node-1", "node-2", "node-3")
MEANINGS = {
    "up": {UP},
    "down": {DOWN},
    "nothing": {UNKNOWN},
    "not up": {DOWN, UNKNOWN},
    "not down": {UP, UNKNOWN},
}
TABLE = dict(
    re.findall(r"(?m)^\| (.+?) \| \*\*(.+?)\*\* \|", (ROOT / "docs/supervisor.md").read_text("utf-8"))
)


class Situation(NamedTuple):
    """How node-2 responds. Its peers still list it."""

    member: int
    serving: int
    management: int
    leader: str = "node-1"
    host: str = "127.0.0.1"
    has_lasted: bool = False


SITUATIONS = {
    "It responds, and a quorum with a leader lists it": Situation(200, 200, 200),
    "Its management port refuses the connection": Situation(REFUSES, REFUSES, REFUSES),
    "A request times out": Situation(HANGS, HANGS, HANGS),
    "DNS fails": Situation(REFUSES, REFUSES, REFUSES, host=INVALID_NAME),
    "HTTP 401": Situation(401, 401, 401),
    "HTTP 500": Situation(500, 500, 500),
    "An election is in progress": Situation(404, 200, 200, leader=""),
    "It stays without a leader": Situation(404, 404, 200, leader="", has_lasted=True),
    "It is dead, but its peers name it as their leader": Situation(
        REFUSES, REFUSES, REFUSES, leader="node-2"
    ),
    "Only its health port is dead": Situation(REFUSES, REFUSES, 200),
}


@contextmanager
def serve(status: int, serving: int) -> Iterator[int]:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response_only(serving if self.path == "/serving" else status)
            self.end_headers()

    if status == REFUSES:
        yield reserve_port()
        return
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server, ExitStack() as running:
        if status != HANGS:
            Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
            running.callback(server.shutdown)
        yield server.server_port


def replace_timeouts(seconds: float) -> str:
    """Shell code that restores the real wget, and gives each request this much time."""
    return f"""
        unset -f wget
        timeout() {{ shift; if [ "$1" = wget ]; then command timeout {seconds} "$@"; else "$@"; fi; }}
    """


def observe_from_vm(host: str, health: int, management: int, seconds: float) -> str:
    settings = f"CLUSTER_PEERS=node-2:{host}:1 CORE_MAX=3 HEALTH_PORT={health} MANAGEMENT_PORT={management}"
    script = f"{COMMANDS}{replace_timeouts(seconds)}DOCKER=running {settings}\n{quorum_check_command()[-1]}"
    output = subprocess.check_output(
        ["sh", "-c", script], env={"PATH": os.environ["PATH"]}, text=True, timeout=120
    )
    return output.split()[-1]


def observe_from_supervisor(host: str, health: int, management: int, seconds: float) -> str:
    """Repairs and resizing only ask `is_member`."""
    command = f"""
        {replace_timeouts(seconds)}
        unset -f getent
        HEALTH_PORT={health} MANAGEMENT_PORT={management} own_host={host}
        if is_member {host}; then printf up; elif is_down {host}; then printf down; else printf unknown; fi"""
    return run_supervisor.__wrapped__(command, 0, ("live",))


def observe_from_droplet(host: str, health: int, management: int, seconds: float) -> str:
    """Droplets exchange their addresses instead of using DNS."""
    known = {} if host == INVALID_NAME else {"node-2": [0, host]}
    paths = f":{health}/member :{health}/serving :{management}"

    def open_url(url: str, timeout: float) -> object:
        return urlopen(url, timeout=min(timeout, seconds))  # noqa: S310 - the test's server

    with patch("urllib.request.urlopen", open_url):
        return exchange.observe(SimpleNamespace(known=known, readiness=paths), "node-2")


def test_every_row_of_the_table_is_tested() -> None:
    assert TABLE.keys() == SITUATIONS.keys()


# A Droplet's script has no room to close an error response, and leaves that to Python. Python warns about it.
@pytest.mark.filterwarnings("ignore:Implicitly cleaning up <HTTPError:ResourceWarning")
@pytest.mark.parametrize("row", SITUATIONS)
@pytest.mark.linux
@pytest.mark.needs("wget")
def test_the_observers_on_the_nodes_agree(row: str) -> None:
    found = SITUATIONS[row]
    seconds = 0.1 if found.member == HANGS else 10  # a server that never responds outlasts any timeout
    with (
        serve(found.member, found.serving) as health,
        serve(found.management, found.management) as management,
    ):
        observers = (observe_from_vm, observe_from_supervisor, observe_from_droplet)
        [state] = {observe(found.host, health, management, seconds) for observe in observers}
    assert state in MEANINGS[TABLE[row]]
    assert state == DOWN or TABLE[row] != "not up"


@pytest.mark.parametrize("row", SITUATIONS)
def test_the_cli_and_the_manager(row: str) -> None:
    found = SITUATIONS[row]
    responding = [name for name in CORE if name != "node-2" or found.management == 200]
    views = [Membership(name, found.leader, CORE, CORE, 3) for name in responding]
    assert judge_nodes(CORE, views, responding, has_lasted=found.has_lasted)["node-2"] in MEANINGS[TABLE[row]]


@pytest.mark.parametrize("row", SITUATIONS)
def test_the_gate_on_fargate(row: str) -> None:
    """It sees the task, its health check, which fails for a process that cannot join, and the load balancer's check."""
    found = SITUATIONS[row]
    cluster = CoreNodes(3, {name: Node("good", 3) for name in CORE})
    faults = cluster.nodes["node-2"].faults
    if found.management == REFUSES and found.host != INVALID_NAME:
        faults.add("crash")
    if found.serving != 200:
        faults.add("cut-off" if found.has_lasted else "check-fails")
    api = EcsApi(cluster)
    states = Services("shop", api, api).observe([*CORE])
    assert states["node-2"] in MEANINGS[TABLE[row]]
