"""The cluster of `releases.py`: it has a database and a load balancer, and its application changes under traffic."""

import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from contextlib import ExitStack, suppress
from functools import partial
from itertools import count
from typing import Any

from attrs import frozen
from faults import find_root
from local_cluster import WORK, Node, log, main
from providers import ADDRESSES, Database
from real_cluster import try_cli
from rejoining_cluster import API, read_status

from aether_infra.runtime.bundle import pack_bundle
from rig import ROOT
from rig.balancer import Balancer
from rig.cluster import BenchmarkCluster
from rig.deployments_cluster import measure_live_heap
from rig.load import Request, open_loop
from rig.release_steps import run_timed

SETTINGS = {
    "database": {
        "async_url": f"postgresql://{ADDRESSES['primary']}:5432/shop?sslmode=disable",
        "username": "shop",
        "password": "shop",
        "pool_config": {"max_connections": 4},
    },
    "orders": {"topic_name": "orders"},
}
PRINT_BUNDLE = "import sys, aether_infra.bundle.archive as each; sys.stdout.buffer.write(each.pack_bundle())"
KILLS = {
    "CLI killed during the start": "Starting ",
    "CLI killed while it saves": "Saving generation ",
    "leader killed during the start": "Starting ",
    "leader killed while the CLI saves": "Saving generation ",
}
"""The interrupted updates, each with the line of the CLI after which the process is killed."""
KILL_DELAY_SECONDS = 0.3
"""The CLI prints a line before it sends the request."""


@frozen
class Change:
    """An `update`, a `broken update`, a `rollback`, or one of `KILLS`."""

    kind: str
    arguments: list[str]
    """Those of `aether-infra app`."""
    version: str
    """What must serve afterwards, unless the command is interrupted."""


