"""Predict which routes Aether 1.0.0-alpha gets wrong without the web repairs. These functions are pure.

A node searches three times among the routes with the request's method, and compares only their prefixes:

1. The policy is that of the first match. Slices come in no fixed order, and a slice's routes in the order of their
   handlers' names (`HttpRoutePublisher.findLocalRoute`). A node that forwards the request uses the shortest prefix
   instead, and the receiver checks nothing (`AppHttpServer.findMatchingRemoteRoute`).
2. The slice is any one that has a match (`AppHttpServer.findMatchingLocalRoute`).
3. The slice takes its last prefix that does not sort after the path. If that one matches, its first handler runs.
   Otherwise the status is 404 (`RequestRouter.findRoute`).

Any node forwards while it lacks an instance, and the orders differ between nodes. So every possible outcome counts.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from typing import Final

from attrs import frozen

from aether_infra.applications.declared_routes import PARAMETER, DeclaredRoute, split_path

LAST_VALUE: Final = "\U0010ffff"
"""A parameter's value that equals no literal, and sorts after all of them."""
READABLE_TEMPLATE: Final = re.compile(r"[^{]*|[^{]*(/+\{[^}]*})+(/[^{]*)?")
"""A handler takes its parameters from the segments that directly follow the prefix (`SliceRequestContext`)."""


class FaultKind(StrEnum):
    """How a route can go wrong, most serious first."""

    SKIPPED_ROLE = "skipped_role"
    """Its handler runs for a caller who lacks its role."""
    WRONG_HANDLER = "wrong_handler"
    """Its requests reach another handler. They get 500 if that one cannot read its parameters."""
    WRONG_PARAMETERS = "wrong_parameters"
    """Its handler gets other parts of the path than its parameters."""
    WRONG_ROLE = "wrong_role"
    """Its callers need the role of another route."""
    NOT_FOUND = "not_found"
    """Some of its requests get 404."""
    SURPLUS_SEGMENTS = "surplus_segments"
    """Its handler also gets paths that have its prefix, but do not match its template."""


@frozen
class RouteFault:
    """One way in which a route can go wrong."""

    route: DeclaredRoute
    kind: FaultKind
    cause: DeclaredRoute | None = None
    """The route that a search finds instead."""


def find_route_faults(routes: Iterable[DeclaredRoute]) -> list[RouteFault]:
    """What can go wrong if a node without the web repairs runs these routes."""
    return list(dict.fromkeys(fault for table in _build_tables(routes) for fault in table.find_faults()))


def _build_tables(routes: Iterable[DeclaredRoute]) -> list[_MethodTable]:
    by_method = defaultdict(list)
    for route in routes:
        by_method[route.method].append(route)
    return [_MethodTable(each) for each in by_method.values()]


@frozen
class _SliceRouter:
    """The routes with one method in one version of a slice. A path always ends with a slash."""

    routes: Sequence[DeclaredRoute]

    def match(self, path: str) -> list[DeclaredRoute]:
        return [route for route in self.routes if path.startswith(route.prefix)]

    def find_policies(self, path: str) -> list[DeclaredRoute]:
        return [*_select_first(self.match(path)), *self._find_shortest(path)]

    def find_forwarder_policies(self, path: str) -> list[DeclaredRoute]:
        """With the web repairs, a forwarder also considers the longest prefix, and applies the stricter policy."""
        return [*self._find_shortest(path), *self.find_handlers(path)]

    def _find_shortest(self, path: str) -> list[DeclaredRoute]:
        shortest = min((route.prefix for route in self.match(path)), default="")
        return _select_first([route for route in self.routes if route.prefix == shortest])

    def find_handlers(self, path: str) -> list[DeclaredRoute]:
        longest = max((route.prefix for route in self.match(path)), default="")
        return _select_first([route for route in self.routes if route.prefix == longest])

    def find_obstacle(self, path: str) -> DeclaredRoute | None:
        """The route that sorts between a path and its longest prefix, and so causes status 404."""
        # The router adds a slash even to a path that ends with one.
        earlier = [route for route in self.routes if route.prefix <= f"{path}/"]
        last = max(earlier, key=lambda route: route.prefix, default=None)
        return last if last and not path.startswith(last.prefix) else None


