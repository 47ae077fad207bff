"""Which requests a listener rule of an Application Load Balancer matches, compared with another rule.

In a pattern, `*` matches any characters and `?` matches one. Host names ignore case, and paths do not. Source:
https://docs.aws.amazon.com/elasticloadbalancing/latest/APIReference/API_RuleCondition.html (as of 2026-12).
"""

from collections.abc import Sequence
from fnmatch import fnmatchcase
from functools import cache
from itertools import product

from attrs import field, frozen


def _list_hosts(patterns: Sequence[str]) -> tuple[str, ...]:
    return tuple(each.lower() for each in patterns) or ("*",)


def _list_paths(patterns: Sequence[str]) -> tuple[str, ...]:
    return tuple("/*" if each == "*" else each for each in patterns) or ("/*",)


@frozen
class Route:
    """The requests for any of the host names and any of the paths. An empty list matches everything."""

    hosts: tuple[str, ...] = field(converter=_list_hosts)
    paths: tuple[str, ...] = field(converter=_list_paths)

    def __str__(self) -> str:
        """The patterns as URLs without a scheme."""
        return ", ".join(host + path for host, path in product(self.hosts, self.paths))

    def shadows(self, later: Route) -> bool:
        """Whether this route leaves no request for one of the patterns of a later one."""
        has_host = any(_covers(*pair) for pair in product(self.hosts, later.hosts))
        return has_host and any(_covers(*pair) for pair in product(self.paths, later.paths))

    def overlaps(self, other: Route) -> bool:
        """Whether a request can match both routes."""
        has_host = any(_overlap(*pair) for pair in product(self.hosts, other.hosts))
        return has_host and any(_overlap(*pair) for pair in product(self.paths, other.paths))


def _covers(pattern: str, other: str) -> bool:
    """Whether a pattern is certain to match everything that another one does."""
    return fnmatchcase(other, pattern.replace("[", "[[]").replace("?", "[!*]"))


@cache
def _overlap(first: str, second: str) -> bool:
    if not (first and second):
        return not (first + second).strip("*")
    heads = {first[0], second[0]}
    if "*" in heads:
        return _overlap(first[1:], second) or _overlap(first, second[1:])
    return len(heads - {"?"}) <= 1 and _overlap(first[1:], second[1:])
