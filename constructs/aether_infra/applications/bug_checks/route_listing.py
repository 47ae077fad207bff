"""The routes in the output of `aether-infra app deploy`, and who can call them."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from attrs import frozen

from aether_infra.applications.bug_checks.route_access import UNKNOWN_ACCESS, Access, AccessRules, Callers
from aether_infra.applications.declared_routes import PUBLIC, DeclaredRoute
from aether_infra.applications.responses import Route
from aether_infra.messages.progress import report


@frozen
class ListedRoute:
    """A route that the cluster serves."""

    route: Route
    declared: DeclaredRoute | None
    """The declaration in its JAR; None if only the nodes have that JAR."""
    access: Access

    def to_json(self) -> dict[str, Any]:
        """Its `--json` representation."""
        return {
            "method": self.route.method,
            "path": self.route.path,
            "policy": self.declared.policy if self.declared else "",
            "access": self.access.callers,
        }


def list_routes(
    routes: Sequence[Route], declared: Sequence[DeclaredRoute], rules: AccessRules | None
) -> Iterator[ListedRoute]:
    """Yield each served route with its declaration in a JAR, and with the callers that follow from that."""
    remaining = list(declared)
    for route in routes:
        found = next((each for each in remaining if (each.method, each.template) == route), None)
        if not found:
            yield ListedRoute(route, None, UNKNOWN_ACCESS)
            continue
        remaining.remove(found)  # Two routes can have the same template.
        yield ListedRoute(route, found, rules.find_access(found) if rules else UNKNOWN_ACCESS)


def format_routes(routes: Sequence[ListedRoute]) -> Iterator[str]:
    """Yield the lines that list the routes grouped by their callers, the widest access first."""
    groups: defaultdict[Access, list[Route]] = defaultdict(list)
    for each in sorted(routes, key=lambda each: list(Callers).index(each.access.callers)):
        groups[each.access].append(each.route)
    has_headings = not (_need_same_credential(routes) or groups.keys() == {UNKNOWN_ACCESS})
    for access, members in groups.items():
        if has_headings:
            yield f"Callers: {access.description or 'unknown'}"
        for method, path in members:
            yield f"  {method} {path}"


def report_access(routes: Sequence[ListedRoute], rules: AccessRules) -> None:
    """Print notes and warnings on the access rules that the list of routes does not show."""
    closed = [each for each in routes if each.access.callers is Callers.AUTHENTICATED]
    if _need_same_credential(routes):
        report(f"note: every route needs {rules.credential}, even one that is declared `public`")
    elif any(each.declared and each.declared.policy == PUBLIC for each in closed):
        report(
            f"note: a route that is declared `public` needs {rules.credential} unless cloud.public_routes lists it"
        )
    for route in (each.declared for each in routes if each.declared):
        if rules.is_listed_in_vain(route):
            report(
                f"warning: {route} stays closed although cloud.public_routes lists it, "
                "because its routes.toml does not declare it `public`"
            )
    if any(each.access == UNKNOWN_ACCESS for each in routes):
        report("warning: cannot tell who can call a route whose JAR cannot be read, or has no policy for it")


def _need_same_credential(routes: Sequence[ListedRoute]) -> bool:
    """Whether one note describes the access to all routes."""
    return bool(routes) and all(each.access.callers is Callers.AUTHENTICATED for each in routes)
