"""Find the routes that would take requests from another application. All applications share one port."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from aether_infra.applications.bug_checks.defects import Defect
from aether_infra.applications.declared_routes import PARAMETER, DeclaredRoute
from aether_infra.errors import Problem


def find_route_conflicts(
    routes: Iterable[DeclaredRoute], others: Mapping[str, Sequence[DeclaredRoute]]
) -> Iterator[Defect]:
    """Compare the routes of one application with those of the `others`, which are given by name."""
    for route in routes:
        for application, served in others.items():
            # A slice that belongs to another application has an error of its own.
            rivals = [each for each in served if each.slice != route.slice and _overlap(route, each)]
            same = [each for each in rivals if each.segments == route.segments]
            outranked = [each for each in rivals if each.rank < route.rank]
            if same:
                message = (
                    f"{application} already serves {same[0]}, and only one of them would get each request"
                )
                hint = f"change the path, or first remove the route from {application}"
                identity = (route.method, route.segments, application)
                yield Defect(Problem(str(route), message, hint), identity, is_blocking=True)
            elif outranked:
                message = f"takes some of the requests that match {outranked[0]} of {application}"
                yield Defect(Problem(str(route), message, "give each application its own prefix"))


def _overlap(first: DeclaredRoute, second: DeclaredRoute) -> bool:
    """Whether some request matches both routes."""
    if first.method != second.method or len(first.segments) != len(second.segments):
        return False
    pairs = zip(first.segments, second.segments, strict=True)
    return all(one == other or PARAMETER in {one, other} for one, other in pairs)
