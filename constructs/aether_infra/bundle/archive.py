"""Packs the bundle. Its bytes are the same on every computer, or a laptop and a pipeline would restart the nodes.

The archive is not compressed, because the output of zlib depends on its implementation.
"""

import io
import tarfile
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Final

from aether_infra.bundle.variables import generate_files

DIRECTORY: Final = Path(__file__).parent
SUPERVISOR: Final = DIRECTORY / "supervisor"
REPAIRS_JAR: Final = DIRECTORY / "repairs.jar"
"""The Java agents. `Agent.java` describes their option."""


def list_files() -> dict[str, bytes]:
    """The content of each file of the bundle, by its path in the archive."""
    sources = (path for path in SUPERVISOR.rglob("[!.]*") if path.suffix in {".sh", ".awk"})
    # Reading them as text undoes the line endings of a Windows checkout.
    texts = {path.relative_to(SUPERVISOR).as_posix(): path.read_text("utf-8") for path in sources}
    texts |= generate_files()
    files = {f"supervisor/{name}": text.encode() for name, text in texts.items()}
    return files | {REPAIRS_JAR.name: REPAIRS_JAR.read_bytes()}


@cache
def pack_bundle() -> bytes:
    """The bundle as a tar file."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, content in sorted(list_files().items()):
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            entry.mtime = 1_000_000_000  # GNU tar warns of a time before 1970, and of one in the future
            archive.addfile(entry, io.BytesIO(content))
    return stream.getvalue()


@cache
def digest_bundle() -> str:
    """The SHA-256 of the bundle, in hexadecimal."""
    return sha256(pack_bundle()).hexdigest()
