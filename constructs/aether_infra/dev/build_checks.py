"""The checks of a build that need no node, so that they can run before Java starts."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import define

from aether_infra.applications.bug_checks import check_slice
from aether_infra.applications.jars import Blueprint, Slice
from aether_infra.cluster.dialects import ALPHA, Dialect
from aether_infra.config.problems import walk
from aether_infra.dev.advice import adapt_advice, advise_database
from aether_infra.dev.build_watcher import Build
from aether_infra.dev.databases import list_datasources
from aether_infra.errors import ConfigError, Problem
from aether_infra.messages.progress import report
from aether_infra.runtime.features import ACCEPTANCE

DATA_LOSS: Final = (
    "note: {name} keeps data in Aether, which loses it when dev stops. "
    "A cluster rejects it unless aether.toml has {key} = true in [{table}]"
)


@define(repr=False)
class BuildChecks:
    """The checks for one node."""

    _dialect: Dialect
    _tables: Mapping[str, Any]
    """The tables that the node takes from `aether.toml`."""
    _databases: Mapping[str, Any]
    """Its table `[database]`."""
    _has_noted: bool = False

    def check(self, build: Build) -> None:
        """Raise a ConfigError if the node cannot run a build."""
        blueprint, slices = build
        problems = [*self._check_datasources(blueprint)]
        if self._dialect is not ALPHA:
            problems += [problem for each in slices for problem in self._check_slice(each)]
        if problems:
            with adapt_advice():
                raise ConfigError(problems, "application")

    def _check_datasources(self, blueprint: Blueprint) -> Iterator[Problem]:
        for table in sorted(blueprint.datasources - list_datasources(self._databases)):
            message = f"has migrations for [{table}], but the node has no such database"
            yield Problem(blueprint.name, message, advise_database(table))

    def _check_slice(self, jar: Slice) -> list[Problem]:
        """A local node accepts the loss of its data. Say once that a cluster does not."""
        tables = walk({**self._tables, "database": self._databases}, "")
        settings = {key: str(value) for key, value in tables if not isinstance(value, Mapping)}
        problems = [*check_slice(self._dialect, settings | {".".join(ACCEPTANCE): "true"}, jar)]
        if not self._has_noted and [*check_slice(self._dialect, settings, jar)] != problems:
            self._has_noted = True
            report(DATA_LOSS.format(name=jar.name, table=ACCEPTANCE[0], key=ACCEPTANCE[1]))
        return problems
