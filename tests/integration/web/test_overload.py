"""One real node under a flood, with and without the web repairs. `tests/cluster/test_admission.py` has the rules."""

import asyncio
import subprocess
import zipfile
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from cluster_scenarios import NEEDS_REAL_NODES, NODE_JAR
from compile_java import find_jdk
from repair_options import load_repairs
from servers import wait_for
from single_node import DEMO_JAR, KEY, run_node

from aether_infra.applications.packing import pack_jar

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
TIMEOUT_SECONDS = 5
FLOOD_SECONDS = 25
MEASURED_SECONDS = 10
POOL_CAPACITY = 20
SOURCE = Path(__file__).parents[1] / "cluster/slices/work/Hello.java"


def build_work(directory):
    subprocess.run(
        [find_jdk() / "bin/javac", "-cp", NODE_JAR, "-d", directory, SOURCE], check=True, timeout=300
    )
    with zipfile.ZipFile(DEMO_JAR) as demo:
        files = {name: demo.read(name) for name in demo.namelist()}
    files["demo/Hello.class"] = (directory / "demo/Hello.class").read_bytes()
    jar = directory / DEMO_JAR.name
    jar.write_bytes(pack_jar(files))
    return jar


@contextmanager
def run_work(directory, without=""):
    options = [load_repairs(directory, without=without), "-XX:ActiveProcessorCount=1"]
    options.append("-Djdk.virtualThreadScheduler.parallelism=256")
    with run_node(directory, *options, application=build_work(directory)) as node:
        with node.connect() as client:
            wait_for(lambda: client.get("/hello/you", headers={"X-API-Key": KEY}).is_success, "the slice")
        assert set(send(node, ("/hello/pool-1", 20, 3))[0]) == {"served"}
        yield node


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with run_work(tmp_path_factory.mktemp("node")) as node:
        yield node


async def exchange(port, path, delay):
    await asyncio.sleep(delay)
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            reader, writer = await asyncio.open_connection("127.0.0.1", port)
            with closing(writer):
                writer.write(f"GET {path} HTTP/1.1\r\nHost: shop\r\nX-API-Key: {KEY}\r\n\r\n".encode())
                head = (await reader.readuntil(b"\r\n\r\n")).decode().lower()
    except TimeoutError:
        return "late"
    if head.startswith("http/1.1 503") and "\r\nretry-after: 1\r\n" in head:
        return "rejected"
    return "served" if head.startswith("http/1.1 200") else head


def send(node, *loads):
    """Send loads at the same time, each with a path, a rate and its seconds. Return the outcomes of each."""

    def schedule(path, rate, seconds):
        return asyncio.gather(
            *(exchange(node.application_port, path, n / rate) for n in range(rate * seconds))
        )

    async def send_all():
        return await asyncio.gather(*(schedule(*load) for load in loads))

    return asyncio.run(send_all())


def flood(node, work, rate):
    """The outcomes of the flood's last requests, and those of the health checks."""
    outcomes, checks = send(node, (f"/hello/{work}", rate, FLOOD_SECONDS), ("/health", 1, FLOOD_SECONDS))
    return outcomes[-rate * MEASURED_SECONDS :], checks


def test_a_flooded_pool_serves_nothing_without_the_repairs(tmp_path):
    with run_work(tmp_path, without="web,service") as control:
        outcomes, _ = flood(control, "pool-200", 4 * POOL_CAPACITY)
    assert set(outcomes) == {"late"}


@pytest.mark.parametrize(
    ("work", "rate", "least_served"),
    [("pool-200", 4 * POOL_CAPACITY, 0.85 * POOL_CAPACITY), ("promise-100", 150, 1), ("inline-100", 150, 1)],
)
def test_a_flooded_node_serves_what_it_can_and_then_a_healthy_load(node, work, rate, least_served):
    outcomes, checks = flood(node, work, rate)
    assert set(outcomes) == {"served", "rejected"}
    assert outcomes.count("served") >= least_served * MEASURED_SECONDS
    assert set(checks) == {"served"}
    assert set(send(node, ("/hello/wait-2000", 100, 3))[0]) == {"served"}
