"""Caches code compiled from installed packages. Stacks are never cached."""

import marshal
import time
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from importlib.util import source_hash
from typing import Final, cast

from aether_infra.config.home import find_cache_directory

DIRECTORY: Final = find_cache_directory()
HASH_BYTES: Final = 8
MAX_AGE_SECONDS: Final = 30 * 24 * 3600


def load_or_compute[T](key: str, compute: Callable[[], T]) -> T:
    """Read a cached value, or compute and store it if it is missing or corrupt.

    `key` must include all inputs except the Python version, and `marshal` must support the value's type.
    """
    entry = DIRECTORY / source_hash(key.encode(errors="replace")).hex()
    with suppress(OSError):
        content = entry.read_bytes()
        if content[:HASH_BYTES] == source_hash(content[HASH_BYTES:]):
            return cast("T", marshal.loads(content[HASH_BYTES:]))  # noqa: S302 - the user's own cache
    value = compute()
    content = marshal.dumps(value)  # type: ignore[arg-type]
    with suppress(OSError):  # the home directory may be read-only
        DIRECTORY.mkdir(mode=0o700, parents=True, exist_ok=True)
        entry.write_bytes(source_hash(content) + content)
        _remove_old_entries()
    return value


@cache
def _remove_old_entries() -> None:
    """Prune the cache, once per process that adds an entry."""
    for entry in DIRECTORY.iterdir():  # including those of `cache.cjs`
        with suppress(OSError):  # another process removed it first
            if entry.stat().st_mtime < time.time() - MAX_AGE_SECONDS:
                entry.unlink()
