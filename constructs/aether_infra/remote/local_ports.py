"""Finds local ports, and remembers which of them belong to tunnels."""

import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

LOOPBACK: Final = "127.0.0.1"
_tunnels: dict[str, Callable[[], bool]] = {}
"""For the address and port of each tunnel in use, a function that reports whether it is still running."""


def free_port() -> int:
    """Return an unused local port."""
    with socket.create_server((LOOPBACK, 0)) as server:
        return int(server.getsockname()[1])


def is_listening(port: int) -> bool:
    """Check whether a local port accepts connections."""
    try:
        socket.create_connection((LOOPBACK, port), 1).close()
    except OSError:
        return False
    return True


@contextmanager
def watch_tunnel(port: int, is_running: Callable[[], bool]) -> Iterator[Callable[[], bool]]:
    """Make a tunnel known to `has_lost_tunnel` until the block ends, and yield `is_running`."""
    address = f"{LOOPBACK}:{port}"
    _tunnels[address] = is_running
    try:
        yield is_running
    finally:
        _tunnels.pop(address, None)


def has_lost_tunnel(address: str) -> bool:
    """Check whether an address such as `127.0.0.1:40001` belonged to a tunnel that has exited while in use."""
    is_running = _tunnels.get(address)
    return is_running is not None and not is_running()
