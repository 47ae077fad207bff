"""Download a consistent backup from a cluster. This takes no lock, so it needs only a key that can read."""

import time
from typing import Final

from attrs import evolve

from aether_infra.applications.backups.backup_file import Backup, remove_builds
from aether_infra.applications.desired import UNKNOWN, Record, SharedState, Version
from aether_infra.applications.jars import Slice
from aether_infra.applications.ledger import is_restored
from aether_infra.applications.observed import read_desired
from aether_infra.applications.packaging.resolver import Resolver
from aether_infra.applications.repository import checksum, download
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ManagementApi, NoResponseError
from aether_infra.remote.member_list import read_membership

RETRY_SECONDS: Final = 2


class _UnsettledError(Exception):
    """The cluster cannot provide a consistent backup at the moment."""


def take_backup(api: ManagementApi, timeout_seconds: float) -> Backup:
    """Download the record and its JARs, and start again if a deployment interferes."""
    api = api.within(timeout_seconds)
    shown = ""
    while True:
        try:
            return _download_all(api)
        except (_UnsettledError, NoResponseError) as error:
            if time.monotonic() + 2 * RETRY_SECONDS > api.deadline:
                raise CommandError(
                    f"no backup was written, because {error}: see aether-infra status"
                ) from None
            if str(error) != shown:
                shown = str(error)
                report(f"Waiting: {shown}")
        time.sleep(RETRY_SECONDS)


def _download_all(api: ManagementApi) -> Backup:
    record = _read_settled_record(api)
    if not record.current:  # After a loss of all disks, a scheduled job must not overwrite its last backup.
        raise CommandError("no backup was written, because the cluster has no applications")
    jars: dict[str, bytes] = {}
    previous = {}
    for name, version in record.previous.items():
        try:
            jars |= _download_version(api, version)
            previous[name] = version
        except _UnsettledError as error:
            report(
                f"warning: the backup lacks the rollback target {strip_builds(version.id)}, because {error}"
            )
    for version in record.current.values():
        jars |= _download_version(api, version) | _download_unrecorded(api, version)
    backup = Backup(evolve(record, previous=previous), jars)
    libraries = _download_libraries(api, backup)
    if _read_settled_record(api) != record:
        raise _UnsettledError("a deployment has changed the applications")
    return remove_builds(evolve(backup, jars=jars | libraries))


def _read_settled_record(api: ManagementApi) -> Record:
    nodes = read_membership(api)
    state = SharedState.read(api)
    if not nodes.leader:
        raise _UnsettledError("the cluster has no leader")
    if state.locks:
        raise _UnsettledError("a deployment is in progress")
    if not is_restored(api, state, nodes):
        raise _UnsettledError("the nodes are still restoring their applications")
    return read_desired(api, state)


def _download_version(api: ManagementApi, version: Version) -> dict[str, bytes]:
    jars = {}
    for entry in version.entries:
        content = download(api, entry.stored)
        if content and entry.sha1 in {UNKNOWN, checksum(content)}:
            jars[entry.stored] = content
        elif entry.sha1 != UNKNOWN:
            raise _UnsettledError(
                f"the cluster does not have the recorded JAR of {strip_builds(entry.artifact)}"
            )
        elif not entry.instances and entry.artifact != version.id:
            report(f"warning: the backup lacks the library {entry.artifact}, which the cluster has lost")
    return jars


def _download_unrecorded(api: ManagementApi, version: Version) -> dict[str, bytes]:
    """Download the slices that have no recorded checksum, from wherever the nodes load them."""
    jars = {}
    for entry in version.slices.values():
        if entry.sha1 != UNKNOWN:
            continue
        if jar := _resolve(api, entry.artifact):
            jars[entry.stored] = jar.content
        else:
            report(
                f"warning: the backup lacks {entry.artifact}, so a restore needs its Maven repository. "
                "If that is private, set MAVEN_USERNAME and MAVEN_PASSWORD"
            )
    return jars


def _resolve(api: ManagementApi, artifact: str) -> Slice | None:
    """Return a slice, or None if no Maven repository provides it. A private repository may deny having the JAR."""
    resolver = Resolver(api)
    try:
        return resolver.resolve(artifact, None, may_exist=True)
    except CommandError:
        if not resolver.remotes:
            raise _UnsettledError(f"the cluster does not have the JAR of {artifact}") from None
        return None


def _download_libraries(api: ManagementApi, backup: Backup) -> dict[str, bytes]:
    names = sorted(backup.libraries_of(backup.record.versions) - backup.jars.keys())
    return {name: content for name in names if (content := download(api, name))}
