"""Releases under traffic on one real node, beside controls without their repairs.

`cluster/test_rejoining_clusters.py` has releases on three and five nodes, and interrupts them.
"""

import itertools
import re
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from bare_nodes import NEEDS_RC4
from feature_builds import Till
from lone_node import ADMIN_KEY, run_lone_node
from till_traffic import TillTraffic

from aether_infra.cli.main import run

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]


@pytest.fixture(scope="module")
def till(tmp_path_factory):
    return Till(tmp_path_factory.mktemp("till"))


@pytest.fixture(scope="module")
def running(request, tmp_path_factory):
    with run_lone_node(tmp_path_factory.mktemp("node"), omit=getattr(request, "param", "")) as node:
        yield node


@pytest.fixture
def app(running, till, monkeypatch):
    """Runs `aether-infra app`. The build `one` serves at first."""
    monkeypatch.setenv("AETHER_API_KEY", ADMIN_KEY)

    def run_app(*arguments):
        return run(["app", *map(str, arguments), "--url", running.url])

    assert run_app("deploy", *till.build("1.0.0", "one")) == 0
    yield run_app
    run_app("delete", "till", "--yes")


def call(node, path):
    with node.connect() as client:
        response = client.get(path)
    return response.status_code, response.json()


def read_build(node):
    return call(node, "/sell/0/probe")[1].get("builds")


def count_files(node):
    """The temporary copies of the slices' JARs that Aether itself writes."""
    return len([*node.log.parent.glob("aether-*.jar")])


def count_instances(node, version):
    """How often a version of the called slice was loaded."""
    return node.log.read_text("utf-8").count(f"Resolving artifact com.example:till-prices:{version} ")


def test_releases_and_rollbacks_fail_no_request_and_deliver_each_event_once(running, till, app):
    builds = [
        ("1.0.1", "two"),
        ("1.0.1", "rebuilt"),
        ("1.1.0-SNAPSHOT", "first"),
        ("1.1.0-SNAPSHOT", "second"),
    ]
    with TillTraffic(lambda path: call(running, path)) as traffic:
        for version, name in builds:
            assert app("deploy", *till.build(version, name)) == 0
            assert read_build(running) == f"{name} {name}"
        for name in ("first", "second"):
            assert app("rollback", "till") == 0
            assert read_build(running) == f"{name} {name}"
    log = running.log.read_text("utf-8")
    traffic.check(log)
    assert len(running.list_active()) == len(till.SLICES)
    assert (count_files(running), count_instances(running, "1.0.0")) == (0, 1)
    fired = [name for name, _ in itertools.groupby(re.findall(r"(?m)^tick (\w+)", log))]
    assert len(fired) <= len(["one", *builds, "first", "second"]), (
        "the schedules of two versions have alternated"
    )


def test_a_removed_jar_keeps_its_coordinates_and_can_be_deployed_again(running, till, app):
    first = till.build("1.0.1", "first", mebibytes=20)
    for jars in (first, *(till.build("1.0.1", f"large{number}", mebibytes=20) for number in range(3))):
        assert app("deploy", *jars) == 0
    assert sum(file.stat().st_size for file in running.log.parent.glob("jars/**/*")) < (20 + 32) * 2**20
    assert app("deploy", *till.build("1.0.1", "other")) == 0
    assert read_build(running) == "other other"
    assert app("deploy", *first) == 0
    assert read_build(running) == "first first"


def test_a_version_that_cannot_start_never_serves(running, till, app, capsys):
    with TillTraffic(lambda path: call(running, path)) as traffic:
        assert app("deploy", *till.build("2.0.0", "broken")) == 1
        assert re.search(
            r"cannot start: .*this build is broken\nNothing was stopped", capsys.readouterr().err
        )
        assert (traffic.builds, len(running.list_active())) == ({"one one"}, len(till.SLICES))
        assert app("deploy", *till.build("2.0.0", "fixed")) == 0
    traffic.check(running.log.read_text("utf-8"))
    assert read_build(running) == "fixed fixed"


def test_a_slow_request_outlives_its_version(running, till, app):
    new = till.build("1.0.1", "two")
    with ThreadPoolExecutor() as pool:
        slow = pool.submit(call, running, "/sell/12000/slow")
        time.sleep(0.5)
        assert app("deploy", *new) == 0
        assert slow.result() == (200, {"builds": "one one"})


def test_stop_first_returns_to_the_old_version(running, till, app, capsys):
    assert app("deploy", *till.build("2.0.0", "broken"), "--stop-first") == 1
    assert "The previous version is serving again" in capsys.readouterr().err
    assert read_build(running) == "one one"
    assert app("deploy", *till.build("1.0.1", "two"), "--stop-first") == 0
    assert read_build(running) == "two two"


@pytest.mark.parametrize("running", ["overlap,repository,settings"], indirect=True)
def test_without_the_repairs_a_broken_version_stops_the_old_one_and_a_snapshot_is_rejected(
    running, till, app, capsys
):
    assert "app-http.port" not in running.manage("GET", "/api/v1/config").json()
    assert app("deploy", *till.build("1.1.0-SNAPSHOT", "first")) == 1
    assert "SNAPSHOT.jar: 400 Bad Request" in capsys.readouterr().err
    with TillTraffic(lambda path: call(running, path)) as traffic:
        app("deploy", *till.build("2.0.0", "broken"), "--timeout", "30")
    assert traffic.failures


@pytest.mark.parametrize("running", ["switching,repository,callees"], indirect=True)
def test_without_the_repairs_a_slow_request_fails_and_files_pile_up(running, till, app):
    new = till.build("1.0.1", "two")
    with ThreadPoolExecutor() as pool:
        slow = pool.submit(call, running, "/sell/12000/slow")
        time.sleep(0.5)
        assert app("deploy", *new) == 0
        assert slow.result()[0] == 500
    assert count_files(running) > 2 * len(till.SLICES)
    assert count_instances(running, "1.0.0") == 2
