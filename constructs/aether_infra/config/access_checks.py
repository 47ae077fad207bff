"""The errors and warnings about `public_routes` and `cors_origins` that files and constructs share."""

from collections.abc import Iterator, Sequence
from typing import Final

from aether_infra.cluster.access_lists import PUBLIC_ROUTES, AccessList
from aether_infra.cluster.cluster import read_access_lists
from aether_infra.config.checks import ENV_REFERENCE, Check, list_of
from aether_infra.config.cluster_facts import ClusterFacts
from aether_infra.config.problems import show
from aether_infra.errors import Problem
from aether_infra.messages.wording import KeyName, Text

LACKS_REPAIRS: Final = "needs the repairs of Aether, which `repairs` turns off: remove one of the two"


def access_list(rules: AccessList) -> Check:
    """The constraint on the key of a list."""
    entry = Check(
        description=f"{rules.noun}, such as {show(rules.example)}",
        accepts=lambda value: not rules.advise(value),
        json_schema={"type": "string", "pattern": rf"[/*]|{ENV_REFERENCE}"},
        example=rules.example,
        suggest=rules.advise,
    )
    return list_of(entry, maximum=rules.max_entries)


def find_access_warnings(facts: ClusterFacts) -> Iterator[Problem]:
    """Yield a warning for each list or entry that has less effect, or more, than it suggests."""
    lists = read_access_lists(facts.cluster)
    for rules, entries in lists.items():
        yield from _find_included_entries(rules, entries)
    if PUBLIC_ROUTES in lists:
        yield from _warn_of_public_routes(PUBLIC_ROUTES.list_known(lists[PUBLIC_ROUTES]))


def _find_included_entries(rules: AccessList, entries: Sequence[str]) -> Iterator[Problem]:
    """The entries are named by their indexes, because they can come from environment variables."""
    kept = {index: each for index, entry in enumerate(entries) for each in rules.list_known([entry])}
    for index, entry in reversed(list(kept.items())):
        wider = next((other for other in kept if other != index and rules.includes(kept[other], entry)), None)
        if wider is not None:
            del kept[index]
            message = Text("has no effect, because ", KeyName(f"cloud.{rules.name}[{wider}]"), " includes it")
            yield Problem(f"cloud.{rules.name}[{index}]", message, "remove it")


def _warn_of_public_routes(entries: Sequence[str]) -> Iterator[Problem]:
    path = f"cloud.{PUBLIC_ROUTES.name}"
    if PUBLIC_ROUTES.widest in entries:
        message = Text(
            "opens every route of a slice whose routes.toml has no table [security], also in later updates"
        )
        yield Problem(path, message, 'list narrower prefixes, such as "GET /catalog/*"')
