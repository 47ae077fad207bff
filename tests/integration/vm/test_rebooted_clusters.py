"""Three booted EC2 guests with real nodes of Aether 1.0.0-rc4 keep their application through reboots.

The application needs Maven, and rc4's SDK. `pytest -s` prints the time of each step.
"""

import json
import re
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from bare_nodes import NEEDS_RC4, build_application
from guests.guest import NEEDS_GUESTS
from guests.network import Network, run_network
from guests.node_image import push_node_image
from guests.nodes import VmNode, describe_vms
from guests.seeds import VmStack

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4, NEEDS_GUESTS, pytest.mark.timeout(3600)]
CURL = "curl -sSf -m 5"


@pytest.fixture
def network(tmp_path: Path) -> Iterator[Network]:
    with run_network(tmp_path) as running:
        push_node_image(running)
        yield running


def show(event: str) -> None:
    print(time.strftime("%T"), event, flush=True)  # noqa: T201


def launch_nodes(network: Network) -> list[VmNode]:
    without_workers = re.sub(r"(?m)^max_nodes = .*", "", describe_vms("aws"))
    stack = VmStack.synthesize("aws", f'cluster.version = "1.0.0-rc4"\n{without_workers}')
    nodes = [VmNode.launch(network, stack.seed(f"node-{number}")) for number in (1, 2, 3)]
    for node in nodes:
        node.guest.wait_until(f"{CURL} localhost:8071/serving")
    show("the cluster has formed")
    return nodes


def wait_for_application(nodes: list[VmNode], key: str) -> list[str]:
    """Wait until every node serves the application and votes. Return the ids of their processes."""
    for node in nodes:
        response = node.guest.wait_until(f"{CURL} -H 'X-API-Key: {key}' localhost:8070/ping")
        assert json.loads(response)["version"] == "1.0.0"
        show(f"{node.guest.seed.name} serves the application")
    read_report = f"{CURL} localhost:8071/serving; {CURL} localhost:8071/slot"
    reports = [json.loads(node.guest.wait_until(read_report)) for node in nodes]
    ids = [report["id"] for report in reports]
    assert [sorted(report["voters"]) for report in reports] == [ids] * len(nodes)
    show(f"voters: {ids}")
    return ids


def reboot(*nodes: VmNode) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: node.guest.shut_down(), nodes))
    show(f"powering on: {[node.guest.seed.name for node in nodes]}")
    for node in nodes:
        node.guest.boot()


def test_the_application_survives_a_reboot_of_all_vms_and_of_one(
    network: Network, tmp_path_factory: pytest.TempPathFactory
) -> None:
    jars = build_application(tmp_path_factory.mktemp("build"))
    nodes = launch_nodes(network)
    variables = nodes[0].read_environment()
    admin_key = variables["AETHER_API_KEYS"].partition(":")[0]
    client_key = variables["AETHER_CLIENT_KEY"]
    target = [f"AETHER_URL=http://{nodes[0].guest.seed.address}:8080", f"AETHER_API_KEY={admin_key}"]
    network.run("env", *target, sys.executable, "-m", "aether_infra.cli", "app", "deploy", *jars)
    original = wait_for_application(nodes, client_key)

    reboot(*nodes)
    restored = wait_for_application(nodes, client_key)
    assert set(restored).isdisjoint(original)

    reboot(nodes[0])
    rejoined = wait_for_application(nodes, client_key)
    assert rejoined[0] != restored[0]
    assert rejoined[1:] == restored[1:], "another node has restarted"
