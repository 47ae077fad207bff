"""Reports the warnings of `validate` as CDKTF annotations, in the terms of a construct's arguments."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from cdktf import Annotations
from constructs import Construct, IConstruct

from aether_infra.cluster.cluster import CORE_NODES
from aether_infra.cluster.tokens import TOKEN, contains_token
from aether_infra.config.cluster_facts import ClusterFacts
from aether_infra.config.cluster_warnings import find_warnings
from aether_infra.config.problems import join_path
from aether_infra.config.unknown_keys import find_misspelled_settings
from aether_infra.errors import Problem
from aether_infra.terraform.tree import once_per_construct

ARGUMENTS: Final = (
    (r"cloud\.\w+\.availability_zones", "zones"),
    (r"cloud\.health(?=\.)", "cluster.health"),
    (r"cloud\.(?=image$|secrets\.)", ""),
    (r"cloud\.\w+\.", ""),
    (r"app-http\.port", "application_port"),
    (r"cluster\.version", "cluster.release"),
    (r"cluster\.ports", "cluster.ports"),
    ("", "settings."),
)
"""How the start of a key's path in `aether.toml` becomes an argument's name. The first match wins."""
HINTS: Final = {
    "set cluster.version": "pass cluster=AetherCluster(name=…, release=…)",
    **{f"set nodes = {nodes} in [cluster]": f"pass core_nodes={nodes}" for nodes in CORE_NODES},
}
"""The phrases of hints that name a key, each with its equivalent for a construct."""


def annotate(scope: Construct, facts: ClusterFacts, others: Iterable[Problem] = ()) -> None:
    """Add each warning about a cluster once, even if the cluster consists of several constructs."""
    reported = _reported(scope.node.root)
    for problem in sorted({*find_warnings(facts), *_find_misspellings(facts), *others}):
        text = str(Problem(_name_argument(problem.path), problem.message, _reword_hint(problem.hint)))
        if (id(facts.cluster), text) not in reported:
            reported.add((id(facts.cluster), text))
            Annotations.of(scope).add_warning(text)


def known_image(image: str) -> str:
    """An image with a placeholder for each reference; empty if the tag is a reference."""
    parts = TOKEN.split(image)
    has_tag = len(parts) == 1 or ":" in parts[-1]
    return TOKEN.sub("…", image) if has_tag else ""


def known_ranges(cidrs: Sequence[str]) -> list[str]:
    """The CIDR ranges that are not references."""
    return [cidr for cidr in cidrs if not contains_token(cidr)]


def _find_misspellings(facts: ClusterFacts) -> Iterator[Problem]:
    for name, table in facts.cluster.settings.items():
        yield from find_misspelled_settings(table, [name], join_path("", name))


def _reword_hint(hint: str) -> str:
    for phrase, equivalent in HINTS.items():
        hint = hint.replace(phrase, equivalent)
    return hint


def _name_argument(path: str) -> str:
    pattern, name = next(each for each in ARGUMENTS if re.match(each[0], path))
    return re.sub(pattern, name, path, count=1)


@once_per_construct
def _reported(_app: IConstruct) -> set[tuple[int, str]]:
    """The warnings so far, each with the identity of its `AetherCluster`."""
    return set()
