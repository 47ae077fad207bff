"""Further steps for `local_cluster.py`, which depend on the consensus of real nodes. They use the real CLI."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from http import HTTPStatus
from pathlib import Path

from attrs import evolve
from local_cluster import OPERATOR_KEY, Cluster, Node, log, main, read_artifact
from probe_slice import build_probe, change_version, pad_jar

from aether_infra.applications.desired import SharedState
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.cluster.jvm_report import JvmReport, Repairs
from aether_infra.errors import AetherInfraError
from aether_infra.operations.health import check_cluster
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

CLI = (Path(sys.executable).with_name("aether-infra"),)
DETECTION_SECONDS = 45
"""Time for both sides of a partition to drop each other."""
MINORITY_SECONDS = 40
"""Time for which writes are sent to the minority."""
HEALTHY_SECONDS = 120
"""Time from the start of the lost core nodes' containers until `status` is healthy."""


def url_of(node: Node) -> str:
    return f"http://{node.address}:{node.settings['MANAGEMENT_PORT']}"


def call_probe(node: Node) -> str | int:
    """The build that has handled a request to a node, or the HTTP status of the failure."""
    status, content = node.get("/hello/you", port=node.application_port, change=b"{}")
    return content["message"] if status == HTTPStatus.OK else status


def try_cli(
    node: Node, *arguments: str | Path, program: Sequence[str | Path] = CLI
) -> subprocess.CompletedProcess[str]:
    done = subprocess.run(
        [*program, *arguments, "--url", url_of(node)],
        env=os.environ | {"AETHER_API_KEY": OPERATOR_KEY},
        capture_output=True,
        text=True,
        check=False,
        timeout=700,
    )
    log(done.stderr + done.stdout)
    return done


def deploy_with_cli(node: Node, files: Sequence[Path], *options: str) -> None:
    try_cli(node, "app", "deploy", *files, *options, "--timeout", "300").check_returncode()


