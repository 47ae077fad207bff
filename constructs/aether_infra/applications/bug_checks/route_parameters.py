"""Find the parameters of a route that its handler does not get, or gets under another name.

A generated router passes the path parameters and then the query parameters to the constructor of the request, by
position. Source: RouteSourceGenerator.java in https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha).
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from aether_infra.applications.bug_checks.class_files import (
    GeneratedHandler,
    list_handlers,
    list_parameter_names,
)
from aether_infra.applications.bug_checks.defects import Defect
from aether_infra.applications.declared_routes import DeclaredRoute
from aether_infra.applications.jars import Slice, read_class
from aether_infra.errors import Problem

BODY_METHODS: Final = frozenset({"POST", "PUT", "PATCH"})
"""Every generated route with such a method has a body."""
PATH_PARAMETER: Final = re.compile(r"\{\s*([^:}\s]+)")


def find_discarded_parameters(jar: Slice) -> Iterator[Defect]:
    """Yield a defect for each route that has both a body and path or query parameters, which Aether discards."""
    for route, names, _ in _list_routes(jar):
        if names and route.method in BODY_METHODS:
            problem = Problem(
                str(route),
                f"its handler gets only the body, because Aether discards the parameters ({', '.join(names)})",
                "remove them from routes.toml and send them in the body, or write the router by hand: "
                "see `aether-infra docs web-api`",
            )
            identity = (route.method, route.segments, "discarded", len(names))
            yield Defect(problem, identity=identity, is_blocking=True)


def find_misplaced_parameters(jar: Slice) -> Iterator[Defect]:
    """Yield a defect for each route with a parameter whose name matches a request field at another position."""
    for route, names, handler in _list_routes(jar):
        if route.method in BODY_METHODS or not handler.constructor:
            continue
        request = handler.constructor.owner
        fields = list_parameter_names(read_class(jar.content, request), handler.constructor.member)
        if len(fields) == len(names):
            yield from _compare(route, names, fields, re.split(r"[/$]", request)[-1])


def _list_routes(jar: Slice) -> Iterator[tuple[DeclaredRoute, list[str], GeneratedHandler]]:
    handlers: dict[str, GeneratedHandler] = {}
    for router in jar.routers:
        handlers |= list_handlers(read_class(jar.content, router))
    for route in jar.declared_routes:
        handler = handlers.get(route.handler, GeneratedHandler())
        yield route, [*PATH_PARAMETER.findall(route.template), *handler.query], handler


def _compare(
    route: DeclaredRoute, names: Sequence[str], fields: Sequence[str], request: str
) -> Iterator[Defect]:
    own_names = {*map(_normalize, names)}
    field_names = {*map(_normalize, fields)}
    misplaced = [
        (name, field)
        for name, field in zip(names, fields, strict=True)
        if _normalize(name) != _normalize(field) and _normalize(name) in field_names
    ]
    if not misplaced:
        return
    # `/users/{id}/posts/{postId}` can be right for `(userId, id)`, because no parameter is named `userId`.
    is_certain = any(_normalize(field) in own_names for _, field in misplaced)
    effects = " and ".join(f"{name} as {request}.{field}" for name, field in misplaced)
    problem = Problem(
        str(route),
        f"its handler gets {effects}, because Aether passes parameters by position",
        f"declare {request}({', '.join(names)}), in this order",
    )
    yield Defect(problem, identity=(route.method, route.segments, *misplaced), is_blocking=is_certain)


def _normalize(name: str) -> str:
    """Make `team_id` and `teamId` compare as equal."""
    return name.replace("_", "").lower()
