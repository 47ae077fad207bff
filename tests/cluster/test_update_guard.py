"""How a VM observes the core nodes, and whether its update then restarts the node."""

import os
import subprocess
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from quorum_cases import SIZES, distinct_cases
from quorum_check import COMMANDS, run_check

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import quorum_check_command, update_script

pytestmark = pytest.mark.linux

SCRIPT = quorum_check_command()[-1]


def describe_container(node: str, size: int = 3) -> dict[str, str]:
    peers = ",".join(f"node-{number}:node-{number}.shop:8090" for number in range(1, size + 1))
    return {"NODE_ID": node, "CLUSTER_PEERS": peers, "CORE_MAX": str(size), "HEALTH_PORT": "8071"}


def must_wait(node: str, states: dict[str, str], docker: str = "running", **guard: object) -> bool:
    """Run the code that a VM gets, up to its decision."""
    variables = describe_container(node, len(states))
    variables |= {"DOCKER": docker, "STATES": " ".join(map("=".join, states.items()))}
    command = ["env", *map("=".join, variables.items()), "sh", "-c", COMMANDS + SCRIPT]
    guard = {"command": command, "node_ids": list(states), **guard}
    _, *definitions, call, _ = update_script(AetherCluster(name="shop"), "", guard).splitlines()
    assert not any("import" in line and "aether_infra" in line for line in definitions), (
        "a VM lacks the package"
    )
    names = {}
    exec("\n".join(definitions).replace("sleep(5)", "sleep(0)"), names)  # noqa: S102 - our own code
    names |= {"PEER_CHECKS": 1, "update": lambda *arguments: arguments[-1]()}
    return eval(call, names)  # noqa: S307 - our own code


@pytest.mark.parametrize("size", SIZES)
def test_a_vm_passes_the_table(size: int) -> None:
    for case in distinct_cases(size):
        assert must_wait(case.node, case.states) != case.may_stop, case


DEGRADED = {"node-1": "up", "node-2": "up", "node-3": "down"}


@pytest.mark.parametrize(
    ("docker", "reason"), [("running", "node-3 is down"), ("broken", "the check .*Cannot connect")]
)
def test_the_second_round_fails_unless_the_user_accepts_an_outage(
    docker: str, reason: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(SystemExit, match=f"not restarted, because {reason}.* Start it."):
        must_wait("node-1", DEGRADED, docker, error="Start it.")
    monkeypatch.setenv("ALLOW_DESTRUCTIVE", "true")
    assert not must_wait("node-1", DEGRADED, docker, error="Start it.")


def test_a_node_that_is_being_removed_does_not_count() -> None:
    assert not must_wait("node-1", DEGRADED, node_ids=["node-1", "node-2"])


def test_the_check_leaves_out_retiring_nodes() -> None:
    container = describe_container("node-1", 5) | {"CORE_MAX": "3"}
    assert run_check(SCRIPT, DEGRADED, container).stdout == "self up\nnode-2 up\nnode-3 down\n"


def test_a_node_without_a_container_is_down() -> None:
    assert run_check(SCRIPT, DEGRADED, describe_container("node-1"), "empty").stdout == "self down\n"


@pytest.fixture
def health_port(tmp_path: Path) -> Iterator[int]:
    with ThreadingHTTPServer(
        ("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)
    ) as server:
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server.server_port
        server.shutdown()


@pytest.mark.parametrize(("flag", "state"), [("member", "up"), ("serving", "up"), ("stuck", "down")])
@pytest.mark.needs("wget")
def test_the_check_understands_real_wget(flag: str, state: str, health_port: int, tmp_path: Path) -> None:
    """The server listens on only one address, so the other node's connection is refused."""
    (tmp_path / flag).touch()
    environment = describe_container("node-1") | {
        "CLUSTER_PEERS": "node-1:127.0.0.1:8090,node-2:127.0.0.2:8090",
        "HEALTH_PORT": str(health_port),
        "MANAGEMENT_PORT": str(health_port),
        "DOCKER": "running",
        "PATH": os.environ["PATH"],
    }
    command = ["sh", "-c", f"{COMMANDS}unset -f wget\n{SCRIPT}"]
    output = subprocess.check_output(command, env=environment, text=True, timeout=60)
    assert output == f"self {state}\nnode-2 down\n"
