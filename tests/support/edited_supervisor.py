"""Bundles that differ from the shipped one: that of another release, and one that a store has damaged."""

from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

from aether_infra.bundle import archive


@contextmanager
def change_bundle(code: str = "# Another release.") -> Iterator[bytes]:
    """Yield a bundle whose supervisor first runs a line of shell. Stacks that are synthesized meanwhile deploy it.

    With `exit 1`, the bundle has the right digest, but no node starts.
    """
    files = archive.list_files()
    files["supervisor/start.sh"] = f"{code}\n".encode() + files["supervisor/start.sh"]
    try:
        with patch.object(archive, "list_files", return_value=files):
            forget_bundle()
            yield archive.pack_bundle()
    finally:
        forget_bundle()


def forget_bundle() -> None:
    archive.pack_bundle.cache_clear()
    archive.digest_bundle.cache_clear()


def damage_bundle(bundle: bytes) -> bytes:
    """Change one letter of a comment. The result would still run, so only its digest reveals the damage."""
    damaged = bundle.replace(b"entry point", b"entry paint", 1)
    assert damaged != bundle
    return damaged
