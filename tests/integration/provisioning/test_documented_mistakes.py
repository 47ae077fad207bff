"""Makes each mistake of "Review a change" with each tool, on a real Kubernetes API server.

Where the page says that it is blocked, the command really runs, and must fail for that reason without stopping a pod.
Where it says "no", Terraform must accept the plan. The other platforms' checks of the quorum and of the account meet
their mistakes in `tests/integration/rollout/`, `test_degraded.py` and `test_account_pins.py`.
"""

import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from attrs import define, field, frozen
from cdktf import App, LocalBackend, TerraformStack
from control_plane import wait_until
from kubernetes_nodes import start_pod
from protections_page import COLUMNS, promises, read_table
from real_terraform import TIMEOUT_SECONDS
from remedy_rig import CONFIG, STACK, Operator, open_operator

from aether_infra.cli.target_options import Target
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.kubernetes import AetherWorkload, KubernetesProvider
from aether_infra.operations.connection import open_access
from aether_infra.operations.restart_lock import hold_lock
from aether_infra.output.directory import read_stack

pytestmark = pytest.mark.timeout(1800)
KEYS = {
    "name": "cluster.name",
    "core_nodes": "cluster.nodes",
    "application_port": "app-http.port",
    "image": "cloud.image",
    "java_options": "cloud.java_opts",
    "protect": "cloud.protect",
    "namespace": "cloud.kubernetes.namespace",
    "single_host": "cloud.kubernetes.single_host",
}
"""The key of `aether.toml` for each argument of the construct."""
UPDATE = {"java_options": "-Dstage=next"}
PROTECTED = "Instance cannot be destroyed"


@define
class Cluster:
    """Five core nodes, from a file or from a team's stack."""

    operator: Operator
    namespace: str
    directory: Path
    state: Path
    undo: ExitStack = field(factory=ExitStack)

    def configure(self, **changes: Any) -> None:
        arguments = {"name": self.namespace, "namespace": self.namespace, "image": DEFAULT_IMAGE}
        arguments |= {"core_nodes": 5, "single_host": True, **changes}
        if self.directory == STACK:
            self.operator.config = CONFIG | {
                "cloud.kubernetes.max_nodes": None,
                "cloud.state.stacks.kubernetes-workload.path": str(self.state),
            }
            self.operator.configure({KEYS[name]: value for name, value in arguments.items()})
            (STACK / "cdk.tf.json").unlink(
                missing_ok=True
            )  # As in a pipeline, there is no earlier synthesis.
            assert self.operator.cli("synth") == 0
            return
        app = App(outdir=str(self.directory.parents[1].resolve()))
        stack = TerraformStack(app, self.directory.name)
        LocalBackend(stack, path=str(self.state))
        KubernetesProvider(stack, "kubernetes", config_path=str(self.operator.kubeconfig))
        AetherWorkload(stack, "nodes", **arguments)
        app.synth()

    def terraform(self, words: str) -> tuple[int, str]:
        verb, *options = words.split()
        command = ["terraform", f"-chdir={self.directory}", verb, "-input=false", "-no-color", *options]
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)
        return done.returncode, done.stderr

    def list_pods(self) -> set[str]:
        pods = self.operator.core.list_namespaced_pod(self.namespace).items
        return {pod.metadata.uid for pod in pods if not pod.metadata.deletion_timestamp}

    def replace_state(self, content: bytes) -> None:
        self.undo.callback(self.state.write_bytes, self.state.read_bytes())
        self.state.write_bytes(content)


def replace_stateful_set(cluster: Cluster) -> None:
    [name] = read_stack(cluster.directory)["resource"]["kubernetes_stateful_set_v1"]
    option = f"-replace=kubernetes_stateful_set_v1.{name}"
    cluster.undo.enter_context(patch.dict(os.environ, TF_CLI_ARGS_plan=option))


def switch_cluster(cluster: Cluster) -> None:
    """In another Kubernetes cluster, the namespace has another UID than in the state."""
    uid = cluster.operator.core.read_namespace(cluster.namespace).metadata.uid
    cluster.replace_state(cluster.state.read_bytes().replace(uid.encode(), b"another-uid"))


