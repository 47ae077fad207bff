"""Warn of the routes that may go wrong after a deployment, and reject one that adds a skipped role check."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final

from attrs import evolve

from aether_infra.applications.bug_checks.deployed_files import DeployedFiles
from aether_infra.applications.bug_checks.route_faults import FaultKind, RouteFault
from aether_infra.applications.bug_checks.routing_nodes import RoutingNodes
from aether_infra.applications.declared_routes import DeclaredRoute
from aether_infra.applications.jars import Slice, list_declared_routes
from aether_infra.errors import Problem
from aether_infra.progress import report

ALLOW_SKIPS: Final = "--allow-skipped-role-checks"
OLD: Final = "old"
"""The `version` of the routes that the deployment replaces."""
EFFECTS: Final = {
    FaultKind.SKIPPED_ROLE: "its role check may be skipped because of {cause}",
    FaultKind.WRONG_HANDLER: "it may run the handler of {cause}, or get 500",
    FaultKind.WRONG_PARAMETERS: "its handler gets the wrong parts of the path",
    FaultKind.WRONG_ROLE: "it may demand the role of {cause}",
    FaultKind.NOT_FOUND: "it may get 404 because of {cause}",
}
REPAIR: Final = "deploy the cluster with cloud.repairs, and wait for all nodes"
SEPARATE: Final = (
    "change the paths: up to its first parameter, no path may equal or continue another with the same method"
)


class RouteReview:
    """Reviews the deployment of one application, together with all other applications of the cluster.

    Attributes:
        nodes: the nodes that may get routes wrong.
        routes: those of the new version.
        handwritten: its slices whose routes are not among them.
        faults: what may go wrong once the new version has replaced the old one.
    """

    def __init__(self, nodes: RoutingNodes, *, stop_first: bool = False, allows_skips: bool = False) -> None:
        self.nodes = nodes
        self._stop_first = stop_first
        self._allows_skips = allows_skips
        self.routes: list[DeclaredRoute] = []
        self.handwritten: list[str] = []
        self.faults: list[RouteFault] = []

    def check(self, deployed: DeployedFiles, name: str, jars: Mapping[str, Slice | None]) -> list[Problem]:
        """Print the warnings, and return the reasons for a rejection. None stands for a JAR that is unknown."""
        self.routes = new = list_declared_routes(jars)
        self.handwritten = [jar.artifact for jar in jars.values() if jar and jar.has_handwritten_router]
        if not self.nodes.unrepaired:
            return []
        running = {key: deployed.read_slices(key) for key in deployed.record.current}
        replaced = running.pop(name, {})
        kept = {artifact: jar for slices in running.values() for artifact, jar in slices.items()}
        old = [evolve(route, version=OLD) for route in list_declared_routes(replaced)]
        others = list_declared_routes(kept)

        before = self.nodes.find_faults([*others, *old])
        self.faults = self.nodes.find_faults([*others, *new])
        overlap = self.nodes.find_faults([*others, *old, *new]) if old and not self._stop_first else []
        known = {*map(_identify, [*before, *self.faults])}
        transient = [each for each in overlap if _identify(each) not in known]
        self._warn(transient, {route.slice for route in (*old, *new)})
        self._warn_of_unknown_routes([*replaced.items(), *kept.items(), *jars.items()])
        if self._allows_skips:
            return []

        # A first deployment takes no protection from its own routes, but it can from those that already serve.
        protected = {*others, *old, *new} if name in deployed.record.current else {*others}
        lasting = _select_added_skips(self.faults, before, protected)
        brief = _select_added_skips(transient, [*before, *self.faults], protected)
        brief = [each for each in brief if not _is_open_in_other_version(each, [*old, *new])]
        return [
            *_reject(lasting, remedy=f"{REPAIR}; or {SEPARATE}"),
            *_reject(brief, remedy="add --stop-first", when=" while both versions serve"),
        ]

    def _warn(self, transient: Sequence[RouteFault], own_slices: Collection[str]) -> None:
        lasting = _describe_faults(self.faults, own_slices)
        brief = _describe_faults(transient, own_slices)
        if lasting:
            remedy = f"To fix that, {REPAIR}. Or {SEPARATE}, and no literal may stand between parameters"
            report("\n".join([f"warning: these routes may go wrong {self._place}:", *lasting, remedy]))
        if brief:
            heading = f"warning: while both versions serve, these routes may go wrong {self._place}:"
            report("\n".join([heading, *brief, "To avoid that, add --stop-first"]))
        if any(each.kind is FaultKind.SURPLUS_SEGMENTS for each in self.faults):
            report(
                f"note: {self._place}, every route also accepts paths with surplus segments. To reject them, {REPAIR}"
            )

    def _warn_of_unknown_routes(self, jars: Iterable[tuple[str, Slice | None]]) -> None:
        reasons = {
            artifact: "its router is written by hand" if jar else "its JAR cannot be read"
            for artifact, jar in jars
            if not jar or jar.has_handwritten_router
        }
        for artifact, reason in reasons.items():
            report(f"note: cannot check whether the routes of {artifact} go wrong {self._place}: {reason}")

    @property
    def _place(self) -> str:
        return f"on nodes that do not report the web repairs ({', '.join(self.nodes.unrepaired)})"


def _identify(fault: RouteFault) -> tuple[object, ...]:
    """What a fault means to a client. Renaming a handler or a parameter does not change that."""
    route = fault.route
    applied_role = fault.cause.role if fault.cause and fault.kind is FaultKind.SKIPPED_ROLE else ""
    return route.method, route.segments, fault.kind, applied_role


def _select_added_skips(
    faults: Iterable[RouteFault], known: Iterable[RouteFault], protected: Collection[DeclaredRoute]
) -> list[RouteFault]:
    """The skipped role checks that admit further callers. One that applies no role at all has admitted everybody."""
    identities = {*map(_identify, known)}
    return [
        each
        for each in faults
        if each.kind is FaultKind.SKIPPED_ROLE
        and each.route in protected
        and identities.isdisjoint({_identify(each), _identify(evolve(each, cause=None))})
    ]


def _is_open_in_other_version(fault: RouteFault, routes: Iterable[DeclaredRoute]) -> bool:
    """Whether the update changes the route's role, so that one of the versions admits these callers on purpose."""
    route = fault.route
    admitted = {"", fault.cause.role if fault.cause else ""}
    others = (each for each in routes if each.version != route.version and each.role in admitted)
    return any((each.method, each.segments) == (route.method, route.segments) for each in others)


