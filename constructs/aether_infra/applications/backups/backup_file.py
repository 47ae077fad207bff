"""Read and write a backup of the applications.

A backup has the layout of a core node's `/data/applications`: the record (see `desired.py`) in the root of a Maven
repository. `app backup` writes it as a tar archive with gzip, whose checksum covers every byte. An archive is never
extracted to the disk.
"""

import gzip
import io
import os
import re
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path, PurePath, PurePosixPath
from tempfile import TemporaryDirectory
from typing import BinaryIO, Final

from attrs import evolve, field, frozen

from aether_infra.applications.desired import UNKNOWN, Entry, Record, Version
from aether_infra.applications.jars import (
    ARTIFACT,
    ZIP_ERRORS,
    Slice,
    base_of,
    read_blueprint,
    read_slice,
    repository_path,
)
from aether_infra.applications.packaging.package import blueprint_of
from aether_infra.applications.renaming import original_blueprint, original_jar
from aether_infra.applications.repository import checksum, coordinates_of
from aether_infra.cluster.protocol import OWN_GROUP, strip_builds
from aether_infra.errors import ConfigError, OutputError, Problem

ROOT: Final = "applications"
RECORD: Final = "desired"
OWN_MEMBER: Final = re.compile(rf"{ROOT}/({RECORD}|.+\.jar)")
FORMAT_1_RECORD: Final = "deployed"
FORMAT_1_INSTANCES: Final = 3
"""Format 1 has no instance counts. `convert-format-1.awk` assumes the same number."""
MAX_MIB: Final = 512
"""The limit for the unpacked files, which are held in memory."""
SEARCH_DEPTH: Final = 4
"""The depth at which to search for the record. It reaches `aws-backup-restore_DATE/node-1/applications/desired`."""
GZIP_MAGIC: Final = b"\x1f\x8b"
GZIP_LEVEL: Final = 6
"""The default level of the gzip command. Python's default is much slower."""
OTHER_FORMATS: Final = {
    b"PK\x03\x04": Problem("", "is a ZIP file", "unzip it, and pass the backup that it contains"),
    b"BZh": Problem("", "is compressed with bzip2", "decompress it first"),
    b"\xfd7zXZ": Problem("", "is compressed with xz", "decompress it first"),
    b"\x28\xb5\x2f\xfd": Problem("", "is compressed with zstd", "decompress it first"),
}
"""The problem to report for each unsupported format, by the file's first bytes."""
ARCHIVE_ERRORS: Final = (EOFError, OverflowError, ValueError, gzip.BadGzipFile, tarfile.TarError, zlib.error)


@frozen
class Backup:
    """A record and its JARs."""

    record: Record
    jars: Mapping[str, bytes] = field(repr=False)
    """The JARs by their stored coordinates. A JAR without a recorded checksum can be missing."""

    def slices_of(self, version: Version) -> list[Slice]:
        """The slices of a version whose JARs the backup has."""
        entries = [entry for entry in version.slices.values() if entry.stored in self.jars]
        return [read_slice(self.jars[entry.stored], entry.artifact) for entry in entries]

    def libraries_of(self, versions: Iterable[Version]) -> set[str]:
        """The libraries that some versions use. The record omits them for an application that another tool deployed."""
        names: set[str] = set()
        for version in versions:
            names |= {entry.artifact for entry in version.entries} - {version.id, *version.slices}
            for jar in self.slices_of(version):
                names.update(jar.libraries, jar.infrastructure)
        return names


def with_distinct_id(version: Version) -> Version:
    """Rename a blueprint that has the coordinates of its slice, as in Aether's tutorial. A restore stores both JARs."""
    if version.id not in version.slices:
        return version
    id_ = f"{version.id}-blueprint"
    others = [entry for entry in version.entries if entry.instances or entry.artifact != version.id]
    return Version(id_, (Entry(id_, 0, 0, UNKNOWN, id_), *others))


def remove_builds(backup: Backup) -> Backup:
    """Return a backup with the user's own version numbers and JARs, without the suffixes that `builds.py` adds."""
    record = backup.record
    if strip_builds(str(record)) == str(record):
        return backup
    stored = {entry.stored for version in record.versions for entry in version.entries}
    jars = {name: content for name, content in backup.jars.items() if name not in stored}

    def restore_entry(version: Version, entry: Entry) -> Entry:
        name = strip_builds(entry.artifact)
        content = backup.jars.get(entry.stored)
        if not content:
            return entry
        if entry.sha1 != UNKNOWN:
            is_blueprint = entry.artifact == version.id
            content = (
                original_blueprint(read_blueprint(content)).jar if is_blueprint else original_jar(content)
            )
        # The current versions are processed first, so they keep their coordinates if a rollback target's JAR differs.
        place = name if jars.get(name, content) == content else coordinates_of(content)
        jars[place] = content
        sha1 = UNKNOWN if entry.sha1 == UNKNOWN else checksum(content)
        return evolve(entry, artifact=name, sha1=sha1, stored=place)

    def restore_all(versions: Mapping[str, Version]) -> dict[str, Version]:
        return {
            name: Version(strip_builds(each.id), tuple(restore_entry(each, entry) for entry in each.entries))
            for name, each in versions.items()
        }

    return Backup(Record(record.generation, restore_all(record.current), restore_all(record.previous)), jars)


