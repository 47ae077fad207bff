"""The two lists that open a cluster's applications to more clients: `public_routes` and `cors_origins`.

Each reaches the nodes in one environment variable, which only the web repairs read.
"""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

from attrs import frozen

from aether_infra.cluster import cors_origins, public_routes
from aether_infra.cluster.tokens import contains_token

MAX_ENTRY_LENGTH: Final = 256


@frozen(kw_only=True)
class AccessList:
    """The rules of one list."""

    name: str
    """The name of its key in `[cloud]`, its argument, and its field of `AetherCluster`."""
    variable: str
    noun: str
    """What an entry is, as a phrase that completes "must be"."""
    example: str
    max_entries: int
    normalize: Callable[[str], str]
    """Returns an entry as the nodes read it. Raises a `ValueError` that says how to correct it."""
    includes: Callable[[str, str], bool]
    """Whether the first normalized entry allows everything that the second allows."""
    pattern: str
    """Matches the valid values of the variable, for Terraform to check references."""
    widest: str
    """The entry that includes all others."""
    is_widest_exclusive: bool = False
    """Whether the nodes understand that entry only if it is the whole list."""

    def advise(self, entry: object) -> str:
        """How to correct an entry; empty if it is valid."""
        if not isinstance(entry, str):
            return "write it as a string"
        if len(entry) > MAX_ENTRY_LENGTH:
            return f"use at most {MAX_ENTRY_LENGTH} characters"
        try:
            self.normalize(entry)
        except ValueError as error:
            return str(error)
        return ""

    def find_problems(self, entries: Sequence[str]) -> Iterator[str]:
        """Yield the problems with the list as an argument. References pass."""
        if isinstance(entries, str):
            yield f"{self.name} must be a list of strings; got {entries!r}. Put it in a list"
            return
        if len(entries) > self.max_entries:
            yield f"{self.name} must have at most {self.max_entries} entries; got {len(entries)}"
        for index, entry in enumerate(entries):
            if not contains_token(str(entry)) and (advice := self.advise(entry)):
                yield f"{self.name}[{index}] must be {self.noun}; got {entry!r}: {advice}"
        if conflict := self.explain_conflict(entries):
            yield f"{self.name} {conflict}"

    def explain_conflict(self, entries: Sequence[str]) -> str:
        """Why entries cannot be combined, as the end of a sentence; empty if they can."""
        distinct = {str(each).strip() for each in entries}
        if self.is_widest_exclusive and self.widest in distinct and len(distinct) > 1:
            return f'has "{self.widest}" beside other entries, but it allows everything: remove it, or the others'
        return ""

    def list_known(self, entries: Sequence[str]) -> list[str]:
        """The normalized entries that are not references. They are sorted, so that reordering restarts no node."""
        return sorted({self.normalize(each) for each in entries if not contains_token(each)})

    def join(self, entries: Sequence[str]) -> str:
        """The value of the variable."""
        return ",".join([*self.list_known(entries), *filter(contains_token, entries)])


def _match_list(entry: str) -> str:
    """A pattern for entries between commas. A reference to an empty list leaves an empty entry."""
    return f"(?:{entry})?(?:,(?:{entry})?)*"


PUBLIC_ROUTES: Final = AccessList(
    name="public_routes",
    variable=public_routes.VARIABLE,
    noun="a route",
    example="GET /items/{id}",
    max_entries=200,
    normalize=lambda entry: str(public_routes.parse_entry(entry)),
    includes=lambda wide, narrow: public_routes.parse_entry(wide).includes(public_routes.parse_entry(narrow)),
    pattern=_match_list(public_routes.NORMALIZED),
    widest="* /*",
)
CORS_ORIGINS: Final = AccessList(
    name="cors_origins",
    variable=cors_origins.VARIABLE,
    noun="an origin",
    example="https://shop.example.com",
    max_entries=50,
    normalize=cors_origins.normalize_origin,
    includes=cors_origins.includes_origin,
    pattern=rf"\*|{_match_list(cors_origins.NORMALIZED)}",
    widest=cors_origins.ANY_ORIGIN,
    is_widest_exclusive=True,
)
ACCESS_LISTS: Final = (PUBLIC_ROUTES, CORS_ORIGINS)
ACCESS_VARIABLES: Final = {each.variable: each.name for each in ACCESS_LISTS}
"""The name of each list, by its variable."""
