"""The repositories from which the nodes load slices, as `[slice] repositories` lists them.

Source: https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha): RepositoryType.java and RemoteRepository.java.
"""

import base64
import os
import re
import urllib.error
import urllib.request
from collections.abc import Mapping
from http import HTTPStatus
from http.client import HTTPException
from typing import Final

from aether_infra.applications.jars import repository_path
from aether_infra.errors import CommandError

BUILTIN: Final = "builtin"
"""The cluster's own repository, which receives uploads."""
REPOSITORY: Final = re.compile(r"(?i)remote:(?:[^:/\s]+:(?=http))?([^\s,\]\"']+)|\b(builtin|local)\b")
TIMEOUT_SECONDS: Final = 15


class UnavailableError(CommandError):
    """A repository cannot be read from this computer, though the nodes may be able to."""


def list_repositories(settings: Mapping[str, str]) -> list[str]:
    """`builtin`, `local`, `central` or a URL for each repository of a node, in order."""
    found = REPOSITORY.findall(settings.get("slice.repositories", ""))
    return [remote or name.lower() for remote, name in found] or [BUILTIN]


def is_remote(repository: str) -> bool:
    """Whether a repository is outside the cluster."""
    return repository not in {BUILTIN, "local"}


def is_snapshot(artifact: str) -> bool:
    """Whether a Maven repository lets the bytes of these coordinates change."""
    return artifact.endswith("-SNAPSHOT")


def download(repository: str, artifact: str) -> bytes | None:
    """A JAR from a remote repository; None if it is not there. Raises an UnavailableError if that is unknown."""
    if not repository.lower().startswith(("http://", "https://")):
        raise UnavailableError(f"remote:{repository} is not a URL")
    request = urllib.request.Request(f"{repository.rstrip('/')}/{repository_path(artifact)}")  # noqa: S310 - HTTP
    if user := os.environ.get("MAVEN_USERNAME"):
        token = base64.b64encode(f"{user}:{os.environ.get('MAVEN_PASSWORD', '')}".encode()).decode()
        request.add_unredirected_header("Authorization", f"Basic {token}")
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS) as response:  # noqa: S310 - HTTP
            return bytes(response.read())
    except (HTTPException, OSError, ValueError) as error:
        if isinstance(error, urllib.error.HTTPError):
            error.close()
            if error.code == HTTPStatus.NOT_FOUND:
                return None
        raise UnavailableError(f"{repository}: {error}") from None