def pack_backup(backup: Backup) -> bytes:
    """Create an archive, and verify it by reading it as a restore would. Raises an OutputError if that fails."""
    archive = gzip.compress(_pack(backup), GZIP_LEVEL, mtime=0)
    try:
        read_archive(io.BytesIO(archive), "the archive")
    except ConfigError as error:
        raise OutputError(f"no backup was written, because app restore would reject {error}") from None
    return archive


def is_replaceable(path: Path) -> bool:
    """Whether a backup may overwrite a file: it is empty, or an archive with only a record and JARs."""
    if not path.is_file():
        return False
    if not path.stat().st_size:
        return True
    try:
        with tarfile.open(path, "r:gz") as archive:
            has_only_ours = all(member.size > 0 and OWN_MEMBER.fullmatch(member.name) for member in archive)
            return has_only_ours and f"{ROOT}/{RECORD}" in archive.getnames()
    except ARCHIVE_ERRORS:
        return False


def write_archive(archive: bytes, path: Path) -> None:
    """Replace a file atomically. Only its owner can read it, because a JAR can contain credentials."""
    target = path.resolve()
    try:
        with TemporaryDirectory(dir=target.parent, prefix=".new-") as directory:
            new = Path(directory, target.name)
            new.touch(0o600)
            with new.open("wb") as file:
                file.write(archive)
                file.flush()
                os.fsync(file.fileno())
            if new.read_bytes() != archive:
                raise OutputError(f"{path}: cannot be written: the disk returns other data than it was given")
            new.replace(target)
    except OSError as error:
        raise OutputError(f"{path}: cannot be written: {error.strerror or error}") from error


def _pack(backup: Backup) -> bytes:
    files = {repository_path(name): content for name, content in sorted(backup.jars.items())}
    files[RECORD] = f"{backup.record}\n".encode()
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(f"{ROOT}/{name}")
            member.size = len(content)
            archive.addfile(member, io.BytesIO(content))
    return buffer.getvalue()


def read_backup(path: Path) -> Backup:
    """Read an archive or a directory, and verify all of it. Raises a ConfigError that lists every problem."""
    with _reading(str(path)):
        if path.is_dir():
            return _parse(_read_directory(path))
        with path.open("rb") as file:
            return _parse(_read_members(file))


def read_archive(file: BinaryIO, source: str) -> Backup:
    """Like `read_backup`, for an open file or a pipe."""
    with _reading(source):
        return _parse(_read_members(file))


@contextmanager
def _reading(source: str) -> Iterator[None]:
    try:
        yield
    except ConfigError as error:
        raise ConfigError(error.problems, source) from None
    except OSError as error:
        raise ConfigError([Problem("", f"cannot be read: {error}")], source) from None


def _reject(message: str, hint: str = "") -> ConfigError:
    return ConfigError([Problem("", message, hint)])


def _check_size(size: int) -> None:
    if size > MAX_MIB * 2**20:
        raise _reject(f"has more than {MAX_MIB} MiB when it is unpacked")


def _read_directory(path: Path) -> dict[str, bytes]:
    """The files beside and below the record, by their relative paths."""
    patterns = ["*/" * depth + name for depth in range(SEARCH_DEPTH) for name in (RECORD, FORMAT_1_RECORD)]
    root = _find_root(file for pattern in patterns for file in path.glob(pattern) if file.is_file())
    files = [file for file in root.rglob("*") if file.is_file()]
    _check_size(sum(file.stat().st_size for file in files))
    return {file.relative_to(root).as_posix(): file.read_bytes() for file in files}


def _read_limited(file: BinaryIO | gzip.GzipFile) -> bytes:
    """Read in chunks, because `read` first reserves all the memory that it may need."""
    content = io.BytesIO()
    while chunk := file.read(2**20):
        content.write(chunk)
        _check_size(content.tell())
    return content.getvalue()


def _read_members(file: BinaryIO) -> dict[str, bytes]:
    """The files beside and below the record, by their relative paths."""
    content = _read_limited(file)
    if not content:
        raise _reject("is empty")
    if problems := [problem for magic, problem in OTHER_FORMATS.items() if content.startswith(magic)]:
        raise ConfigError(problems)
    try:
        if content.startswith(GZIP_MAGIC):
            content = _read_limited(gzip.GzipFile(fileobj=io.BytesIO(content)))
        files = _unpack(content)
    except ARCHIVE_ERRORS as error:
        raise _reject(f"is damaged, or is not a tar archive: {error}") from None
    root = _find_root(name for name in files if name.name in {RECORD, FORMAT_1_RECORD})
    return {str(name.relative_to(root)): data for name, data in files.items() if name.is_relative_to(root)}


