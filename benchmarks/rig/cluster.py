"""Three real nodes with CPU quotas and an application: ours, or plain Aether as the control."""

import argparse
import json
import math
import os
import sys
import time
from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, Literal

from attrs import evolve, field, frozen
from local_cluster import Cluster, Node, log, run
from real_cluster import deploy_with_cli
from stacks import SECRETS, SMALL_HEAP, NodeDefinition

from rig.application import LIGHT_PATH, build_application
from rig.cpu import CpuGroup

UPSTREAM_OPTIONS = (
    "-Xmx512m -XX:+UseZGC -Djava.net.preferIPv4Stack=true -Djdk.virtualThreadScheduler.parallelism=8"
)
UPSTREAM_COMMAND = (
    "exec java $JAVA_OPTS -jar /app/aether-node.jar --config=/app/aether.toml --node-id=$NODE_ID "
    "--port=$CLUSTER_PORT --management-port=$MANAGEMENT_PORT --peers=$PEERS"
)
"""What `aether/docker/aether-node/Dockerfile` of 1.0.0-alpha runs on up to eight cores."""
UPSTREAM_VARIABLES = ("NODE_ID", "CLUSTER_PORT", "MANAGEMENT_PORT", "PEERS", "CORE_MAX")
UPSTREAM_SETTINGS = (
    '[cluster]\ntls = false\n[slice]\nrepositories = ["builtin"]\n[app-http]\nenabled = true\n'
)
"""The image's file without its test fixtures: a key, a topic, a database and a Docker provider."""
STAGGER_SECONDS = 5
"""Nodes that start together often elect no leader."""


@frozen
class Setup:
    """What the nodes of a cluster run."""

    kind: Literal["ours", "control"]
    vcpus: float
    java_options: str = ""
    limit: int | None = None
    """`max_concurrent_requests`."""
    has_workers: bool = False
    cluster: dict[str, Any] = field(factory=dict)
    """Further fields of `AetherCluster`."""
    released: str = ""
    """The version of this project whose nodes and CLI run; empty for this checkout."""
    is_rc4: bool = False

    @property
    def title(self) -> str:
        """The name of the cluster in a table."""
        return f"{self.kind}, limit {self.limit}" if self.limit else self.kind

    def apply(self, node: NodeDefinition) -> NodeDefinition:
        """Adapt a node of a Fargate stack. It gets back its full heap."""
        (container,) = node.containers
        environment = dict(node.environment)
        java_options = environment["JAVA_OPTS"].removesuffix(SMALL_HEAP)
        if self.kind == "control":
            java_options = UPSTREAM_OPTIONS
            environment = {name: environment[name] for name in UPSTREAM_VARIABLES}
            environment["AETHER_API_KEYS"] = SECRETS["AETHER_API_KEYS"]
            container = {name: container[name] for name in ("name", "data", "stopTimeout")}
            container["command"] = ["sh", "-c", UPSTREAM_COMMAND]
            container["files"] = {"/app/aether.toml": UPSTREAM_SETTINGS}
        environment["JAVA_OPTS"] = f"{java_options} {self.java_options}"
        return evolve(node, containers=[container | {"environment": environment}])


class BenchmarkCluster(Cluster):
    """The counterpart of `launch`. Each benchmark adds its measurements as methods."""

    def __init__(self, definitions: Sequence[NodeDefinition], options: argparse.Namespace) -> None:
        self.setup = Setup(**json.loads((options.logs / "setup.json").read_bytes()))
        self.is_ours = self.setup.kind == "ours"
        self.groups: list[CpuGroup] = []
        super().__init__(list(map(self.setup.apply, definitions)), options)

    def serve(self, group_prefix: str) -> None:
        """Start the cluster, and execute the calls on standard input. All other output goes to standard error."""
        results = os.fdopen(os.dup(sys.stdout.fileno()), "w")
        os.dup2(sys.stderr.fileno(), sys.stdout.fileno())
        log(f"{self.setup} at {time.strftime('%X')}")
        run("ip link set lo up")
        self.group_prefix = group_prefix
        for node in self.nodes:
            # Whole cores speed up the start, and Java counts the same number of processors.
            self.confine(node, math.ceil(self.setup.vcpus))
        self.start()
        self.deploy()
        self.prepare()
        for group in self.groups:
            group.limit(self.setup.vcpus)
        for method, arguments in map(json.loads, sys.stdin):
            print(json.dumps(getattr(self, method)(**arguments)), file=results, flush=True)

    def confine(self, node: Node, vcpus: float) -> None:
        """Give the containers of a node a CPU quota."""
        group = CpuGroup(f"{self.group_prefix}-{node.id}")
        group.limit(vcpus)
        self.groups.append(group)
        node.wrapper = group.wrapper
        node.volumes += group.volumes
        node.image_environment = {"PATH": f"{node.java_directory}:/usr/sbin:/usr/bin:/sbin:/bin"}
        node.may_restart = True

    def create_worker(self) -> Node:
        """A worker with the settings and the quota of a core node. It has not been started."""
        worker = super().create_worker()
        worker.definition = self.setup.apply(worker.definition)
        self.confine(worker, self.setup.vcpus)
        return worker

    def add_worker(self) -> Node:
        """Start a worker."""
        worker = self.create_worker()
        worker.start()
        return worker

    @property
    def health_check(self) -> dict[str, Any]:
        """That of the stack's target group."""
        (group,) = json.loads(self.options.stack.read_bytes())["resource"]["aws_lb_target_group"].values()
        return group["health_check"]

    def prepare(self) -> None:
        """Do what the benchmark needs before the quotas apply."""

    def start(self) -> None:
        """Form the cluster."""
        if self.is_ours:
            super().start()
            return
        for node in self.nodes:
            node.start()
            self.wait_for(f"{node.id} is live", lambda node=node: is_live(node))
            time.sleep(STAGGER_SECONDS)
        self.wait_for("formation", lambda: all(node.leader() not in {"", "none"} for node in self.nodes))

    def deploy(self) -> None:
        """Deploy the application, and log whether it sees the CPU limit."""
        files = build_application(self.options.logs, self.options.jar)
        if self.is_ours:
            deploy_with_cli(self.nodes[0], files)
        else:
            self.options.application = files[0]
            self.apply_blueprint()
        self.wait_for("the application serves", lambda: all(map(runs_application, self.nodes)))
        _, content = self.nodes[0].get("/hello/processors", port=self.nodes[0].application_port)
        log(f"processors that Java counts: {content['message']}")


def is_live(node: Node) -> bool:
    """Whether the management port responds."""
    return bool(node.address) and node.get("/health/live", timeout_seconds=5)[0] == HTTPStatus.OK


def runs_application(node: Node) -> bool:
    """Whether the application responds."""
    return node.get(LIGHT_PATH, port=node.application_port)[0] == HTTPStatus.OK
