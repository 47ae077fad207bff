"""Gives nodes the CPU before other tests. A node that is starved of it looks dead to the others."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

NICE = -15
AUTOGROUP = Path("/proc/self/autogroup")
PRIORITIZE = ("sh", "-c", f'{{ echo {NICE} >{AUTOGROUP}; }} 2>/dev/null; exec nice -n {NICE} "$@"', "sh")
"""Executes its arguments with a high priority. Start it with `start_new_session=True`: with autogroups, Linux shares
the CPU equally between sessions, of which other tests start many, and `nice` only counts within one."""


@contextmanager
def prioritized_session() -> Iterator[None]:
    """Give this process's session the same share as such a command, if it has an autogroup."""
    with ExitStack() as stack:
        with suppress(OSError):
            if previous := AUTOGROUP.read_text().partition("nice")[2].strip():
                AUTOGROUP.write_text(str(NICE))
                stack.callback(AUTOGROUP.write_text, previous)
        yield