def _unpack(content: bytes) -> dict[PurePosixPath, bytes]:
    files = {}
    size = 0
    with tarfile.open(fileobj=io.BytesIO(content), mode="r:") as archive:
        for member in archive:
            size += member.size
            _check_size(size)  # A sparse file is larger than its part of the archive.
            if member.isfile() and (file := archive.extractfile(member)):
                files[PurePosixPath(member.name)] = file.read()
        # tarfile silently stops at a missing or damaged header.
        if not content.startswith(bytes(2 * tarfile.BLOCKSIZE), archive.offset):
            raise tarfile.ReadError("unexpected end of data")
    return files


def _find_root[P: PurePath](records: Iterable[P]) -> P:
    roots = sorted({record.parent for record in records})
    if not roots:
        hint = "pass a file from `aether-infra app backup`, or a copy of /data/applications"
        raise _reject(f"has no record of applications, which is the file `{RECORD}`", hint)
    if len(roots) > 1:
        hint = f"pass one of these directories: the newest has the highest number at the start of `{RECORD}`"
        raise _reject(f"has several copies: {', '.join(map(str, roots))}", hint)
    return roots[0]


def _parse(files: Mapping[str, bytes]) -> Backup:
    record = _read_record(files)
    jars = {}
    problems = []
    for version in record.versions:
        for entry in version.entries:
            path = repository_path(entry.stored)
            problems += [Problem(path, each) for each in _check_jar(version, entry, files.get(path))]
            if path in files:
                jars[entry.stored] = files[path]
    if problems:
        raise ConfigError(dict.fromkeys(problems))
    for library in sorted(Backup(record, jars).libraries_of(record.versions)):
        path = repository_path(library)
        if path in files:
            problems += [Problem(path, each) for each in _check_zip(files[path])]
            jars[library] = files[path]
    if problems:
        raise ConfigError(problems)
    return remove_builds(Backup(record, jars))


def _read_record(files: Mapping[str, bytes]) -> Record:
    name = RECORD if RECORD in files else FORMAT_1_RECORD
    parse: Callable[[str], Record] = Record.parse if name == RECORD else _parse_format_1
    try:
        record = parse(files[name].decode("ascii"))
    except ValueError:
        raise ConfigError([Problem(name, "is damaged")]) from None
    current = {
        key: with_distinct_id(each) for key, each in record.current.items() if not key.startswith(OWN_GROUP)
    }
    record = evolve(record, current=current)
    if not current:
        raise ConfigError([Problem(name, "lists no application")])
    # Without its newline, the record may have been cut off between two rows.
    if not files[name].endswith(b"\n") or not all(map(_is_valid, record.versions)):
        raise ConfigError([Problem(name, "is damaged")])
    return record


def _parse_format_1(text: str) -> Record:
    """Parse lines `slice ARTIFACT`, then `blueprint ID`, for each application. Raises a ValueError for others."""
    current = {}
    slices: dict[str, int] = {}
    for line in text.splitlines():
        match line.split():
            case ["slice", artifact]:
                slices[artifact] = FORMAT_1_INSTANCES
            case ["blueprint", id_]:
                current[base_of(id_)] = Version.adopt(id_, slices)
                slices = {}
            case _:
                raise ValueError(line)
    if slices:
        raise ValueError("the last slices have no blueprint")
    return Record(1, current)


def _is_valid(version: Version) -> bool:
    entries = version.entries
    has_names = all(ARTIFACT.fullmatch(name) for each in entries for name in (each.artifact, each.stored))
    has_counts = all(each.instances >= 0 and each.stage >= 0 for each in entries)
    has_blueprint = [each.instances for each in entries if each.artifact == version.id] == [0]
    return has_names and has_counts and has_blueprint and bool(version.slices)


def _check_jar(version: Version, entry: Entry, content: bytes | None) -> Iterator[str]:
    if content is None:
        if entry.sha1 != UNKNOWN:
            yield "is missing"
    elif entry.sha1 not in {UNKNOWN, checksum(content)}:
        yield "is damaged: its SHA-1 differs from the recorded one"
    else:
        yield from list(_check_zip(content)) or _check_role(version, entry, content)


def _check_zip(content: bytes) -> Iterator[str]:
    try:
        with zipfile.ZipFile(io.BytesIO(content)) as jar:
            _check_size(sum(each.file_size for each in jar.infolist()))
            if damaged := jar.testzip():
                yield f"is damaged at {damaged}"
    except (ValueError, *ZIP_ERRORS):
        yield "is damaged, or is not a JAR"


def _check_role(version: Version, entry: Entry, content: bytes) -> Iterator[str]:
    """Yield the reasons why a JAR is not the slice or the blueprint that the record names."""
    try:
        if entry.instances:
            read_slice(content, entry.artifact)
        elif entry.artifact == version.id and blueprint_of(version, content).id != version.id:
            yield f"is not the blueprint {version.id}"
    except ConfigError as error:
        yield from (problem.message for problem in error.problems)
