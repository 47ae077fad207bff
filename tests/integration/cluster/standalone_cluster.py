"""Further steps for `local_cluster.py`, in a cluster with standalone workers. The nodes can be real or fake."""

import os
import shutil
import signal
import time
from http import HTTPStatus
from pathlib import Path

from clients import HEALTH, Clients
from local_cluster import API, FOREVER, SIGTERM_STATUS, WORK, Cluster, Node, containers, log, main, run
from probe_slice import DEMO, DEMO_JAR, SLICES, change_version, compile_demo, write_jar
from real_cluster import try_cli

from aether_infra.cluster.worker_report import WorkerReport, parse_worker_reports


class StandaloneCluster(Cluster):
    @property
    def small_disk(self) -> Path:
        return WORK / f"data-{self.nodes[-1].id}"

    def mount_small_disk(self) -> None:
        """Before the start, give the last core node a volume that `release_on_full_disk` can fill."""
        self.small_disk.mkdir()
        run(f"mount -t tmpfs -o size=4m tmpfs {self.small_disk}")

    def create_worker(self) -> Node:
        """As on a VM, only its health check takes it out of the load balancer."""
        worker = super().create_worker()
        worker.may_restart = False
        # A fake's clock is faster, but the health checks on a busy host are not.
        seconds = HEALTH.drain_seconds + HEALTH.timeout_seconds * (self.options.time_factor - 1)
        worker.definition.containers[0]["environment"]["DRAIN_SECONDS"] = str(seconds)
        return worker

    def read_reports(self) -> list[WorkerReport]:
        return list(parse_worker_reports(self.nodes[0].get(f"{API}/config/overrides")[1] or {}).values())

    def wait_for_reports(self) -> None:
        expected = {(worker.address, "serving") for worker in self.workers}
        self.wait_for(
            "reports", lambda: {(each.address, each.state) for each in self.read_reports()} == expected
        )

    def release(self, version: str, *options: str) -> str:
        """Deploy a version of the demo, and return the messages. By then, every worker must run only that version."""
        self.wait_for_reports()
        jar = shutil.copyfile(DEMO / DEMO_JAR, self.options.logs / DEMO_JAR)
        files = change_version(jar, version)
        done = try_cli(self.nodes[0], "app", "deploy", *files, "--timeout", "300", *options)
        done.check_returncode()
        self.application_path = "/hello/you"
        for worker in self.workers:
            assert worker.get(f"{API}/node/slices")[1] == {"slices": [f"com.example:demo-hello:{version}"]}
        return done.stderr

    def release_with_stop(self, version: str) -> None:
        """Each worker must leave the load balancer in turn. The core nodes have downtime, so they get no load."""
        self.clients.nodes = self.workers
        time.sleep(1)
        release = self.pool.submit(self.release, version, "--stop-first")
        seen = set()
        while not release.done():
            seen.add(tuple(each.id for each in self.workers if not each.serves("")))
            time.sleep(0.2)
        release.result()
        assert seen - {()} == {(each.id,) for each in self.workers}

    def fail_on_workers(self, version: str) -> None:
        """Deploy a version that starts only on the core nodes. The command and `status` must quote the cause."""
        self.wait_for_reports()
        logs, javac = self.options.logs, self.options.java.with_name("javac")
        files = compile_demo(SLICES / "core-only/Hello.java", logs, self.options.jar, javac)
        arguments = change_version(write_jar(logs / DEMO_JAR, files), version)
        done = try_cli(self.nodes[0], "app", "deploy", *arguments, "--timeout", "300")
        done.check_returncode()
        assert all(each.is_serving and "behind" not in each.problems for each in self.read_reports())
        status = try_cli(self.nodes[0], "status")
        assert status.returncode == 1
        for output in (done.stderr, status.stdout):
            quoted = [line for line in output.splitlines() if f"demo:{version} does not start" in line]
            assert len(quoted) == len(self.workers)
            assert all('no user "café" in C:\\new; $(id) [100%]' in line for line in quoted)

    def release_on_full_disk(self, version: str) -> None:
        """One core node has room for a part of the JAR. The command must name it, and the room must return."""
        assert self.small_disk.is_mount(), "this step needs mount_small_disk"
        filler = self.small_disk / "filler"
        filler.write_bytes(bytes(shutil.disk_usage(self.small_disk).free - 16 * 1024))
        warning = f"warning: {self.nodes[-1].id} cannot save the change, because /data is full"
        assert warning in self.release(version)
        self.wait_for("no part is left", lambda: not [*self.small_disk.rglob("*.part")])
        filler.unlink()
        record = self.small_disk / "applications/desired"
        self.wait_for("the node has saved it", lambda: f"demo:{version}" in record.read_text("utf-8"))

    def stay_apart(self) -> None:
        """No core node lists a worker or has its agent, and a worker rejects the cluster's admin key."""
        for node in self.nodes:
            assert node.get(f"{API}/status")[1]["cluster"]["nodeCount"] == len(self.nodes)
            assert b"standalone-agent" not in Path(f"/proc/{node.java()}/environ").read_bytes()
        for path in (f"{API}/blueprint", f"{API}/blueprint/deploy", f"{API}/config"):
            assert self.workers[0].get(path, change=b"{}")[0] == HTTPStatus.FORBIDDEN

    def load(self) -> None:
        """Send requests to the core nodes and the workers from now on."""
        self.clients = Clients(
            self.nodes + self.workers, self.application_path, self.options.time_factor, log
        )

    def count(self) -> None:
        """No request may have failed."""
        failed, total = self.clients.count()
        log(f"{failed} of {total} requests failed")
        assert failed == 0 < total

    def outlive(self, seconds: str) -> None:
        """Kill all core nodes for a while. The workers must stay in the load balancer, and report again afterwards."""
        processes = list(map(Node.java, self.workers))
        self.clients.nodes = self.workers
        time.sleep(1)
        for node in self.nodes:
            node.may_restart = True
        outage = self.pool.submit(self.kill_containers, dict.fromkeys(self.nodes, int(seconds)))

        def has_ended() -> bool:
            assert all(worker.serves(self.application_path) for worker in self.workers)
            return outage.done() and all(node.serves(self.application_path) for node in self.nodes)

        self.wait_for("the core nodes serve again", has_ended)
        self.wait_for_reports()
        assert processes == list(map(Node.java, self.workers))

    def remove_worker(self, signal_name: str) -> None:
        """Send a signal to the container of the last worker. Its report must disappear either way."""
        worker = self.workers[-1]
        self.workers = self.workers[:-1]
        worker.is_planned, worker.pause_seconds = True, FOREVER
        os.kill(containers.first_process(worker.containers[0].process.pid), signal.Signals[signal_name])
        self.wait_for("the worker has stopped", lambda: not worker.address)
        assert (worker.exit_status == SIGTERM_STATUS) == (signal_name == "SIGTERM")
        self.wait_for_reports()


if __name__ == "__main__":
    main(StandaloneCluster)
