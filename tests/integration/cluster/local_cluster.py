"""Run the core nodes of a synthesized stack locally, and put them through a list of steps.

    python local_cluster.py cdktf.out/stacks/aws/cdk.tf.json start deploy kill=5 roll cut=60 restart \
        --jar aether-node.jar --application slice.jar

The containers run in Linux namespaces without external network access, which the kernel removes when this script exits.
Without `--jar`, the nodes are fakes whose clocks run five times as fast.

A step passes once the cluster is healthy: all core nodes are ready, agree on the leader, have the cluster state, and
serve the application.
"""

import argparse
import glob
import http.client
import json
import os
import re
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import tomllib
import urllib.error
import urllib.request
import zipfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from functools import cached_property
from http import HTTPStatus
from pathlib import Path
from typing import Any, Literal

sys.path += [str(Path(__file__).parents[2] / name) for name in ("fakes", "support", "../tools")]
import containers
import stacks
from bundle_store import CREDENTIALS_ADDRESS, S3_ADDRESS, BundleStore
from clients import HEALTH, Clients
from kept_connections import KeptConnections
from probe_slice import build_ping

WORK = Path("/run/cluster")
IMAGE_FILES = os.environ.get("AETHER_IMAGE_FILES")
"""A directory with the files of a node's image, which real nodes then use instead of the host's."""
GATEWAY = "10.77.255.254"
OPERATOR_KEY = "operator-key"
API = "/api"
SIGTERM_STATUS = 128 + signal.SIGTERM
"""Exit status of Java after SIGTERM."""
SAVE_SECONDS = 60
"""Time for every node to save the JARs of a new application."""
RECOVERY_SECONDS = 90
"""Time from the start of the lost core nodes' containers until writes work again."""
MAX_PHASES_AHEAD = 100
"""After this many writes, a starting node discards proposals until it has synced (`RabiaEngine.MAX_PHASE_AHEAD`)."""
JOIN_SECONDS = 45
"""More time than a live node needs to join."""
WORKER_NUMBER = 100
FOREVER = 10**6
"""Restart delay in seconds for a deleted node."""
STARTED_AT = time.monotonic()


def log(text: str) -> None:
    """Print a line with the elapsed time."""
    sys.stdout.write(f"[{time.monotonic() - STARTED_AT:6.1f}] {text}\n")
    sys.stdout.flush()


def run(command: str) -> None:
    """Run a command that must succeed."""
    subprocess.run(command.split(), check=True, timeout=300)


# ---- A core node -----------------------------------------------------------------------------------------------------


