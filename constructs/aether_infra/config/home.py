"""Paths in the home directory, which a container's user may not have."""

import os
from pathlib import Path


def expand_home(path: str) -> Path:
    """Expand a leading `~`. Without a home directory it stays, so the file is simply not found."""
    try:
        return Path(path).expanduser()
    except RuntimeError:
        return Path(path)


def find_cache_directory() -> Path:
    """The user's cache of this project. Without a home directory, every read and write in it fails."""
    try:
        return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "aether-infra")
    except RuntimeError:
        return Path(os.devnull, "aether-infra")
