"""An operator who does what an error says, with real Terraform and kubectl on one Kubernetes API server."""

import ast
import inspect
import io
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any
from unittest.mock import Mock, patch

import application_api
import pytest
from attrs import define, field
from control_plane import connect, control_plane, wait_until
from kubernetes_nodes import Pool, fake_nodes
from real_terraform import TIMEOUT_SECONDS, find_mirror
from state_server import States, serve_states

from aether_infra.cli.main import run
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.kubernetes.shared_names import core_pod_names
from aether_infra.provisioning import refusals
from aether_infra.remote.tunnels import NodesDownError, Tunnels
from kubernetes import client

REFUSALS = {
    name
    for name, function in inspect.getmembers(refusals, inspect.isfunction)
    if function.__module__ == refusals.__name__ and not name.startswith("_")
}
CONFIG = {
    "cluster.name": "shop",
    "cloud.image": DEFAULT_IMAGE,
    "cloud.protect": True,
    "cloud.kubernetes.namespace": "shop",
    "cloud.kubernetes.max_nodes": 3,
    "cloud.kubernetes.service_type": "ClusterIP",
}
STATE = Path("terraform.shop-kubernetes-workload.tfstate")
STACK = Path("cdktf.out/stacks/kubernetes-workload")
REMEDY = re.compile(r"(?m)^(\S.*):\n((?:  (?:\$ |in \S+, set ).*\n)+)")
INTERRUPT_SECONDS = 120
"""Far less than Terraform's own timeout, and enough for an overloaded machine."""
EDIT = re.compile(r"in (\S+), set (\S+) = (.*)")


@define
class Operator:
    """The operator's directory and shell."""

    kubeconfig: Path
    core: client.CoreV1Api
    states: States
    aether: application_api.Cluster = field(init=False)
    config: dict[str, Any] = field(factory=dict)
    output: str = ""
    """What the last command of the CLI has printed."""
    refused: list[str] = field(factory=list)
    """The refusals of the last command."""
    reached: set[str] = field(factory=set)
    """The refusals of the whole scenario."""
    at_prompt: Callable[[], object] = lambda: None
    has_standard_cluster: bool = False
    """Whether the last scenario has left a healthy cluster of `CONFIG`, which the next one can use."""

    def configure(self, changes: dict[str, Any]) -> None:
        """Set keys of `aether.toml`; None removes one."""
        self.config = {key: value for key, value in (self.config | changes).items() if value is not None}
        lines = (f"{key} = {json.dumps(value)}\n" for key, value in self.config.items())
        Path("aether.toml").write_text("".join(lines), "utf-8")

    def cli(self, line: str) -> int:
        """Run the CLI at a terminal, and confirm what it asks."""

        def confirm(*_: Any, **__: Any) -> str:
            self.at_prompt()
            return str(self.config["cluster.name"])

        self.refused.clear()
        with (
            patch("sys.stdin", Mock(isatty=lambda: True)),
            patch("click.confirm", confirm),
            patch("click.prompt", confirm),
            redirect_stdout(io.StringIO()) as output,
            redirect_stderr(output),
        ):
            code = run(shlex.split(line))
        self._record(line, output.getvalue())
        self.reached.update(self.refused)
        return code

    def _record(self, line: str, output: str) -> None:
        self.output = output
        self.has_standard_cluster = False
        print(f"$ aether-infra {line}\n{output}", flush=True)  # noqa: T201 - pytest shows it after a failure

    def shell(self, line: str) -> None:
        """Run a command that must succeed, answer `yes`, and keep the variables that it changes."""
        script = (
            f"{{ {line}; }} >&2 && {shlex.quote(sys.executable)} -ISc 'import os; print(dict(os.environ))'"
        )
        done = subprocess.run(
            ["sh", "-c", script],
            input="yes\n",
            capture_output=True,
            text=True,
            timeout=TIMEOUT_SECONDS,
            check=False,
        )
        assert done.returncode == 0, f"{line}\n{done.stderr}"
        variables = ast.literal_eval(done.stdout)
        os.environ.clear()
        os.environ.update(variables)

    def is_refused(self, line: str, refusal: str) -> None:
        """Run a command, and assert that a function of `refusals.py` stops it."""
        assert self.cli(line) != 0
        assert self.refused == [refusal]

    def follow(self, purpose: str = "", *, code: int = 0) -> None:
        """Carry out the printed remedy whose purpose contains a text. `code` is the exit code of its commands."""
        [steps] = [steps for title, steps in REMEDY.findall(self.output) if purpose in title]
        for step in map(str.strip, steps.splitlines()):
            if edit := EDIT.fullmatch(step):
                assert edit[1] == "aether.toml"
                self.configure({edit[2]: json.loads(edit[3])})
                continue
            for command in step.removeprefix("$ ").split(" && "):
                if command.startswith("aether-infra "):
                    assert self.cli(command.removeprefix("aether-infra ")) == code
                else:
                    self.shell(command)

    def interrupt(self, line: str, stage: str, presses: int) -> None:
        """Run the CLI as a job of a terminal, and press Ctrl-C once it has printed a text."""
        log = Path("interrupted.log")
        with (
            log.open("wb") as file,
            subprocess.Popen(
                [sys.executable, "-m", "aether_infra.cli", *line.split()],
                stdin=subprocess.DEVNULL,
                stdout=file,
                stderr=file,
                start_new_session=True,
            ) as process,
        ):
            try:
                wait_until(lambda: stage in log.read_text("utf-8") or process.poll() is not None)
                for _ in range(presses):
                    if process.poll() is None:
                        os.killpg(process.pid, signal.SIGINT)
                        time.sleep(0.3)
                process.wait(INTERRUPT_SECONDS)
            finally:
                process.kill()
                self._record(line, log.read_text("utf-8"))
        assert stage in self.output
        assert "Traceback" not in self.output
        assert "error: interrupted" in self.output

    def read_state(self) -> set[str]:
        """The types of the local state's resources."""
        resources = json.loads(STATE.read_bytes())["resources"] if STATE.exists() else ()
        return {each["type"] for each in resources if each["mode"] == "managed"}

    def assert_healthy(self) -> None:
        """Assert that the last command has deployed the configuration, and that all core nodes are ready."""
        assert "Cluster is healthy" in self.output
        pods = self.core.list_namespaced_pod(self.config["cloud.kubernetes.namespace"]).items
        assert [pod.status.phase for pod in pods] == ["Running"] * 3
        self.has_standard_cluster = self.config == CONFIG

    def deploy(self) -> None:
        """Run `deploy`, and assert that the cluster is healthy."""
        assert self.cli("deploy") == 0
        self.assert_healthy()

    def assert_deleted(self) -> None:
        """Assert that neither the API server nor the state has anything of the cluster, apart from volumes."""
        assert not self.read_state()
        assert "shop" not in self.list_names("namespaces,priorityclasses")

    def list_names(self, kinds: str) -> str:
        """The names of cluster-scoped objects."""
        command = ["kubectl", f"--kubeconfig={self.kubeconfig}", "get", kinds, "--output=name"]
        return subprocess.run(
            command, capture_output=True, text=True, check=True, timeout=TIMEOUT_SECONDS
        ).stdout

    def recreate_kubernetes(self) -> None:
        """Leave nothing of any cluster on the API server, as in a new Kubernetes cluster at the same address."""
        names = self.list_names("namespaces,priorityclasses,persistentvolumes").split()
        if doomed := [each for each in names if "shop" in each or each.startswith("persistentvolume")]:
            self.shell(shlex.join(["kubectl", f"--kubeconfig={self.kubeconfig}", "delete", *doomed]))

    def start_over(self) -> None:
        """Return to a project that was never deployed. Its providers stay installed."""
        self.has_standard_cluster = False
        self.recreate_kubernetes()
        self.states.locks.clear()
        self.states.stored.clear()
        for file in (
            *Path().glob("*.tfstate*"),
            *STACK.glob("*.tfstate"),
            *STACK.glob(".terraform/*.tfstate"),
        ):
            file.unlink()
        self.config = {}
        self.configure(CONFIG)


