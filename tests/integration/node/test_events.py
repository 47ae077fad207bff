"""Events on one real node, beside controls without the service repairs. `service/test_events.py` has three nodes."""

import itertools
import os
import re
import shutil
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest
from attrs import frozen
from cluster_scenarios import NEEDS_REAL_NODES, NODE_JAR
from compile_java import find_jdk
from event_slices import PUBLISHES, SUBSCRIBES, TOPIC, Builder, Part, count_deliveries, find_faults
from repair_options import load_repairs
from servers import wait_for
from single_node import KEY, Node, run_node

from aether_infra.applications.desired import Record, Version
from aether_infra.applications.jars import repository_path
from aether_infra.applications.packing import pack_jar
from aether_infra.cli.main import run
from aether_infra.cluster.jvm_report import format_repaired
from aether_infra.cluster.protocol import Key

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
ORDERS = Part("1.0.0", PUBLISHES)
PLAIN = {"orders": ORDERS, "mailer": Part("1.0.0")}
LATE = {**PLAIN, "phrase": Part("1.0.0", "", calls="orders"), "review": Part("1.0.0", calls="phrase")}
"""The node does not even try to load the subscriber `review` until `phrase` has started."""
ONLY_REPAIRED = pytest.mark.parametrize("running", [True], ids=["repaired"], indirect=True)
RECORD = Key.DESIRED.full_name
IDS = map(str, itertools.count())


@frozen
class Club:
    node: Node
    client: httpx.Client
    builder: Builder
    is_repaired: bool

    def run_app(self, *arguments: object) -> int:
        return run(["app", *map(str, arguments), "--url", self.node.url])

    def deploy(self, parts, *flags: str, version: str = "1.0.0", **options: str) -> int:
        files = self.builder.build(version, parts, **options)
        return self.run_app("deploy", *files, *flags, "--timeout", "120", "--start-timeout", "120")

    @contextmanager
    def deploying(self, parts, *flags: str, held: str, **options: str) -> Iterator[None]:
        """Pause a deployment while the node loads one slice. It must succeed afterwards."""
        gate = self.builder.gate_of(held)
        gate.touch()
        with ThreadPoolExecutor() as pool:
            code = pool.submit(self.deploy, parts, *flags, **options)
            try:
                artifact = f"com.example:club-{held}:{parts[held].version}"
                wait_for(lambda: code.done() or self.read_states().get(artifact) == "LOADING", "the load")
                yield
            finally:
                gate.unlink()
        assert code.result() == 0

    def request(self, method: str, path: str, **options) -> httpx.Response:
        return self.client.request(method, self.node.url + path, **options).raise_for_status()

    def read_states(self) -> dict[str, str]:
        slices = self.request("GET", "/api/slices").json()["slices"]
        return {each["artifact"]: instance["state"] for each in slices for instance in each["instances"]}

    def stop(self, id_: str, slice_name: str) -> None:
        """Stop an application, but leave it in the record."""
        self.request("DELETE", f"/api/blueprint/com.example:{id_}")
        wait_for(lambda: all(slice_name not in each for each in self.read_states()), "the stop")

    def upload(self, name: str, part: Part) -> str:
        """Store a slice that the node has never tried to load."""
        artifact = f"com.example:club-{name}:{part.version}"
        _, jar = self.builder.build("1.0.0", {name: part})
        self.request("PUT", f"/repository/{repository_path(artifact)}", content=jar.read_bytes())
        return artifact

    @contextmanager
    def replacing_record(self) -> Iterator[Record]:
        """Delete the record, and put it back afterwards."""
        text = self.request("GET", "/api/config/overrides").json()[RECORD]
        self.request("DELETE", f"/api/config/{RECORD}")
        try:
            yield Record.parse(text)
        finally:
            self.write_record(text)

    def write_record(self, record: object) -> None:
        self.request("POST", "/api/config", json={"key": RECORD, "value": str(record)})

    def report_repairs(self) -> None:
        """Do so as `dev` does, or every release would stop first. The control lacks only the service repairs."""
        [lifecycle] = self.request("GET", "/api/nodes/lifecycle").json()
        report = f"{lifecycle['updatedAt']} {format_repaired(512)}"
        self.request("POST", "/api/config", json={"key": f"{Key.ARCHIVES.full_name}.node-1", "value": report})

    def publish(self, id_: str) -> int:
        url = f"http://127.0.0.1:{self.node.application_port}/place/{id_}"
        return self.client.get(url).status_code

    def send(self) -> tuple[int, list[str]]:
        """Publish an event. Return the status, and `NAME VERSION` for each delivery."""
        id_ = next(IDS)
        statuses = []

        def has_route() -> bool:
            statuses.append(self.publish(id_))
            return statuses[-1] not in {httpx.codes.NOT_FOUND, httpx.codes.SERVICE_UNAVAILABLE}

        wait_for(has_route, "the route")
        found = re.findall(rf"received by (\w+) {id_} (\S+)", self.node.log.read_text("utf-8"))
        return statuses[-1], sorted(map(" ".join, found))

    def list_builds(self) -> list[str]:
        """Publish an event, which must be confirmed."""
        status, builds = self.send()
        assert status == httpx.codes.OK
        return builds

    def list_receivers(self) -> list[str]:
        return [each.split()[0] for each in self.list_builds()]

    def expect_missing_subscriber(self) -> None:
        """Without the repairs, the event is confirmed although only `mailer` has received it."""
        status, builds = self.send()
        receivers = [each.split()[0] for each in builds]
        assert (status, receivers) == ((500, []) if self.is_repaired else (200, ["mailer"]))

    @contextmanager
    def load(self) -> Iterator[tuple[list[str], list[int]]]:
        """Publish without a pause. Yield the events that are confirmed, and the status of each other one."""
        confirmed: list[str] = []
        failed: list[int] = []
        stopped = threading.Event()

        def publish() -> None:
            while not stopped.wait(0.005):
                if (status := self.publish(id_ := next(IDS))) == httpx.codes.OK:
                    confirmed.append(id_)
                else:
                    failed.append(status)

        thread = threading.Thread(target=publish)
        thread.start()
        try:
            yield confirmed, failed
        finally:
            stopped.set()
            thread.join()


