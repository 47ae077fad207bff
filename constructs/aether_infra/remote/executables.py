"""Runs external executables, such as Terraform and the cloud CLIs."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from contextvars import ContextVar
from itertools import takewhile
from pathlib import Path
from textwrap import shorten
from typing import Any, Final, Self

from attrs import evolve, field, frozen

from aether_infra.errors import AetherInfraError
from aether_infra.messages.progress import report
from aether_infra.remote.local_ports import is_listening, watch_tunnel

TIMEOUT_SECONDS: Final = 300
TUNNEL_START_SECONDS: Final = 45
_tunnel_start_limit: ContextVar[float] = ContextVar("tunnel_start_limit", default=TUNNEL_START_SECONDS)
QUIET_SECONDS = 10.0
"""How long a wait lasts before it is reported."""
REPORT_SECONDS: Final = 30
NON_INTERACTIVE: Final = {
    # https://docs.aws.amazon.com/cli/latest/userguide/cli-configure-envvars.html
    "AWS_CLI_AUTO_PROMPT": "off",
    "AWS_PAGER": "",
    # https://learn.microsoft.com/cli/azure/azure-cli-configuration
    "AZURE_AUTO-UPGRADE_ENABLE": "no",
    "AZURE_CORE_NO_COLOR": "true",
    # https://cloud.google.com/sdk/docs/scripting-gcloud
    "CLOUDSDK_CORE_DISABLE_PROMPTS": "1",
    # https://kubernetes.io/docs/reference/kubectl/kuberc/#disable-kuberc
    "KUBERC": "off",
    # The OCI CLI prompts if this variable exists, whatever its value.
    "OCI_CLI_AUTO_PROMPT": None,
}
"""Overrides of the user's interactive preferences; None removes a variable. Every child gets all of them, because
kubectl and Terraform run the cloud CLIs for their tokens."""
NOISE: Final = re.compile(
    r"^\d{4}-\d\d-\d\dT\S+ \[(?:TRACE|DEBUG|INFO|WARN)\].*(?:\n  .*)*"  # the entries of TF_LOG
    r"|^Traceback \(most recent call last\):(?:\n  .*)*"  # a Python traceback, without its last line
    r"|\x1b\[[\d;]*m|[│╷╵]",  # colors, and Terraform's box-drawing characters
    re.MULTILINE,
)
KLOG: Final = re.compile(r"^[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ \S+:\d+] (.*)", re.MULTILINE)
"""A log entry of kubectl, which logs each attempt of a request before it prints the error."""
DENIED: Final = re.compile(r"AccessDenied|AuthorizationFailed|PERMISSION_DENIED|NotAuthorized|\(Forbidden\)")
"""The error codes for a missing permission in aws, az, gcloud, oci and kubectl."""
type Tunnel = AbstractContextManager[Callable[[], bool]]
"""Keeps a local port forwarded, and yields a function that reports whether the forwarding process is still running."""


class AccessError(AetherInfraError):
    """A CLI failed, or the cluster's state, keys or management API cannot be reached."""


class ExecutableError(AccessError):
    """An executable ran and failed. `output` is what it printed about the cause."""

    def __init__(self, message: str, output: str) -> None:
        self.output = output
        super().__init__(f"{message}: {output}")

    @property
    def is_denied(self) -> bool:
        """Whether the caller is authenticated, but lacks a permission."""
        return DENIED.search(self.output) is not None


def child_environment(additions: Mapping[str, str]) -> dict[str, str]:
    """Return the environment for a child process, which has no terminal to prompt on."""
    merged = {**os.environ, **NON_INTERACTIVE, **additions}
    return {name: value for name, value in merged.items() if value is not None}


@contextmanager
def waiting(describe: Callable[[], str]) -> Iterator[None]:
    """Report at intervals what a block is waiting for, unless it ends within a few seconds."""
    started = time.monotonic()
    ended = threading.Event()

    def show() -> None:
        pause = QUIET_SECONDS
        while not ended.wait(pause):
            if text := describe():
                report(f"Waiting ({time.monotonic() - started:.0f} s): {text}")
            pause = REPORT_SECONDS

    threading.Thread(target=show, daemon=True).start()
    try:
        yield
    finally:
        ended.set()


