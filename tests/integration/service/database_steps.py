"""The steps that check "Connect a database"."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

from local_cluster import OPERATOR_KEY, Node, log
from local_database import HOST
from probe_slice import DEMO_JAR, SLICES, compile_demo, write_jar
from real_cluster import url_of
from service_cluster import ServiceCluster, expect

from aether_infra.applications.desired import SharedState
from aether_infra.applications.jars import BLUEPRINT, Blueprint
from aether_infra.operations.merged_logs import Level, LevelFilter
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.node_logs import LogEntry

FAILOVER_SECONDS = 60
RETURN_SECONDS = 15
"""Time from the database's return until the nodes that kept running serve again."""
OBSERVATION_SECONDS = 30
"""Several rounds of the supervisors, in which none may make a fault worse."""


class DatabaseSteps(ServiceCluster):
    visit = ("POST /visits", '{"name": "you"}')
    slow_query = "GET /queries/second"

    def deploy_without_sdk(self) -> None:
        """Deploy the manual's migration with a slice that needs only `javac`. Later steps query through that."""
        logs, project = self.options.logs, self.manual / "demo"
        files = compile_demo(SLICES / "database/Hello.java", logs, self.options.jar)
        scripts = {str(path.relative_to(project)): path.read_bytes() for path in project.glob("schema/*")}
        instances = {"com.example:demo-hello:1.0.0": len(self.nodes)}
        blueprint = logs / "blueprint.jar"
        blueprint.write_bytes(Blueprint("com.example:demo:1.0.0", {}, scripts).with_slices(instances).jar)
        expect(self.run_app("deploy", blueprint, write_jar(logs / DEMO_JAR, files)), 0)
        self.visit, self.slow_query = ("GET /hello/0", None), "GET /hello/1"
        for node in self.nodes:
            expect(self.send(*self.visit, node=node), 200, '"you"')
        self.assert_encrypted()

    def restore_empty_database(self) -> None:
        """Only the database is lost, so the version of the backup still runs."""
        archive = self.options.logs / "applications.tar.gz"
        expect(self.run_app("backup", archive), 0)
        self.database.query("DROP DATABASE shop WITH (FORCE)")
        self.database.query("CREATE DATABASE shop OWNER shop")
        expect(self.run_app("restore", archive, "--yes"), 0, "restored")
        assert self.database.query("SELECT count(*) FROM visits", "shop") == "0"
        self.wait_for("queries work again", lambda: all(map(self.queries_work, self.nodes)))

    def restore_tutorial(self) -> None:
        """Aether's tutorial deploys a blueprint in TOML, with the id of its slice."""
        artifact = "com.example:demo-hello:1.0.0"
        archive = self.options.logs / "applications.tar.gz"
        expect(self.run_app("delete", "demo", "--yes"), 0)
        api = ManagementApi.connect(url_of(self.nodes[0]), OPERATOR_KEY)
        self.wait_for("the deletion is applied", lambda: SharedState.read(api).is_applied)
        blueprint = Blueprint(artifact, {}, {}).with_slices({artifact: len(self.nodes)})
        api.send("POST", "/api/blueprint", blueprint.files[BLUEPRINT], "application/toml")
        self.wait_for("the leader adopts it", lambda: bool(SharedState.read(api).record.current))
        expect(self.run_app("backup", archive), 0)
        expect(self.run_app("delete", "demo-hello", "--yes"), 0)
        expect(self.run_app("restore", archive), 0, f"{artifact}-blueprint  restored")
        self.wait_for("queries work again", lambda: all(map(self.queries_work, self.nodes)))

    def deploy_manual(self) -> tuple[int, str]:
        return self.run_app("deploy", *self.manual.glob("demo/target/*.jar"))

    def wrong_ca(self) -> None:
        """The deployment fails, and `logs --level warn` has the cause. Then add the right CA to the bundle."""
        expect(self.deploy_manual(), 1, "Nothing was deployed")
        self.wait_for_warning("PKIX path building failed")
        self.trust_database()

    def wait_for_warning(self, text: str) -> None:
        def is_shown() -> bool:
            entries = [LogEntry(datetime.now(UTC), "node", line) for line in self.read_logs().splitlines()]
            return any(text in entry.text for entry in filter(LevelFilter(Level.WARN).accepts, entries))

        self.wait_for(f"`logs --level warn` shows: {text}", is_shown)

    def reject_servers(self) -> None:
        """The datasource `stranger` has the wrong CA, and `alias` a host that is not in the certificate."""
        jar = self.options.logs / DEMO_JAR
        instances = {"com.example:demo-hello:1.0.0": len(self.nodes)}
        for name, cause in (("stranger", "PKIX path"), ("alias", "No subject alternative names matching")):
            scripts = {f"schema/{name}/V1__reach.sql": b"CREATE TABLE reached ();"}
            blueprint = self.options.logs / f"{name}.jar"
            blueprint.write_bytes(Blueprint("com.example:demo:1.0.0", {}, scripts).with_slices(instances).jar)
            expect(self.run_app("deploy", blueprint, jar), 1)
            self.wait_for_warning(cause)
        assert self.database.query("SELECT to_regclass('reached') IS NULL", "shop") == "t"

    def trust_database(self) -> None:
        self.trusted.write_bytes(self.trusted.read_bytes() + self.database.ca.read_bytes())

    def migration(self) -> None:
        expect(self.deploy_manual(), 0)
        for number, node in enumerate(self.nodes, 1):
            expect(self.send(*self.visit, node=node), 200, f'{{"id":{number}}}')
        self.assert_encrypted()

    def assert_encrypted(self) -> None:
        query = "SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE client_addr IS NOT NULL"
        assert self.database.query(query) == "t"

    def jdbc(self) -> None:
        expect(self.deploy_slices("queries", "queries"), 0)
        expect(self.send("GET /queries/transaction"), 200, '"a"')
        expect(self.send("GET /queries/offset"), 200, "1970-01-01")
        causes = {
            "numbered": "index is out of range",
            "instant": "java.time.Instant",
            "slow": "canceling statement",
        }
        for path, cause in causes.items():
            expect(self.send(f"GET /queries/{path}"), 500)
            self.wait_for_warning(cause)
        expect(self.deploy_slices("queries", "queries", "postgres"), 2, "@PgSql needs async_url")

    def own_driver(self) -> None:
        expect(self.deploy_slices("queries", "queries", "postgres"), 0)
        expect(self.send("GET /postgres/a"), 200, '"a"')
        expect(self.send("GET /queries/transaction"), 200, '"a"')
        expect(self.send("GET /queries/numbered"), 200, '"a"')
        expect(self.send("GET /queries/instant"), 200, "1970-01-01")
        self.assert_encrypted()

    def queries_work(self, node: Node) -> bool:
        """Whether more queries in a row succeed than the pool has connections."""
        return all(self.send(*self.visit, node=node)[0] == 200 for _ in range(20))

    def failover(self) -> None:
        """With full pools, and one client for each node, which finds the dead connections one at a time."""
        for node in self.nodes:
            self.fill_pool(node)
        self.database.fail_over()
        started_at = time.monotonic()

        def recover(node: Node) -> None:
            self.wait_for(f"queries work on {node.id}", lambda: self.queries_work(node))

        list(self.pool.map(recover, self.nodes))
        assert time.monotonic() - started_at <= FAILOVER_SECONDS
        self.assert_encrypted()

    def start_without_database(self) -> None:
        """A node that starts during an outage of the database must recover by itself, and not delay the others."""
        node = self.nodes[-1]
        node.may_restart = True
        self.database.stop()
        self.kill_containers({node: 1})
        failure = re.compile(f"(?:Failed to initialize pool: Connection|cannot connect) to {HOST}")
        self.wait_for("the slice fails", lambda: bool(failure.search(node.log.read_text("utf-8", "replace"))))
        time.sleep(OBSERVATION_SECONDS)
        self.database.start(self.database.active)
        returned_at = time.monotonic()
        self.wait_for("queries work on the others", lambda: all(map(self.queries_work, self.nodes[:-1])))
        assert time.monotonic() - returned_at <= RETURN_SECONDS
        complete = 'aether_infra_application_complete{application="com.example:demo"} 1'
        self.wait_for("all instances run", lambda: complete in node.metrics())
        self.wait_until_healthy("the database returned")
        assert all(map(self.queries_work, self.nodes))

    def fill_pool(self, node: Node) -> None:
        with ThreadPoolExecutor(20) as clients:
            for outcome in clients.map(lambda _: self.send(self.slow_query, node=node), range(20)):
                expect(outcome, 200)
        log(
            self.database.query(
                "SELECT count(*) || ' connections' FROM pg_stat_activity WHERE usename = 'shop'"
            )
        )
