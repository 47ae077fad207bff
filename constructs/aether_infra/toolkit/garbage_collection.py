"""Tunes the garbage collector of this package's own programs. Importing the package leaves the collector alone."""

import atexit
import gc
from typing import Final

THRESHOLD: Final = 200_000
"""New objects between two collections. The synthesis of one cluster needs fewer."""


def collect_rarely() -> None:
    """Save a tenth of the time of a program whose objects nearly all live until its end."""
    gc.set_threshold(THRESHOLD)
    atexit.register(gc.freeze)  # skips the collection at exit
