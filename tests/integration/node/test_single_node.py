"""What we assume about Aether's codec tags and its log, on one real node that runs applications alone."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest
from cluster_scenarios import NEEDS_REAL_NODES, NODE_JAR
from demo_types import rename_response
from real_nodes import OPTIONS, find_java
from servers import wait_for
from single_node import DEMO_JAR, KEY, Node, run_node

from aether_infra.applications.bug_checks.codec_tags import read_node_types

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
GREETING = {"message": "Hello, you!"}


@pytest.fixture(scope="module")
def node(tmp_path_factory) -> Iterator[Node]:
    with run_node(tmp_path_factory.mktemp("node")) as started:
        yield started


def greet(node: Node) -> httpx.Response:
    with node.connect() as client:
        return client.get("/hello/you", headers={"X-API-Key": KEY})


def test_the_recorded_tags_are_those_of_the_node():
    command = [find_java(), *OPTIONS, "-cp", NODE_JAR, Path(__file__).with_name("ListTypes.java")]
    lines = subprocess.check_output(command, text=True, timeout=300).splitlines()
    assert lines == [f"{tag} {name}" for tag, name in read_node_types().items()]


def test_a_type_that_collides_is_rejected_until_it_is_renamed(node, tmp_path, capsys):
    colliding = rename_response(DEMO_JAR, tmp_path / "colliding.jar", "Response12")
    assert node.deploy(colliding) == 2
    assert "rename Response12" in capsys.readouterr().err
    assert greet(node).json() == GREETING

    assert node.deploy(rename_response(DEMO_JAR, tmp_path / "renamed.jar", "Reply12")) == 0
    assert greet(node).json() == GREETING


def test_a_single_deletion_logs_a_failed_cleanup_although_the_slice_is_gone(tmp_path):
    """The manual calls the error harmless. No other request, no other node and no repair has a part in it."""
    with run_node(tmp_path) as node, httpx.Client(base_url=node.url, headers={"X-API-Key": KEY}) as api:
        assert "Failed to cleanup" not in node.log.read_text()
        api.delete("/api/blueprint/com.example:demo:1.0.0", timeout=60).raise_for_status()
        wait_for(lambda: "during abrupt removal: Slice not loaded" in node.log.read_text(), "the error")
        assert api.get("/api/node/slices", timeout=60).json() == {}  # Aether omits an empty list.
        assert greet(node).status_code == httpx.codes.NOT_FOUND