@pytest.fixture(scope="module", params=[True, False], ids=["repaired", "control"])
def running(request, tmp_path_factory) -> Iterator[Club]:
    directory = tmp_path_factory.mktemp("events")
    builder = Builder.compile(directory, find_jdk() / "bin/javac", NODE_JAR)
    agent = load_repairs(directory, without="" if request.param else "service")
    worker = f"-Daether-infra.worker={directory / 'worker'}"
    with run_node(directory, agent, worker, tables=TOPIC) as node, node.connect() as client:
        client.headers["X-API-Key"] = KEY
        club = Club(node, client, builder, request.param)
        club.report_repairs()
        yield club


@pytest.fixture
def club(running, monkeypatch) -> Iterator[Club]:
    monkeypatch.setenv("AETHER_API_KEY", KEY)
    yield running
    for name in ("club", "other"):
        running.run_app("delete", name, "--yes")


def test_a_subscriber_can_call_another_slice(club):
    parts = {**PLAIN, "mailer": Part("1.0.0", calls="phrase"), "phrase": Part("1.0.0", "")}
    assert club.deploy(parts) == 0
    assert club.list_receivers() == ["mailer"]


def test_a_subscriber_can_call_its_publisher(club, capsys):
    code = club.deploy({**PLAIN, "mailer": Part("1.0.0", calls="orders")})
    if club.is_repaired:
        assert (code, club.list_receivers()) == (0, ["mailer"])
    else:
        assert code == 1
        assert "Publisher topics with no subscribers" in capsys.readouterr().err


