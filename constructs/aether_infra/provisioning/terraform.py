"""Runs Terraform or OpenTofu."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Final

from aether_infra.output_directory import check_saved, stack_directory
from aether_infra.provisioning.environment import data_directory, init_environment
from aether_infra.provisioning.shutdown import Shutdown
from aether_infra.remote.executables import AccessError, Executable, child_environment, handle_signals

POLL_SECONDS: Final = 0.2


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
    environment: Mapping[str, str] | None = None,
) -> bool:
    """Run Terraform in a stack's directory without a time limit, and return whether it succeeded.

    Args:
        directory: the stack's directory.
        arguments: the command and its options.
        on_line: called with each line of the output.
        list_at_risk: names the resources whose creation a signal must not abort.
        environment: further environment variables.

    Raises:
        KeyboardInterrupt: a signal arrived, and Terraform has stopped.
    """
    executable = terraform().bind(TF_DATA_DIR=str(data_directory(directory))).bind(**(environment or {}))
    shutdown = Shutdown(list_at_risk)
    with (
        handle_signals(shutdown.receive, "SIGINT", "SIGTERM", "SIGHUP"),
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
            with suppress(OSError):
                shutdown.advance(process)
    if shutdown.signals:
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