def _reject(skips: Iterable[RouteFault], *, remedy: str, when: str = "") -> Iterator[Problem]:
    for route, fault in {str(each.route): each for each in skips}.items():
        message = f"callers without the role {fault.route.role} could run it{when}, because of {fault.cause}"
        yield Problem(route, message, f"{remedy}; or accept the risk with {ALLOW_SKIPS}")


def _describe_faults(faults: Iterable[RouteFault], own_slices: Collection[str]) -> list[str]:
    """A line for each route, with one cause of each effect. The most serious lines come first."""

    def name(route: DeclaredRoute) -> str:
        return str(route) if route.slice in own_slices else f"{route} in {route.slice}"

    def name_cause(route: DeclaredRoute | None) -> str:
        if not route:
            return ""
        return f"the old version's {route}" if route.version == OLD else name(route)

    order = list(FaultKind)
    effects: defaultdict[str, dict[FaultKind, str]] = defaultdict(dict)
    for each in sorted(faults, key=lambda each: (order.index(each.kind), each.route.template)):
        if each.kind in EFFECTS:
            effects[name(each.route)].setdefault(
                each.kind, EFFECTS[each.kind].format(cause=name_cause(each.cause))
            )
    return [f"  {route}: {'; '.join(found.values())}" for route, found in effects.items()]
