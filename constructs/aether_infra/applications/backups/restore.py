"""Deploy an application from a backup. The cluster records a new change, and ignores the backup's generation."""

from attrs import evolve, frozen

from aether_infra.applications import bug_checks, observed, repository
from aether_infra.applications.backups.backup_file import Backup, with_distinct_id
from aether_infra.applications.desired import UNKNOWN, Record, Version
from aether_infra.applications.jars import Blueprint
from aether_infra.applications.migration_scripts import ScriptKind, list_scripts
from aether_infra.applications.packaging import package
from aether_infra.applications.packaging.uploads import UploadRules
from aether_infra.applications.transaction import Transaction
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi


@frozen
class Restore:
    """A backup, and how to deploy it."""

    backup: Backup
    skips_repeatable: bool = False
    """Whether to remove the repeatable migrations. After a restart, the nodes would run all that the blueprint has."""

    def list_repeatable(self) -> list[str]:
        """The repeatable migrations that a restore would run."""
        return [
            f"{path} of {version.id}"
            for version in self.backup.record.current.values()
            for path in _list_repeatable(self._read_blueprint(version))
        ]

    def deploy(self, transaction: Transaction, name: str, cluster: DeployedCluster | None = None) -> None:
        """Deploy one application. If it replaces a running version, that version becomes the rollback target.

        `cluster` is None if only the URL is known.
        """
        api = transaction.api
        version = self.backup.record.current[name]
        running = transaction.record.current.get(name)
        if running and running.id in running.slices:
            self._check_unchanged(api, running, version)
            return
        previous = None if running else self.backup.record.previous.get(name)
        # The JAR's instance counts are the size of the former cluster.
        blueprint = self._read_blueprint(version).with_slices(version.instances)
        slices = self.backup.slices_of(version)
        bug_checks.warn_before_restore(api, transaction.record, blueprint, slices, cluster)
        self._upload_libraries(api, version)
        rollback_target = self._upload_previous(api, previous, version) if previous else None
        transaction.deploy(blueprint, slices, rollback_target, always_migrates=True)

    def _check_unchanged(self, api: ManagementApi, running: Version, version: Version) -> None:
        """Fail unless the running version is the backup's. Replacing a blueprint with a slice's id has no undo."""
        [application] = observed.describe(api, Record(current={"": running}), 1)
        serves = all(each.active for each in application.slices)
        has_jars = all(
            repository.download(api, name) == self.backup.jars.get(name) for name in version.slices
        )
        if not (serves and has_jars and with_distinct_id(running).has_content_of(version)):
            raise CommandError(
                f"{running.id} cannot be replaced, because its blueprint has the id of its slice. "
                f"First run: aether-infra app delete {application.name}"
            )

    def _read_blueprint(self, version: Version) -> Blueprint:
        [own] = [entry for entry in version.entries if entry.artifact == version.id]
        blueprint = package.blueprint_of(version, self.backup.jars.get(own.stored))
        if own.sha1 == UNKNOWN:  # Another tool may have added slices without replacing the JAR.
            blueprint = blueprint.with_slices(version.instances)
        if not self.skips_repeatable:
            return blueprint
        skipped = _list_repeatable(blueprint)
        files = {path: data for path, data in blueprint.files.items() if path not in skipped}
        return evolve(blueprint, files=files)

    def _upload_libraries(self, api: ManagementApi, version: Version) -> None:
        """Add the libraries that the cluster lacks. The transaction decides which placeholders it needs."""
        required = {name for jar in self.backup.slices_of(version) for name in jar.infrastructure}
        for name in sorted(required - self.backup.jars.keys()):
            if not repository.download(api, name):
                report(f"warning: {version.id} needs {name}, which neither the backup nor the cluster has")
        for name in sorted(self.backup.libraries_of([version]) & self.backup.jars.keys()):
            content = self.backup.jars[name]
            if content == package.EMPTY_JAR:
                continue
            stored = repository.download(api, name)
            if not stored:
                repository.upload(api, content, name)
            elif stored != content:  # Other applications may use it.
                report(
                    f"warning: the cluster keeps its library {name}, which differs from that of the backup"
                )

    def _upload_previous(self, api: ManagementApi, previous: Version, current: Version) -> Version | None:
        """Store the JARs of a rollback target where they overwrite nothing, and return it with updated entries."""
        rules = UploadRules(api)
        uploaded = [entry.stored for entry in previous.slices.values() if entry.sha1 != UNKNOWN]
        if not all(rules.can_exchange(self.backup.jars.get(name, b"")) for name in uploaded):
            reason = "its JARs are too large unless every node has the repairs"
            report(f"warning: the rollback target {previous.id} is not restored, because {reason}")
            return None
        self._upload_libraries(api, previous)
        entries = []
        for entry in previous.entries:
            content = self.backup.jars.get(entry.stored)
            if entry.artifact == previous.id:
                content = self._read_blueprint(previous).jar
            # A JAR from a Maven repository can be too large for the cluster's repository.
            is_shared_remote = entry.sha1 == UNKNOWN and entry.artifact in current.slices
            if content and not is_shared_remote:
                stored = repository.upload(api, content)
                entries.append(evolve(entry, sha1=repository.checksum(content), stored=stored))
            else:
                entries.append(entry)
        return evolve(previous, entries=tuple(entries))


def _list_repeatable(blueprint: Blueprint) -> list[str]:
    """List the repeatable migrations. Aether runs one whenever it differs from the last run, even if it is older."""
    return [each.path for each in list_scripts(blueprint) if each.kind is ScriptKind.REPEATABLE]