class RealCluster(Cluster):
    """A cluster of real nodes. A step's `number` is the position of a core node, starting at 1."""

    build = ""
    problems: Sequence[str] = ()

    def deploy_probe(self, through: Node | None = None) -> None:
        """Deploy a new build of the probe with `aether-infra app deploy`."""
        self.build = f"build {time.monotonic():.0f}"
        files = build_probe(self.build, self.options.logs, self.options.java, self.options.jar)
        # Aether discards the path parameter of a POST, which the probe does not read.
        deploy_with_cli(through or self.nodes[0], files, "--allow-defects")
        log(f"{self.build} deployed")

    def update(self) -> None:
        """Deploy the next version of the probe. It must replace the first one on every core node."""
        self.build = "second version"
        jar, _ = build_probe(self.build, self.options.logs, self.options.java, self.options.jar)
        deploy_with_cli(self.nodes[0], change_version(jar, "1.1.0"))
        self.wait_for_status()
        (application,) = json.loads(try_cli(self.nodes[0], "app", "list", "--json").stdout)
        instances = {node.id: "ACTIVE" for node in self.nodes}
        assert application == {
            "application": "com.example:demo",
            "complete": True,
            "slices": [{"artifact": "com.example:demo-hello:1.1.0", "wanted": 3, "instances": instances}],
            "rollback_target": "com.example:demo:1.0.0",
        }

    def check_history(self) -> None:
        """The metrics that the nodes store for two hours must have no counter of a method that has been called."""
        self.wait_for_status()
        for node in self.nodes:
            assert "demo-hello" in str(node.get("/api/invocation-metrics")[1])
            names = node.get("/api/metrics")[1]["load"][node.id]
            assert "heap.used" in names
            assert not [name for name in names if "demo-hello" in name]
            assert 'aether_infra_problem{cause="metrics-agent"} 0' in node.metrics()

    def check_repairs(self) -> None:
        """The CLI must learn that every node has the repairs, and the size of its heap."""
        api = ManagementApi.connect(url_of(self.nodes[0]), OPERATOR_KEY)
        expected = [JvmReport(Repairs.APPLIED, 256)] * len(self.nodes)

        def have_all_reported() -> bool:
            reports = read_jvms(api, SharedState.read(api), read_membership(api)).confirmed.values()
            return [evolve(each, used_mib=None) for each in reports] == expected

        self.wait_for("all nodes report the repairs", have_all_reported)

    def fail_update(self) -> None:
        """Deploy a version that cannot start. The previous one must serve again."""
        jar, _ = build_probe("broken version", self.options.logs, self.options.java, self.options.jar)
        failed = try_cli(self.nodes[0], "app", "deploy", *change_version(jar, "1.2.0", is_broken=True))
        assert failed.returncode == 1
        assert "Failed to load class: demo.NoFactory" in failed.stderr
        self.wait_for_status()

    def delete_probe(self) -> None:
        """Delete the probe. No application may remain."""
        try_cli(self.nodes[0], "app", "delete", "demo", "--yes").check_returncode()
        assert json.loads(try_cli(self.nodes[0], "app", "list", "--json").stdout) == []

    def deploy_large(self) -> None:
        """Deploy the application in a JAR of 1 MiB, which Aether spreads over the nodes in parts of 64 KiB."""
        self.options.application = pad_jar(self.options.application, self.options.logs / "large.jar", 2**20)
        self.deploy()

    def mix_sdks(self) -> None:
        """Deploy a slice of a later SDK than the probe's. Both must serve, also after a restart of all nodes."""
        blueprint = self.options.logs / "blueprint.toml"
        slices = f'[[slices]]\nartifact = "{read_artifact(self.options.application)}"\ninstances = 3\n'
        blueprint.write_text(f'id = "org.example:app:1.0.0"\n{slices}', encoding="utf-8")
        deploy_with_cli(self.nodes[0], [self.options.application, blueprint])
        assert "conflicts with loaded version" in self.nodes[0].log.read_text(encoding="utf-8")
        self.application_path = self.options.application_path
        self.wait_until_healthy("a slice of another SDK deployed")
        self.wait_for_status()
        self.restart()
        self.wait_for_status()

    def is_healthy(self) -> bool:
        """Whether every core node passes the load balancer's check, and `status` finds no problem through it."""
        problems = [f"{node.id} does not serve" for node in self.nodes if not node.serves("")]
        for node in self.nodes:
            try:
                problems = (
                    problems or check_cluster(ManagementApi.connect(url_of(node), OPERATOR_KEY)).problems
                )
            except AetherInfraError as error:
                problems = [str(error)]
        if problems and problems != self.problems:
            log("; ".join(problems))
        self.problems = problems
        return not problems

    def wait_for_status(self) -> None:
        """Wait until the cluster is healthy. Every core node must then serve the latest build."""
        self.wait_for("status is healthy", self.is_healthy)
        builds = list(map(call_probe, self.nodes))
        assert set(builds) == {self.build}, f"{builds} serve instead of {self.build}"

    def split(self, number: str) -> None:
        """Cut off a core node, and heal the partition. Meanwhile it must commit nothing, and get no requests."""
        node, majority = self.single_out(number)
        processes = list(map(Node.java, majority))
        node.block([each.number for each in majority])
        for each in majority:
            each.block([node.number])
        time.sleep(DETECTION_SECONDS)
        value, until = f"minority {time.monotonic()}", time.monotonic() + MINORITY_SECONDS
        while time.monotonic() < until:
            assert not node.write(value), "the minority has confirmed a write"
            assert node.read() != value, "the minority has applied a write"
            time.sleep(1)
        assert not node.serves(""), "the minority gets requests"
        self.wait_for("the majority commits", lambda: majority[0].write("majority"))
        for each in self.nodes:
            each.block(())
        self.wait_for_status()
        assert len(set(map(Node.leader, self.nodes))) == 1, "there are two leaders"
        assert processes == list(map(Node.java, majority)), "a node of the majority has restarted"

    def redeploy(self, number: str) -> None:
        """Deploy a changed JAR of the same version while a core node returns, and then restart that node."""
        node, others = self.single_out(number)
        self.take_down([node], 1)
        self.wait_for(f"{node.id} is starting", node.java)
        self.deploy_probe(others[0])
        self.wait_for_status()
        self.take_down([node], 1)
        self.wait_for_status()

    def recover(self, number: str) -> None:
        """Kill all core nodes but one for three minutes. The cluster must be healthy soon after their return."""
        self.take_down(self.single_out(number)[1], 180)
        returned_at = time.monotonic()
        self.has_state = False  # The survivor restarts too, so only the applications return.
        self.wait_for_status()
        assert time.monotonic() - returned_at <= HEALTHY_SECONDS

    def execute(self) -> None:
        """Wait until every core node runs the requests that it receives."""

        def executes(node: Node) -> bool:
            _, content = node.get(self.application_path, port=node.application_port)
            return bool(content) and node.id in content.values()

        self.wait_for(f"{len(self.nodes)} nodes execute requests", lambda: all(map(executes, self.nodes)))

    def single_out(self, number: str) -> tuple[Node, list[Node]]:
        """One core node, and the others. From now on, their supervisors may restart them."""
        for node in self.nodes:
            node.may_restart = True
        chosen = self.nodes[int(number) - 1]
        return chosen, [node for node in self.nodes if node is not chosen]

    def take_down(self, nodes: Sequence[Node], seconds: int) -> None:
        """Kill some nodes, and return when the platform starts them again."""
        self.kill_containers(dict.fromkeys(nodes, seconds))
        for node in nodes:
            node.pause_seconds = 5
        log(f"{' and '.join(node.id for node in nodes)} returned at {time.strftime('%X')}")


if __name__ == "__main__":
    main(RealCluster)
