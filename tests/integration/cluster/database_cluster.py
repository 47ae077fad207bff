"""Steps for real core nodes of Aether 1.0.0-rc4 with PostgreSQL. It takes the arguments of `rejoining_cluster.py`.

The directory of the logs must have the CA `provider.pem`. The application is that of "Connect a database".
"""

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus
from pathlib import Path

sys.path += [str(Path(__file__).parents[2] / name) for name in ("integration/service", "support")]
import local_cluster
import stacks
import urllib3
from attrs import evolve
from local_cluster import WORK, Node, log
from providers import PASSWORD, Database
from rejoining_cluster import RejoiningCluster, get_health, read_id

FAILOVER_SECONDS = 60
RETURN_SECONDS = 15
"""Time from the database's return until the nodes that kept running serve again."""
OBSERVATION_SECONDS = 30
"""Several rounds of the supervisors, in which none may make a fault worse."""
POOL_SIZE = 10
REFUSAL = "Failed to create SqlConnector"
REJECTION = "password authentication failed"


def visit(node: Node) -> bool:
    try:
        response = urllib3.request(
            "POST",
            f"http://{node.address}:{node.application_port}/visits",
            json={"name": "you"},
            headers={"X-API-Key": stacks.SECRETS["AETHER_CLIENT_KEY"]},
            timeout=20,
            retries=False,
        )
    except urllib3.exceptions.HTTPError:
        return False
    return response.status == HTTPStatus.OK


def queries_work(node: Node) -> bool:
    """Whether more queries in a row succeed than the pool has connections."""
    return all(visit(node) for _ in range(2 * POOL_SIZE))


def is_serving(node: Node) -> bool:
    return get_health(node, "/serving")[0] == HTTPStatus.OK


class DatabaseCluster(RejoiningCluster):
    def start(self) -> None:
        self.database = Database(WORK / "hosts", self.options.logs / "provider.pem")
        for node in self.nodes:
            node.volumes.append(f"{self.database.hosts}:/etc/hosts")
        super().start()

    def responds(self, node: Node) -> bool:
        return is_serving(node) and (not self.versions or visit(node))

    def count_in_logs(self, text: str) -> int:
        return sum(node.log.read_text("utf-8", "replace").count(text) for node in self.nodes)

    def read_failure(self, *arguments: str | Path) -> str:
        """The output of a command that must fail."""
        try:
            output = self.cli(*arguments)
        except AssertionError as failure:
            log(str(failure))
            return str(failure)
        raise AssertionError(output)

    def reject_release(self, directory: str) -> None:
        """`app deploy` fails while the nodes cannot log in, and names the cause."""
        self.database.query("ALTER USER aether PASSWORD 'other'")
        assert REJECTION in self.read_failure("app", "deploy", *sorted(Path(directory).glob("*.jar")))
        self.database.query(f"ALTER USER aether PASSWORD '{PASSWORD}'")

    def failover(self) -> None:
        """With full pools, and one client for each node, which finds the dead connections one at a time."""
        self.fill_pools()
        self.database.fail_over()
        started_at = time.monotonic()

        def recover(node: Node) -> None:
            self.wait_for(f"queries work on {node.id}", lambda: queries_work(node))

        list(self.pool.map(recover, self.nodes))
        assert time.monotonic() - started_at <= FAILOVER_SECONDS

    def fill_pools(self) -> None:
        """Hold the visits back with a lock until each connection of each node waits for it."""
        waiting = "SELECT count(*) FROM pg_locks WHERE relation = 'visits'::regclass AND NOT granted"
        total = POOL_SIZE * len(self.nodes)
        hold = f"""DO $$ BEGIN
            LOCK visits;
            WHILE ({waiting}) < {total} LOOP PERFORM pg_sleep(0.1); END LOOP;
        END $$"""
        locks = "SELECT count(*) FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND relation = 'visits'::regclass"
        with ThreadPoolExecutor(total + 1) as clients:
            holder = clients.submit(self.database.query, hold, "shop")
            self.wait_for("the table is locked", lambda: self.database.query(locks, "shop") == "1")
            assert all(clients.map(visit, self.nodes * POOL_SIZE))
            holder.result()

    def start_without_database(self) -> None:
        """A node that starts during an outage of the database recovers by itself, and does not delay the others."""
        node = self.find_follower()
        others = [each for each in self.nodes if each is not node]
        node.may_restart = True
        with self.sparing(node):
            failures = self.count_in_logs(REFUSAL)
            self.database.stop()
            self.kill_containers({node: 1})
            self.wait_for("the slice fails", lambda: self.count_in_logs(REFUSAL) > failures)
            time.sleep(OBSERVATION_SECONDS)
            self.database.start(self.database.active)
            returned_at = time.monotonic()
            self.wait_for("queries work on the others", lambda: all(map(queries_work, others)))
            assert time.monotonic() - returned_at <= RETURN_SECONDS
            self.wait_until_healthy("the database returned")
        node.may_restart = False

    def update_with_wrong_password(self) -> None:
        """The update stops at its first node, and continues once the password is corrected."""
        node = self.find_follower()
        good, process, rejections = node.definition, read_id(node), self.count_in_logs(REJECTION)
        variables = good.containers[0]["environment"] | {"DB_PASSWORD": "wrong"}
        containers = [good.containers[0] | {"environment": variables}, *good.containers[1:]]
        node.may_restart = True
        with self.sparing(node):
            self.stop_for_update(node, evolve(good, containers=containers, environment=variables))
            self.wait_for(f"{node.id} has a new id", lambda: read_id(node) not in {"", process})
            self.wait_for("the slice fails", lambda: self.count_in_logs(REJECTION) > rejections)
            until = time.monotonic() + OBSERVATION_SECONDS
            while time.monotonic() < until:
                assert not node.containers[0].healthy, "the update would continue"
                assert not is_serving(node)
                assert all(visit(each) for each in self.nodes if each is not node)
                time.sleep(1)
            status = self.read_failure("status")
            assert f"last failed on {node.id}" in status
            assert REJECTION in status
            self.stop_for_update(node, good)
            self.wait_until_healthy("the password corrected")
        node.may_restart = False

    def expect_no_password(self) -> None:
        assert not self.count_in_logs(PASSWORD.split()[-1])


if __name__ == "__main__":
    stacks.SECRETS["DB_PASSWORD"] = PASSWORD
    local_cluster.main(DatabaseCluster)