class ReleasesCluster(BenchmarkCluster):
    """Each request has a number of its own, so the database shows what has become of it and of its event."""

    def start(self) -> None:
        """Form the cluster, with the bundle of its own version."""
        if self.setup.released:
            self.options.store.bundle = subprocess.check_output(
                [*self._python, "-c", PRINT_BUNDLE], timeout=300
            )
        else:
            self.options.store.bundle = pack_bundle()
        super().start()

    def wait_until_healthy(self, event: str, *_: object) -> None:
        """Only the health port is the same in both releases of Aether."""
        self.wait_for(event, lambda: all(node.address and node.serves("") for node in self.nodes))

    def deploy(self) -> None:
        """Start the database instead."""
        self.database = Database(WORK / "hosts")
        rules = self.database.directory / "primary/pg_hba.conf"
        rules.write_text(rules.read_text("utf-8").replace("hostssl", "host"), "utf-8")
        self.database.query("ALTER USER shop PASSWORD 'shop'; SELECT pg_reload_conf()")
        self.paths = map("/orders/probe-{}".format, count())
        self.traffic_paths = map("/orders/{}".format, count())
        self.requests: list[Request] = []
        """The position of a request is its number."""
        self.traffic = ExitStack()
        self.tmp_bytes = 0

    def begin(self, first: dict[str, Any], workers: int, rate: float) -> None:
        """Add the workers, deploy the first version, and start the traffic."""
        for _ in range(workers):
            self.add_worker()
        self.wait_for_workers()
        self.processes = {node: [node.java()] for node in self.nodes + self.workers}
        threading.Thread(target=self._watch_nodes, daemon=True).start()
        self.change(**first)
        self.wait_for(
            "all nodes serve", lambda: all(node.serves(next(self.paths)) for node in self.processes)
        )
        self.balancer = Balancer(self.nodes + self.workers, self.health_check)
        self.balancer.follow()
        self.start_traffic(rate)

    def start_traffic(self, rate: float) -> None:
        """Send requests from now on."""
        self.traffic.enter_context(open_loop(self.traffic_paths, rate, self.requests))

    def stop_traffic(self) -> None:
        """Wait for the last responses."""
        self.traffic.close()
        self.wait_for("the last responses", lambda: all(each.status is not None for each in self.requests))

    def _watch_nodes(self) -> None:
        """Record each change of a node's Java process, including its absence, and the largest use of `/tmp`."""
        while True:
            for node, processes in self.processes.items():
                if (process := node.java()) != processes[-1]:
                    log(f"the process of {node.id} is now {process}")
                    processes.append(process)
                with suppress(OSError):  # The container has exited.
                    if root := find_root(node.containers[0]):
                        self.tmp_bytes = max(self.tmp_bytes, shutil.disk_usage(root / "tmp").used)
            time.sleep(2)

    @property
    def _python(self) -> list[str]:
        checkout = self.options.logs if self.setup.released else ROOT
        return ["env", f"PYTHONPATH={checkout}/constructs", sys.executable]

    @property
    def _program(self) -> list[str]:
        return [*self._python, "-m", "aether_infra.cli"]

    def change(self, kind: str, arguments: list[str], version: str) -> tuple[dict[str, float], str]:
        """Run a `Change`. Return the seconds of each step, and what was unexpected."""
        log(f"{kind} at {time.strftime('%X')}")
        self.has_killed = False
        done = run_timed(self.nodes[0], [*self._program, "app", *arguments], partial(self._kill_if_due, kind))
        seconds = done.seconds
        if kind in KILLS:
            settled = self.settle()
            if not self.has_killed:
                return seconds, "nothing was killed"
            return (
                seconds,
                f"{settled} serves after a success" if not done.exit_code and settled != version else "",
            )
        if done.exit_code != int(kind == "broken update"):
            return seconds, f"exit code {done.exit_code}"
        if done.exit_code and "This release is broken" not in done.output:
            return seconds, "failed for another reason"
        others = [node.id for node in self.processes if self._read_version(node) != version]
        if done.exit_code:
            self.settle()
        return seconds, f"{version} does not serve on {', '.join(others)}" if others else ""

    def _kill_if_due(self, kind: str, line: str, cli: subprocess.Popen[str]) -> None:
        if kind not in KILLS or self.has_killed or not re.match(KILLS[kind], line):
            return
        self.has_killed = True
        time.sleep(KILL_DELAY_SECONDS)
        if kind.startswith("CLI"):
            cli.kill()
        else:
            os.kill(
                next(node for node in self.nodes if read_status(node).get("isLeader")).java(), signal.SIGKILL
            )

    def settle(self) -> str:
        """Wait until all nodes have exactly one version and `status` is healthy. Return that version."""

        def has_settled() -> bool:
            versions = {*map(self._read_version, self.processes)}
            if len(versions) > 1 or None in versions:
                return False
            slices = {
                f"com.example:shop-{name}:{version}" for name in ("orders", "store") for version in versions
            }
            if any(self._list_slices(node) != slices for node in self.processes):
                return False
            status = try_cli(self.nodes[0], "status", program=self._program)
            return not status.returncode and "Cluster is healthy" in status.stdout

        self.wait_for("one version runs, and status is healthy", has_settled)
        return self._read_version(self.nodes[0])

    def _list_slices(self, node: Node) -> set[str]:
        """Those that have an instance in the node's cluster."""
        slices = (node.get(f"{API}/slices")[1] or {}).get("slices", ())
        return {each["artifact"] for each in slices if each["instances"]}

    def _read_version(self, node: Node) -> str | None:
        _, content = node.get(next(self.paths), port=node.application_port)
        return content and content["version"]

    def count_so_far(self) -> dict[str, int]:
        """The totals since the first deployment."""
        offset = time.time() - time.monotonic()
        failures = Counter(
            f"{time.strftime('%X', time.localtime(each.sent_at + offset))}: {each.status}"
            for each in self.requests
            if each.has_failed
        )
        log(f"failed requests by time and status: {dict(failures)}")
        ended = [process for processes in self.processes.values() for process in processes[:-1] if process]
        return {
            "requests": sum(each.status is not None for each in self.requests),
            "failed": sum(each.has_failed for each in self.requests),
            "restarts": len(ended),
            "tmp_mib": self.tmp_bytes // 2**20,
        }

    def measure_heaps(self) -> dict[str, int]:
        """The live heap of each node that has never restarted, because a restart hides a leak."""
        return {
            node.id: measure_live_heap(node) for node, seen in self.processes.items() if seen == [node.java()]
        }

    def finish(self) -> dict[str, int]:
        """Stop the traffic, and return the totals with those of the database."""
        self.stop_traffic()
        connections = self.database.query("SELECT count(*) FROM pg_stat_activity WHERE usename = 'shop'")
        return self.count_so_far() | {"connections": int(connections)} | self._check_rows()

    def _check_rows(self) -> dict[str, int]:
        confirmed = {str(number) for number, each in enumerate(self.requests) if not each.has_failed}
        orders = self.database.query("SELECT number FROM orders", "shop").split()
        events = self.database.query("SELECT number FROM events", "shop").split()
        mixed = (
            "SELECT number FROM orders WHERE sender <> receiver "
            "UNION SELECT number FROM events WHERE sender <> receiver"
        )
        return {
            "repeated requests": len(orders) - len({*orders}),
            "lost writes": len(confirmed - {*orders}),
            "lost events": len(confirmed - {*events}),
            "repeated events": len(events) - len({*events}),
            "requests with two versions": len(self.database.query(mixed, "shop").split()),
        }


if __name__ == "__main__":
    main(ReleasesCluster)
