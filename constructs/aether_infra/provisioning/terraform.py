"""Runs Terraform or OpenTofu, and stops it after a signal so that it saves its state and frees its lock.

After one interrupt, Terraform waits for the running operations, and not every provider cancels them: that of Kubernetes
waits until its rollout times out. After a second one, Terraform exits without saving. So it gets only one, and its
providers are then terminated. It treats that like any failed operation.

Source: `StopProvider` in https://github.com/hashicorp/terraform-provider-kubernetes/blob/v2.38.0/manifest/provider/server.go
"""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Any, Final

from attrs import define, field

from aether_infra.messages.progress import report
from aether_infra.output.directory import check_saved, stack_directory
from aether_infra.provisioning.environment import data_directory, init_environment
from aether_infra.remote.executables import AccessError, Executable, child_environment, handle_signals

POLL_SECONDS: Final = 0.2
GRACE_SECONDS = 5.0
"""How long running operations get to finish. GitHub Actions kills a canceled job after 10 s."""
PROVIDER: Final = re.compile(r"terraform-provider-[^/\s]+$")
SIGNALS_TO_ABORT: Final = 2
REPEAT_SECONDS: Final = 0.2
"""A signal that follows another one sooner is a copy of it."""
WAITING: Final = "stopping: waiting until Terraform has saved and unlocked the state"
STOP_SIGNALS: Final = ("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT")


def terraform() -> Executable:
    """Return Terraform or OpenTofu, with the online check for a newer version disabled."""
    install = "https://developer.hashicorp.com/terraform/install, or set TERRAFORM_BINARY_NAME=tofu"
    name = os.environ.get("TERRAFORM_BINARY_NAME") or "terraform"
    return Executable(name, install).bind(CHECKPOINT_DISABLE="1", **init_environment())


def run_terraform(directory: Path, *arguments: str, **environment: str) -> str:
    """Run Terraform in a directory and return its standard output."""
    return (
        terraform()
        .bind(TF_DATA_DIR=str(data_directory(directory)))
        .bind(**environment)
        .run("", f"-chdir={directory}", *arguments)
    )


def finish_terraform(directory: Path, *arguments: str) -> None:
    """Run a short command that writes a state, such as `state rm`. It never gets a signal, which could kill it.

    Raises:
        AccessError: Terraform has failed.
        KeyboardInterrupt: a signal arrived, and Terraform has ended.
    """
    signals = SignalCounter()

    def defer(number: int) -> None:
        signals.receive(number)
        with suppress(OSError):
            report(WAITING)

    executable = terraform().bind(TF_DATA_DIR=str(data_directory(directory)))
    with handle_signals(defer, *STOP_SIGNALS):
        executable.run("", f"-chdir={directory}", *arguments, is_detached=True)
    if signals.count:
        raise KeyboardInterrupt


def command_line(directory: Path) -> str:
    """Return the start of a command with which the operator runs Terraform in a stack's directory."""
    line = shlex.join([terraform().name, f"-chdir={directory}"])
    data = data_directory(directory)
    return (
        line if data.is_relative_to(directory.resolve()) else f"TF_DATA_DIR={shlex.quote(str(data))} {line}"
    )


def check_states_saved() -> None:
    """Stop if a stack in the output directory has an unsaved state, and say how this shell can push it."""
    for directory in stack_directory("").glob("*"):
        check_saved(directory, command_line(directory))


def find_json(output: str) -> str:
    """Extract the JSON object, if any, from Terraform's output. A wrapper script can add lines to it."""
    for start in re.finditer(r"(?m)^\{", output):
        with suppress(ValueError):
            return output[start.start() : json.JSONDecoder().raw_decode(output, start.start())[1]]
    if re.search(r'(?m)^\{\s*"', output):
        raise AccessError(f"{terraform().name} printed incomplete JSON. Check any script that wraps it")
    return ""


