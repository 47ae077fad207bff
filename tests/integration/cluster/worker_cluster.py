"""Steps for real workers of Aether 1.0.0-rc4. It takes the arguments and the steps of `rejoining_cluster.py`:

python worker_cluster.py cdk.tf.json start release=DIRECTORY worker load release=DIRECTORY outlive leave …
"""

import os
import signal
import time
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path

import local_cluster
from local_cluster import OPERATOR_KEY, SIGTERM_STATUS, Node, containers, log
from rejoining_cluster import API, RejoiningCluster, get_health, limit_cpu, read_id
from rejoining_traffic import Readers
from secretive_cluster import PLANTED, capturing

from aether_infra.cluster.worker_report import WORKER_KEY, parse_stopped_workers, parse_worker_reports

MEASURE_SECONDS = 8


class WorkerCluster(RejoiningCluster):
    def __init__(self, *arguments) -> None:
        super().__init__(*arguments)
        self.serving: list[Node] = []
        """The workers that have not left."""
        self.history: list[dict[str, str]] = []

    def read_keys(self) -> dict[str, str]:
        return self.nodes[0].get(f"{API}/config/overrides")[1] or {}

    def worker(self) -> None:
        """Add a worker. It must have the applications as soon as it passes its health check."""
        worker = self.create_worker()
        worker.wrapper = limit_cpu(f"aether-{worker.id}", os.cpu_count()) if self.nodes[0].wrapper else ()
        worker.start()
        self.wait_for(f"{worker.id} serves", lambda: get_health(worker, "/serving")[0] == HTTPStatus.OK)
        assert self.responds(worker)
        self.serving.append(worker)
        if self.readers:
            self.readers.nodes = [*self.nodes, *self.serving]
            self.wait_for("the load balancer uses the worker", lambda: self.readers.uses([worker]))
        self.wait_for("the workers have reported", self.have_reported)
        assert worker.get(f"{API}/config", change={"key": "a", "value": "b"})[0] == HTTPStatus.FORBIDDEN
        metrics = {"aether_infra_core_node 0", "aether_infra_joined 1"}
        self.wait_for("the worker's metrics", lambda: metrics <= worker.metrics())

    def have_reported(self) -> bool:
        running = [
            each.applications for each in parse_worker_reports(self.read_keys()).values() if each.is_serving
        ]
        wanted = tuple(f"com.example:{name}:{version}" for name, version in sorted(self.versions.items()))
        return running == [wanted] * len(self.serving)

    def load(self) -> None:
        self.readers = Readers([*self.nodes, *self.serving], f"/{next(iter(self.versions))}")

    def release(self, directory: str) -> None:
        self.history.append(dict(self.versions))
        super().release(directory)

    def rollback(self, name: str) -> None:
        self.history, self.versions = [self.versions], self.history[-1]
        self.cli("app", "rollback", f"com.example:{name}")
        self.wait_until_healthy(f"{name} rolled back")

    def cli(self, *arguments) -> str:
        output = super().cli(*arguments)
        log(output)
        return output

    def wait_until_healthy(self, event: str, *_: object) -> None:
        """A command waits for the workers, so they must have followed by now."""
        assert all(map(self.responds, self.serving)), f"{event}: a worker has not followed"
        super().wait_until_healthy(event)
        assert self.have_reported(), self.read_keys()
        self.check_traffic()

    def refuse(self, directory: str) -> None:
        """A worker that is added beside an application with a stream must not serve, until that is deleted."""
        jars = sorted(Path(directory).glob("*.jar"))
        self.cli("app", "deploy", *jars)
        worker = self.create_worker()
        worker.start()

        def has_refused() -> bool:
            reports = parse_worker_reports(self.read_keys()).values()
            return any(each.state == "failed" and "keeps data in" in each.reason for each in reports)

        self.wait_for("the worker refuses the application", has_refused)
        assert get_health(worker, "/serving")[0] == HTTPStatus.NOT_FOUND
        self.cli("app", "delete", "com.example:journal", "--yes")
        self.serving.append(worker)
        self.wait_for("the worker serves", lambda: self.responds(worker) and self.have_reported())

    def schedule(self, directory: str) -> None:
        """The application `till` must call its other slice and publish on a worker, but fire its schedule elsewhere."""
        (worker,) = self.serving
        with capturing([*self.nodes, worker]) as packets:
            self.cli("app", "deploy", *sorted(Path(directory).glob("*.jar")))
        traffic = b"".join(packets).decode("latin-1")
        assert "POST /feed" in traffic
        assert not PLANTED.findall(traffic), "a key or a JAR has travelled in plain text"
        assert worker.get("/sell/0/probe", port=worker.application_port)[0] == HTTPStatus.OK
        self.wait_for(
            "a core node fires", lambda: any(each.log.read_bytes().count(b"tick ") > 5 for each in self.nodes)
        )
        assert b"booked probe" in worker.log.read_bytes()
        assert b"tick " not in worker.log.read_bytes()
        self.cli("app", "delete", "com.example:till", "--yes")
        assert worker.get("/sell/0/probe", port=worker.application_port)[0] == HTTPStatus.NOT_FOUND

    def outlive(self) -> None:
        """While all core nodes are down, a worker must serve, and must restart Aether from its own JARs."""
        (worker,) = self.serving
        self.readers.nodes = [worker]
        time.sleep(1)
        with self.stopped(*self.nodes):
            time.sleep(20)
            self.check_traffic()
            process = worker.java()
            os.kill(process, signal.SIGKILL)
            self.wait_for(
                "Aether has restarted", lambda: worker.java() not in {process, None} and self.responds(worker)
            )
            self.readers.forget()
        self.wait_for("the core nodes have returned", lambda: self.is_healthy() and self.have_reported())
        self.readers.nodes = [*self.nodes, worker]
        self.wait_for_load_balancer()
        self.check_traffic()

    def leave(self) -> None:
        """Remove a worker as an autoscaler does."""
        worker = self.serving.pop()
        worker.may_start.clear()
        worker.stopping.set()
        self.wait_for(f"{worker.id} has stopped", lambda: not worker.address)
        assert worker.exit_status == SIGTERM_STATUS, worker.exit_status
        self.readers.nodes = [*self.nodes, *self.serving]
        assert self.have_reported()
        assert parse_stopped_workers(self.read_keys())
        self.check_traffic()

    def churn(self, times: str) -> None:
        """Add and remove workers. Only their notes of having stopped may remain, which expire."""
        before = {key for key in self.read_keys() if key.startswith("aether-infra.")}
        ids = list(map(read_id, self.nodes))
        for _ in range(int(times)):
            self.worker()
            self.leave()
        keys = self.read_keys()
        added = {key for key in keys if key.startswith("aether-infra.")} - before
        assert added <= {WORKER_KEY + name for name in parse_stopped_workers(keys)}, added
        assert self.is_healthy()
        assert list(map(read_id, self.nodes)) == ids

    def compare(self, cpus: str) -> None:
        """Under the same CPU quota, a worker must serve at least 90 % of a core node's requests. It needs `limit`."""
        nodes = [self.find_follower(), self.serving[0]]
        for node in nodes:
            limit_cpu(f"aether-{node.id}", float(cpus))
        _, _, *counts = (self.count_responses(node) for _ in range(4) for node in nodes)
        for node in nodes:
            limit_cpu(f"aether-{node.id}", os.cpu_count())
        core, worker = sum(counts[0::2]), sum(counts[1::2])
        log(f"a core node has served {core} requests, and a worker {worker}: {counts}")
        assert worker >= 0.9 * core

    def count_responses(self, node: Node) -> int:
        path, ends_at = f"/{next(iter(self.versions))}", time.monotonic() + MEASURE_SECONDS

        def send(_: int) -> int:
            with closing(HTTPConnection(node.address, node.application_port, timeout=30)) as connection:
                served = 0
                while time.monotonic() < ends_at:
                    connection.request("GET", path, headers={"X-API-Key": OPERATOR_KEY})
                    response = connection.getresponse()
                    served += bool(response.read()) and response.status == HTTPStatus.OK
                return served

        return sum(self.pool.map(send, range(4)))

    def vanish(self) -> None:
        """Kill a worker. The leader must remove its report."""
        worker = self.serving.pop()
        self.readers.nodes = [*self.nodes, *self.serving]
        time.sleep(1)
        worker.may_start.clear()
        os.kill(containers.first_process(worker.containers[0].process.pid), signal.SIGKILL)
        self.wait_for("the report is removed", self.have_reported)
        self.check_traffic()


if __name__ == "__main__":
    local_cluster.main(WorkerCluster)
