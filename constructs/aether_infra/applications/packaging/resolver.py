"""Find the JAR that the nodes would load for each slice: the user's file, the cluster's copy, or one from Maven."""

from collections.abc import Iterable

from attrs import evolve

from aether_infra.applications import bug_checks, maven, responses
from aether_infra.applications.jars import Slice, read_slice, same_content
from aether_infra.applications.packaging.uploads import UploadRules
from aether_infra.applications.renaming import original_jar
from aether_infra.applications.repository import checksum, download
from aether_infra.cluster.dialects import Bug
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import CommandError, ConfigError, Problem
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ManagementApi


class Resolver:
    """Resolves slices, and collects the reasons why the nodes could not run them.

    Attributes:
        rules: the rules that decide which JARs the cluster can take.
        remotes: the Maven repositories in the nodes' settings.
        problems: the problems that `check` raises.
        uploads: the JARs that the cluster's repository needs, by artifact.
        checksums: the checksums of the JARs that are or will be in the cluster's repository, which the nodes save.
    """

    def __init__(self, api: ManagementApi, recorded: Iterable[str] = ()) -> None:
        """`recorded` are the coordinates of slices in the record. Of several builds, the last one counts."""
        self._api = api
        self._builds = {strip_builds(name): name for name in recorded}
        self._stored: dict[str, bytes] = {}
        self.rules = UploadRules(api)
        self._settings = responses.read_settings(api)
        repositories = maven.list_repositories(self._settings)
        # With the cluster's repository first, the nodes must not depend on another one.
        uses_first = repositories[0] == maven.BUILTIN or api.dialect.has(Bug.READS_ONE_REPOSITORY)
        self._searched = repositories[:1] if uses_first else repositories
        self.remotes = list(filter(maven.is_remote, repositories))
        self.problems: list[Problem] = []
        self.uploads: dict[str, bytes] = {}
        self.checksums: dict[str, str] = {}

    def resolve(self, artifact: str, given: Slice | None, *, may_exist: bool) -> Slice | None:
        """Return a slice, or None if only the nodes can download it. Raises a CommandError if nobody can."""
        takes_uploads = maven.BUILTIN in self._searched
        jar = self._from_cluster(artifact, given, may_exist=may_exist) if takes_uploads else None
        jar = jar or self._from_maven(artifact, given)
        if jar:
            self.problems += bug_checks.check_slice(self._api.dialect, self._settings, jar)
        else:
            self.problems += bug_checks.check_unseen_slice(self._api.dialect, self._settings, artifact)
        return jar

    def find_snapshot(self, artifact: str) -> Slice | None:
        """The published build of a snapshot, which can be newer than the cluster's copy; None for other versions."""
        for repository in self.remotes if maven.is_snapshot(artifact) else ():
            try:
                if jar := _download_slice(repository, artifact, None):
                    return jar
            except maven.UnavailableError as error:
                report(f"warning: cannot look for a newer build of {artifact}: {error}")
        return None

    def as_stored(self, jar: Slice | None) -> Slice | None:
        """Return a slice from `resolve` with the bytes that the cluster stores, which match its recorded checksum."""
        return evolve(jar, content=self._stored.get(jar.artifact, jar.content)) if jar else None

    def check(self) -> None:
        """Raise a ConfigError that lists every problem, if there is one."""
        if self.problems:
            raise ConfigError(self.problems, "application")

    def _from_cluster(self, artifact: str, given: Slice | None, *, may_exist: bool) -> Slice | None:
        is_needed = may_exist or not given or self.rules.may_have_other_layout(given)
        stored = self._download(artifact) if is_needed else None
        if given and not (stored and same_content(stored, given.content)):
            return self._add_upload(given)
        if not stored:
            return None
        self._stored[artifact] = stored
        self.checksums[artifact] = checksum(stored)
        return given or read_slice(stored, artifact)

    def _download(self, artifact: str) -> bytes | None:
        build = self._builds.get(artifact, artifact)
        content = download(self._api, build)
        return original_jar(content) if content and build != artifact else content

    def _add_upload(self, jar: Slice) -> Slice:
        self.problems += self.rules.check_size(jar)
        content = self.rules.lay_out(jar)
        self.uploads[jar.artifact] = self._stored[jar.artifact] = content
        self.checksums[jar.artifact] = checksum(content)
        return jar

    def _from_maven(self, artifact: str, given: Slice | None) -> Slice | None:
        # If the nodes search only the cluster's repository, the command copies the JAR there.
        is_copied = self._searched == [maven.BUILTIN]
        failure = ""
        for repository in self.remotes if is_copied else filter(maven.is_remote, self._searched):
            try:
                jar = _download_slice(repository, artifact, given)
            except maven.UnavailableError as error:
                failure = str(error)
                continue
            if jar:
                return self._add_upload(jar) if is_copied else jar
        if failure and not is_copied:
            report(f"warning: cannot check that the nodes can download {artifact}: {failure}")
            return given
        if given:
            raise CommandError(
                f'the nodes do not load uploaded JARs: publish {artifact}, or list "builtin" first in [slice] '
                "repositories"
            )
        raise CommandError(f"{self._describe_missing(artifact)}\n{failure}".strip())

    def _describe_missing(self, artifact: str) -> str:
        hint = "name your Maven repository in [slice] repositories"
        if self.remotes:
            hint = "publish it. A private Maven repository needs MAVEN_USERNAME and MAVEN_PASSWORD here too"
        return f"the cluster does not have {artifact}, which the blueprint needs. Add its JAR, or {hint}"


def _download_slice(repository: str, artifact: str, given: Slice | None) -> Slice | None:
    """A slice from a Maven repository; None if it is not there. Raises a CommandError if it differs from `given`."""
    content = maven.download(repository, artifact)
    if not content:
        return None
    if given and not same_content(content, given.content):
        raise CommandError(f"the nodes load {artifact} from {repository}, where it differs from {given.name}")
    return read_slice(content, artifact)