def stream_terraform(
    directory: Path,
    *arguments: str,
    on_line: Callable[[str], object],
    list_at_risk: Callable[[], Sequence[str]] = list,
    should_stop: Callable[[], bool] = bool,
    environment: Mapping[str, str] | None = None,
) -> bool:
    """Run Terraform in a stack's directory without a time limit, and return whether it succeeded.

    Args:
        directory: the stack's directory.
        arguments: the command and its options.
        on_line: called with each line of the output.
        list_at_risk: names the resources whose creation a signal must not abort.
        should_stop: once it returns True, Terraform is stopped as after a signal.
        environment: further environment variables.

    Raises:
        KeyboardInterrupt: a signal arrived, and Terraform has stopped.
    """
    executable = terraform().bind(TF_DATA_DIR=str(data_directory(directory))).bind(**(environment or {}))
    shutdown = Shutdown(list_at_risk)
    with (
        handle_signals(shutdown.signals.receive, *STOP_SIGNALS),
        subprocess.Popen(  # noqa: S603 - the operator's own Terraform
            [executable.find(), f"-chdir={directory}", *arguments],
            env=child_environment(executable.environment),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
            start_new_session=True,
        ) as process,
    ):
        for line in _poll_lines(process.stdout or ()):
            with suppress(OSError):  # A closed terminal must not stop Terraform before it saves the state.
                if line and not shutdown.has_aborted:
                    on_line(line.rstrip())
            shutdown.is_requested |= should_stop()
            with suppress(OSError):
                shutdown.advance(process)
    if shutdown.signals.count:
        raise KeyboardInterrupt
    return process.returncode == 0


def _poll_lines(output: Iterable[str]) -> Iterator[str]:
    """Yield each line, and an empty string whenever there has been none for a moment."""
    lines: SimpleQueue[str | None] = SimpleQueue()

    def read() -> None:
        try:
            for each in output:
                lines.put(each)
        finally:
            lines.put(None)

    Thread(target=read, daemon=True).start()
    while True:
        try:
            line = lines.get(timeout=POLL_SECONDS)
        except Empty:
            line = ""
        if line is None:
            return
        yield line


@define
class SignalCounter:
    """Counts how often the user has asked a command to stop."""

    count: int = 0
    _last: float = 0.0

    def receive(self, number: int) -> None:
        """Count a signal, unless it repeats a request.

        A terminal that closes can send several hangups. A parent such as `npx` or `timeout` passes on a signal that
        the whole process group has received.
        """
        is_hangup = number == getattr(signal, "SIGHUP", None)
        if not self.count or not (is_hangup or time.monotonic() - self._last < REPEAT_SECONDS):
            self.count += 1
            self._last = time.monotonic()


@define
class Shutdown:
    """The reaction to the signals that arrive during one run of Terraform."""

    list_at_risk: Callable[[], Sequence[str]] | None
    """Names the resources that are being created, and that no later command could find if that were aborted. If they
    are unknown, only a second signal aborts the running operations."""
    signals: SignalCounter = field(factory=SignalCounter)
    is_requested: bool = False
    """Whether the command itself wants Terraform to stop."""
    has_aborted: bool = False
    """Whether the providers were terminated. Terraform's errors then say nothing about the cluster."""
    _deadline: float | None = None
    _reported: set[str] = field(factory=set)

    def advance(self, terraform: subprocess.Popen[Any]) -> None:
        """Take the step that is due. Terraform leads its own process group, so no signal reaches it directly."""
        # On Windows, only the console can interrupt it.
        if sys.platform == "win32" or not (self.signals.count or self.is_requested):
            return
        if self._deadline is None:
            self._deadline = time.monotonic() + GRACE_SECONDS
            terraform.send_signal(signal.SIGINT)
            report(WAITING)
        elif self.signals.count >= SIGNALS_TO_ABORT:
            self._abort(terraform)
            if self.signals.count > SIGNALS_TO_ABORT:
                kill = f"kill -s KILL -- -{terraform.pid}"
                self._report_once(
                    "kill", f"still waiting. To give up, and lose the unsaved state, run: {kill}"
                )
        elif time.monotonic() >= self._deadline:
            self._abort_unless_at_risk(terraform)

    def _abort_unless_at_risk(self, terraform: subprocess.Popen[Any]) -> None:
        if self.list_at_risk is None:
            risk = "a resource that is being created would be missing from the state"
            self._report_once("risk", f"still waiting. Ctrl-C aborts the running operations, but {risk}")
        elif at_risk := ", ".join(self.list_at_risk()):
            text = f"waiting for {at_risk}, which would be missing from the state. Ctrl-C stops anyway"
            self._report_once("risk", text)
        else:
            self._abort(terraform)

    def _abort(self, terraform: subprocess.Popen[Any]) -> None:
        import psutil  # noqa: PLC0415 - offline commands start faster

        self.has_aborted = True
        for process in psutil.process_iter():
            with suppress(psutil.Error, ProcessLookupError, PermissionError):
                if os.getpgid(process.pid) == terraform.pid and PROVIDER.search(" ".join(process.cmdline())):
                    process.kill()
        if self.list_at_risk and (at_risk := ", ".join(self.list_at_risk())):
            text = f"warning: if {at_risk} was created, it is not in the state. Delete it, or import it"
            self._report_once("aborted", text)

    def _report_once(self, topic: str, text: str) -> None:
        if topic not in self._reported:
            self._reported.add(topic)
            report(text)
