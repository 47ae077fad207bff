"""Renders Terraform templates in one process, which takes milliseconds instead of a start of Terraform for each."""

import json
import os
import pty
import re
import select
import subprocess
import termios
from base64 import b64decode
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from itertools import count
from pathlib import Path

from real_terraform import TIMEOUT_SECONDS, terraform_environment

type Render = Callable[[str, Mapping[str, object]], str]


@contextmanager
def terraform_console(directory: Path) -> Iterator[Render]:
    """Yield a function of a template and its variables. Without a terminal, the console prints only its last result."""
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (24, 1000))
    process = subprocess.Popen(
        ["terraform", "console", "-no-color"],
        cwd=directory,
        env=terraform_environment(),
        stdin=theirs,
        stdout=theirs,
        stderr=theirs,
    )
    os.close(theirs)
    numbers = count()

    def read_until(pattern: bytes) -> re.Match[bytes]:
        output = b""
        while not (found := re.search(pattern, output, re.DOTALL)):
            assert not re.search(rb"Error: .*> ", output, re.DOTALL), output.decode()
            assert select.select([ours], [], [], TIMEOUT_SECONDS)[0], output.decode()
            output += os.read(ours, 1 << 16)
        return found

    @cache
    def save(text: str) -> int:
        number = next(numbers)
        (directory / str(number)).write_text(text, "utf-8")
        return number

    @cache
    def render(template: int, variables: int) -> str:
        os.write(ours, f"base64encode(templatefile({template},jsondecode(file({variables}))))\n".encode())
        return b64decode(read_until(rb'"([\w+/=]*)"\r?\n.*> ')[1]).decode()

    try:
        read_until(b"> ")
        yield lambda template, variables: render(save(template), save(json.dumps(variables)))
    finally:
        process.kill()
        process.wait()
        os.close(ours)