def _select_first(routes: Sequence[DeclaredRoute]) -> list[DeclaredRoute]:
    first = min((route.handler for route in routes), default="")
    return [route for route in routes if route.handler == first]


class _MethodTable:
    """All routes with one method."""

    def __init__(self, routes: Sequence[DeclaredRoute]) -> None:
        self._routes = routes
        self._prefixes = {route.prefix: split_path(route.prefix) for route in routes}
        by_slice = defaultdict(list)
        for route in routes:
            by_slice[route.slice, route.version].append(route)
        self._routers = [_SliceRouter(each) for each in by_slice.values()]

    def find_faults(self) -> Iterator[RouteFault]:
        for prefix in self._prefixes:
            yield from self._check_roles_below(prefix)
        for route in self._routes:
            if not READABLE_TEMPLATE.fullmatch(route.template):
                yield RouteFault(route, FaultKind.WRONG_PARAMETERS)
            for path in self._list_requests(route):
                yield from self._check_request(route, path)

    def _find_routers(self, path: str) -> list[_SliceRouter]:
        return [router for router in self._routers if router.match(path)]

    def _check_roles_below(self, prefix: str) -> Iterator[RouteFault]:
        """Check the paths that have this as their longest prefix, whether or not they match a template."""
        routers = self._find_routers(prefix)
        policies = [route for router in routers for route in router.find_policies(prefix)]
        handlers = [route for router in routers for route in router.find_handlers(prefix)]
        yield from (RouteFault(route, FaultKind.SURPLUS_SEGMENTS) for route in handlers)
        # Only the first two searches strip whitespace. With it, a request gets the handler of a shorter prefix.
        padded = f"{prefix.removesuffix('/')} /"
        for router in routers:
            if not router.find_obstacle(padded):
                handlers += router.find_handlers(padded)
        for route in (each for each in handlers if each.role):
            others = (each for each in policies if each.role != route.role)
            yield from (RouteFault(route, FaultKind.SKIPPED_ROLE, other) for other in others)

    def _check_request(self, route: DeclaredRoute, path: str) -> Iterator[RouteFault]:
        for router in self._find_routers(path):
            yield from _find_wrong_roles(
                route, [*router.find_policies(path), *router.find_forwarder_policies(path)]
            )
            others = (each for each in router.find_handlers(path) if not _is_same_route(route, each))
            yield from (RouteFault(route, FaultKind.WRONG_HANDLER, other) for other in others)
            if obstacle := router.find_obstacle(path):
                yield RouteFault(route, FaultKind.NOT_FOUND, obstacle)

    def _list_requests(self, route: DeclaredRoute) -> Iterator[str]:
        """Yield a path that is meant for a route, below each prefix that such a path can have."""
        values = [LAST_VALUE if each == PARAMETER else each for each in route.segments]
        starts = (each for each in self._prefixes.values() if _matches(route.segments[: len(each)], each))
        for path in dict.fromkeys((*start, *values[len(start) :]) for start in starts):
            rivals = (each for each in self._routes if _matches(each.segments, path))
            if route.rank == max(each.rank for each in rivals):
                yield "/" + "".join(f"{each}/" for each in path)


def _matches(template: Sequence[str], path: Sequence[str]) -> bool:
    if len(template) != len(path):
        return False
    return all(expected in {PARAMETER, segment} for expected, segment in zip(template, path, strict=True))


def _is_same_route(first: DeclaredRoute, second: DeclaredRoute) -> bool:
    if first.version == second.version:
        return first == second
    return (first.slice, first.segments) == (second.slice, second.segments)


def _find_wrong_roles(route: DeclaredRoute, policies: Iterable[DeclaredRoute]) -> Iterator[RouteFault]:
    for other in policies:
        if other.role and other.role != route.role:
            yield RouteFault(route, FaultKind.WRONG_ROLE, other)