class Container:
    """A running container of a node."""

    def __init__(self, node: Node, definition: Mapping[str, Any]) -> None:
        self.definition = definition
        self.factor = node.options.time_factor
        self.environment = {**node.image_environment, **definition["environment"]}
        volumes = list(node.volumes)
        for path in definition.get("data", []):
            directory = (node.disk or WORK) / f"data-{node.id}"
            directory.mkdir(exist_ok=True)
            os.chown(directory, containers.USER_ID, containers.USER_ID)
            volumes.append(f"{directory}:{path}")
        if node.disk:
            directory = node.disk / f"tmp-{node.network}-{definition['name']}"
            directory.mkdir()
            directory.chmod(0o1777)
            volumes.insert(0, f"{directory}:/tmp")
        volumes += node.write_files(definition)
        self.root = WORK / f"{node.network}-{definition['name']}"
        self.wrapper = node.wrapper
        self.process = containers.start(
            [*definition.get("entryPoint", []), *definition["command"]],
            self.environment,
            root=self.root,
            log=node.log,
            network=node.network,
            user_id=int(definition.get("user", containers.USER_ID)),
            volumes=volumes,
            wrapper=self.wrapper,
        )
        self.started_at = time.monotonic()
        self.check: subprocess.Popen[bytes] | None = None
        self.check_at = self.started_at
        self.healthy, self.failures = False, 0

    def __str__(self) -> str:
        return f"{self.definition['name']} (exit status {self.process.poll()}, {self.failures} failed checks)"

    def check_health(self) -> bool:
        """Run the health check when it is due.

        Returns:
            False if the platform would replace the container.
        """
        rules, now = self.definition.get("healthCheck"), time.monotonic()
        if not rules or now < self.check_at:
            return True
        if self.check is None:
            command = ["timeout", str(rules["timeout"]), *rules["command"][1:]]
            user_id = int(self.definition.get("user", containers.USER_ID))
            try:
                command = containers.inside(self.process.pid, command, user_id)
            except ProcessLookupError:
                return True
            self.check = subprocess.Popen(
                [*self.wrapper, *command],
                env=self.environment,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
        elif self.check.poll() is not None:
            passed = self.check.returncode == 0
            self.check, self.check_at = None, now + rules["interval"] / self.factor
            is_starting = not self.healthy and now - self.started_at < rules["startPeriod"] / self.factor
            self.failures = 0 if passed or is_starting else self.failures + 1
            self.healthy = passed or (self.healthy and self.failures < rules["retries"])
        return self.failures < rules["retries"]


class Node(threading.Thread):
    """A core node, and the platform that restarts it when it exits."""

    def __init__(self, number: int, definition: stacks.NodeDefinition, options: argparse.Namespace) -> None:
        super().__init__(daemon=True)
        self.number, self.definition, self.options = number, definition, options
        self.id, self.settings = definition.id, definition.environment
        self.application_port = tomllib.loads(self.settings["NODE_SETTINGS"])["app-http"]["port"]
        self.log = options.logs / f"{self.id}.log"
        self.log.touch()
        dns = WORK / f"resolv.conf-{number}"
        dns.write_text(f"nameserver {GATEWAY}\n{definition.dns_options}", encoding="utf-8")
        self.volumes = [f"{dns}:/etc/resolv.conf"]
        self.volumes += [f"{path}:{path}" for path in options.directories if not path.is_relative_to("/usr")]
        self.volumes += [f"{options.jar}:/app/aether-node.jar"] if options.jar else []
        self.java_directory = options.java.parent
        if options.jar and IMAGE_FILES:
            self.volumes += [f"{IMAGE_FILES}/{name}:/{name}" for name in ("app", "opt", "usr")]
            self.java_directory = Path("/opt/java/openjdk/bin")
        self.image_environment = {
            "PATH": f"{self.java_directory}:{containers.FAKES}/container_bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "TIME_FACTOR": str(options.time_factor),
        }
        self.containers: list[Container] = []
        self.starts, self.pause_seconds = 0, 5
        self.address = self.network = ""
        self.stopping = threading.Event()
        self.may_start = threading.Event()
        """Clear it to keep the platform from replacing the node."""
        self.may_start.set()
        self.is_planned = False
        """Whether a step expects the node's next exit."""
        self.may_restart = False
        """Whether the node may restart by itself, as it does when the cluster grows."""
        self.is_registered = False
        """Whether the node is registered with the load balancer."""
        self.unhealthy_threshold = HEALTH.unhealthy_threshold
        """How many failed checks remove the node from the load balancer."""
        self.exit_status = 0
        """Exit status of the node's last process."""
        self.blocked: Sequence[int] = ()
        """The numbers of the nodes whose packets do not reach it."""
        self.blocked_protocol = "all"
        self.dns_failure: Literal["", "drop", "servfail"] = ""
        """What the name server does with this node's queries, instead of answering them."""
        self.wrapper: Sequence[str] = ()
        """A command that executes each of its containers and health checks."""
        self.disk: Path | None = None
        """A directory for its `/tmp` and `/data`. Without one they are in memory, and count toward a memory limit."""

    def run(self) -> None:
        """Run the node, and restart it whenever it exits."""
        while self.may_start.wait():
            self.starts += 1
            self._connect()
            self.stopping.clear()
            self.is_registered = True
            self.containers = [Container(self, definition) for definition in self.definition.containers]
            while not self.stopping.is_set() and all(
                container.process.poll() is None and container.check_health() for container in self.containers
            ):
                time.sleep(0.2)
            if not (self.is_planned or self.may_restart):
                self.options.failures.append(self.id)
                log(f"{self.id} FAILED: {', '.join(map(str, self.containers))}")
            self.is_planned = False
            if self.stopping.is_set() and self.definition.deregistration_seconds is not None:
                self.is_registered = False
                time.sleep(self.definition.deregistration_seconds / self.options.time_factor)
            for container in reversed(self.containers):
                containers.stop(container.process.pid, container.definition["stopTimeout"])
                self.exit_status = container.process.wait()
            self.address = ""
            run(f"ip netns delete {self.network}")
            time.sleep(self.pause_seconds / self.options.time_factor)

    def _connect(self) -> None:
        """Give the node a network with a new address, as clouds do."""
        self.network = f"node-{self.number}-{self.starts}"
        self.address = f"10.77.{self.starts}.{self.number + 1}"
        run(f"ip netns add {self.network}")
        run(f"ip link add {self.network} type veth peer name eth0 netns {self.network}")
        run(f"ip link set {self.network} master cluster up")
        run(f"ip -n {self.network} address add {self.address}/16 dev eth0")
        run(f"ip -n {self.network} link set eth0 up")
        run(f"ip -n {self.network} link set lo up")
        run(f"ip -n {self.network} route add {CREDENTIALS_ADDRESS} dev eth0")
        if self.blocked:
            self.block(self.blocked, self.blocked_protocol)

    def block(self, numbers: Sequence[int], protocol: str = "all") -> None:
        """Drop the packets of exactly these nodes, also after they or this node get another address."""
        self.blocked = numbers
        self.blocked_protocol = protocol
        if not self.address:
            return
        iptables = f"ip netns exec {self.network} iptables --wait"
        run(f"{iptables} --flush")
        for number in numbers:
            source = f"10.77.0.{number + 1}/255.255.0.255"
            run(f"{iptables} --append INPUT --protocol {protocol} --source {source} --jump DROP")

    def write_files(self, container: Mapping[str, Any]) -> list[str]:
        """Write or update the files of a container, and return them as volumes."""
        volumes = []
        for path, content in container.get("files", {}).items():
            file = WORK / self.network / path.strip("/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content.encode() if isinstance(content, str) else content)
            volumes.append(f"{file}:{path}")
        return volumes

    @cached_property
    def connections(self) -> KeptConnections:
        """Those of the load balancer."""
        return KeptConnections(OPERATOR_KEY, timeout_seconds=15)

    def java(self) -> int | None:
        """Id of the process that runs the node; None while it does not run."""
        for container in self.containers:
            for process in containers.processes(container.process.pid):
                try:
                    arguments = Path(f"/proc/{process}/cmdline").read_bytes().split(b"\0")
                except FileNotFoundError, ProcessLookupError:
                    continue
                if b"/app/aether-node.jar" in arguments:
                    return process
        return None

    def get(
        self,
        path: str,
        *,
        port: int = 0,
        key: str = OPERATOR_KEY,
        change: Mapping[str, Any] | bytes | None = None,
        timeout_seconds: int = 0,
    ) -> tuple[int, Any]:
        """Send a request to the node.

        Args:
            path: path of the URL.
            port: default: the management port.
            key: the API key; empty for none.
            change: body of a POST request; default: send a GET request.
            timeout_seconds: default: 10 for a GET request, and 60 for a POST request.

        Returns:
            The HTTP status, or 0 without a response, and the content if the status is 200.
        """
        request = urllib.request.Request(
            f"http://{self.address}:{port or self.settings['MANAGEMENT_PORT']}{path}",
            data=json.dumps(change).encode() if isinstance(change, Mapping) else change,
            headers={"Content-Type": "application/json", **({"X-API-Key": key} if key else {})},
        )
        timeout = timeout_seconds or (60 if change else 10)
        try:
            with urllib.request.urlopen(request, timeout=timeout) as response:  # noqa: S310 - HTTP
                content = response.read()
                return response.status, json.loads(content) if content else None
        except urllib.error.HTTPError as error:
            return error.code, None
        except OSError, ValueError, http.client.HTTPException:
            return 0, None

    def record_responses(self, state: str) -> str:
        """Send every request that this project uses, and return a line for each with the status and the fields."""
        paths = ["/health", "/health/live", "/health/ready"]
        names = (
            "status",
            "nodes",
            "cluster/topology",
            "thresholds",
            "blueprints",
            "config/overrides",
            "node/routes",
            "node/slices",
        )
        paths += [f"{API}/{name}" for name in names]
        requests = {
            f"{path}, {key or 'no key'}": {"path": path, "key": key}
            for path in paths
            for key in ("", "bad key", OPERATOR_KEY)
        }
        for path in ("/", "/health"):
            requests[f"application port, {path}"] = {"path": path, "key": "", "port": self.application_port}
        lines = []
        for request, arguments in requests.items():
            status, content = self.get(**arguments)
            # The supervisors' own keys vary between runs.
            names = [name for name in fields(content) if not name.startswith(".aether-infra.")]
            lines.append(" ".join([f"{state}, {request}: {status}", *names]))
        return "\n".join(lines) + "\n"

    def metrics(self) -> set[str]:
        """The lines that Prometheus would scrape from the node."""
        url = f"http://{self.address}:{self.settings['HEALTH_PORT']}/metrics.txt"
        with (
            suppress(OSError, http.client.HTTPException),
            urllib.request.urlopen(url, timeout=10) as response,
        ):
            if response.headers.get_content_type() == "text/plain":
                return set(response.read().decode().splitlines())
        return set()

    def has_state(self) -> bool:
        """Whether the node has the setting that `Cluster.wait_until_healthy` stored."""
        _, content = self.get(f"{API}/thresholds")
        return "kept" in (content or {})

    def write(self, value: str) -> bool:
        """Write a value to the cluster's state. Returns whether the node has confirmed it."""
        change = {"key": "test.written", "value": value}
        return self.get(f"{API}/config", change=change, timeout_seconds=3)[0] == HTTPStatus.OK

    def read(self) -> str | None:
        """The value of the last `write` that has reached this node."""
        return (self.get(f"{API}/config/overrides")[1] or {}).get("test.written")

    def serves(self, path: str) -> bool:
        """Whether the node passes the load balancer's health check and serves a path."""
        healthy, _ = self.get("/serving", port=int(self.settings["HEALTH_PORT"]), key="")
        return healthy == HTTPStatus.OK and (
            not path or self.get(path, port=self.application_port)[0] == HTTPStatus.OK
        )

    def is_ready(self) -> bool:
        """Whether the node is connected to a quorum."""
        status, content = self.get(self.settings["READINESS_PATH"])
        return status == HTTPStatus.OK and content.get("ready", True)

    def size(self) -> int:
        """The cluster size from which the node computes its quorum."""
        _, content = self.get(f"{API}/cluster/topology")
        return content["clusterSize"] if content else 0

    def leader(self) -> str:
        """The leader as this node sees it."""
        _, content = self.get(f"{API}/status")
        return content["cluster"]["leaderId"] if content else "none"


# ---- The cluster -----------------------------------------------------------------------------------------------------


class Cluster:
    """All core nodes. Each step on the command line calls the method of the same name."""

    def __init__(self, definitions: Sequence[stacks.NodeDefinition], options: argparse.Namespace) -> None:
        self.options = options
        self.nodes = [Node(number, definition, options) for number, definition in enumerate(definitions)]
        self.workers: list[Node] = []
        self.pool = ThreadPoolExecutor()
        self.has_state = False
        self.application_path = ""

    def start(self) -> None:
        """Create all nodes as Terraform does."""
        for node in self.nodes:
            node.start()
            while node.definition.creates_in_order and not (node.containers and node.containers[0].healthy):
                time.sleep(0.2)
        self.wait_until_healthy("formation")

    def record(self) -> None:
        """Start all nodes, and record in `responses.txt` how the first responds before and after the formation."""
        first, *others = self.nodes
        first.start()
        self.wait_for(
            "one node is live", lambda: first.get(first.settings["LIVENESS_PATH"])[0] == HTTPStatus.OK
        )
        alone = first.record_responses("alone")
        for node in others:
            node.start()
        self.wait_until_healthy("formation")
        text = alone + first.record_responses("in a cluster")
        (self.options.logs / "responses.txt").write_text(text, encoding="utf-8")

    def deploy(self) -> None:
        """Deploy an application with an instance on each core node."""
        self.apply_blueprint()
        self.application_path = self.options.application_path
        self.wait_until_healthy("an application deployed")
        time.sleep(SAVE_SECONDS / self.options.time_factor)

    def apply_blueprint(self) -> None:
        """Upload the application and request its instances, with Aether's own API."""
        artifact = read_artifact(self.options.application)
        group, name, version = artifact.split(":")
        path = f"/repository/{group.replace('.', '/')}/{name}/{version}/{name}-{version}.jar"
        self.nodes[0].get(path, change=self.options.application.read_bytes())
        slices = f'[[slices]]\nartifact = "{artifact}"\ninstances = {len(self.nodes)}\n'
        blueprint = f'id = "org.example:app:1.0.0"\n{slices}'.encode()
        status, _ = self.nodes[0].get(f"{API}/blueprint", change=blueprint)
        assert status == HTTPStatus.OK, f"the blueprint was rejected: {status}"

    def drift(self) -> None:
        """Let the fake's slice scaler lower the instance counts. The leader must restore them."""
        if not self.options.jar:
            self.nodes[0].get("/fake/scale", change=b"{}")
        self.wait_for(
            "instance counts restored",
            lambda: self.nodes[0].get(f"{API}/slices")[1]["slices"][0]["minInstances"] == len(self.nodes),
        )

    def stick(self, fault: str = "stick") -> None:
        """Let the instance on the last node get stuck, or `lose` it. Only that node must restart."""
        if self.options.jar:
            return
        *others, node = self.nodes
        processes, stuck = list(map(Node.java, others)), node.java()
        node.is_planned = True  # on a busy host, the restart can outlast the container's health check
        node.get(f"/fake/{fault}", change=b"{}")
        self.wait_for(f"{node.id} restarted", lambda: node.java() not in {stuck, None})
        self.wait_until_healthy("a stuck instance repaired", len(others))
        node.is_planned = False
        assert processes == list(map(Node.java, others)), "another node has restarted"

    def scrape(self) -> None:
        """Wait until every node publishes the metrics of a healthy cluster with an application."""
        size = len(self.nodes)
        values = {"core_node": 1, "joined": 1, "core_nodes": size, "core_nodes_seen": size}
        values |= {"quorum": size // 2 + 1, "storage_writable": 1, "writes_failing": 0}
        values |= {
            f'application_{name}{{application="org.example:app"}}': 1 for name in ("running", "complete")
        }
        expected = {f"aether_infra_{name} {value}" for name, value in values.items()}
        self.wait_for("metrics published", lambda: all(expected <= node.metrics() for node in self.nodes))

    def forget(self) -> None:
        """Delete the application and restart all nodes, one with a stale disk. It must stay deleted."""
        first, *_, last = self.nodes
        record = WORK / f"data-{first.id}/applications/desired"
        generation = int(record.read_text(encoding="utf-8").partition(";")[0]) + 1
        missed = WORK / f"data-{last.id}/applications"
        # The supervisor creates and removes its probe in every round.
        shutil.copytree(missed, f"{missed}.old", ignore=shutil.ignore_patterns("probe"))
        run(f"chown --recursive {containers.USER_ID}:{containers.USER_ID} {missed}.old")
        first.get(f"{API}/config", change={"key": "aether-infra.desired", "value": str(generation)})
        self.wait_for(
            "application deleted", lambda: not (first.get(f"{API}/blueprints")[1] or {}).get("blueprints")
        )
        # Unlike `Path.rglob`, this tolerates a directory that is removed meanwhile.
        self.wait_for("JARs pruned", lambda: not glob.glob(f"{record.parent}/**/*.jar", recursive=True))  # noqa: PTH207
        for process in containers.processes(last.containers[0].process.pid):
            with suppress(ProcessLookupError):
                os.kill(process, signal.SIGSTOP)
        shutil.rmtree(missed)
        run(f"mv {missed}.old {missed}")
        self.application_path = ""
        self.restart()
        key = "aether-infra.applied"
        self.wait_for(
            "record applied", lambda: first.get(f"{API}/config/overrides")[1].get(key) == str(generation)
        )
        assert not first.get(f"{API}/blueprints")[1].get("blueprints"), "the deleted application has returned"

    def wait_for(self, event: str, condition: Callable[[], object]) -> None:
        """Wait until a condition holds."""
        started_at = time.monotonic()
        while not condition():
            if time.monotonic() - started_at > self.options.limit:
                raise SystemExit(f"{event}: FAILED after {self.options.limit:.0f} s")
            time.sleep(1)
        log(f"{event} after {time.monotonic() - started_at:.0f} s")

    def load(self) -> None:
        """Send requests to the application from now on."""
        self.clients = Clients(self.nodes, self.application_path, self.options.time_factor, log)

    def count(self) -> None:
        """Log how many requests have failed since `load`, or since the last count."""
        log("{} of {} requests failed".format(*self.clients.count()))

    def kill(self, pause_seconds: str) -> None:
        """Kill the leader's container. The platform replaces it after a pause."""
        node = next(node for node in self.nodes if node.id == self.nodes[0].leader())
        self.kill_containers({node: int(pause_seconds)})
        self.wait_until_healthy(f"kill -9 of the leader {node.id}, replaced after {pause_seconds} s")

    def crash(self) -> None:
        """Kill the leader's JVM. Its container then exits."""
        node = next(node for node in self.nodes if node.id == self.nodes[0].leader())
        node.is_planned = True
        os.kill(node.java(), signal.SIGKILL)
        time.sleep(1)
        self.wait_until_healthy(f"Java of the leader {node.id} killed")

    def cut(self, seconds: str) -> None:
        """Disconnect the last node from the network for a while."""
        node = self.nodes[-1]
        node.is_planned = True  # it may have to restart
        run(f"ip link set {node.network} down")
        time.sleep(int(seconds) / self.options.time_factor)
        run(f"ip link set {node.network} up")
        self.wait_until_healthy(f"{node.id} cut off for {seconds} s")
        node.is_planned = False

    def worker(self) -> None:
        """Add a worker, and wait until it serves."""
        self.create_worker().start()
        self.wait_for_workers()

    def create_worker(self) -> Node:
        """A worker that has not been started. Its supervisor may restart it."""
        stack = json.loads(self.options.stack.read_text(encoding="utf-8"))
        definition = stacks.read_worker(stack, f"worker-{len(self.workers) + 1}")
        worker = Node(WORKER_NUMBER + len(self.workers), definition, self.options)
        worker.may_restart = True
        self.workers.append(worker)
        return worker

    def wait_for_workers(self) -> None:
        """Wait until every worker passes the load balancer's health check."""
        self.wait_for("workers serve", lambda: all(worker.serves("") for worker in self.workers))

    def outage(self, seconds: str) -> None:
        """Kill all core nodes but the leader for a while. Soon after they return, the cluster must accept writes.

        It must also have its state, which survives only beside a forwarding worker of 0.14.0.
        """
        leader = self.nodes[0].leader()
        lost = [node for node in self.nodes if node.id != leader]
        self.wait_for_workers()
        for number in range(MAX_PHASES_AHEAD):
            self.nodes[0].write(str(number))
        self.kill_containers(dict.fromkeys(lost, int(seconds)))
        returned_at = time.monotonic()
        for node in self.nodes:
            node.pause_seconds, node.may_restart = 5, True
        names = " and ".join(node.id for node in lost)
        self.wait_for(f"{names} returned, writes work", self.accepts_writes)
        recovery_seconds = time.monotonic() - returned_at
        self.wait_until_healthy(f"{names} down for {seconds} s", since=returned_at)
        for node in self.nodes:
            node.may_restart = False
        if self.options.jar and recovery_seconds > RECOVERY_SECONDS:
            raise SystemExit(f"FAILED: writes worked only after {recovery_seconds:.0f} s")

    def stall(self) -> None:
        """Let the fake's consensus hang. The core nodes must restart one at a time, until it accepts writes again."""
        self.nodes[0].get("/fake/stall", change=b"{}")
        failing = "aether_infra_writes_failing 1"
        self.wait_for(
            "failing writes published", lambda: any(failing in node.metrics() for node in self.nodes)
        )

        def has_recovered() -> bool:
            running = [node for node in self.nodes if node.java()]
            assert len(running) >= len(self.nodes) - 1, "two nodes restart at the same time"
            assert any(node.serves(self.application_path) for node in running), "the application is down"
            return self.accepts_writes()

        self.wait_for("writes work", has_recovered)
        self.wait_until_healthy("a stalled consensus repaired", len(self.nodes) - 1)

    def accepts_writes(self) -> bool:
        """Whether a write to the leader reaches a quorum of the core nodes."""
        value = str(time.monotonic())
        leaders = [node for node in self.nodes if node.address and node.leader() == node.id]
        if len(leaders) != 1 or not leaders[0].write(value):
            return False
        time.sleep(0.5)
        return list(self.pool.map(Node.read, self.nodes)).count(value) > len(self.nodes) // 2

    def isolate(self) -> None:
        """Restart a node before the others have dropped it. Its supervisor must restart it again."""
        node = self.nodes[-1]
        settings = node.definition.containers[0]["environment"]
        correct, settings["REJOIN_SECONDS"] = settings["REJOIN_SECONDS"], "1"
        self.kill_containers({node: 1})
        settings["REJOIN_SECONDS"] = correct
        self.wait_until_healthy(f"{node.id} returned too early, and started again")

    def roll(self, stack: str = "") -> None:
        """Replace all nodes one at a time, as Terraform does when it applies a stack.

        Args:
            stack: Terraform JSON with the new nodes; default: the same. Nodes that it lacks keep running.
        """
        definitions = read_definitions(Path(stack)) if stack else [node.definition for node in self.nodes]
        nodes = {node.id: node for node in self.nodes}
        for number, definition in enumerate(definitions):
            if definition.id in nodes:
                self.replace(nodes[definition.id], definition)
            else:
                for old in nodes.values():
                    old.may_restart = True
                node = Node(number, definition, self.options)
                self.nodes.append(node)
                node.start()
                self.wait_until_healthy(f"{node.id} created", len(nodes) // 2 + 1)

    def expect_closed(self) -> None:
        """Wait until no core node admits a node without the secret. The client key must not read the settings."""
        closed = 'aether_infra_problem{cause="open-port"} 0'
        self.wait_for("cluster ports closed", lambda: all(closed in node.metrics() for node in self.nodes))
        client_key = stacks.SECRETS["AETHER_CLIENT_KEY"]
        assert {node.get(f"{API}/config", key=client_key)[0] for node in self.nodes} == {HTTPStatus.FORBIDDEN}

    def change_secret(self) -> None:
        """Change the stored secret. A node that restarts with it must say that it cannot join, until `admit`."""
        stacks.SECRETS["AETHER_CLUSTER_SECRET"] = secret = secrets.token_hex()
        for node in (*self.nodes, *self.workers):
            for container in node.definition.containers:
                container["environment"]["AETHER_CLUSTER_SECRET"] = secret
        first = self.nodes[0]
        with self.excluding(first, first.definition):
            refusal = b"cannot start: the running core nodes have another AETHER_CLUSTER_SECRET"
            self.wait_for(f"{first.id} has refused to start", lambda: refusal in first.log.read_bytes())

    def revert_first(self, stack: str) -> None:
        """Give the first node the stack of 0.14.0. It runs under a core node's id, but must not join until `admit`."""
        first = self.nodes[0]
        with self.excluding(first, read_definitions(Path(stack))[0]):
            self.wait_for(f"{first.id} is live", lambda: first.get("/health/live")[0] == HTTPStatus.OK)
            time.sleep(JOIN_SECONDS / self.options.time_factor)

    @contextmanager
    def excluding(self, node: Node, definition: stacks.NodeDefinition) -> Iterator[None]:
        """Restart a node that the others must keep out during the block, and then follow the remedy."""
        others = [each for each in self.nodes if each is not node]
        processes, starts = list(map(Node.java, others)), node.starts
        node.definition, node.settings, node.may_restart = definition, definition.environment, True
        node.stopping.set()
        self.wait_for(f"{node.id} is replaced", lambda: node.starts > starts)
        yield
        assert not node.is_ready()
        assert all(each.serves(self.application_path) for each in others)
        self.admit()
        self.wait_until_healthy(f"{node.id} admitted", len(others))
        node.may_restart = False
        assert processes == list(map(Node.java, others)), "another node has restarted"

    def admit(self) -> None:
        """Run `key admit` against the last core node."""
        node = self.nodes[-1]
        url = f"http://{node.address}:{node.settings['MANAGEMENT_PORT']}"
        command = [sys.executable, "-m", "aether_infra.cli", "key", "admit", "--url", url]
        subprocess.run(command, env=os.environ | {"AETHER_API_KEY": OPERATOR_KEY}, check=True, timeout=600)

    def scale(self, stack: str) -> None:
        """Add nodes as Kubernetes does: all at once. Running containers see new files, but no new variables."""
        quorum = len(self.nodes) // 2 + 1
        for number, definition in enumerate(read_definitions(Path(stack))):
            if number < len(self.nodes):
                node = self.nodes[number]
                node.definition, node.settings, node.may_restart = definition, definition.environment, True
                node.write_files(definition.containers[0])
            else:
                self.nodes.append(Node(number, definition, self.options))
                self.nodes[-1].start()
        self.wait_until_healthy(f"scaled to {len(self.nodes)} nodes", quorum)

    def replace(self, node: Node, definition: stacks.NodeDefinition) -> None:
        """Stop a node, and start it with another definition."""
        starts, node.is_planned, node.pause_seconds = node.starts, True, 5
        node.definition, node.settings = definition, definition.environment
        stopped_at = time.monotonic()
        node.stopping.set()
        while node.starts == starts:
            time.sleep(0.1)
        if node.exit_status != SIGTERM_STATUS:
            raise SystemExit(f"{node.id} FAILED to exit on SIGTERM: exit status {node.exit_status}")
        event, quorum = f"{node.id} stopped with SIGTERM and replaced", len(self.nodes) // 2 + 1
        self.wait_until_healthy(event, quorum, stopped_at)

    def resize(self) -> None:
        """Wait until every node has the new cluster size. The existing nodes restart themselves to get it."""
        size, since = len(self.nodes), time.monotonic()
        while any(node.size() != size for node in self.nodes):
            ready = sum(map(Node.is_ready, self.nodes))
            if ready <= size // 2 or time.monotonic() - since > self.options.limit:
                raise SystemExit(f"FAILED to count {size} core nodes: {ready} ready")
            time.sleep(2.5 / self.options.time_factor)
        self.wait_until_healthy(f"all nodes count {size} core nodes", size // 2 + 1, since)
        for node in self.nodes:
            node.may_restart = False

    def delete(self, count: str) -> None:
        """Delete the last nodes, all at the same time."""
        deleted = self.nodes[-int(count) :]
        del self.nodes[-int(count) :]
        for node in deleted:
            node.is_planned, node.pause_seconds = True, FOREVER
            node.stopping.set()
        while any(node.address for node in deleted):
            time.sleep(0.1)
        self.wait_until_healthy(f"{len(deleted)} nodes deleted", len(self.nodes) // 2 + 1)

    def restart(self, late_seconds: str = "0") -> None:
        """Kill all containers, and start all nodes but the first in the same second.

        The cluster's state is lost, but the application returns if the nodes have volumes.

        Args:
            late_seconds: delay after the first node.
        """
        first, *others = self.nodes
        self.kill_containers({first: 5, **dict.fromkeys(others, 5 + int(late_seconds))})
        self.has_state = False
        self.wait_until_healthy(f"all nodes restarted, the first one {late_seconds} s before the others")

    def kill_containers(self, pauses: Mapping[Node, int]) -> None:
        """Kill the containers of some nodes with SIGKILL. Each one is replaced after a pause in seconds."""
        starts = {node: node.starts for node in pauses}
        for node, seconds in pauses.items():
            node.is_planned, node.pause_seconds = True, seconds
            os.kill(containers.first_process(node.containers[0].process.pid), signal.SIGKILL)
        while any(node.starts == number for node, number in starts.items()):
            time.sleep(0.1)

    def wait_until_healthy(self, event: str, min_ready: int = 0, since: float | None = None) -> None:
        """Wait until all core nodes are ready, know the same leader, and have the cluster's state.

        Args:
            event: the event to log.
            min_ready: how many nodes must be ready all the time.
            since: when it happened; default: now.
        """
        started_at, fewest, leaderless = since or time.monotonic(), len(self.nodes), 0.0
        while True:
            ready = list(self.pool.map(Node.is_ready, self.nodes))
            leaders = list(self.pool.map(Node.leader, self.nodes))
            states = list(self.pool.map(Node.has_state, self.nodes))
            serving = list(self.pool.map(lambda node: node.serves(self.application_path), self.nodes))
            fewest, seconds = min(fewest, sum(ready)), time.monotonic() - started_at
            leading = [
                leader
                for node, leader, up in zip(self.nodes, leaders, ready, strict=True)
                if up and leader == node.id
            ]
            if not any(leaders.count(leader) > len(leaders) // 2 for leader in leading):
                leaderless = seconds
            is_healthy = (
                all(ready) and leaders == leaders[:1] * len(leaders) and leaders[0] not in {"", "none"}
            )
            if is_healthy and all(serving) and (all(states) or not self.has_state):
                break
            if seconds > self.options.limit or fewest < min_ready:
                raise SystemExit(
                    f"{event}: FAILED after {seconds:.0f} s: {ready=} {leaders=} {states=} {serving=}"
                )
            time.sleep(2.5 / self.options.time_factor)
        count = f"{fewest} of {len(ready)}"
        log(
            f"{event}: healthy after {seconds:.0f} s, leader {leaders[0]} after {leaderless:.0f} s, "
            f"at least {count} ready"
        )
        if not self.has_state:
            threshold = {"metric": "kept", "warning": 1, "critical": 2}
            self.nodes[0].get(f"{API}/thresholds", change=threshold)
            self.has_state = True
            self.wait_until_healthy("a setting stored")


def read_definitions(stack: Path) -> list[stacks.NodeDefinition]:
    """Read the core nodes from a file with the Terraform JSON of a stack."""
    return stacks.read_core_nodes(json.loads(stack.read_text(encoding="utf-8")))


def read_artifact(jar: Path) -> str:
    """The Maven coordinates in the manifest of a slice JAR."""
    with zipfile.ZipFile(jar) as archive:
        manifest = archive.read("META-INF/MANIFEST.MF").decode().replace("\r", "").replace("\n ", "")
    match = re.search(r"^Slice-Artifact: *(\S+)", manifest, re.MULTILINE)
    if not match:
        raise SystemExit(f"{jar} is not a slice JAR: its manifest has no Slice-Artifact")
    return match[1]


def fields(content: Any, path: str = "") -> list[str]:
    """The fields of a JSON document."""
    if isinstance(content, dict):
        return sorted(field for name, value in content.items() for field in fields(value, f"{path}.{name}"))
    if isinstance(content, list):
        return sorted({field for value in content for field in fields(value, f"{path}[]")})
    return [path] if path else []


def serve_dns(nodes: Sequence[Node]) -> None:
    """Serve DNS records for the running nodes."""
    server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    server.bind((GATEWAY, 53))
    while True:
        query, client = server.recvfrom(512)
        failure = next((node.dns_failure for node in nodes if node.address == client[0]), "")
        if failure == "drop":
            continue
        end = query.index(b"\0", 12)
        name, is_ipv4 = query[12:end], query[end + 1 : end + 3] == b"\0\1"
        running = {encode_name(node.definition.host): node.address for node in nodes if node.address}
        address = running.get(name.lower())
        answer = b""
        if address and is_ipv4:
            answer = b"\xc0\x0c\0\1\0\1" + (10).to_bytes(4) + b"\0\4" + socket.inet_aton(address)
        flags = b"\x81\x80" if address else b"\x81\x83"
        if failure == "servfail":
            flags, answer = b"\x81\x82", b""
        counts = b"\0\1\0" + bytes([bool(answer)]) + bytes(4)
        server.sendto(query[:2] + flags + counts + query[12 : end + 5] + answer, client)


def encode_name(name: str) -> bytes:
    """Encode a host name in DNS wire format, without the final null byte."""
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))


def main(
    cluster_class: type[Cluster] = Cluster, fake_java: Path = containers.FAKES / "container_bin"
) -> None:
    """Parse the command line, enter new namespaces, and run the steps."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("stack", type=Path, help="Terraform JSON of a stack")
    steps = "start, deploy, roll[=STACK], scale=STACK, resize, delete=COUNT, kill=SECONDS, crash, cut=SECONDS, isolate"
    parser.add_argument(
        "steps",
        nargs="+",
        help=f"{steps}, restart[=SECONDS], drift, stick[=lose], scrape, forget, load, count, worker, "
        "stall, outage=SECONDS",
    )
    parser.add_argument("--jar", type=Path, help="the JAR of a real node; default: a fake")
    parser.add_argument("--java", type=Path, default=shutil.which("java"), help="default: the one in PATH")
    parser.add_argument(
        "--application", type=Path, help="a slice JAR that serves GET /ping; default: a generated one"
    )
    parser.add_argument("--limit", type=float, default=300, help="timeout of each step, in seconds")
    parser.add_argument("--logs", type=Path, required=True, help="directory for the nodes' output")
    options = parser.parse_args()
    if "IN_NAMESPACES" not in os.environ:
        command = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        environment = os.environ | {"IN_NAMESPACES": "yes"}
        os.execvpe(command[0], [*command, sys.executable, *sys.orig_argv[1:]], environment)  # noqa: S606

    threading.excepthook = lambda error: (sys.excepthook(*error[:3]), os._exit(1))
    options.logs.mkdir(exist_ok=True)
    options.failures = []
    options.application_path = os.environ.get("AETHER_SLICE_PATH", "/ping")
    if options.jar and not options.application:
        options.application = build_ping(options.logs, options.java.resolve(), options.jar)
        options.application_path = "/ping/you"
    elif not options.application:
        options.application = options.logs / "hello.jar"
        with zipfile.ZipFile(options.application, "w") as jar:
            jar.writestr("META-INF/MANIFEST.MF", "Slice-Artifact: org.example:hello:1.0.0\n")
            jar.writestr("META-INF/slice/Hello.manifest", "")
    options.time_factor = 1 if options.jar else 5
    options.directories = {containers.FAKES, Path(sys.base_prefix)}
    if options.jar:
        options.java = options.java.resolve()
        options.directories.add(options.java.parents[1])
    else:
        options.java = fake_java / "java"
    definitions = read_definitions(options.stack)

    run("mount -t tmpfs tmpfs /run")
    WORK.mkdir()
    # A bridge without a MAC address borrows one from a member, and drops packets when that member is removed.
    run("ip link add name cluster address 02:00:00:00:00:01 type bridge")
    run(f"ip address add {GATEWAY}/16 dev cluster")
    for address in (CREDENTIALS_ADDRESS, S3_ADDRESS):
        run(f"ip address add {address}/32 dev cluster")
    run("ip link set cluster up")
    options.store = BundleStore()
    steps = cluster_class(definitions, options)
    threading.Thread(target=serve_dns, args=[steps.nodes], daemon=True).start()
    for step in options.steps:
        name, _, argument = step.partition("=")
        getattr(steps, name)(*[argument] if argument else [])
        if options.failures:
            raise SystemExit(f"FAILED: restarted without cause: {', '.join(options.failures)}")
        log(f"passed: {step}")


if __name__ == "__main__":
    main()
