"""Keeps a complete copy of a local state while Terraform changes it.

Terraform saves a local state by truncating the file and then writing it, so a process that ends in between leaves it
empty. A second interrupt makes that likely: it aborts the running operations, which saves the state, and exits without
waiting. Terraform's own backup has only the state from before the run.

Source: `writeState` in https://github.com/hashicorp/terraform/blob/v1.11.4/internal/states/statemgr/filesystem.go
"""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from attrs import define

from aether_infra.messages.progress import report


@define
class StateCopy:
    """The copy of one state file. It outlives a command only if that command is killed."""

    state: Path
    _saved: bytes = b""

    @property
    def path(self) -> Path:
        """The copy, whose name matches the pattern `*.tfstate.*` in `.gitignore`."""
        return self.state.with_name(f"{self.state.name}.copy")

    def read(self) -> bytes:
        """Return the state; empty if there is none. If it was left half written, return the copy."""
        if not self.state.exists():
            return b""
        content = self.state.read_bytes()
        if not _is_complete(content):
            with suppress(FileNotFoundError):
                return self.path.read_bytes()
        return content

    def update(self) -> None:
        """Replace the copy atomically, unless Terraform is writing the state at this moment."""
        with suppress(OSError):  # There may be no state yet, and Windows does not let us read a locked one.
            content = self.state.read_bytes()
            if content != self._saved and _is_complete(content):
                new = self.path.with_suffix(".new")
                write_private(new, content)
                new.replace(self.path)
                self._saved = content

    def recover(self) -> None:
        """Restore the state if it was left half written, and remove the copy."""
        if not self.path.exists():
            return
        if self.state.exists() and not _is_complete(self.state.read_bytes()):
            self.path.replace(self.state)
            report(f"note: Terraform was stopped while it wrote {self.state}, so it was restored from a copy")
        else:
            self.path.unlink()


@contextmanager
def keep_copy(state: Path) -> Iterator[StateCopy]:
    """Keep a copy while a block runs Terraform, and restore it if necessary."""
    copy = StateCopy(state)
    copy.update()
    try:
        yield copy
    finally:
        copy.recover()


def write_private(path: Path, content: bytes) -> None:
    """Write a file that only its owner can read, because a state can contain secrets."""
    with open(path, "wb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        file.write(content)


def _is_complete(content: bytes) -> bool:
    try:
        json.loads(content)
    except ValueError:
        return False
    return True
