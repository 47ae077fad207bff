"""Runs the `cdktf` CLI, and exits only when every Terraform that it has started has ended.

After a signal, cdktf 0.21 types Ctrl-C into Terraform's pseudoterminal, and goes on without waiting. It then either
exits, and the hangup kills Terraform before it saves the state, or it starts to destroy the next stack. So cdktf gets
`cdktf_terraform.py` as its Terraform, which protects the real one.

Source: `STOP` in https://github.com/hashicorp/terraform-cdk/blob/v0.21.0/packages/@cdktf/cli-core/src/lib/models/deploy-machine.ts
"""

import os
import subprocess
import sys
import termios
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from aether_infra.messages.progress import report
from aether_infra.provisioning.cdktf_session import SESSION_VARIABLE, TERRAFORM_VARIABLE, Session
from aether_infra.provisioning.terraform import STOP_SIGNALS, SignalCounter, terraform
from aether_infra.remote.executables import handle_signals

POLL_SECONDS: Final = 0.05
INTERRUPTED: Final = 130
"""The exit code, as a shell reports it for Ctrl-C."""
LOCAL_MODES: Final = 3
"""The index of `lflag` in the attributes of a terminal."""


def launch(wrapper: str, command: Sequence[str]) -> int:
    """Run cdktf, and return the exit code.

    Args:
        wrapper: the executable that runs `cdktf_terraform.py`.
        command: Node.js, the script of cdktf, and the user's arguments.
    """
    signals = SignalCounter()
    with (
        handle_signals(signals.receive, *STOP_SIGNALS),
        TemporaryDirectory(prefix="aether-cdktf-") as directory,
    ):
        session = Session(Path(directory))
        environment = os.environ | {
            SESSION_VARIABLE: directory,
            # An app that runs cdktf itself already has the wrapper in TERRAFORM_BINARY_NAME.
            TERRAFORM_VARIABLE: os.environ.get(TERRAFORM_VARIABLE) or terraform().name,
            "TERRAFORM_BINARY_NAME": wrapper,
        }
        cdktf = subprocess.Popen(command, env=environment)  # noqa: S603 - the cdktf that we have installed
        while cdktf.poll() is None and not (signals.count or session.is_stopping):
            _enable_ctrl_c()
            time.sleep(POLL_SECONDS)
        is_complete = not (session.is_stopping or session.is_terraform_running())
        session.stop()
        cdktf.terminate()
        _wait(cdktf, session, signals)
    if signals.count or (cdktf.returncode == 0 and not is_complete):
        with suppress(OSError):
            report("error: interrupted. To continue, run the command again")
        return INTERRUPTED
    return cdktf.returncode if cdktf.returncode >= 0 else 128 - cdktf.returncode


def _enable_ctrl_c() -> None:
    """At its prompt, cdktf reads Ctrl-C as a key. That closes the prompt, but Terraform keeps the lock."""
    with suppress(OSError, termios.error):  # The input is not a terminal.
        attributes = termios.tcgetattr(0)
        if not attributes[LOCAL_MODES] & termios.ISIG and os.tcgetpgrp(0) == os.getpgrp():
            attributes[LOCAL_MODES] |= termios.ISIG
            termios.tcsetattr(0, termios.TCSANOW, attributes)


def _wait(cdktf: subprocess.Popen[bytes], session: Session, signals: SignalCounter) -> None:
    """Show Terraform's output until it and cdktf have ended."""
    with session.late_output.open("rb") as output:
        is_running = True
        while is_running:
            session.publish_signals(signals.count)
            is_running = cdktf.poll() is None or session.is_terraform_running()
            with suppress(OSError):  # The terminal may be closed.
                os.write(2, output.read())
            if is_running:
                time.sleep(POLL_SECONDS)


if __name__ == "__main__":
    sys.exit(launch(sys.argv[1], sys.argv[2:]))
