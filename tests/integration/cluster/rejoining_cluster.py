"""Steps for real core nodes of Aether 1.0.0-rc4. It takes the arguments of `local_cluster.py`:

    python rejoining_cluster.py cdk.tf.json start release=DIRECTORY load write kill_leader=3 roll restart \
        --jar aether-node.jar --application DIRECTORY --logs logs

A step passes once every slot serves every application, and the voters are exactly the slots' current processes.
"""

import argparse
import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from http import HTTPStatus
from pathlib import Path
from typing import Any

import local_cluster
import stacks
import urllib3
from cpu_quota import limit_cpu
from local_cluster import OPERATOR_KEY, WORK, Node, containers, log
from rejoining_traffic import Readers, Writer

from aether_infra.runtime.bundle import pack_bundle

API = "/api/v1"
NOTICE_SECONDS = 30
"""After this time, the load balancer's checks have noticed a dead node."""


def get_health(node: Node, path: str) -> tuple[int, Any]:
    if not node.address:
        return 0, None
    return node.get(path, port=int(node.settings["HEALTH_PORT"]), key="", timeout_seconds=3)


def read_report(node: Node) -> dict[str, Any]:
    """What the slot's supervisor tells the others."""
    return get_health(node, "/slot")[1] or {"id": "", "voters": [], "flags": []}


def read_id(node: Node) -> str:
    return read_report(node)["id"]


def read_status(node: Node) -> dict[str, Any]:
    """Aether's own view, which does not depend on what the supervisor believes."""
    process = read_id(node)
    return (process and node.get(f"{API}/nodes/status/{process}", timeout_seconds=3)[1]) or {}


def read_voters(node: Node) -> set[str]:
    return set(read_status(node).get("voterReconfiguration", {}).get("installedVoters", ()))


