"""Packs the bundle of Aether 1.0.0-alpha."""

from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Final

from aether_infra.bundle.variables import generate_files
from aether_infra.runtime.bundle import pack_files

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
    return pack_files(list_files())


@cache
def digest_bundle() -> str:
    """The SHA-256 of the bundle, in hexadecimal."""
    return sha256(pack_bundle()).hexdigest()
