"""Packs the bundle. Its bytes are the same on every computer, or a laptop and a pipeline would restart the nodes.

Nothing is compressed here, because the output of zlib depends on its implementation.
"""

import io
import tarfile
from collections.abc import Mapping
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Final

DIRECTORY: Final = Path(__file__).parent
LOADER: Final = DIRECTORY / "node/start.sh"
NODE_JAR: Final = DIRECTORY / "node.jar"
"""The supervisor and the repairs. It is committed so that users need no JDK: see `make java`."""
COMPRESSED_JAR: Final = DIRECTORY / "node.jar.gz"
"""The same classes, compressed together instead of one by one. Only then do they fit into Azure's store."""


def list_files() -> dict[str, bytes]:
    """The content of each file of the bundle, by its path in the archive."""
    # Reading the script as text undoes the line endings of a Windows checkout.
    return {
        "supervisor/start.sh": LOADER.read_text("utf-8").encode(),
        COMPRESSED_JAR.name: COMPRESSED_JAR.read_bytes(),
    }


@cache
def pack_bundle() -> bytes:
    """The bundle as a tar file."""
    return pack_files(list_files())


@cache
def digest_bundle() -> str:
    """The SHA-256 of the bundle, in hexadecimal."""
    return sha256(pack_bundle()).hexdigest()


def pack_files(files: Mapping[str, bytes]) -> bytes:
    """A tar file that depends only on the files' paths and contents."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, content in sorted(files.items()):
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            entry.mtime = 1_000_000_000  # GNU tar warns of a time before 1970, and of one in the future
            archive.addfile(entry, io.BytesIO(content))
    return stream.getvalue()
