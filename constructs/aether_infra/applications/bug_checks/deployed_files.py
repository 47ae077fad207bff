"""Download the JARs of the recorded versions, so that a check can compare a release with them."""

import time
from contextlib import suppress
from functools import cached_property
from typing import Final

from aether_infra.applications import maven
from aether_infra.applications.desired import UNKNOWN, Entry, Record, Version
from aether_infra.applications.jars import Blueprint, Slice, read_blueprint, read_slice
from aether_infra.applications.renaming import original_blueprint, original_jar
from aether_infra.applications.repository import checksum, download
from aether_infra.applications.responses import read_settings
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import AetherInfraError
from aether_infra.remote.management_api import ApiError, ManagementApi

DOWNLOAD_SHARE: Final = 0.25
"""How much of the remaining timeout the downloads may take."""


class DeployedFiles:
    """Downloads each JAR once, on demand. None stands for a JAR that is missing, overwritten or unreachable.

    Attributes:
        record: the desired applications.
        failures: the error of each failed download whose JAR may still exist, by artifact.
    """

    def __init__(self, api: ManagementApi, record: Record) -> None:
        self._unlimited_api = api
        self.record = record
        self.failures: dict[str, ApiError] = {}
        self._slices: dict[Entry, Slice | None] = {}

    @cached_property
    def _api(self) -> ManagementApi:
        return self._unlimited_api.within(DOWNLOAD_SHARE * (self._unlimited_api.deadline - time.monotonic()))

    def read_slices(self, name: str) -> dict[str, Slice | None]:
        """The slices that an application runs, by artifact. It has none before its first deployment."""
        return self.read_version(self.record.current[name]) if name in self.record.current else {}

    def read_version(self, version: Version) -> dict[str, Slice | None]:
        """The slices of a current or previous version, by artifact."""
        entries = version.slices
        for entry in entries.values():
            if entry not in self._slices:
                self._slices[entry] = self._read_slice(entry)
        return {strip_builds(artifact): self._slices[entry] for artifact, entry in entries.items()}

    def read_blueprint(self, version: Version) -> Blueprint | None:
        """The blueprint of a current or previous version."""
        for entry in version.entries:
            with suppress(AetherInfraError):
                if entry.artifact == version.id and (content := self._download(entry)):
                    return original_blueprint(read_blueprint(content))
        return None

    def _read_slice(self, entry: Entry) -> Slice | None:
        with suppress(AetherInfraError):
            if content := self._download(entry):
                return read_slice(original_jar(content), strip_builds(entry.artifact))
        return None

    def _download(self, entry: Entry) -> bytes | None:
        try:
            content = download(self._api, entry.stored)
        except ApiError as error:
            self.failures[entry.artifact] = error
            return None
        if not content and entry.sha1 == UNKNOWN:
            remotes = filter(maven.is_remote, maven.list_repositories(read_settings(self._api)))
            content = next(filter(None, (maven.download(each, entry.artifact) for each in remotes)), None)
        return content if content and entry.sha1 in {UNKNOWN, checksum(content)} else None
