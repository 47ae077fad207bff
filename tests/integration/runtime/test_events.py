"""Events on one real node, beside controls without the repair, and the manual's examples of rc4's features.

A worker is such a node too. `cluster/test_rejoining_clusters.py` has the same features on three nodes.
"""

import itertools
import re
import threading
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from attrs import frozen
from bare_nodes import NEEDS_RC4
from feature_builds import build_club, build_manual, build_other
from lone_node import LoneNode, run_lone_node

from aether_infra.cluster.protocol import Key

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
SETTINGS = {"orders": {"topic_name": "orders"}, "timeouts": {"invocation": {"invoker_timeout": "4s"}}}
SLICES = {"club": ("orders", "mailer", "postal"), "other": ("ledger",)}
IDS = map(str, itertools.count())


@frozen
class Club:
    node: LoneNode
    is_repaired: bool

    def publish(self, prefix: str = "event", topic: str = "orders") -> tuple[int, list[str]]:
        """Return the status, and the subscriber of each delivery."""
        id_ = f"{prefix}-{next(IDS)}"
        with self.node.connect() as client:
            status = client.get(f"/place/{topic}/{id_}").status_code
        return status, sorted(re.findall(rf"received by (\w+) {id_}\n", self.node.log.read_text("utf-8")))

    def record(self, *names: str, version: str = "1.0.0") -> None:
        """Write the record, as `app deploy` does once an application runs."""
        rows = (
            f";current com.example:{name}:{version} {artifact} 3 0 - {artifact}"
            for name in names
            for artifact in (f"com.example:{name}-{each}:{version}" for each in SLICES[name])
        )
        change = {"key": Key.DESIRED.full_name, "value": next(IDS) + "".join(rows)}
        self.node.manage("POST", "/api/v1/config", json=change).raise_for_status()

    def stop(self, name: str) -> None:
        self.node.manage("DELETE", f"/api/v1/blueprints/com.example:{name}:1.0.0").raise_for_status()
        self.node.wait_for(
            "the stop", lambda: name not in self.node.manage("GET", "/api/v1/nodes/slices").text
        )


@pytest.fixture(scope="module")
def builds(tmp_path_factory):
    directory = tmp_path_factory.mktemp("builds")
    return {"club": build_club(directory), "other": build_other(directory)}


@pytest.fixture(scope="module", params=["", "publishing"], ids=["repaired", "control"])
def running(request, tmp_path_factory):
    with run_lone_node(tmp_path_factory.mktemp("node"), omit=request.param, tables=SETTINGS) as node:
        yield Club(node, not request.param)


@pytest.fixture
def club(running, builds):
    running.node.deploy(builds["club"])
    running.record("club")
    return running


def test_no_event_is_delivered_before_a_late_subscriber_runs(running, builds):
    node = running.node
    gate = node.log.with_name("postal.gate")
    gate.touch()
    node.submit(builds["club"]).raise_for_status()
    node.wait_for("the others run", lambda: len(node.list_active()) == 2)
    assert running.publish() == ((500, []) if running.is_repaired else (200, ["mailer"]))
    gate.unlink()
    node.wait_for("all run", lambda: len(node.list_active()) == 3)
    assert running.publish() == (200, ["mailer", "postal"])


@pytest.mark.parametrize("fault", ["fail", "hang"])
def test_a_subscribers_failure_reaches_the_publisher_without_a_retry(club, fault):
    assert club.publish(f"{fault}-mailer") == (500 if club.is_repaired else 200, ["mailer", "postal"])
    if club.is_repaired:
        cause = "The subscriber com.example:club-mailer:1.0.0 has failed: " + "out of stock" * (
            fault == "fail"
        )
        club.node.wait_for(
            "the log names the subscriber", lambda: cause in club.node.log.read_text("utf-8"), 10
        )


def test_a_subscriber_of_another_application_counts_until_it_is_deleted(club, builds):
    own = ["mailer", "postal"]
    club.node.deploy(builds["other"])
    club.record("club", "other")
    assert club.publish() == (200, ["ledger", *own] if club.is_repaired else own)
    assert club.publish(topic="own") == (200, own)

    club.stop("other")
    assert club.publish() == ((500, []) if club.is_repaired else (200, own))
    club.record(
        "club", "other"
    )  # A new record makes the publisher read the JAR of a slice that is not loaded.
    assert club.publish() == ((500, []) if club.is_repaired else (200, own))
    assert club.publish(topic="own") == (200, own)

    club.record("club")
    assert club.publish() == (200, own)


def test_publish_fails_while_a_recorded_slice_is_unknown(club):
    club.record("other", version="9.0.0")
    assert club.publish() == ((500, []) if club.is_repaired else (200, ["mailer", "postal"]))


class FlakyService(BaseHTTPRequestHandler):
    """Fails two requests of three."""

    requests = itertools.count(1)

    def do_GET(self):
        self.send_response(HTTPStatus.BAD_GATEWAY if next(self.requests) % 3 else HTTPStatus.OK)
        self.end_headers()
        self.wfile.write(f"the rate of {self.path}".encode())


def test_the_examples_of_the_manual_work(tmp_path):
    with HTTPServer(("127.0.0.1", 0), FlakyService) as service:
        threading.Thread(target=service.serve_forever, daemon=True).start()
        overrides = {"http": {"base_url": f"http://127.0.0.1:{service.server_port}"}}
        with run_lone_node(tmp_path / "node", tables=overrides) as node, node.connect() as client:
            node.deploy(build_manual(tmp_path))
            assert client.get("/rates/eur").json() == {"text": "the rate of /eur"}
            node.wait_for("the stream has an owner", lambda: client.get("/clicks/one").is_success)
            for line in ("counted one", "cleaned"):
                node.wait_for(line, lambda line=line: f"{line}\n" in node.log.read_text("utf-8"))
        service.shutdown()
