"""The steps of `test_production.py`: the production guide's cluster, with a database and a standalone worker."""

import copy
import itertools
import threading
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path

from attrs import evolve
from database_steps import OBSERVATION_SECONDS, DatabaseSteps
from local_cluster import API, Node, log
from probe_slice import DEMO_JAR, SLICES, change_version, compile_demo, replace_constant, write_jar
from real_cluster import try_cli
from service_cluster import expect
from stacks import NodeDefinition
from standalone_cluster import StandaloneCluster

from aether_infra.applications.jars import Blueprint
from aether_infra.cluster.protocol import BUILD_MARK, strip_builds

COLLISION = "BatchId collision"
REJECTION = "password authentication failed"
SCALING = "Applying scaling decision"
RISING_CLIENTS = 8
"""For each node. They fit its pool, and together send up to 160 requests per second."""
QUERY_MILLISECONDS = 50
WARM_UP_SECONDS = 60
"""The slice autoscaler of a new leader first collects ten samples, one every 5 s (`ScalingConfig`)."""


def change_environment(definition: NodeDefinition, **variables: str) -> NodeDefinition:
    containers = copy.deepcopy(definition.containers)
    containers[0]["environment"] |= variables
    return evolve(definition, containers=containers, environment=containers[0]["environment"])


class ProductionCluster(DatabaseSteps, StandaloneCluster):
    """`GET /hello/MILLISECONDS` inserts a row that slowly, and responds with the version."""

    visit = ("GET /hello/0", None)
    releases = 0

    def start(self) -> None:
        """Start the core nodes and a worker. The requests are short, so the nodes need little time to drain."""
        self.trust_database()
        worker = self.create_worker()
        self.connect(worker)
        for node in (*self.nodes, worker):
            node.definition = evolve(node.definition, deregistration_seconds=2)
        self.definitions = [node.definition for node in self.nodes]
        worker.start()
        super().start()
        self.wait_for_reports()

    def build(self, version: str, suffix: str = "") -> list[Path]:
        """The JARs of a release, which has changed code and one more migration than the last."""
        logs, project = self.options.logs, self.manual / "demo"
        files = compile_demo(SLICES / "store/Hello.java", logs, self.options.jar)
        files["demo/Hello.class"] = replace_constant(files["demo/Hello.class"], "VERSION", version + suffix)
        jar, _ = change_version(write_jar(logs / DEMO_JAR, files), version)
        scripts = {str(path.relative_to(project)): path.read_bytes() for path in project.glob("schema/*")}
        for number in range(2, self.releases + 1):
            scripts[f"schema/V{number:03}__table.sql"] = f"CREATE TABLE table_{number} ();".encode()
        instances = {f"com.example:demo-hello:{version}": len(self.nodes)}
        blueprint = logs / "blueprint.jar"
        blueprint.write_bytes(
            Blueprint(f"com.example:demo:{version}", {}, scripts).with_slices(instances).jar
        )
        return [blueprint, jar]

    def release_next(self, times: str = "1") -> None:
        """Each command must succeed, and every node must then respond with the new version."""
        for _ in range(int(times)):
            self.releases += 1
            version = f"1.0.{self.releases}"
            started_at = time.monotonic()
            expect(self.run_app("deploy", *self.build(version)), 0)
            log(f"{version} released in {time.monotonic() - started_at:.0f} s")
            self.application_path = "/hello/0"
            for node in self.nodes + self.workers:
                expect(self.send(*self.visit, node=node), HTTPStatus.OK, f'"{version}"')

    def release_again(self) -> None:
        """Release changed code under the running version number."""
        code, output = self.run_app("deploy", *self.build(f"1.0.{self.releases}", "-changed"))
        assert (code, "stops first" in output, BUILD_MARK in output) == (0, False, False), output

    def expect_no_collision(self) -> None:
        assert COLLISION not in self.read_logs()

    def expect_one_version(self) -> None:
        """Only the last release may remain, and `status` must be healthy."""
        artifact = f"com.example:demo-hello:1.0.{self.releases}"

        def runs_only_release(node: Node) -> bool:
            loaded = (node.get(f"{API}/node/slices")[1] or {}).get("slices", [])
            if list(map(strip_builds, loaded)) != [artifact]:
                return False
            # Consensus can leave an entry of a stopped instance on a follower. Only the leader acts on its entries.
            listed = (node.get(f"{API}/slices")[1] or {}).get("slices", ())
            return node.leader() != node.id or [each["artifact"] for each in listed] == loaded

        self.wait_for(
            "no other version is left", lambda: all(map(runs_only_release, self.nodes + self.workers))
        )
        self.wait_for("status is healthy", lambda: self.read_status()[0] == 0)

    def read_status(self) -> tuple[int, str]:
        done = try_cli(self.nodes[-1], "status")
        return done.returncode, done.stdout + done.stderr

    def roll(self, stack: str = "") -> None:
        """Replace the core nodes one at a time."""
        assert not stack
        for node, definition in zip(self.nodes, self.definitions, strict=True):
            self.replace(node, definition)

    def warm_up(self) -> None:
        """Wait until the slice autoscaler could act."""
        time.sleep(WARM_UP_SECONDS)

    def update_with_wrong_password(self, role: str = "follower") -> None:
        """The update must stop at its first node, a `follower` or the `leader`, and `status` must say why."""
        leader = self.nodes[0].leader()
        node = next(each for each in self.nodes if (each.id == leader) == (role == "leader"))
        others = [each for each in self.nodes if each is not node]
        processes = list(map(Node.java, others))
        decisions = self.read_logs().count(SCALING)
        rejections = self.read_logs().count(REJECTION)
        good, starts = node.definition, node.starts
        node.definition = change_environment(good, DB_PASSWORD="wrong")  # noqa: S106 - test data
        node.may_restart = True
        node.stopping.set()
        self.wait_for(f"{node.id} has stopped", lambda: not node.address or node.starts > starts)
        with self.raise_load(others):
            # `status` may still quote an earlier failure.
            self.wait_for("the slice fails", lambda: self.read_logs().count(REJECTION) > rejections)
            self.wait_for("status quotes the cause", lambda: self.is_blamed(node, REJECTION))
            until = time.monotonic() + OBSERVATION_SECONDS
            while time.monotonic() < until:
                assert not any(each.healthy for each in node.containers), "the update would continue"
                assert not node.serves("")
                time.sleep(1)
            self.replace(node, good)
        node.may_restart = False
        assert processes == list(map(Node.java, others)), "another node has restarted"
        log(f"decisions of the slice autoscaler: {self.read_logs().count(SCALING) - decisions}")
        self.expect_one_version()

    def is_blamed(self, node: Node, cause: str) -> bool:
        time.sleep(5)
        code, output = self.read_status()
        return code == 1 and node.id in output and cause in output

    @contextmanager
    def raise_load(self, nodes: Sequence[Node]) -> Iterator[None]:
        """Add a client every two seconds, which lasts about as long as a node is away. No request may fail."""
        statuses: list[int | str] = []
        stopped = threading.Event()

        def send(node: Node, delay: int) -> None:
            stopped.wait(delay)
            url = f"http://{node.address}:{node.application_port}/hello/{QUERY_MILLISECONDS}"
            while not stopped.is_set():
                statuses.append(node.connections.get(url))
                if statuses[-1] != HTTPStatus.OK:
                    stopped.wait(QUERY_MILLISECONDS / 1000)

        clients = zip([*nodes] * RISING_CLIENTS, itertools.count(step=2))
        threads = [threading.Thread(target=send, args=client, daemon=True) for client in clients]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stopped.set()
            for thread in threads:
                thread.join()
            log(f"responses to the rising load: {dict(Counter(statuses))}")
        assert set(statuses) == {HTTPStatus.OK}