class RejoiningCluster(local_cluster.Cluster):
    def __init__(self, definitions: Sequence[stacks.NodeDefinition], options: argparse.Namespace) -> None:
        super().__init__(definitions, options)
        options.store.bundle = pack_bundle()
        self.versions: dict[str, str] = {}
        """The version of each application that must run. It responds at `/NAME`."""
        self.absent: list[Node] = []
        self.readers: Readers | None = None
        self.writer: Writer | None = None

    # ---- Checks ------------------------------------------------------------------------------------------------------

    def list_voting(self) -> list[Node]:
        """The nodes that should vote."""
        staying = self.nodes[: int(self.nodes[0].settings["CORE_MAX"])]
        return [node for node in staying if node not in self.absent]

    def responds(self, node: Node) -> bool:
        return get_health(node, "/serving")[0] == HTTPStatus.OK and all(
            (node.get(f"/{name}", port=node.application_port)[1] or {}).get("version") == version
            for name, version in self.versions.items()
        )

    def is_healthy(self) -> bool:
        nodes = self.list_voting()
        if not all(self.pool.map(self.responds, nodes)):
            return False
        ids = set(map(read_id, nodes))
        return all(voters == ids for voters in self.pool.map(read_voters, nodes))

    def wait_until_healthy(self, event: str, *_: object) -> None:
        self.wait_for(f"{event}: healthy", self.is_healthy)
        listed = self.list_voting()[0].get(f"{API}/blueprints")[1].get("blueprints", ())
        expected = {f"com.example:{name}:{version}" for name, version in self.versions.items()}
        assert {each["id"] for each in listed} == expected, listed
        if self.writer:
            self.wait_for("writes work", self.writer.works)

    def find_leader(self) -> Node:
        self.wait_for(
            "a leader", lambda: any(read_status(node).get("isLeader") for node in self.list_voting())
        )
        return next(node for node in self.list_voting() if read_status(node).get("isLeader"))

    def find_follower(self, turn: int = 0) -> Node:
        leader = self.find_leader()
        followers = [node for node in self.list_voting() if node is not leader]
        return followers[turn % len(followers)]

    @contextmanager
    def sparing(self, *victims: Node) -> Iterator[None]:
        """During the block, no other node may restart or fail a request, and no confirmed write may be lost."""
        others = [node for node in self.list_voting() if node not in victims]
        ids = list(map(read_id, others))
        yield
        assert list(map(read_id, others)) == ids, "another node has restarted"
        if self.readers:
            self.readers.check_failures({node.id for node in victims}, NOTICE_SECONDS)
        if self.writer:
            self.writer.check()

    def limit(self, cpus: str) -> None:
        """Give each node a CPU quota. It must precede `start`."""
        for node in self.nodes:
            node.wrapper = limit_cpu(f"aether-{node.id}", float(cpus))

    # ---- Applications and traffic ------------------------------------------------------------------------------------

    def cli(self, *arguments: str | Path) -> str:
        node = self.list_voting()[0]
        url = f"http://{node.address}:{node.settings['MANAGEMENT_PORT']}"
        command = [sys.executable, "-m", "aether_infra.cli", *arguments, "--url", url]
        environment = os.environ | {"AETHER_API_KEY": OPERATOR_KEY, "no_proxy": "*"}
        result = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=600, check=False
        )
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout

    def release(self, directory: str) -> None:
        """Run `app deploy` for the JARs in a directory with the name `NAME-VERSION`."""
        self.cli("app", "deploy", *sorted(Path(directory).glob("*.jar")))
        name, _, self.versions[name] = Path(directory).name.partition("-")
        self.wait_until_healthy(f"{Path(directory).name} released")

    def remove(self, name: str) -> None:
        """Run `app delete`. The last node keeps a copy of its volume from before, which `restart=stale` uses."""
        volume = WORK / f"data-{self.nodes[-1].id}"
        subprocess.run(["cp", "--archive", volume / "applications", WORK / "stale"], check=True, timeout=60)
        self.cli("app", "delete", f"com.example:{name}", "--yes")
        del self.versions[name]
        self.wait_until_healthy(f"{name} deleted")

    def status(self) -> None:
        """`status` must find the cluster healthy."""
        log(self.cli("status"))

    def load(self) -> None:
        self.readers = Readers(self.nodes, f"/{next(iter(self.versions))}")

    def write(self) -> None:
        self.writer = Writer(self.nodes)

    # ---- Faults of one node ------------------------------------------------------------------------------------------

    def kill_leader(self, times: str = "1") -> None:
        for turn in range(int(times)):
            self.kill_node(self.find_leader(), turn, "the leader")

    def kill_follower(self, times: str = "1") -> None:
        for turn in range(int(times)):
            self.kill_node(self.find_follower(turn // 2), turn, "the follower")

    def kill_node(self, node: Node, turn: int, role: str) -> None:
        """Alternately kill the container, whose successor has another address, and only Aether's process."""
        process = read_id(node)
        with self.sparing(node):
            if turn % 2:
                os.kill(node.java(), signal.SIGKILL)
            else:
                self.kill_containers({node: 1})
            self.wait_for(f"{node.id} has a new id", lambda: read_id(node) not in {"", process})
            self.wait_until_healthy(f"kill {turn + 1} of {role} {node.id}")

    def wait_for_load_balancer(self) -> None:
        if self.readers:
            self.wait_for("the load balancer uses every node", lambda: self.readers.uses(self.list_voting()))

    def empty(self) -> None:
        """Replace a follower and its volume."""
        node = self.find_follower()
        with self.sparing(node):
            with self.stopped(node):
                shutil.rmtree(WORK / f"data-{node.id}")
            self.wait_until_healthy(f"{node.id} replaced with an empty volume")
        self.wait_for_load_balancer()

    def freeze(self) -> None:
        node = self.find_leader()
        process = read_id(node)
        with self.sparing(node):
            os.kill(node.java(), signal.SIGSTOP)
            self.wait_for(f"{node.id} has a new id", lambda: read_id(node) not in {"", process})
            self.wait_until_healthy(f"the frozen leader {node.id} restarted")
        self.wait_for_load_balancer()

    def freeze_supervisor(self) -> None:
        """The loader must end the container. Aether keeps running meanwhile, so it fails requests only then."""
        node = self.find_follower()
        container = node.containers[0]
        processes = containers.processes(container.process.pid)
        (supervisor,) = (
            each for each in processes if b"supervisor.Main" in Path(f"/proc/{each}/cmdline").read_bytes()
        )
        with self.sparing(node):
            node.is_planned = True
            os.kill(supervisor, signal.SIGSTOP)
            self.wait_for(f"{node.id} has a new container", lambda: node.containers[0] is not container)
            self.wait_until_healthy(f"the frozen supervisor of {node.id} replaced")

    @contextmanager
    def stopped(self, *nodes: Node) -> Iterator[None]:
        """Kill some containers, and let the platform replace them after the block."""
        for node in nodes:
            node.is_planned, node.pause_seconds = True, 0
            node.may_start.clear()
            os.kill(containers.first_process(node.containers[0].process.pid), signal.SIGKILL)
        while any(node.address for node in nodes):
            time.sleep(0.1)
        yield
        for node in nodes:
            node.may_start.set()

    # ---- Updates -----------------------------------------------------------------------------------------------------

    def roll(self, stack: str = "") -> None:
        """Update and create the nodes in order. As in the stack, only a node's health check holds back the next one."""
        definitions = (
            local_cluster.read_definitions(Path(stack)) if stack else [node.definition for node in self.nodes]
        )
        for number, definition in enumerate(definitions):
            started_at = time.monotonic()
            if number == len(self.nodes):
                self.nodes.append(Node(number, definition, self.options))
                self.nodes[-1].start()
            else:
                self.stop_for_update(self.nodes[number], definition)
            node = self.nodes[number]
            self.wait_for(
                f"{node.id} lets the rollout continue",
                lambda node=node: node.containers and node.containers[0].healthy,
            )
            log(f"{node.id} updated in {time.monotonic() - started_at:.0f} s")
        self.wait_until_healthy("all nodes updated")
        self.wait_for_load_balancer()
        self.check_traffic()

    def stop_for_update(self, node: Node, definition: stacks.NodeDefinition) -> None:
        container = node.containers[0]
        node.is_planned, node.pause_seconds = True, 1
        node.definition, node.settings = definition, definition.environment
        node.stopping.set()
        while node.containers[0] is container:
            time.sleep(0.1)
        assert node.exit_status == local_cluster.SIGTERM_STATUS, (
            f"{node.id} has exited with {node.exit_status}"
        )

    def delete(self, count: str) -> None:
        super().delete(count)
        self.check_traffic()

    def check_traffic(self) -> None:
        if self.readers:
            self.readers.check_failures(set(), 0)
        if self.writer:
            self.writer.check()

    # ---- Faults of all nodes -----------------------------------------------------------------------------------------

    def restart(self, fault: str = "") -> None:
        """Kill all containers. The volume of the first node can be `empty`, and that of the last one `stale`."""
        with self.stopped(*self.list_voting()):
            if fault == "empty":
                shutil.rmtree(WORK / f"data-{self.nodes[0].id}")
            elif fault == "stale":
                applications = WORK / f"data-{self.nodes[-1].id}/applications"
                shutil.rmtree(applications)
                (WORK / "stale").rename(applications)
        self.recover(f"all nodes restarted {fault}".strip())

    def lose_quorum(self) -> None:
        with self.stopped(*self.nodes[1:]):
            pass
        self.recover("all nodes but one killed")

    def collide(self) -> None:
        """With the repairs, equal writes on a bare quorum must not keep the missing node from returning."""
        node = self.find_follower()
        with self.sparing(node):
            with self.stopped(node):
                self.send_equal_writes([each for each in self.nodes if each is not node])
            self.wait_until_healthy("equal writes")
        pending = [each.get(f"{API}/metrics/comprehensive")[1]["consensus"] for each in self.nodes]
        assert max(each["oldestPendingBatchAgeMs"] for each in pending) < 10_000, pending

    def stall(self) -> None:
        """Without the repairs, equal writes stall the consensus. The nodes must report that, and end it."""
        node = self.find_follower()
        others = [each for each in self.nodes if each is not node]
        ids = set(map(read_id, others))
        with self.stopped(node):
            self.send_equal_writes(others)
            alert = "aether_infra_writes_failing 1"
            self.wait_for("the stall is reported", lambda: any(alert in each.metrics() for each in others))
            for (
                each
            ) in others:  # A third voter can end the stall by chance, so only its supervisor may connect.
                each.block([node.number], "udp")
        self.wait_for("a node has restarted", lambda: ids != set(map(read_id, others)))
        for each in others:
            each.block([])
        assert any(b"restarting the node: writes are failing" in each.log.read_bytes() for each in others)
        self.recover("a stall")

    def send_equal_writes(self, nodes: Sequence[Node]) -> None:
        """Delete the same keys on several nodes at almost the same time, as in an election."""
        delays = random.Random(0)  # noqa: S311 - a seeded test

        def delete(node: Node, key: int, delay: float) -> None:
            time.sleep(delay)
            url = f"http://{node.address}:{node.settings['MANAGEMENT_PORT']}{API}/config/test.{key}"
            with suppress(urllib3.exceptions.HTTPError):
                urllib3.request("DELETE", url, headers={"X-API-Key": OPERATOR_KEY}, timeout=2, retries=False)

        ends_at = time.monotonic() + 45
        for key in itertools.takewhile(lambda _: time.monotonic() < ends_at, itertools.count()):
            list(self.pool.map(delete, nodes, itertools.repeat(key), [0.06 * delays.random() for _ in nodes]))

    def restart_without_last(self) -> None:
        """The other slots must form a cluster, which the last one then joins."""
        last = self.nodes[-1]
        with self.stopped(last):
            self.absent = [last]
            self.restart()
            self.absent = []
            ids = list(map(read_id, self.nodes[:-1]))
        self.recover(f"{last.id} has returned")
        assert list(map(read_id, self.nodes[:-1])) == ids, "another node has restarted"

    def recover(self, event: str) -> None:
        """Wait for a new cluster, which has lost the writes and has failed requests."""
        self.wait_until_healthy(event)
        self.wait_for_load_balancer()
        if self.readers:
            self.readers.forget()
        if self.writer:
            self.writer.confirmed = set()

    def partition(self, who: str, seconds: int = 60) -> None:
        """Cut off the `leader`, a `follower`, or `all` nodes from each other. The state must survive."""
        cut = {"leader": [self.find_leader()], "follower": [self.find_follower()], "all": list(self.nodes)}[
            who
        ]
        kept = str(time.time())
        assert self.set_key(self.nodes[0], "test.kept", kept)
        with self.sparing(*cut):
            for node in self.nodes:
                others = [each for each in self.nodes if each is not node]
                node.block([each.number for each in others if node in cut or each in cut])
            ends_at = time.monotonic() + seconds
            for node in itertools.takewhile(lambda _: time.monotonic() < ends_at, itertools.cycle(cut)):
                assert not self.set_key(node, "test.minority", "written"), (
                    f"{node.id} has a quorum of its own"
                )
                time.sleep(1)
            for node in self.nodes:
                node.block([])
            self.wait_until_healthy(f"{who} cut off for {seconds} s")
            self.wait_for_load_balancer()
            if self.readers and who == "all":
                self.readers.forget()
        assert self.nodes[0].get(f"{API}/config/overrides")[1].get("test.kept") == kept, "the state is lost"

    def set_key(self, node: Node, key: str, value: str) -> bool:
        return (
            node.get(f"{API}/config", change={"key": key, "value": value}, timeout_seconds=3)[0]
            == HTTPStatus.OK
        )

    def lose_dns(self, failure: str = "drop") -> None:
        """Let DNS fail for a minute. That must be reported, and cost neither a request nor a process."""
        with self.sparing():
            for node in self.nodes:
                node.dns_failure = failure
            ends_at = time.monotonic() + 60
            self.wait_for(
                "DNS reported",
                lambda: all(get_health(node, "/dns")[0] == HTTPStatus.OK for node in self.nodes),
            )
            time.sleep(max(0, ends_at - time.monotonic()))
            for node in self.nodes:
                node.dns_failure = ""
            self.wait_for(
                "DNS works", lambda: all(get_health(node, "/dns")[0] != HTTPStatus.OK for node in self.nodes)
            )
            self.wait_until_healthy("a DNS outage")


if __name__ == "__main__":
    local_cluster.main(RejoiningCluster)
