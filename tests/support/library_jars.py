"""JARs of slices that bundle libraries, for fake nodes."""

import io
import zipfile
from hashlib import shake_128

MIB = 2**20
CHUNK_BYTES = 64 * 1024
"""`ArtifactStore.CHUNK_SIZE` of Aether 1.0.0-alpha."""


def list_library(package: str, mib: float, file_bytes: int = 2048) -> dict[str, bytes]:
    names = [f"{package}/Class{number}.class" for number in range(int(mib * MIB / file_bytes))]
    return {name: shake_128(name.encode()).digest(file_bytes) for name in names}


def build_slice(
    version: str,
    files: dict[str, bytes],
    *,
    name: str = "shop",
    year: int = 2020,
    method: int = zipfile.ZIP_STORED,
) -> bytes:
    manifest = f"Slice-Artifact: com.example:{name}-web:{version}\nSlice-Class: com.example.web.Factory\n"
    own = {"META-INF/MANIFEST.MF": manifest, "com/example/web/Factory.class": version}
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as jar:
        for path, content in (own | files).items():
            jar.writestr(zipfile.ZipInfo(path, (year, 1, 1, 0, 0, 0)), content, method)
    return buffer.getvalue()


def read_files(jar: bytes) -> dict[str, bytes]:
    with zipfile.ZipFile(io.BytesIO(jar)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def count_new_chunks(jar: bytes, stored: bytes) -> int:
    def cut(content: bytes) -> set[bytes]:
        return {content[start : start + CHUNK_BYTES] for start in range(0, len(content), CHUNK_BYTES)}

    return len(cut(jar) - cut(stored))
