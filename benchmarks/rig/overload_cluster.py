"""The cluster of `overload.py`: it gets floods and healthy loads through a load balancer."""

import re
import resource
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path
from typing import Any

from attrs import Factory, define
from faults import find_follower, repeating
from local_cluster import Node, log, main, read_artifact
from probe_slice import DEMO, SLICES, build_ping, change_version, compile_demo, write_jar
from real_cluster import try_cli

from rig import ROOT
from rig.application import LIGHT_PATH
from rig.balancer import Balancer
from rig.cluster import BenchmarkCluster
from rig.load import Request, closed_loop, open_loop
from rig.observations import commits_write

OTHER_PATH = "/ping/you"
"""The route of a second application."""
FLOOD_SECONDS = 25
SETTLE_SECONDS = 10
"""The first seconds of a flood do not count."""
PATIENCE_SECONDS = 5
"""A later response of a flood is not served."""
RECOVERED_SECONDS = 1.5
RECOVERY_LIMIT_SECONDS = 240
CAPACITY_SECONDS = 20
"""The supervisor shares the quota, and a shorter sample can miss its rounds."""
NODE_SECONDS = 600


@define
class Observations:
    """How the rest of the cluster fares."""

    others: list[Request] = Factory(list)
    writes: list[bool] = Factory(list)
    """Whether each write to the cluster's state was committed."""
    removed: set[str] = Factory(set)
    """The nodes that the load balancer has stopped using."""


def count_served(requests: Sequence[Request], since: float, until: float) -> int:
    """The successful responses that have arrived in time, and within a period."""
    return sum(
        each.status == HTTPStatus.OK
        and each.seconds <= PATIENCE_SECONDS
        and since <= each.sent_at + each.seconds < until
        for each in requests
    )


def wait_for_responses(requests: Sequence[Request], count: int) -> None:
    """Wait until so many requests have ended. Each one has a timeout."""
    while len(requests) < count or any(each.status is None for each in requests):
        time.sleep(0.05)


