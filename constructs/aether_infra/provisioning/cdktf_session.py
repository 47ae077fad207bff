"""What the launcher of `cdktf` shares with the processes that run Terraform for it. They outlive `cdktf`."""

import fcntl
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from attrs import frozen

SESSION_VARIABLE: Final = "AETHER_INFRA_CDKTF_SESSION"
"""Names the directory of the session."""
TERRAFORM_VARIABLE: Final = "AETHER_INFRA_TERRAFORM"
"""Has the user's own value of `TERRAFORM_BINARY_NAME`."""


@frozen
class Session:
    """The private directory of one `cdktf` command."""

    directory: Path

    @property
    def late_output(self) -> Path:
        """What Terraform prints while it stops, when `cdktf` no longer shows its output."""
        return self.directory / "output"

    @property
    def is_stopping(self) -> bool:
        """Whether every running Terraform must stop, and no other may start."""
        return self.late_output.exists()

    def stop(self) -> None:
        """Ask every Terraform to stop."""
        self.late_output.touch()

    @property
    def signals(self) -> int:
        """How often the user has interrupted the command."""
        return len(list(self.directory.glob("signal-*")))

    def publish_signals(self, count: int) -> None:
        """Record how often the user has interrupted the command."""
        for number in range(count):
            (self.directory / f"signal-{number}").touch()

    @contextmanager
    def running_terraform(self) -> Iterator[None]:
        """Make the launcher wait until the block ends."""
        with (self.directory / "lock").open("a") as file:
            fcntl.flock(file, fcntl.LOCK_SH)
            yield

    def is_terraform_running(self) -> bool:
        """Check whether any process is in `running_terraform`."""
        with (self.directory / "lock").open("a") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False
