"""Download the node's JAR and the JDBC driver once, and verify them at each use."""

import hashlib
import os
import re
import secrets
import zipfile
from collections.abc import Iterator
from contextlib import suppress
from http.client import HTTPException, IncompleteRead
from pathlib import Path
from typing import Final
from urllib.error import HTTPError
from urllib.request import urlopen

from aether_infra.applications.jars import ZIP_ERRORS
from aether_infra.config.home import find_cache_directory
from aether_infra.errors import CommandError, UsageError
from aether_infra.messages.progress import report

NODE_JAR_VARIABLE: Final = "AETHER_NODE_JAR"
NODE_JAR: Final = "aether-node.jar"
MAIN_CLASS: Final = "org.pragmatica.aether.Main"
DOWNLOADS_URL: Final = "https://github.com/pragmaticalabs/pragmatica/releases/download/v{version}"
"""It has the JAR and `SHA256SUMS`. Source: `.github/workflows/release.yml` in that repository."""
DRIVER_URL: Final = (
    "https://repo.maven.apache.org/maven2/org/postgresql/postgresql/42.7.15/postgresql-42.7.15.jar"
)
DRIVER_SHA256: Final = "9776fca62dfc84f312d5c1aff9791f6f3cf56d518a8eca4a3a8dca7a95ef8881"
DRIVER_CLASS: Final = "org.postgresql.Driver"
TIMEOUT_SECONDS: Final = 60
MIB: Final = 2**20
PROGRESS_MIB: Final = 10


class DownloadError(Exception):
    """A file cannot be downloaded or saved."""


def find_node_jar(version: str) -> Path:
    """Return `$AETHER_NODE_JAR`, or else Aether's official JAR in the cache.

    Raises:
        UsageError: the variable does not name a node's JAR.
        CommandError: the download has failed.
    """
    if own := os.environ.get(NODE_JAR_VARIABLE):
        if not _has_class(Path(own), MAIN_CLASS):
            problem = f"is not a complete {NODE_JAR}" if Path(own).exists() else "does not exist"
            raise UsageError(
                f"{NODE_JAR_VARIABLE} names {own}, which {problem}. To download the JAR, unset it"
            )
        return Path(own).resolve()
    jar = find_cache_directory().resolve() / f"aether-{version}" / NODE_JAR
    release_url = DOWNLOADS_URL.format(version=version)
    checksums = jar.with_name("SHA256SUMS")
    try:
        if not _is_intact(jar, _read_checksum(checksums)):
            _download(f"{release_url}/{NODE_JAR}", jar, _download_checksum(release_url, checksums))
    except DownloadError as error:
        raise CommandError(
            f"{error}\nTry again, or set {NODE_JAR_VARIABLE} to your own copy of {release_url}/{NODE_JAR}"
        ) from None
    return jar


def find_jdbc_driver(node_jar: Path) -> list[Path]:
    """The JARs that a node needs for PostgreSQL's JDBC driver. That of the patched image already contains it."""
    if _has_class(node_jar, DRIVER_CLASS):
        return []
    jar = find_cache_directory().resolve() / "jdbc" / DRIVER_URL.rpartition("/")[2]
    try:
        if not _is_intact(jar, DRIVER_SHA256):
            _download(DRIVER_URL, jar, DRIVER_SHA256)
    except DownloadError as error:
        raise CommandError(f"{error}\nTry again, or save your own copy as {jar}") from None
    return [jar]


def _has_class(jar: Path, name: str) -> bool:
    with suppress(*ZIP_ERRORS), zipfile.ZipFile(jar) as archive:
        return f"{name.replace('.', '/')}.class" in archive.namelist()
    return False


def _read_checksum(checksums: Path) -> str:
    """The node's entry in the output of `sha256sum`; empty if there is none."""
    with suppress(OSError):
        entry = rf"(?m)^([0-9a-f]{{64}}) (?:.*[ */])?{re.escape(NODE_JAR)}$"
        if found := re.search(entry, checksums.read_text("utf-8", "replace")):
            return found[1]
    return ""


def _download_checksum(release_url: str, checksums: Path) -> str:
    url = f"{release_url}/{checksums.name}"
    _download(url, checksums)
    if checksum := _read_checksum(checksums):
        return checksum
    raise DownloadError(
        f"the download of {url} has no checksum of {NODE_JAR}. A proxy or a network's login page may have responded"
    )


def _is_intact(path: Path, checksum: str) -> bool:
    if not path.is_file():
        return False
    if _hash_file(path) != checksum:
        report(f"note: {path} does not have its checksum, so it is downloaded again")
        return False
    return True


def _hash_file(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _download(url: str, path: Path, checksum: str | None = None) -> None:
    """The file appears only once it is complete, so several commands can share the cache."""
    report(f"Downloading {url}")
    partial = path.with_name(f"{path.name}.{secrets.token_hex(4)}.part")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with partial.open("wb") as file:
            file.writelines(_receive(url))
        if checksum is not None and _hash_file(partial) != checksum:
            raise DownloadError(f"the download of {url} does not have the published checksum")
        partial.replace(path)
    except OSError as error:
        raise DownloadError(f"cannot write to {path.parent}: {error.strerror}") from None
    finally:
        with suppress(OSError):
            partial.unlink()


def _receive(url: str) -> Iterator[bytes]:
    try:
        with urlopen(url, timeout=TIMEOUT_SECONDS) as response:  # noqa: S310 - not user input
            size = response.headers.get("Content-Length", "")
            total = f" of {int(size) / MIB:.0f}" if size.isdecimal() else ""
            for mib, chunk in enumerate(iter(lambda: response.read(MIB), b""), 1):
                yield chunk
                if mib % PROGRESS_MIB == 0:
                    report(f"  {mib}{total} MiB")
            is_complete = not response.length
    except IncompleteRead:  # Only a chunked response raises this.
        is_complete = False
    except HTTPError as error:
        with error:
            raise DownloadError(f"cannot download {url}: {error.code} {error.reason}") from None
    except (HTTPException, OSError) as error:
        raise DownloadError(f"cannot download {url}: {getattr(error, 'reason', error)}") from None
    if not is_complete:
        raise DownloadError(f"cannot download {url}: the connection closed before the end of the file")