class OverloadCluster(BenchmarkCluster):
    """A cluster with two applications. No request warms it up."""

    def deploy(self) -> None:
        """Deploy the applications with the CLI of the nodes' release."""
        logs, node_jar = self.options.logs, self.options.jar
        files = compile_demo(SLICES / "work/Hello.java", logs, node_jar)
        self.jar = write_jar(logs / "hello.jar", files)
        self._deploy_files(self.jar, DEMO / "blueprint.toml")
        ping = build_ping(logs, self.options.java, node_jar)
        slices = f'[[slices]]\nartifact = "{read_artifact(ping)}"\ninstances = 3\n'
        (logs / "ping.toml").write_text(f'id = "org.example:ping:1.0.0"\n{slices}', "utf-8")
        self._deploy_files(ping, logs / "ping.toml")

    def _deploy_files(self, *files: Path) -> None:
        checkout = self.options.logs if self.setup.released else ROOT
        program = ["env", f"PYTHONPATH={checkout}/constructs", sys.executable, "-m", "aether_infra.cli"]
        try_cli(self.nodes[0], "app", "deploy", *files, program=program).check_returncode()

    def start_balancer(self) -> None:
        """Start the load balancer, and wait until it uses all nodes."""
        _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
        self.options.limit = NODE_SECONDS
        self.balancer = Balancer(self.nodes, self.health_check)
        self.balancer.follow()
        self.wait_for("all nodes serve", lambda: all(node.serves("") for node in self.nodes))
        self.wait_for("all nodes are in the load balancer", self._is_complete)

    def measure_capacity(self, work: str) -> float:
        """The requests per second that the nodes serve to three clients each, so that no request waits in a line."""

        def saturate(node: Node) -> float:
            return closed_loop(
                f"http://{node.address}:{node.application_port}/hello/{work}", 3, CAPACITY_SECONDS
            )

        with self._observing(Observations()):
            return sum(self.pool.map(saturate, self.nodes))

    def saturate(self, seconds: int) -> float:
        """The light requests per second that one node serves with half a core."""
        node = find_follower(self.nodes)
        group = self.groups[self.nodes.index(node)]
        group.limit(0.5)
        rate = closed_loop(f"http://{node.address}:{node.application_port}{LIGHT_PATH}", 32, seconds)
        group.limit(self.setup.vcpus)
        return rate

    def send(self, work: list[str], rate: float, preparation: str) -> dict[str, Any]:
        """Send a `Load`. Return its failures by status, and the 99th percentile of its latencies."""
        if preparation:
            for node in self.nodes:
                node.get(f"/hello/{preparation}", port=node.application_port)
        requests: list[Request] = []
        with open_loop((f"/hello/{each}" for each in work), rate, requests):
            wait_for_responses(requests, len(work))
        if preparation:
            time.sleep(2)  # Its work may outlast the load.
        latencies = sorted(each.seconds for each in requests)
        failures = Counter(each.status for each in requests if each.has_failed)
        return {"failures": failures, "p99": latencies[len(latencies) * 99 // 100]}

    def flood(self, work: str, rate: float) -> dict[str, Any]:
        """Flood one route, use the other application and the consensus meanwhile, and wait for the recovery."""
        requests: list[Request] = []
        seen = Observations()
        processes = {node.java() for node in self.nodes}
        with self._observing(seen):
            since = time.monotonic() + SETTLE_SECONDS
            with open_loop(f"/hello/{work}", rate, requests):
                time.sleep(FLOOD_SECONDS)
            until = time.monotonic()
            while not self._has_recovered(work) and time.monotonic() < until + RECOVERY_LIMIT_SECONDS:
                time.sleep(0.2)
            recovery = time.monotonic() - until
        others = [each for each in seen.others if each.sent_at < until]
        wait_for_responses(others, 0)
        seconds = range(-SETTLE_SECONDS, FLOOD_SECONDS - SETTLE_SECONDS)
        log(
            f"{work} at {rate:.0f}/s: {[count_served(requests, since + at, since + at + 1) for at in seconds]}"
        )
        log(f"statuses: {dict(Counter(each.status for each in requests))}")
        return {
            "served": count_served(requests, since, until) / (until - since),
            "others": count_served(others, 0, time.monotonic()) / len(others),
            "recovery": recovery,
            "failed_writes": seen.writes.count(False),
            "removed": len(seen.removed),
            "restarts": len(processes - {node.java() for node in self.nodes}),
        }

    @contextmanager
    def _observing(self, seen: Observations) -> Iterator[None]:
        """These requests take CPU time too, so a capacity is measured with them."""

        def observe() -> None:
            seen.removed.update({node.id for node in self.nodes} - self.balancer.targets())
            seen.writes.append(commits_write(self.nodes))

        with repeating(observe, 4), open_loop(OTHER_PATH, 5, seen.others):
            yield

    def _has_recovered(self, work: str) -> bool:
        def is_fast(node: Node) -> bool:
            started_at = time.monotonic()
            status, _ = node.get(f"/hello/{work}", port=node.application_port, timeout_seconds=2)
            return status == HTTPStatus.OK and time.monotonic() - started_at < RECOVERED_SECONDS

        return all(list(self.pool.map(is_fast, self.nodes))) and self._is_complete()

    def release(self, work: str, rate: float) -> dict[str, Any]:
        """Deploy the next version of the flooded application."""
        with self._flooding(work, rate) as result:
            self._deploy_files(*change_version(self.jar, "1.1.0"))
        return result

    def update(self, work: str, rate: float) -> dict[str, Any]:
        """Replace one container at a time during a flood, as on Fargate."""
        with self._flooding(work, rate) as result:
            for node in self.nodes:
                starts = node.starts
                node.stopping.set()
                self.wait_for(
                    f"{node.id} has a new container", lambda node=node, old=starts: node.starts > old
                )
                self.wait_for("all nodes are in the load balancer", self._is_complete)
        return result

    @contextmanager
    def _flooding(self, work: str, rate: float) -> Iterator[dict[str, Any]]:
        """Yield a dictionary that gets the figures after the block."""
        requests: list[Request] = []
        result: dict[str, Any] = {}
        offsets = {node: node.log.stat().st_size for node in self.nodes}
        with open_loop(f"/hello/{work}", rate, requests):
            time.sleep(SETTLE_SECONDS)
            since = time.monotonic()
            yield result
            until = time.monotonic()
        logs = b"".join(node.log.read_bytes()[offset:] for node, offset in offsets.items())
        result["seconds"] = until - since
        result["served"] = count_served(requests, since, until) / (until - since)
        result["statuses"] = Counter(each.status for each in requests if each.status is not None)
        result["restarts"] = len(re.findall(rb"restarting the node", logs))

    def _is_complete(self) -> bool:
        """What the rollout gate waits for."""
        targets = self.balancer.targets()
        return all(node.id in targets and node.containers[0].healthy for node in self.nodes)


if __name__ == "__main__":
    main(OverloadCluster)
