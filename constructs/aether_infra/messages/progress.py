"""Progress and warnings on standard error, safe for untrusted strings from nodes and files."""

import re
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_reword: ContextVar[Callable[[str], str]] = ContextVar("reword", default=str)


def printable(text: str) -> str:
    """Escape control characters, except newlines and tabs."""
    return re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]", lambda found: repr(found[0])[1:-1], text)


def report(text: str) -> None:
    """Print progress or a warning on standard error."""
    sys.stderr.write(f"{printable(_reword.get()(text))}\n")
    sys.stderr.flush()


@contextmanager
def reword_reports(reword: Callable[[str], str]) -> Iterator[None]:
    """Pass everything that this thread reports within the block through a function."""
    token = _reword.set(reword)
    try:
        yield
    finally:
        _reword.reset(token)
