"""The list of routes that a cluster may serve without a key or a token.

An entry is compared with the template of a route, such as `/items/{id}`, and never with a request. So no spelling of a
path can match an entry that its route does not match. The web repairs apply the same rule on the nodes.
"""

import re
from typing import Final

from attrs import frozen

VARIABLE: Final = "AETHER_INFRA_PUBLIC_ROUTES"
"""The environment variable from which a node reads the entries, separated by commas."""
ANY: Final = "*"
"""Any method or, as the last segment, the path before it and every template below."""
METHODS: Final = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS")
ENTRY: Final = re.compile(r"(?:(?P<method>[A-Za-z]+|\*)\s+)?(?P<path>/.*)", re.DOTALL)
LITERAL: Final = re.compile(r"[\w.~@+=-][\w.~@+=:-]*", re.ASCII)
PARAMETER: Final = re.compile(r"\{(?P<name>\w+)(?::[\w.]+)?\}", re.ASCII)
"""Matches a parameter, also with the type that it has in `routes.toml`."""
FOREIGN_PARAMETER: Final = re.compile(r":\w+|<[\w:]+>|\[\w+\]")
"""Matches a parameter as other web frameworks write it."""
NORMALIZED: Final = rf"(?:{'|'.join(METHODS)}|\*) (?:/(?:{LITERAL.pattern}|\{{\w+\}}))*(?:/\*?)?"
"""Matches an entry as a node reads it. Terraform can read this pattern."""


@frozen
class PublicRoute:
    """One entry of the list."""

    method: str
    """One of `METHODS`, or `ANY`."""
    segments: tuple[str, ...]
    """Literals and parameters. The last segment can be `ANY`."""

    def __str__(self) -> str:
        """The entry as a node reads it."""
        return f"{self.method} /{'/'.join(self.segments)}"

    def covers(self, method: str, template: str) -> bool:
        """Whether the entry matches a route, given as its method and its whole template."""
        return self.method in {ANY, method} and self._matches(_split(template))

    def includes(self, other: PublicRoute) -> bool:
        """Whether the entry matches every route that another entry matches."""
        if other._is_prefix and not self._is_prefix:
            return False
        return self.method in {ANY, other.method} and self._matches(other._fixed_segments)

    @property
    def _is_prefix(self) -> bool:
        return self.segments[-1:] == (ANY,)

    @property
    def _fixed_segments(self) -> tuple[str, ...]:
        return self.segments[:-1] if self._is_prefix else self.segments

    def _matches(self, segments: tuple[str, ...]) -> bool:
        own = self._fixed_segments
        compared = segments[: len(own)] if self._is_prefix else segments
        return _without_names(own) == _without_names(compared)


def parse_entry(text: str) -> PublicRoute:
    """Parse an entry such as `GET /items/{id}`, `POST /hooks/*` or `/status`.

    Raises:
        ValueError: the entry is invalid. The message says how to correct it, and does not repeat the entry.
    """
    if "," in text:
        raise ValueError("write each method and each route as an entry of its own, without commas")
    if "://" in text:
        raise ValueError("write only the path, without the scheme and the host")
    entry = ENTRY.fullmatch(text.strip())
    if not entry:
        raise ValueError('write an optional method and a path that starts with "/". "/*" matches every route')
    method = (entry["method"] or ANY).upper()
    if method not in {*METHODS, ANY}:
        raise ValueError(f"use one of {', '.join(METHODS)}, or omit the method to match all of them")
    if re.search(r"[?#]", entry["path"]):
        raise ValueError("remove the query or fragment: an entry matches a route with any query")
    segments = _split(entry["path"])
    if ANY in segments[:-1]:
        raise ValueError('"*" can only be the last segment. For a parameter, write "{name}"')
    return PublicRoute(method, tuple(map(_parse_segment, segments)))


def parse_entries(variable: str) -> list[PublicRoute]:
    """Parse the value of `VARIABLE`. Raises `ValueError` like `parse_entry`."""
    return [parse_entry(each) for each in variable.split(",") if each]


def _parse_segment(segment: str) -> str:
    if parameter := PARAMETER.fullmatch(segment):
        return f"{{{parameter['name']}}}"
    if segment in {".", ".."}:
        raise ValueError('write the path as the route declares it, without "." and ".."')
    if segment == ANY or LITERAL.fullmatch(segment):
        return segment
    if ANY in segment:
        raise ValueError('write "*" as a whole last segment: "/items/*" matches /items and every route below')
    if FOREIGN_PARAMETER.fullmatch(segment) or re.search(r"[{}]", segment):
        raise ValueError('write a parameter as a whole segment, with its name in braces: "/items/{id}"')
    raise ValueError(
        'a segment can contain only ASCII letters, digits and "-._~@+=:". Match other routes with a prefix and "/*"'
    )


def _split(path: str) -> tuple[str, ...]:
    return tuple(segment for segment in path.split("/") if segment)


def _without_names(segments: tuple[str, ...]) -> list[str | None]:
    """The segments with None for each parameter."""
    return [None if "{" in segment else segment for segment in segments]
