"""Packs JARs reproducibly, because their checksums identify a version."""

import io
import zipfile
from collections.abc import Mapping
from typing import Final

CHUNK_BYTES: Final = 64 * 1024
"""The size of the pieces in which Aether stores a JAR."""
UNIX: Final = 3
"""The system that a ZIP entry names as its origin. The default depends on the platform."""


def pack_jar(entries: Mapping[str, bytes]) -> bytes:
    """An uncompressed JAR, with the same bytes on every platform."""
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w") as jar:
        for path, content in entries.items():
            entry = zipfile.ZipInfo(path)
            entry.create_system = UNIX
            jar.writestr(entry, content)
    return stream.getvalue()
