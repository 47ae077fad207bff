"""Transfer JARs to and from the cluster's repository."""

import hashlib
from contextlib import suppress
from http import HTTPStatus

from aether_infra.applications.jars import repository_path
from aether_infra.cluster.protocol import OWN_GROUP
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ApiError, ManagementApi


def checksum(content: bytes) -> str:
    """SHA-1, as Maven repositories and the supervisors use it."""
    return hashlib.sha1(content, usedforsecurity=False).hexdigest()


def coordinates_of(content: bytes) -> str:
    """Coordinates under which a JAR overwrites no other."""
    return f"{OWN_GROUP}jar-{checksum(content)}:1.0.0"


def download(api: ManagementApi, coordinates: str) -> bytes | None:
    """A JAR from the cluster's repository; None if it is not there."""
    return _read_file(api, repository_path(coordinates))


def read_checksum(api: ManagementApi, coordinates: str) -> str | None:
    """The checksum of a JAR in the cluster's repository; None if it is not there."""
    content = _read_file(api, f"{repository_path(coordinates)}.sha1")
    return content.decode().strip() if content else None


def _read_file(api: ManagementApi, path: str) -> bytes | None:
    try:
        return api.send("GET", f"/repository/{path}")
    except ApiError as error:
        if error.status != HTTPStatus.NOT_FOUND:
            raise
        return None


def read_size(api: ManagementApi, coordinates: str) -> int:
    """The bytes of a JAR in the cluster's repository; 0 if it is not there."""
    directory = repository_path(coordinates).rpartition("/")[0]
    with suppress(ApiError):
        match api.fetch(f"/repository/info/{directory}"):
            case {"size": int(size)}:
                return size
    # The route above responds with status 500 both to a missing JAR and to a failure (RepositoryRoutes.java).
    return len(download(api, coordinates) or b"")


def upload(api: ManagementApi, content: bytes, coordinates: str = "") -> str:
    """Store a JAR, and return its coordinates. By default, they are derived from its content."""
    coordinates = coordinates or coordinates_of(content)
    try:
        api.send("PUT", f"/repository/{repository_path(coordinates)}", content, "application/java-archive")
    except ApiError as error:
        if error.status == HTTPStatus.CONFLICT:
            raise CommandError(
                f"{coordinates} already exists with different content: use a new version"
            ) from None
        raise
    return coordinates
