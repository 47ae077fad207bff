"""Derives the lock addresses of an `http` state from its address.

GitLab accepts a write only with that state's own lock. On other servers, a foreign lock protects nothing.
Source: https://developer.hashicorp.com/terraform/language/backend/http (as of 2027-01).
"""

import os
from collections.abc import Mapping
from typing import Any

from aether_infra.config.state import LOCKS


def derive_locks(shared: Mapping[str, Any], address: str) -> dict[str, str | None]:
    """The lock addresses of the state at an address, by setting; None for one that cannot be derived.

    A lock is omitted if Terraform needs no setting for it.

    Args:
        shared: the settings of `[cloud.state]`.
        address: the address of one stack's state.
    """
    locks: dict[str, str | None] = {}
    for name in sorted(LOCKS):
        if name in shared:
            locks[name] = _move(str(shared[name]), str(shared["address"]), address)
        elif lock := os.environ.get(lock_variable(name)):
            moved = _move_from_environment(lock, str(shared["address"]), address)
            if moved != lock:
                locks[name] = moved
    return locks


def lock_variable(setting: str) -> str:
    """The environment variable that Terraform reads if a setting is missing."""
    return f"TF_HTTP_{setting.upper()}"


def _move(lock: str, old: str, new: str) -> str | None:
    """Turn the lock of the state at `old` into the lock of the state at `new`."""
    if old == new:
        return lock
    if old in lock:  # For example <address>/lock.
        return lock.replace(old, new)
    old_parent, _, old_route = old.rpartition("/")
    new_parent, _, new_route = new.rpartition("/")
    lock_parent, _, lock_route = lock.rpartition("/")
    if old_route == new_route and lock_parent == old_parent:  # For example …/lock next to …/state.
        return f"{new_parent}/{lock_route}"
    return None


def _move_from_environment(lock: str, shared: str, address: str) -> str | None:
    """Like `_move`, but the lock can be that of the stack, of `[cloud.state]` or of `TF_HTTP_ADDRESS`."""
    states = [address, shared]
    default = os.environ.get("TF_HTTP_ADDRESS")
    if default and not _is_below(address, default):  # Otherwise it is the server's address, not a state's.
        states.append(default)
    if owners := [each for each in states if _is_below(lock, each)]:
        return address + lock.removeprefix(max(owners, key=len))
    if lock.startswith(shared) and address != shared:  # It may be the lock of a stack with another suffix.
        return None
    return _move(lock, shared, address)


def _is_below(url: str, parent: str) -> bool:
    return f"{url}/".startswith((f"{parent}/", f"{parent}?"))
