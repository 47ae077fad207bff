"""Runs Terraform for the `cdktf` CLI, so that neither an interrupt nor another stage can damage a state.

Terraform gets a session and pipes of its own. Whatever happens to cdktf or its terminal, Terraform receives exactly one
interrupt, and can go on printing. `cdktf_launcher.py` waits for this process.
"""

import os
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from threading import Thread
from typing import IO, Final

from aether_infra.errors import AetherInfraError, CommandError, Remedy
from aether_infra.messages.progress import report
from aether_infra.output.directory import OUTPUT_VARIABLE, read_stack
from aether_infra.provisioning.cdktf_session import SESSION_VARIABLE, Session
from aether_infra.provisioning.state_reader import fetch_state, overrides_backend, parse_state
from aether_infra.provisioning.terraform import POLL_SECONDS, STOP_SIGNALS, Shutdown, terraform
from aether_infra.remote.executables import handle_signals

STDOUT: Final = 1
STDERR: Final = 2
POOL_ERROR: Final = b"unexpected state 'deleting'"
"""How DigitalOcean's provider fails once the API has accepted the deletion of an autoscale pool.

Source: https://github.com/digitalocean/terraform-provider-digitalocean/issues/1605 (as of 2026-12).
"""
POOL_ATTEMPTS: Final = 40
POOL_PAUSE_SECONDS: Final = 15
type Writer = Callable[[bytes], object]


def main(arguments: Sequence[str]) -> int:
    """Run Terraform in the current directory, which is that of a stack, and return the exit code."""
    session = Session(Path(os.environ[SESSION_VARIABLE]))
    try:
        with session.running_terraform():
            if arguments[0] == "init" and "-migrate-state" not in arguments:
                return _initialize(session, arguments)
            if arguments[0] == "destroy":
                return _destroy(session, arguments)
            return _run(session, arguments, partial(_write, STDERR))
    except AetherInfraError as error:
        report(f"error: {error}")
        return error.exit_code
    except FileNotFoundError, KeyboardInterrupt:  # The command was interrupted before Terraform has started.
        return 1


def _initialize(session: Session, arguments: Sequence[str]) -> int:
    """Run `init`, without its advice to migrate. That would copy the previous stage's state over this one's."""
    chunks: list[bytes] = []
    code = _run(session, arguments, chunks.append)
    errors = b"".join(chunks)
    if code == 0 or b"-migrate-state" not in errors:
        _write(STDERR, errors)
        return code
    stack = Path.cwd()
    if not _has_state(stack):
        raise _backend_changed(stack)
    return _run(session, [*arguments, "-reconfigure"], partial(_write, STDERR))


def _destroy(session: Session, arguments: Sequence[str]) -> int:
    """Run `destroy`, and continue it while only the deletion of the Droplets' pool is in the way."""
    code, errors = _run_and_read_errors(session, arguments)
    if POOL_ERROR not in errors:
        return code
    for _ in range(POOL_ATTEMPTS):
        if code == 0 or session.is_stopping or (POOL_ERROR not in errors and b"autoscale" not in errors):
            break
        report("DigitalOcean has accepted the deletion of the autoscale pool, despite that error. Waiting")
        time.sleep(POOL_PAUSE_SECONDS)
        # The first run has asked for the approval.
        code, errors = _run_and_read_errors(session, [*arguments, "-auto-approve"])
    return code


def _run_and_read_errors(session: Session, arguments: Sequence[str]) -> tuple[int, bytes]:
    errors = bytearray()

    def copy(chunk: bytes) -> None:
        errors.extend(chunk)
        _write(STDERR, chunk)

    return _run(session, arguments, copy), bytes(errors)


def _has_state(stack: Path) -> bool:
    """Check whether the backend that a stack now names is known to have resources."""
    if overrides_backend(stack) or not (stack / "cdk.tf.json").exists():  # The stack can be HCL.
        return False
    os.environ[OUTPUT_VARIABLE] = str(stack.parents[1])
    block = {
        name: each for name, each in read_stack(stack)["terraform"].items() if name in {"backend", "cloud"}
    }
    return bool(parse_state(fetch_state(stack, block), stack.name).resources)


def _backend_changed(stack: Path) -> CommandError:
    reconfigure = shlex.join([terraform().name, f"-chdir={stack}", "init", "-reconfigure"])
    return CommandError(
        f"the state backend of {stack.name} has changed, and no state was found in the new one. Nothing was changed",
        remedies=[
            Remedy("If this is another stage or cluster, which has a state of its own", [reconfigure]),
            Remedy("If you want to keep managing the same cluster, read", ["aether-infra docs how-to/state"]),
        ],
    )


def _run(session: Session, arguments: Sequence[str], write_errors: Writer) -> int:
    shutdown = Shutdown(list_at_risk=None)

    def request_stop(_: int) -> None:
        # One Ctrl-C arrives here up to three times, so only the launcher counts.
        shutdown.is_requested = True

    with handle_signals(request_stop, *STOP_SIGNALS):
        if session.is_stopping:
            return 1
        with subprocess.Popen(  # noqa: S603 - the operator's own Terraform
            [terraform().find(), *arguments],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            bufsize=0,
            start_new_session=True,
        ) as process:
            relays = [_relay(process.stdout, partial(_write, STDOUT)), _relay(process.stderr, write_errors)]
            _wait(process, session, shutdown)
            for relay in relays:
                relay.join()
    return process.returncode if process.returncode >= 0 else 1


def _wait(process: subprocess.Popen[bytes], session: Session, shutdown: Shutdown) -> None:
    is_redirected = False
    while process.poll() is None:
        shutdown.is_requested |= session.is_stopping
        shutdown.signals.count = session.signals
        if shutdown.is_requested:
            with suppress(OSError):  # A full disk must not keep the interrupt from Terraform.
                if not is_redirected:
                    is_redirected = True
                    _redirect_output(session)
            with suppress(OSError):
                shutdown.advance(process)
        with suppress(subprocess.TimeoutExpired):
            process.wait(POLL_SECONDS)


def _redirect_output(session: Session) -> None:
    """Send all further output to the launcher, and stop the Terraform of every other stack."""
    session.stop()
    with session.late_output.open("ab") as file:
        os.dup2(file.fileno(), STDOUT)
        os.dup2(file.fileno(), STDERR)


def _relay(source: IO[bytes] | None, write: Writer) -> Thread:
    def copy() -> None:
        while source and (chunk := source.read(65536)):
            write(chunk)

    thread = Thread(target=copy)
    thread.start()
    return thread


def _write(descriptor: int, content: bytes) -> None:
    with suppress(OSError):  # cdktf may have exited.
        while content:
            content = content[os.write(descriptor, content) :]


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
