"""Notice when a build has replaced the files of an application."""

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from aether_infra.applications.jars import Blueprint, Slice, read_files
from aether_infra.dev.advice import adapt_advice
from aether_infra.errors import ConfigError, Problem
from aether_infra.messages.progress import report

QUIET_SECONDS: Final = 0.1
"""How long the files must stay as they are, once a build has replaced all of them."""
PATIENT_SECONDS: Final = 5
"""The same if some are old, missing or unreadable, because the build is probably still running."""

type Build = tuple[Blueprint, list[Slice]]
type _Snapshot = Mapping[Path, tuple[int, int, int]]
"""The inode, size and modification time of each file that exists."""


class Builds:
    """The successive builds at some paths. A directory stands for its JARs and its `blueprint.toml`."""

    def __init__(self, paths: Sequence[Path]) -> None:
        self._paths = paths
        self._files = {path for path in paths if not path.is_dir()}
        self._last_read = self._handled = self._seen = self._take_snapshot()
        self._seen_at = time.monotonic()

    def read_first(self) -> Build:
        """Read the files as they were at the start. Raises a ConfigError if they are not an application."""
        directories = [path for path in self._paths if path not in self._files]
        if empty := [path for path in directories if not any(file.parent == path for file in self._seen)]:
            problems = [Problem(str(path), "has no JAR", "run mvn package first") for path in empty]
            raise ConfigError(problems, "application")
        with adapt_advice():
            return read_files([*self._seen])

    def poll(self) -> Build | None:
        """Return a build that has finished since the last one. Raises a ConfigError, once, if it is invalid."""
        snapshot = self._take_snapshot()
        if snapshot != self._seen:
            self._seen = snapshot
            self._seen_at = time.monotonic()
        quiet_seconds = time.monotonic() - self._seen_at
        is_patient = quiet_seconds < PATIENT_SECONDS
        if snapshot == self._handled or quiet_seconds < QUIET_SECONDS:
            return None
        if is_patient and not self._is_replaced(snapshot):
            return None
        if missing := self._find_missing(snapshot):
            self._handled = snapshot
            report(f"Waiting for a build to write {', '.join(map(str, missing))}")
            return None
        try:
            with adapt_advice():
                build = read_files([*snapshot])
        except ConfigError, OSError:
            if is_patient or self._take_snapshot() != snapshot:
                return None
            self._handled = snapshot
            raise
        if self._take_snapshot() != snapshot:
            return None
        self._last_read = self._handled = snapshot
        return build

    def _is_replaced(self, snapshot: _Snapshot) -> bool:
        return all(snapshot.get(path, old) != old for path, old in self._last_read.items())

    def _find_missing(self, snapshot: _Snapshot) -> Sequence[Path]:
        return sorted(self._files - snapshot.keys()) if snapshot else self._paths

    def _take_snapshot(self) -> _Snapshot:
        snapshot = {}
        with suppress(FileNotFoundError):  # A build can delete a directory while it is listed.
            for path in self._list_files():
                with suppress(OSError):
                    status = path.stat()
                    snapshot[path] = (status.st_ino, status.st_size, status.st_mtime_ns)
        return snapshot

    def _list_files(self) -> Iterator[Path]:
        for path in self._paths:
            yield from [path] if path in self._files else list_files(path)


def list_files(directory: Path) -> list[Path]:
    """The files for which a directory stands. They may not exist."""
    return [*sorted(directory.glob("*.jar")), directory / "blueprint.toml"]
