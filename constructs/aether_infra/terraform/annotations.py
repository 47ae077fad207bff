"""Reports the warnings of `validate` as CDKTF annotations, in the terms of a construct's arguments."""

from collections.abc import Iterable, Iterator
from functools import partial

from cdktf import Annotations
from constructs import Construct, IConstruct

from aether_infra.cluster.tokens import TOKEN, contains_token
from aether_infra.config.cloud import check_zone
from aether_infra.config.cluster_facts import ClusterFacts
from aether_infra.config.cluster_warnings import find_warnings
from aether_infra.config.problems import join_path
from aether_infra.config.unknown_keys import find_misspelled_settings
from aether_infra.errors import Problem
from aether_infra.messages.wording import render_for_construct
from aether_infra.terraform.argument_names import name_argument
from aether_infra.terraform.tree import once_per_construct


def annotate(scope: Construct, facts: ClusterFacts, others: Iterable[Problem] = ()) -> None:
    """Add each warning about a cluster once, even if the cluster consists of several constructs."""
    reported = _reported(scope.node.root)
    for problem in sorted({*find_warnings(facts), *_find_misspellings(facts), *others}):
        text = render_problem(problem, facts.cloud)
        if (id(facts.cluster), text) not in reported:
            reported.add((id(facts.cluster), text))
            Annotations.of(scope).add_warning(text)


def warn_of_foreign_zone(scope: Construct, argument: str, zone: str, host_name: str) -> None:
    """Warn if a DNS zone does not contain a host name, unless either is a reference."""
    if not contains_token(zone + host_name):
        for problem in check_zone(argument, zone, host_name):
            Annotations.of(scope).add_warning(str(problem))


def known_image(image: str) -> str:
    """An image with a placeholder for each reference; empty if the tag is a reference."""
    parts = TOKEN.split(image)
    has_tag = len(parts) == 1 or ":" in parts[-1]
    return TOKEN.sub("…", image) if has_tag else ""


def _find_misspellings(facts: ClusterFacts) -> Iterator[Problem]:
    for name, table in facts.cluster.settings.items():
        yield from find_misspelled_settings(table, [name], join_path("", name))


def render_problem(problem: Problem, cloud: str) -> str:
    """A problem with the names of arguments in place of keys."""
    name = partial(name_argument, cloud=cloud)
    message = render_for_construct(problem.message, name)
    return str(Problem(name(problem.path), message, render_for_construct(problem.hint, name)))


@once_per_construct
def _reported(_app: IConstruct) -> set[tuple[int, str]]:
    """The warnings so far, each with the identity of its `AetherCluster`."""
    return set()