def test_publish_fails_until_a_late_subscriber_has_started(club):
    with club.deploying(LATE, held="phrase"):
        club.expect_missing_subscriber()
    assert club.list_receivers() == ["mailer", "review"]

    # The supervisor restores the application in the same stages, and announces nothing.
    club.stop("club:1.0.0", "club-")
    slices = [f'[[slices]]\nartifact = "com.example:club-{each}:1.0.0"\ninstances = 1\n' for each in LATE]
    for names in (slices[:2], slices[:3], slices):
        club.request("POST", "/api/blueprint", content="".join(['id = "com.example:club:1.0.0"\n', *names]))
        wait_for(lambda: [*club.read_states().values()].count("ACTIVE") == len(names) + 1, "the stage")  # noqa: B023
        if names != slices:
            club.expect_missing_subscriber()
    assert club.list_receivers() == ["mailer", "review"]


def test_publish_awaits_a_late_subscriber_that_the_previous_cli_does_not_announce(club):
    assert club.deploy(LATE) == 0
    club.stop("club:1.0.0", "club-")
    applied = {"key": Key.APPLIED.full_name, "value": "replacing com.example:club:2.0.0"}
    club.request("POST", "/api/config", json=applied)
    slices = [f'[[slices]]\nartifact = "com.example:club-{each}:1.0.0"\ninstances = 1\n' for each in LATE]
    for names in (slices[:2], slices[:3], slices):
        club.request("POST", "/api/blueprint", content="".join(['id = "com.example:club:2.0.0"\n', *names]))
        wait_for(lambda: [*club.read_states().values()].count("ACTIVE") == len(names) + 1, "the stage")  # noqa: B023
        if names != slices:
            club.expect_missing_subscriber()
    assert club.list_receivers() == ["mailer", "review"]
    club.stop("club:2.0.0", "club-")


def test_a_slice_can_become_a_late_subscriber_under_the_same_coordinates(club):
    assert club.deploy({**LATE, "review": Part("1.0.0", "", calls="phrase")}) == 0
    assert club.list_receivers() == ["mailer"]
    with club.deploying(LATE, "--stop-first", held="phrase"):
        club.expect_missing_subscriber()
    assert club.list_receivers() == ["mailer", "review"]


def test_publish_fails_without_a_running_subscriber(club):
    """Without its method, the subscription counts for the blueprint, but is never registered."""
    assert club.deploy({**PLAIN, "mailer": Part("1.1.0", SUBSCRIBES.replace(".method", ".other"))}) == 0
    wait_for(lambda: club.publish("nobody") != httpx.codes.NOT_FOUND, "the route")
    assert club.publish("nobody") == (500 if club.is_repaired else 200)


def test_a_failed_subscriber_fails_the_publisher_and_is_not_retried(club):
    assert club.deploy({**PLAIN, "postal": Part("1.0.0")}) == 0
    assert club.list_receivers() == ["mailer", "postal"]
    assert club.publish("fail") == (500 if club.is_repaired else 200)
    if club.is_repaired:
        wait_for(lambda: "has failed: out of stock" in club.node.log.read_text("utf-8"), "the cause")
    counts = count_deliveries(club.node.log.read_text("utf-8"))
    assert (counts["mailer", "fail"], counts["postal", "fail"]) == (1, 1)


def test_publish_fails_for_an_event_with_a_field_that_has_no_codec(club):
    assert club.deploy(PLAIN) == 0
    assert club.list_receivers() == ["mailer"]
    assert club.publish("uncoded") == (500 if club.is_repaired else 200)
    assert not count_deliveries(club.node.log.read_text("utf-8"))["mailer", "uncoded"]


def test_a_copy_that_the_previous_cli_has_started_receives_no_second_event(club):
    assert club.deploy(PLAIN) == 0
    assert club.deploy({"mailer": PLAIN["mailer"]}, name="other", group="copy-0a1b2c.com.example") == 0
    assert club.list_receivers() == ["mailer"] * (1 if club.is_repaired else 2)


def test_an_unchanged_publisher_delivers_to_the_recorded_version(club):
    assert club.deploy({**PLAIN, "postal": Part("1.0.0")}) == 0
    parts = {"orders": ORDERS, "mailer": Part("2.0.0"), "review": Part("2.0.0", calls="orders")}
    with club.deploying(parts, held="review", version="2.0.0"):
        twice = [] if club.is_repaired else ["mailer 2.0.0"]
        assert club.list_builds() == ["mailer 1.0.0", *twice, "postal 1.0.0"]
    assert club.list_builds() == ["mailer 2.0.0", "review 2.0.0"]


