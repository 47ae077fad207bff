"""Replace the advice in the messages of `app deploy` where it does not fit a local node."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from attrs import evolve

from aether_infra.errors import AetherInfraError, CommandError, ConfigError, Problem
from aether_infra.messages.progress import reword_reports

CLEAN_BUILD: Final = "if an earlier build has left files, run `mvn clean package`"
LOCAL_URL: Final = "postgresql://USER@localhost/DATABASE"
MISSING_DATABASE: Final = re.compile(r'have no (?:table "|datasource \[)(database(?:\.[^"\]]+)?)["\]]')
RECREATE_DATABASE: Final = "stop dev, recreate your local database, and start dev again"
SCALE_ADVICE: Final = "Give the nodes more vCPUs, or add workers: see aether-infra docs scale"
SLOW_NODE: Final = (
    "note: the node responds slowly. This computer may be busy, or a debugger has suspended the node"
)
"""It replaces the whole warning that ends with `SCALE_ADVICE`."""
CLUSTER_ADVICE: Final = {
    "add it to aether.toml, and deploy the cluster first": "add it to aether.toml, and restart dev",
    "see `aether-infra docs database`": "restart dev with a --database URL without jdbc:",
    "deploy one at a time; `mvn clean` removes those of older versions": (
        f"give each application its own directory, or {CLEAN_BUILD}"
    ),
    "omit this JAR": CLEAN_BUILD,
    "rebuild the blueprint": CLEAN_BUILD,
    "name your Maven repository in [slice] repositories": "remove it from the blueprint",
    "delete that first": "two applications cannot share a slice. If it has moved, restart dev",
    "restore the deployed script, and put its changes into a new V script": (
        f"if no cluster has run the script, {RECREATE_DATABASE}; otherwise restore it, and add a new V script"
    ),
    "The leader's log has the database's error: aether-infra logs": (
        f"The cause is in the lines above. To run an edited script again, {RECREATE_DATABASE}"
    ),
    "free the heaps with aether-infra restart --all, or give the nodes more memory": "restart dev",
    "The cause is in aether-infra logs": "The cause is in the lines above",
    "The nodes restore the recorded version: see aether-infra status": "A local node cannot finish it",
    "The nodes repair this: see aether-infra status": "If requests fail, restart dev",
    "Run the command again once aether-infra status passes": "See the lines above",
    "See aether-infra status": "See the lines above",
    "see aether-infra status": "see the lines above",
}
"""Sentences of the package `applications`, each with its replacement. They are replaced in this order."""


@contextmanager
def adapt_advice() -> Iterator[None]:
    """Give the errors and warnings of the block advice for a local node."""
    try:
        with reword_reports(_adapt):
            yield
    except ConfigError as error:
        raise ConfigError(map(_adapt_problem, error.problems), error.source) from None
    except AetherInfraError as error:
        raise CommandError(_adapt(str(error))) from None


def advise_database(table: str) -> str:
    """How to give the node a datasource, such as `database.audit`."""
    name = table.partition(".")[2]
    return f"restart dev with --database {f'{name}=' if name else ''}{LOCAL_URL}"


def _adapt_problem(problem: Problem) -> Problem:
    if missing := MISSING_DATABASE.search(problem.message):
        return evolve(problem, hint=advise_database(missing[1]))
    return evolve(problem, hint=_adapt(problem.hint))


def _adapt(message: str) -> str:
    if message.endswith(SCALE_ADVICE):
        return SLOW_NODE
    for advice, equivalent in CLUSTER_ADVICE.items():
        message = message.replace(advice, equivalent)
    return message
