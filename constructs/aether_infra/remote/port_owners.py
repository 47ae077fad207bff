"""Tells who listens on a local port, before an API key is sent to it. Any program can take a port that was free."""

from typing import Final

import psutil

from aether_infra.remote.local_ports import LOOPBACK

ALL_ADDRESSES: Final = "0.0.0.0"  # noqa: S104 - only compared


def is_held_by(pid: int, port: int) -> bool:
    """Check whether a process or one of its descendants listens on a local port."""
    try:
        process = psutil.Process(pid)
        family = [process, *process.children(recursive=True)]
    except psutil.Error:
        return False
    return any(_listens(each, port) for each in family)


def is_held_by_user(port: int) -> bool:
    """Check whether a process of the current user listens on a local port."""
    user = psutil.Process().username()
    processes = psutil.process_iter(["username"])
    return any(_listens(each, port) for each in processes if each.info["username"] == user)


def _listens(process: psutil.Process, port: int) -> bool:
    try:
        sockets = process.net_connections("tcp4")
    except psutil.Error:
        return False
    addresses = {(LOOPBACK, port), (ALL_ADDRESSES, port)}
    return any(each.laddr in addresses and each.status == psutil.CONN_LISTEN for each in sockets)