def start_restart(cluster: Cluster) -> None:
    if cluster.directory == STACK:
        access = cluster.undo.enter_context(open_access(Target().find()))
        cluster.undo.enter_context(hold_lock(access))


def fail_first_pod(cluster: Cluster) -> None:
    core = cluster.operator.core
    start_pod(core, core.read_namespaced_pod("aether-node-0", cluster.namespace), is_ready=False)
    wait_until(
        lambda: core.read_namespaced_endpoints("aether", cluster.namespace).subsets[0].not_ready_addresses
    )


@frozen
class Mistake:
    """What a user does, and a pattern for the errors that stop them."""

    error: str
    changes: dict[str, Any] = field(factory=dict)
    prepare: Callable[[Cluster], None] = lambda _: None
    command: str = "deploy"


MISTAKES = {
    "Deleting or replacing": Mistake(PROTECTED, prepare=replace_stateful_set),
    "Removing core nodes": Mistake(PROTECTED, {"core_nodes": 3}),
    "Changing the nodes' ports": Mistake(PROTECTED, {"application_port": 9000}),
    "Restarting the whole": Mistake("the whole cluster", {"image": DEFAULT_IMAGE.replace("alpha", "rc4")}),
    "Deploying while": Mistake("is restarting nodes", UPDATE, start_restart),
    "Deploying with the credentials": Mistake(
        "different Kubernetes cluster|another-uid", {"protect": False}, switch_cluster
    ),
    "Deploying with the state": Mistake("belongs to the cluster", {"name": "billing", "protect": False}),
    "Starting from an empty state": Mistake(
        "a cluster named shop exists", prepare=lambda each: each.replace_state(b"")
    ),
    "Setting `protect": Mistake("no longer protected", {"protect": False}),
    "Destroying a protected": Mistake(
        "set protect to false|is named shop", command="destroy --confirm staging"
    ),
    "Destroying an unprotected": Mistake("another-uid", {"protect": False}, switch_cluster, "destroy"),
    # This one leaves an unfinished update, so it comes last.
    "Restarting a core node": Mistake("aether-node-0 is not ready", UPDATE, fail_first_pod),
}
"""By the start of their rows."""


@pytest.fixture(scope="module")
def operator(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    with open_operator(tmp_path_factory.mktemp("mistakes")) as operator:
        shutil.copy(operator.kubeconfig, os.environ["KUBECONFIG"])
        yield operator


def attempt(cluster: Cluster, column: str, mistake: Mistake, *, applies: bool) -> tuple[int, str]:
    if column == "cli":
        return cluster.operator.cli(mistake.command), cluster.operator.output
    mode = "" if mistake.command == "deploy" else "-destroy"
    code, output = cluster.terraform(f"plan {mode} -out=saved")
    return cluster.terraform("apply saved") if applies and not code else (code, output)


def test_every_row_has_a_mistake() -> None:
    assert [row for row in read_table() if not row.startswith(tuple(MISTAKES))] == []


@pytest.mark.parametrize(
    ("namespace", "directory", "columns"),
    [
        pytest.param("shop", STACK, COLUMNS[:2], id="file", marks=pytest.mark.weekly),
        pytest.param("team", Path("team/stacks/team"), COLUMNS[2:], id="team"),
    ],
)
def test_each_mistake_ends_as_the_page_says(
    namespace: str, directory: Path, columns: tuple[str, ...], operator: Operator
) -> None:
    cluster = Cluster(operator, namespace, directory, Path(f"{namespace}.tfstate").resolve())
    cluster.configure()
    for command in ("init", "apply -auto-approve"):
        code, output = cluster.terraform(command)
        assert code == 0, output
    pods = cluster.list_pods()
    surprises = []
    for row, mistake in MISTAKES.items():
        with cluster.undo:
            cluster.configure(**mistake.changes)
            mistake.prepare(cluster)
            for column in columns:
                is_promised = promises(row, column, "kubernetes")
                code, output = attempt(cluster, column, mistake, applies=is_promised)
                is_blocked = code != 0 and re.search(mistake.error, " ".join(output.split()))
                if not (is_blocked if is_promised else code == 0):
                    surprises.append(f"{row}, {column}: exit code {code}\n{output[-1500:]}")
        assert cluster.list_pods() == pods, row
    assert not surprises, "\n".join(surprises)
