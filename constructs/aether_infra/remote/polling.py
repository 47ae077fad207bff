"""Waits for a platform, and says what for."""

import time
from collections.abc import Callable

from aether_infra.remote.executables import AccessError, waiting

POLL_SECONDS = 5.0


def wait_until(problem: Callable[[], str], seconds: float) -> None:
    """Poll `problem` until it returns an empty string, and report it while the wait lasts.

    Raises:
        AccessError: the timeout expired. The message has the last problem.
    """
    deadline = time.monotonic() + seconds
    found = ""
    with waiting(lambda: found):
        while found := problem():
            if time.monotonic() >= deadline:
                raise AccessError(f"{found} (waited {seconds:g} s)")
            time.sleep(POLL_SECONDS)
