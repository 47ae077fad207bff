"""A chain of resources with a slow backend, and the programs that apply or destroy it with real Terraform."""

import json
import os
import shutil
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pexpect
from attrs import define
from servers import TIMEOUT_SECONDS, wait_for
from state_server import States

import aether_infra.export

CDKTF = Path(__file__).parents[2] / "node_modules/.bin/cdktf"
STACK = "cdktf.out/stacks/shop"
RUNNER = """
import sys
from aether_infra.provisioning.terraform_runner import open_stacks
with open_stacks(["shop"]) as [stack]:
    stack.plan(*sys.argv[1:])
    stack.apply()
"""
"""How `aether-infra deploy` and `destroy` run Terraform. Their other steps need a cloud."""
COMMANDS = {
    "cdktf deploy": [str(CDKTF), "deploy", "shop", "--skip-synth", "--auto-approve"],
    "cdktf destroy": [str(CDKTF), "destroy", "shop", "--skip-synth", "--auto-approve"],
    "aether-infra deploy": [sys.executable, "-c", RUNNER],
    "aether-infra destroy": [sys.executable, "-c", RUNNER, "-destroy"],
    "apply.sh": ["sh", f"{STACK}/apply.sh", "-auto-approve"],
    "destroy.sh": ["sh", f"{STACK}/destroy.sh", "-auto-approve"],
}
WAYS: dict[str, Callable[[pexpect.spawn], object]] = {
    "Ctrl-C": lambda terminal: terminal.sendintr(),
    "SIGINT": lambda terminal: terminal.kill(signal.SIGINT),
    "SIGTERM": lambda terminal: terminal.kill(signal.SIGTERM),
    "closed terminal": lambda terminal: terminal.ptyproc.fileobj.close(),
}
EXPORTED_FILES = {
    "aether.tfvars": "protect = false\n",
    "aether-tfvars.tf": "",
    "variables.tf": 'variable "protect" { default = false }\n',
    "files/lift-guards.tf": "",
}


def write_project(
    directory: Path, stacks: dict[str, dict], dependencies: dict[str, list[str]] | None = None
) -> None:
    """Write what `cdktf synth` writes for these stacks."""
    entries = {}
    for name, document in stacks.items():
        path = f"stacks/{name}"
        (directory / "cdktf.out" / path).mkdir(parents=True, exist_ok=True)
        comment = {"metadata": {"backend": "http", "stackName": name, "version": "0.21.0"}, "outputs": {}}
        (directory / "cdktf.out" / path / "cdk.tf.json").write_text(
            json.dumps({"//": comment} | document), "utf-8"
        )
        entries[name] = {
            "name": name,
            "constructPath": name,
            "workingDirectory": path,
            "synthesizedStackPath": f"{path}/cdk.tf.json",
            "annotations": [],
            "dependencies": (dependencies or {}).get(name, []),
        }
    (directory / "cdktf.out/manifest.json").write_text(
        json.dumps({"version": "0.21.0", "stacks": entries}), "utf-8"
    )
    settings = {"language": "python", "app": "true", "projectId": "shop", "sendCrashReports": "false"}
    (directory / "cdktf.json").write_text(json.dumps(settings), "utf-8")


def http_backend(states: States, name: str) -> dict:
    addresses = dict.fromkeys(("address", "lock_address", "unlock_address"), f"{states.url}/{name}")
    return {"backend": {"http": addresses}}


@define
class Chain:
    """Resources that are created or destroyed in order. A step logs its start, and waits until the test allows it."""

    directory: Path
    states: States
    length: int
    is_destroyed: bool

    def describe(self) -> dict:
        resources = {}
        for step in range(self.length):
            command = (
                f"cd '{self.directory}'; echo {step} >>started; "
                f"while [ ! -e allowed-{step} ]; do sleep 0.1; done; sleep 0.1"
            )
            before = step + 1 if self.is_destroyed else step - 1
            provisioner = {"command": command, "when": "destroy" if self.is_destroyed else "create"}
            resources[f"step-{step}"] = {
                "depends_on": [f"terraform_data.step-{before}"] if before in range(self.length) else [],
                "provisioner": [{"local-exec": provisioner}],
            }
        return {"terraform": http_backend(self.states, "shop"), "resource": {"terraform_data": resources}}

    def write(self) -> None:
        """Write the stack, which is also an exported module."""
        write_project(self.directory, {"shop": self.describe()})
        (self.directory / "started").touch()
        (self.directory / STACK / "files").mkdir()
        for name, text in EXPORTED_FILES.items():
            (self.directory / STACK / name).write_text(text, "utf-8")
        for name in ("apply.sh", "destroy.sh", "functions.sh"):
            shutil.copy(Path(aether_infra.export.__file__).with_name(name), self.directory / STACK)

    def allow(self, steps: int) -> None:
        """Let the first steps finish."""
        for step in range(steps):
            (self.directory / f"allowed-{step}").touch()

    @property
    def started(self) -> list[int]:
        return list(map(int, (self.directory / "started").read_text("utf-8").split()))

    @property
    def saved(self) -> set[int]:
        """The steps that the stored state records as finished."""
        resources = json.loads(self.states.stored.get("/shop") or "{}").get("resources", [])
        instances = {
            int(each["name"].removeprefix("step-")): instance
            for each in resources
            for instance in each["instances"]
        }
        if self.is_destroyed:
            return set(range(self.length)) - instances.keys()
        return {step for step, instance in instances.items() if instance.get("status") != "tainted"}

    def start(self, command: list[str]) -> Terminal:
        environment = {name: value for name, value in os.environ.items() if name != "CI"}
        environment |= {"CHECKPOINT_DISABLE": "1", "TERM": "xterm"}
        return Terminal(
            pexpect.spawn(
                command[0], command[1:], cwd=self.directory, env=environment, timeout=TIMEOUT_SECONDS
            )
        )


@define
class Terminal:
    """A running command."""

    child: pexpect.spawn
    output: str = ""

    def _read(self) -> None:
        with suppress(pexpect.EOF, pexpect.TIMEOUT):
            while not self.child.ptyproc.fileobj.closed:
                self.output += self.child.read_nonblocking(65536, 0).decode(errors="replace")

    def wait_for(self, check: Callable[[], object]) -> None:
        def has_happened() -> object:
            has_ended = not self.child.isalive()
            self._read()
            found = check()
            assert found or not has_ended, self.output
            return found

        wait_for(has_happened, "the command")

    def finish(self) -> int:
        """Return the exit code as soon as the command has ended."""
        wait_for(lambda: self._read() or not self.child.isalive(), "the end of the command")
        self._read()
        self.child.close()
        return self.child.exitstatus if self.child.signalstatus is None else -self.child.signalstatus