def test_a_subscriber_of_another_application_receives_events_until_it_is_deleted(club):
    assert club.deploy(PLAIN) == 0
    assert club.deploy({"postal": Part("1.0.0")}, name="other") == 0
    assert club.list_receivers() == ["mailer", "postal"]
    assert club.run_app("delete", "other", "--yes") == 0
    assert club.list_receivers() == ["mailer"]


def test_publish_fails_while_a_subscriber_of_another_application_is_not_running(club):
    assert club.deploy(PLAIN) == 0
    with club.deploying({"postal": Part("1.0.0")}, held="postal", name="other"):
        assert club.list_receivers() == ["mailer"]
    assert club.list_receivers() == ["mailer", "postal"]
    club.stop("other:1.0.0", "club-postal")
    club.expect_missing_subscriber()

    # After a restart, the node has never tried to load the slices of the record.
    with club.replacing_record() as record:

        def record_other(artifact: str) -> None:
            other = Version.adopt("com.example:other:1.1.0", {artifact: 1})
            club.write_record(record.replace("com.example:other", other, None))

        club.expect_missing_subscriber()  # A node that has erased its state still knows the record.
        record_other("com.example:club-postal:1.1.0")
        club.expect_missing_subscriber()  # Without the JAR, it may be a subscriber.
        club.upload("postal", Part("1.1.0", ""))
        assert club.list_receivers() == ["mailer"]
        record_other(club.upload("postal", Part("1.2.0")))
        club.expect_missing_subscriber()
    assert club.run_app("delete", "other", "--yes") == 0
    assert club.list_receivers() == ["mailer"]


@ONLY_REPAIRED
def test_a_worker_knows_the_subscribers_from_the_files_of_its_supervisor(club):
    assert club.deploy(PLAIN) == 0
    worker = club.builder.directory / "worker"

    def write(name: str, file: str, *slices: str) -> None:
        rows = [f"com.example:{name}:1.0.0 {each} 0 -\n" for each in slices]
        (worker / f"com.example:{name}").mkdir(parents=True, exist_ok=True)
        (worker / f"com.example:{name}" / file).write_text("".join(rows), "utf-8")

    own = [f"com.example:club-{each}:1.0.0" for each in PLAIN]
    late = club.upload("review", Part("1.3.0"))
    other = club.upload("postal", Part("1.3.0"))
    with club.replacing_record():
        write("club", "wanted", *own)
        write("other", "wanted", other)
        (worker / "record").touch()
        club.expect_missing_subscriber()  # A new worker has yet to start the other application.
        (worker / "generation").touch()
        assert club.list_receivers() == ["mailer"]  # A worker that serves has not followed the record yet.
        for file in ("served", "excused"):
            write("other", file, other)
            club.expect_missing_subscriber()
            (worker / "com.example:other" / file).unlink()
        write("other", "served", other)
        (worker / "com.example:other/wanted").unlink()
        assert club.list_receivers() == ["mailer"]
        for file in ("running", "beside"):
            write("club", file, *own, late)
            club.expect_missing_subscriber()
            write("club", file, *own)
            assert club.list_receivers() == ["mailer"]
        shutil.rmtree(worker)


def test_a_subscriber_that_a_release_removes_receives_no_further_event(club):
    assert club.deploy({**PLAIN, "postal": Part("1.0.0"), "review": Part("1.0.0")}) == 0
    assert club.list_receivers() == ["mailer", "postal", "review"]
    assert club.deploy({**PLAIN, "postal": Part("1.0.0", "")}) == 0
    assert club.list_receivers() == ["mailer"]


def assert_each_once(club, confirmed, subscribers):
    """`postal` and `review` are two names of one subscriber."""
    log = club.node.log.read_text("utf-8").replace("by review", "by postal")
    lost, repeated = find_faults(log, confirmed, subscribers)
    assert confirmed
    assert (lost, [each for each in repeated if each[1] in confirmed]) == ([], [])


