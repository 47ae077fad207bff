"""Processes of the strict fake follow upstream's rules for formation and node identity."""

import subprocess
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path

import pytest
from servers import reserve_port, wait_for

JAVA = Path(__file__).parents[2] / "fakes/current_bin/java"


@pytest.fixture
def start(tmp_path):
    """Start a process for one of the ids a, b and c. Its `status(path)` returns the HTTP status of a request."""
    ports, processes = {node_id: reserve_port() for node_id in "abc"}, []
    (tmp_path / "aether.toml").write_text("cluster = {}\napp-http.port = 0\n", encoding="utf-8")

    def start_process(node_id):
        management_port = reserve_port()
        environment = {
            "AETHER_API_KEYS": "",
            "AETHER_CLUSTER_NAME": "test",
            "AETHER_CLUSTER_SECRET": "secret",
            "CLUSTER_PEERS": ",".join(f"{name}:127.0.0.1:{port}" for name, port in ports.items()),
            "CLUSTER_PORT": str(ports[node_id]),
            "CORE_MAX": "3",
            "JDK_JAVA_OPTIONS": f"-Dmaven.repo.local={tmp_path}",
            "MANAGEMENT_PORT": str(management_port),
            "NODE_ID": node_id,
            "TIME_FACTOR": "5",
        }
        process = subprocess.Popen(
            [sys.executable, JAVA, f"--config={tmp_path}/aether.toml"], env=environment
        )
        process.status = lambda path: http_status(f"http://127.0.0.1:{management_port}{path}")
        processes.append(process)
        return process

    yield start_process
    for process in processes:
        process.kill()
        process.wait()


def http_status(url):
    try:
        with urllib.request.urlopen(url, timeout=5) as response:  # noqa: S310 - a local process
            return response.status
    except urllib.error.HTTPError as error:
        with error:
            return error.code
    except OSError:
        return 0


def wait_until_ok(path, *processes):
    wait_for(lambda: all(process.status(path) == 200 for process in processes), path)


def test_formation_needs_all_nodes_and_an_id_is_never_reused(start):
    a, b = start("a"), start("b")
    wait_until_ok("/health/live", a, b)
    time.sleep(2)  # several rounds of greetings
    assert (a.status("/health/ready"), b.status("/health/ready")) == (503, 503)

    c = start("c")
    wait_until_ok("/health/ready", a, b, c)

    c.kill()
    c.wait()
    assert start("c").wait(timeout=120) == 78

    b.kill()
    assert a.wait(timeout=120) == 2  # below the quorum