@frozen
class Executable:
    """An external executable, with the options and environment variables that are added to every call.

    Its methods take a `command`, which is split at spaces, followed by arguments that are passed unchanged.
    """

    name: str
    install: str = "it is not on PATH"
    """Installation instructions, usually a link."""
    json_options: tuple[str, ...] = ("--output", "json")
    options: tuple[str, ...] = ()
    environment: Mapping[str, str] = field(factory=dict, repr=False)

    def bind(self, *options: str, **environment: str) -> Self:
        """Return a copy with additional options and environment variables."""
        return evolve(
            self, options=(*self.options, *options), environment={**self.environment, **environment}
        )

    def find(self) -> str:
        """Return the full path, which Windows needs to run `az.cmd` and `gcloud.cmd`."""
        if path := shutil.which(self.name):
            return path
        raise AccessError(f"{self.name} is not installed: {self.install}")

    def run(
        self,
        command: str,
        *arguments: str,
        stdin: str = "",
        timeout: float | None = TIMEOUT_SECONDS,
        accept: str = "",
        is_detached: bool = False,
    ) -> str:
        """Run a command and return its standard output. If it is detached, the terminal's signals do not reach it.

        Raises:
            AccessError: it timed out, or it failed and its output does not start with `accept`.
        """
        words = [*command.split(), *arguments, *self.options]
        line = " ".join([self.name, *(shorten(word, 200, placeholder="…") for word in words)])
        try:
            with waiting(lambda: f"`{self._name_command(command)}` has not finished"):
                result = subprocess.run(  # noqa: S603 - the operator's own executable
                    [self.find(), *words],
                    env=child_environment(self.environment),
                    input=stdin.encode(),  # in text mode, Windows would send scripts with CRLF
                    capture_output=True,
                    check=False,
                    timeout=timeout,
                    start_new_session=is_detached,
                )
        except subprocess.TimeoutExpired as error:
            cause = _find_cause(error.stderr or b"")
            raise ExecutableError(f"{line} timed out after {timeout:g} seconds", cause) from None
        output = result.stdout.decode("utf-8", "replace").replace("\r\n", "\n")
        if result.returncode and not (accept and output.startswith(accept)):
            raise ExecutableError(f"{line} failed", _find_cause(result.stderr, result.stdout))
        return output

    def _name_command(self, command: str) -> str:
        """The command without its options, such as `kubectl get pods`."""
        return " ".join([self.name, *takewhile(lambda word: not word.startswith("-"), command.split())])

    def query(self, command: str, *arguments: str, timeout: float = TIMEOUT_SECONDS) -> Any:
        """Run a command and parse its JSON output. Empty output is returned as an empty dict."""
        output = self.run(command, *arguments, *self.json_options, timeout=timeout).strip()
        try:
            return json.loads(output or "{}")
        except ValueError:
            raise AccessError(f"{self.name} {command} did not print JSON") from None

    @contextmanager
    def listen(self, port: int, command: str, *arguments: str) -> Iterator[Callable[[], bool]]:
        """Run a command that listens on a local port, as a `Tunnel`.

        Raises:
            AccessError: it exited, or neither it nor a descendant has listened on the port in time.
        """
        from aether_infra.remote.port_owners import is_held_by  # noqa: PLC0415 - offline commands start faster

        with tempfile.TemporaryFile() as log:
            process = subprocess.Popen(  # noqa: S603 - the operator's own executable
                [self.find(), *command.split(), *arguments, *self.options],
                env=child_environment(self.environment),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,  # so that its children can be stopped with it
            )
            try:
                deadline = time.monotonic() + min(TUNNEL_START_SECONDS, _tunnel_start_limit.get())
                with waiting(lambda: f"{self.name} is opening a tunnel"):
                    while not (is_listening(port) and is_held_by(process.pid, port)):
                        if process.poll() is not None or time.monotonic() > deadline:
                            log.seek(0)
                            raise ExecutableError(self._describe_failed_tunnel(port), _find_cause(log.read()))
                        time.sleep(0.05)
                with watch_tunnel(port, lambda: process.poll() is None) as is_running:
                    yield is_running
            finally:
                _stop_process_group(process)

    def _describe_failed_tunnel(self, port: int) -> str:
        message = f"{self.name} could not open a tunnel"
        if is_listening(port):
            return f"{message}, because port {port} belongs to a program that it has not started"
        return message


SSH: Final = Executable("ssh", "https://www.openssh.com/")
SSH_OPTIONS: Final = (
    "-o BatchMode=yes -o ConnectTimeout=10 -o ServerAliveInterval=30 -o StrictHostKeyChecking=accept-new "
    "-o ExitOnForwardFailure=yes -o RequestTTY=no -o RemoteCommand=none -o ControlPath=none"
)
"""A shared connection (`ControlPath`) would keep a port forwarded after the command has ended."""


@contextmanager
def limit_tunnel_start(seconds: float) -> Iterator[None]:
    """Shorten the time for which `Executable.listen` waits in this thread."""
    token = _tunnel_start_limit.set(seconds)
    try:
        yield
    finally:
        _tunnel_start_limit.reset(token)


@contextmanager
def private_file(content: str) -> Iterator[str]:
    """Yield the path of a private temporary file. Unlike a command-line argument, other users cannot read it."""
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, "value")
        path.touch(mode=0o600)  # psql ignores a password file that others could read.
        path.write_bytes(content.encode())
        yield str(path)


@contextmanager
def handle_signals(handler: Callable[[int], object], *names: str) -> Iterator[None]:
    """Handle the named signals until the block ends, except those that are ignored or that the platform lacks."""
    is_main = threading.current_thread() is threading.main_thread()
    numbers = [getattr(signal, name) for name in names if is_main and hasattr(signal, name)]
    with ExitStack() as stack:
        for number in numbers:
            if signal.getsignal(number) != signal.SIG_IGN:
                previous = signal.signal(number, lambda received, _: handler(received))
                stack.callback(signal.signal, number, previous)
        yield


def exit_on_termination() -> AbstractContextManager[None]:
    """Turn SIGTERM and SIGHUP into `SystemExit`, so that tunnels are closed and temporary files are deleted."""
    return handle_signals(lambda number: sys.exit(128 + number), "SIGTERM", "SIGHUP")


def _find_cause(*outputs: bytes) -> str:
    """Reduce the first output that says anything to one line. Nothing is cut by position: the cause can be anywhere."""
    texts = (NOISE.sub("", each.decode("utf-8", "replace").replace("\r\n", "\n")) for each in outputs)
    return next(filter(None, (" ".join(_drop_klog(text).split()) for text in texts)), "no error message")


def _drop_klog(text: str) -> str:
    """Remove kubectl's log entries, but keep the last one if nothing else was printed."""
    return KLOG.sub("", text).strip() or "".join(KLOG.findall(text)[-1:])


def _stop_process_group(process: subprocess.Popen[bytes]) -> None:
    """Stop a process and its children, such as the plugin that `aws ssm` starts."""
    if sys.platform == "win32":
        with suppress(AccessError):
            Executable("taskkill").run(f"/F /T /PID {process.pid}")
    else:
        # macOS reports a missing permission if all processes of the group have exited.
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGTERM)
    try:
        process.wait(10)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