@contextmanager
def open_operator(directory: Path) -> Iterator[Operator]:
    """Start the servers, and enter an empty project."""
    mirror = find_mirror("hashicorp/kubernetes/2.38.0")
    for name in ("servers", "project"):
        (directory / name).mkdir()
    with pytest.MonkeyPatch.context() as patched, ExitStack() as running:
        kubeconfig = running.enter_context(control_plane(directory / "servers"))
        # Slower polling saves CPU time, because these tests mostly wait for Terraform.
        running.enter_context(fake_nodes(kubeconfig, [Pool(3)], lambda: time.sleep(1)))
        operator = Operator(
            kubeconfig, client.CoreV1Api(connect(kubeconfig)), running.enter_context(serve_states())
        )
        patched.chdir(directory / "project")
        patched.setenv("KUBECONFIG", str(directory / "kubeconfig"))
        patched.setenv("TF_CLI_ARGS_init", f"-plugin-dir={mirror}")
        patched.setenv("PATH", f"{os.environ.get('KUBERNETES_BIN', '')}{os.pathsep}{os.environ['PATH']}")
        patched.setattr("aether_infra.remote.polling.POLL_SECONDS", 0.5)
        patched.setattr("aether_infra.provisioning.outcome.PAUSE_SECONDS", 1)
        operator.aether = running.enter_context(_serve_aether(patched))
        for name in REFUSALS:
            patched.setattr(refusals, name, _spy(name, operator.refused))
        yield operator


def _spy(name: str, calls: list[str]) -> Callable[..., Any]:
    function = getattr(refusals, name)

    def record(*arguments: Any, **options: Any) -> Any:
        calls.append(name)
        return function(*arguments, **options)

    return record


@contextmanager
def _serve_aether(patched: pytest.MonkeyPatch) -> Iterator[application_api.Cluster]:
    """Lead every tunnel to a fake of Aether, because the fake pods run nothing."""
    nodes = tuple(core_pod_names(3))
    patched.setattr(application_api, "NODES", nodes)
    aether = application_api.Cluster(Mock(get=lambda _: "ADMIN"), leader=nodes[0])
    with application_api.serve(aether) as url:

        @contextmanager
        def open_tunnel(_: Tunnels, nodes: Any, *_rest: Any, **_options: Any) -> Iterator[Any]:
            if not (ready := [each for each in nodes if each.ready]):
                raise NodesDownError("no core node is ready")
            yield ready[0], int(url.rpartition(":")[2]), lambda: True

        patched.setattr(Tunnels, "open", open_tunnel)
        yield aether
