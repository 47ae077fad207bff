"""Lets `Executable.run` call a fake CLI in the test's own process, which is twenty times faster than starting it.

Tunnels, scripts and other processes still start the executable. `tests/remote/test_executables.py` uses real processes.
"""

import io
import subprocess
import threading
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, TextIO

from aether_infra.remote import executables

type Respond = Callable[[list[str], str, Mapping[str, str], TextIO], None]
"""Gets the arguments, the input and the environment, and writes the output. A failure raises `SystemExit`."""


class _Subprocess:
    """Stands for the module `subprocess` in `executables`."""

    def __init__(self) -> None:
        self.fakes: dict[str, tuple[bytes, Respond]] = {}
        """The content and the function of each executable, by its path."""
        self._lock = threading.Lock()  # The fakes keep their state in files.

    def __getattr__(self, name: str) -> Any:
        return getattr(subprocess, name)

    def run(self, argv: list[str], *, check: bool, **options: Any) -> subprocess.CompletedProcess[bytes]:
        content, respond = self.fakes.get(argv[0], (b"", None))
        if respond is None or Path(argv[0]).read_bytes() != content:  # A test can replace the executable.
            return subprocess.run(argv, check=check, **options)
        output, error, code = io.StringIO(), "", 0
        try:
            with self._lock:
                respond(argv, options["input"].decode(), options["env"], output)
        except SystemExit as stop:
            error, code = (f"{stop.code}\n", 1) if isinstance(stop.code, str) else ("", stop.code)
        return subprocess.CompletedProcess(argv, code, output.getvalue().encode(), error.encode())


_SUBPROCESS = _Subprocess()


def call_directly(executable: Path, respond: Respond) -> None:
    """From now on, call a function instead of starting an executable that would call it."""
    _SUBPROCESS.fakes[str(executable)] = (executable.read_bytes(), respond)
    executables.subprocess = _SUBPROCESS