@ONLY_REPAIRED
def test_releases_that_stop_first_lose_no_confirmed_event(club):
    """The slices have different versions. The late subscriber changes its name."""
    with club.load() as (confirmed, _):
        for number, name in enumerate(["postal", "review"] * 2):
            parts = {"orders": Part(f"2.{number}.0", PUBLISHES), "mailer": Part(f"3.{number // 2}.0")}
            parts[name] = Part("4.0.0", calls="orders")
            assert club.deploy(parts, "--stop-first", version=f"5.{number}.0") == 0
            assert club.list_receivers() == ["mailer", name]
    assert_each_once(club, confirmed, ["mailer", "postal"])


@ONLY_REPAIRED
def test_releases_side_by_side_fail_no_publisher_and_deliver_each_event_once(club):
    """The publisher, a subscriber or neither stays unchanged. One subscriber is late, and one changes its name."""

    def release(number: int, publisher: int, name: str, **more: Part) -> int:
        parts = {"orders": Part(f"6.{publisher}.0", PUBLISHES), name: Part(f"7.{number // 2}.0")}
        parts["mailer"] = Part(f"8.{number}.0", calls="orders")
        return club.deploy(parts | more, version=f"9.{number}.0")

    assert release(0, 0, "postal") == 0
    assert club.deploy({"ledger": Part("1.0.0")}, name="other") == 0
    assert club.list_receivers() == ["ledger", "mailer", "postal"]
    with club.load() as (confirmed, failed):
        assert release(1, 1, "postal") == 0
        assert release(2, 1, "review") == 0
        assert release(3, 3, "postal") == 0
        assert club.list_builds() == ["ledger 1.0.0", "mailer 8.3.0", "postal 7.1.0"]
        assert club.run_app("rollback", "club", "--timeout", "120", "--start-timeout", "120") == 0
        assert club.deploy({"ledger": Part("1.0.0")}, name="other", build="rebuilt") == 0
        assert release(4, 4, "postal", broken=Part("1.0.0", "", calls="mailer", is_broken=True)) == 1
        assert club.list_builds() == ["ledger 1.0.0", "mailer 8.2.0", "review 7.1.0"]
    assert not failed
    assert_each_once(club, confirmed, ["ledger", "mailer", "postal"])


def publish_remotely(directory, *, without=""):
    source = Path(__file__).with_name("PublishRemotely.java")
    tools = find_jdk() / "bin"
    subprocess.run(
        [tools / "javac", "-proc:none", "-cp", NODE_JAR, "-d", directory, source], check=True, timeout=300
    )
    command = [tools / "java", load_repairs(directory, without=without)]
    subscriber = directory / "mailer.jar"
    subscriber.write_bytes(pack_jar({"META-INF/slice/Club.manifest": SUBSCRIBES.encode()}))
    command += ["-cp", f"{NODE_JAR}{os.pathsep}{directory}", source.stem, subscriber]
    return dict(re.findall(r"RESULT (\w+) (.+)", subprocess.check_output(command, text=True, timeout=300)))


def test_an_event_for_another_node_is_confirmed_only_if_it_has_arrived(tmp_path):
    assert publish_remotely(tmp_path) == {
        "received": "sent 1, confirmed",
        "subscriber_fails": "sent 1, failed",
        "instance_is_gone": "sent 1, failed",
        "node_is_silent": "sent 1, failed",
        "third_node_has_unloaded": "sent 1, confirmed",
        "all_nodes_have_unloaded": "sent 0, failed",
    }


def test_without_the_repairs_every_event_for_another_node_is_confirmed(tmp_path):
    outcomes = publish_remotely(tmp_path, without="service")
    assert outcomes["subscriber_fails"] == "sent 1, confirmed"
    assert outcomes["instance_is_gone"] == outcomes["node_is_silent"] == "sent 1, confirmed"
    assert outcomes["third_node_has_unloaded"] == outcomes["all_nodes_have_unloaded"] == "sent 0, confirmed"
