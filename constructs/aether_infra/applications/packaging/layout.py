"""Lay out the JAR of a slice so that a release stores and sends little more than what has changed.

Aether cuts a JAR into chunks of a fixed size, and keeps equal chunks only once (ArtifactStore.java, 1.0.0-alpha). But
one changed file shifts all later files, and every file has the build's timestamp. A repacked JAR has fixed timestamps,
and each of these parts begins a new chunk:

    the libraries' files by name, in groups | the slice's own files | the directory, in the same order

The gaps are zeros. Aether reads a slice only with `JarFile` and `URLClassLoader`, which follow the directory. It reads
a blueprint with `ZipInputStream`, which would stop at a gap. The compressed bytes are copied, so the result does not
depend on this machine's zlib.
"""

import io
import zipfile
import zlib
from collections.abc import Iterator, Sequence
from math import inf
from struct import Struct
from typing import Final

from attrs import frozen

from aether_infra.applications.jars import MANIFEST, ZIP_ERRORS, parse_manifest
from aether_infra.applications.packing import CHUNK_BYTES

GROUP_BYTES: Final = 8 * CHUNK_BYTES
"""The mean size of a group. A gap has half a chunk on average, so the gaps add about 6 %."""
MAX_FILES: Final = 0xFFFE
"""More files would need the ZIP64 format."""
ZIP_VERSION: Final = 20
UTF8_FLAG: Final = 0x800
FIXED_DATE: Final = 2 << 5 | 1
"""1 February 1980, which is valid in every time zone."""

DESCRIPTION: Final = Struct("<3H2xH3LH2x")
"""The fields that both headers share: version, flags, method, date, CRC, both sizes and the length of the name."""
LOCAL_LENGTHS: Final = Struct("<26x2H")
"""The lengths of the name and of the extra field in the header that precedes a file's data."""
DIRECTORY_HEADER: Final = Struct("<4sH26s10xL")
DIRECTORY_END: Final = Struct("<4s4x2H2LH")
LOCAL_SIGNATURE: Final = b"PK\3\4"


@frozen
class _File:
    name: bytes
    description: bytes
    compressed: memoryview
    is_own: bool


def repack(jar: bytes, max_bytes: float = inf) -> bytes:
    """The same files in this layout. Returns `jar` itself if it has few libraries, is unusual, or would not fit."""
    try:
        files = sorted(_read_files(jar), key=lambda file: file.name)
    except ZIP_ERRORS:
        return jar
    libraries = [file for file in files if not file.is_own]
    own = [file for file in files if file.is_own]
    if sum(len(file.compressed) for file in libraries) < GROUP_BYTES:
        return jar
    for groups in (_split(libraries), [libraries]):
        repacked = _write([*groups, own])
        if len(repacked) <= max_bytes:
            return repacked
    return jar


def size_without_gaps(jar: bytes) -> int:
    """The size of a JAR's files and headers. For a repacked JAR, this is at most the size of the original."""
    headers = LOCAL_LENGTHS.size + DIRECTORY_HEADER.size
    try:
        return sum(headers + 2 * len(file.name) + len(file.compressed) for file in _read_files(jar))
    except ZIP_ERRORS:
        return len(jar)


def _read_files(jar: bytes) -> Iterator[_File]:
    with zipfile.ZipFile(io.BytesIO(jar)) as archive:
        entries = archive.infolist()
        own = _find_own_directories(archive)
    has_duplicates = len({entry.filename for entry in entries}) < len(entries)
    has_overlaps = sum(entry.compress_size for entry in entries) > len(jar)
    needs_zip64 = len(entries) > MAX_FILES or any(entry.file_size > zipfile.ZIP64_LIMIT for entry in entries)
    if has_duplicates or has_overlaps or needs_zip64:
        raise zipfile.BadZipFile
    for entry in entries:
        flags = entry.flag_bits & UTF8_FLAG
        name = entry.orig_filename.encode("utf-8" if flags else "cp437")
        sizes = (entry.compress_size, entry.file_size, len(name))
        description = DESCRIPTION.pack(ZIP_VERSION, flags, entry.compress_type, FIXED_DATE, entry.CRC, *sizes)
        yield _File(name, description, _read_compressed(jar, entry), is_own=entry.filename.startswith(own))


def _find_own_directories(archive: zipfile.ZipFile) -> tuple[str, str]:
    """Guess the directories that change in a release, such as `com/example/`. A wrong guess only costs some chunks."""
    factory = parse_manifest(archive.read(MANIFEST).decode("utf-8", "replace"))["Slice-Class"]
    package = factory.split(".")[:-1]
    # Slices that call each other are usually in sibling packages.
    parent = package[:-1] or package
    return "META-INF/", "/".join(parent[:2]) + "/"


def _read_compressed(jar: bytes, entry: zipfile.ZipInfo) -> memoryview:
    header = jar[entry.header_offset : entry.header_offset + LOCAL_LENGTHS.size]
    if len(header) < LOCAL_LENGTHS.size or not header.startswith(LOCAL_SIGNATURE):
        raise zipfile.BadZipFile
    start = entry.header_offset + len(header) + sum(LOCAL_LENGTHS.unpack(header))
    return memoryview(jar)[start : start + entry.compress_size]


def _split(files: Sequence[_File]) -> list[list[_File]]:
    """Split files into groups. Each boundary depends on one file, so a changed library leaves other groups intact."""
    groups: list[list[_File]] = [[]]
    for file in files:
        groups[-1].append(file)
        if zlib.crc32(file.name) % GROUP_BYTES < len(file.compressed):
            groups.append([])
    return groups


def _write(groups: Sequence[Sequence[_File]]) -> bytes:
    data = bytearray()
    directory = bytearray()
    for group in groups:
        for file in group:
            directory += (
                DIRECTORY_HEADER.pack(b"PK\1\2", ZIP_VERSION, file.description, len(data)) + file.name
            )
            data += LOCAL_SIGNATURE + file.description + file.name + file.compressed
        data += bytes(-len(data) % CHUNK_BYTES)
    count = sum(map(len, groups))
    return b"".join(
        [data, directory, DIRECTORY_END.pack(b"PK\5\6", count, count, len(directory), len(data), 0)]
    )
